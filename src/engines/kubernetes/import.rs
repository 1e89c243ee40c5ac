//! Imports the records and leases of Vault's and OpenBao's Kubernetes secrets engine.

use strongroom_providers::kubernetes::Pod;
use strongroom_sdk::import::{Fields, Import, Importer, SourceLease};
use strongroom_sdk::password::Password;
use strongroom_sdk::request::{Error, Lease, Params};

use super::config::{Config, KEY, Settings, Surroundings, parse_token};
use super::creds::{Issued, SERVICE_ACCOUNT, TOKEN};
use super::objects::{Created, Kind, Location};
use super::role::{self, Role, check_name};
use super::roles::role_type;
use crate::database::names;

pub(super) const IMPORTER: Importer = Importer::new(records).leases(lease);

fn records(import: &mut Import<'_>) -> Result<(), Error> {
    import.json("config", config)?;
    import.each_json("roles/", convert_role)?;
    import.each("wal/", |_, _, _| {
        Err(Error::bad_request(
            "a request did not finish, and its objects may remain in Kubernetes: let the source \
             roll it back first, which takes about ten minutes",
        ))
    })
}

fn config(import: &mut Import<'_>, fields: &mut Fields) -> Result<(), Error> {
    let settings = Settings {
        kubernetes_host: fields.take("kubernetes_host")?,
        kubernetes_ca_cert: fields.take("kubernetes_ca_cert")?,
        disable_local_ca_jwt: fields.take("disable_local_ca_jwt")?,
    };
    let token = parse_token(fields.take::<Password>("service_account_jwt")?.expose())?;
    if token.is_empty() && !settings.disable_local_ca_jwt {
        import.note(
            "The mount uses the token of the server's pod, which works only in the root namespace \
             and for the pod's own cluster. Give the new pods the same permissions, or set \
             service_account_jwt.",
        );
    }
    import.storage().put(KEY, &Config { settings, service_account_jwt: token })?;
    import.count("connections");
    Ok(())
}

fn convert_role(import: &mut Import<'_>, name: &str, fields: &mut Fields) -> Result<(), Error> {
    names::check(name)?;
    fields.ignore(&["name"]);
    let role = Role {
        name: name.to_lowercase(),
        allowed_kubernetes_namespaces: fields.optional("allowed_kubernetes_namespaces")?,
        allowed_kubernetes_namespace_selector: fields
            .take("allowed_kubernetes_namespace_selector")?,
        service_account_name: fields.take("service_account_name")?,
        kubernetes_role_name: fields.take("kubernetes_role_name")?,
        kubernetes_role_type: role_type(&fields.take::<String>("kubernetes_role_type")?)?,
        generated_role_rules: fields.take("generated_role_rules")?,
        name_template: fields.take("name_template")?,
        extra_labels: fields.optional("extra_labels")?,
        extra_annotations: fields.optional("extra_annotations")?,
        token_default_audiences: fields.optional("token_default_audiences")?,
        token_default_ttl: fields.seconds("token_default_ttl")?,
        token_max_ttl: fields.seconds("token_max_ttl")?,
    };
    import.call(|call| role.check(call)).map_err(Error::BadRequest)?;
    fields.refuse_rest()?;
    import.storage().put(&role::key(name), &role)?;
    import.count("roles");
    Ok(())
}

fn lease(
    import: &mut Import<'_>,
    lease: &mut SourceLease,
) -> Result<(&'static str, Params), Error> {
    let internal = &mut lease.internal;
    let is_cluster_wide: bool = internal.take("cluster_role_binding")?;
    let binding = if is_cluster_wide { Kind::ClusterRoleBinding } else { Kind::RoleBinding };
    let chain = [
        ("created_role", role_type(&internal.take::<String>("created_role_type")?)?.into()),
        ("created_role_binding", binding),
        ("created_service_account", Kind::ServiceAccount),
    ];
    let namespace = internal.take("service_account_namespace")?;
    let (mut at, mut objects) = (Location { namespace, name: String::new() }, Vec::new());
    for (field, kind) in chain {
        let name: String = internal.take(field)?;
        if name.is_empty() {
            continue;
        }
        check_name(&at.namespace).and_then(|()| check_name(&name)).map_err(Error::BadRequest)?;
        if !objects.is_empty() && name != at.name {
            return Err(Error::bad_request("its objects have different names"));
        }
        at.name = name;
        objects.push(Created { kind, uid: String::new() });
    }
    // The conversion does not run in the server's pod.
    let outside = Surroundings { pod: Pod::default(), pod_url: None, is_root_namespace: false };
    let config = import.storage().get::<Config>(KEY)?.unwrap_or_default();
    let cluster = config.url(&outside).unwrap_or_default();
    let kind = if objects.is_empty() { TOKEN } else { SERVICE_ACCOUNT };
    Ok((kind, Lease::of(kind, &Issued { cluster, at, objects })?.internal))
}
