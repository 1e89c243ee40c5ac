//! Imports the records and leases of Vault's and OpenBao's RabbitMQ engine.

use strongroom_sdk::framework::Seconds;
use strongroom_sdk::import::{Fields, Import, Importer, SourceLease};
use strongroom_sdk::password::Password;
use strongroom_sdk::request::{Error, Lease, Params};

use super::config::{CONNECTION, Connection, LEASE, LeaseTerms};
use super::creds::{SECRET, User};
use super::roles::{self, Role};
use crate::database::names;
use crate::management::{check_url, sample_name};

pub(super) const IMPORTER: Importer = Importer::new(records).leases(lease);

fn records(import: &mut Import<'_>) -> Result<(), Error> {
    import.json("config/connection", connection)?;
    import.json("config/lease", |import, fields| {
        let mut seconds = |names: [&str; 2]| {
            let seconds = fields.seconds(names[0])?.max(fields.seconds(names[1])?);
            i64::try_from(seconds).map(Seconds).map_err(Error::internal)
        };
        let (ttl, max_ttl) = (seconds(["ttl", "TTL"])?, seconds(["max_ttl", "MaxTTL"])?);
        import.storage().put(LEASE, &LeaseTerms { ttl, max_ttl })
    })?;
    import.each_json("role/", |import, name, fields| {
        names::check(name)?;
        let role = Role {
            tags: fields.take("tags")?,
            vhosts: fields.take("vhosts")?,
            vhost_topics: fields.optional("vhost_topics")?,
        };
        fields.refuse_rest()?;
        import.storage().put(&roles::key(name), &role)?;
        import.count("roles");
        Ok(())
    })
}

fn connection(import: &mut Import<'_>, fields: &mut Fields) -> Result<(), Error> {
    let mut connection = Connection {
        uri: fields.take::<String>("connection_uri")?.trim().trim_end_matches('/').to_owned(),
        username: fields.take("username")?,
        password: fields.take("password")?,
        password_policy: fields.take("password_policy")?,
        username_template: fields.take("username_template")?,
    };
    check_url("connection_uri", &connection.uri)?;
    if let Err(why) = sample(import, &connection) {
        connection.username_template.clear();
        import.lose("config/connection#username_template", &why);
    }
    import.storage().put(CONNECTION, &connection)?;
    import.count("connections");
    Ok(())
}

fn sample(import: &mut Import<'_>, connection: &Connection) -> Result<String, String> {
    import.call(|call| sample_name(call, &connection.template()?, "role"))
}

fn lease(
    import: &mut Import<'_>,
    lease: &mut SourceLease,
) -> Result<(&'static str, Params), Error> {
    let connection = import.storage().get::<Connection>(CONNECTION)?;
    let connection = connection.ok_or_else(|| Error::bad_request("its mount has no connection"))?;
    let is_unique = sample(import, &connection) != sample(import, &connection);
    let proof = lease.data.optional::<Password>("password")?.filter(|_| !is_unique);
    let user = User { name: lease.internal.take("username")?, broker: connection.uri, proof };
    if user.name.is_empty() {
        return Err(Error::bad_request("it names no user"));
    }
    Ok((SECRET, Lease::of(SECRET, &user)?.internal))
}
