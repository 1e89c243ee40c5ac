//! Checks a name and a password against the directory.
//!
//! With `binddn` or `discoverdn`, a search finds the user's entry and a bind as that entry follows.
//! Otherwise the bind comes first, under a name that is built from the login name, and the entry is
//! read with the user's own rights.

use strongroom_sdk::password::Password;
use strongroom_sdk::request::Error;

use super::groups;
use super::name::Name;
use crate::client::{
    self, Code, Connection, Entry, Filter, FilterTemplate, Scope, Search, Settings, escape_dn,
};

/// A user whose password the directory has accepted.
#[derive(Clone, Debug)]
pub(super) struct Account {
    /// The login name as the directory spells it.
    pub(super) spelling: String,
    /// The first value of `userattr`, if the entry has one.
    pub(super) identifier: Option<String>,
    pub(super) groups: Vec<String>,
}

/// Why a login has failed.
#[derive(Clone, Debug)]
pub(super) enum Failure {
    /// The search did not find exactly one user with the name.
    UnknownUser,
    /// The directory has refused the user.
    Refused,
    /// The directory or the configuration is at fault, so this is not the user's failure.
    Directory(client::Error),
}

impl From<client::Error> for Failure {
    fn from(error: client::Error) -> Self {
        Self::Directory(error)
    }
}

/// Binds as the user, and returns what the directory knows about the account.
pub(super) async fn authenticate(
    settings: &Settings,
    name: &Name,
    password: &Password,
) -> Result<Account, Failure> {
    let query = UserQuery::new(settings, name)?;
    let (mut connection, entry) = if searches_first(settings) {
        search_and_bind(settings, &query, password).await?
    } else {
        bind_and_read(settings, &query, password).await?
    };
    let spelling = query.spelling_in(&entry).ok_or(Failure::Refused)?;
    let groups = groups::of(&mut connection, settings, &entry.dn, &spelling).await?;
    let identifier = entry.texts(settings.userattr()).next().filter(|value| !value.is_empty());
    Ok(Account { identifier: identifier.map(str::to_owned), spelling, groups })
}

/// Refuses a filter that finds the same entry for every name. Its owner could log in under any
/// name, and get that name's policies.
pub(super) fn check_userfilter(settings: &Settings) -> Result<(), Error> {
    let filter = |name| user_filter(settings, name).ok();
    if searches_first(settings) && filter("a") == filter("b") {
        return Err(Error::bad_request("invalid userfilter: it must contain {{.Username}}"));
    }
    Ok(())
}

/// Returns the name under which a user binds if no search comes first.
pub(super) fn bind_name(settings: &Settings, name: &str) -> String {
    match settings.view.upndomain.as_str() {
        "" => format!("{}={},{}", settings.userattr(), escape_dn(name), settings.view.userdn),
        domain => format!("{name}@{domain}"),
    }
}

/// Returns whether a search finds the user's entry before the bind.
pub(super) fn searches_first(settings: &Settings) -> bool {
    settings.has_account() || settings.view.discoverdn
}

async fn search_and_bind(
    settings: &Settings,
    query: &UserQuery<'_>,
    password: &Password,
) -> Result<(Connection, Entry), Failure> {
    let mut connection = Connection::open(settings).await.map_err(|error| match error {
        client::Error::Refused { .. } => client::Error::Invalid(format!(
            "the directory has refused the mount's own bind: {error}"
        )),
        other => other,
    })?;
    let found = query.find(&mut connection, &settings.view.userdn, Scope::Subtree).await?;
    let Some(mut entry) = found.filter(|entry| query.spelling_in(entry).is_some()) else {
        // An unknown name takes as many round trips as a wrong password.
        let nobody = format!("cn={NOBODY},{}", settings.view.userdn);
        drop(connection.bind(&nobody, &Password::new(NOBODY)).await);
        return Err(Failure::UnknownUser);
    };
    connection.bind(&entry.dn, password).await.map_err(of_user_bind)?;
    if !settings.has_account() {
        // Users may see more of their own entry than an anonymous client does.
        entry = connection.read(&entry.dn, &query.attributes()).await?.unwrap_or(entry);
    } else if groups::are_searched(settings) && !settings.view.anonymous_group_search {
        connection.bind_as_account(settings).await?;
    }
    Ok((connection, entry))
}

async fn bind_and_read(
    settings: &Settings,
    query: &UserQuery<'_>,
    password: &Password,
) -> Result<(Connection, Entry), Failure> {
    let (view, name) = (&settings.view, query.name.as_str());
    if view.userdn.is_empty() {
        return Err(client::Error::Invalid("userdn is not configured".into()).into());
    }
    let is_upn = !view.upndomain.is_empty();
    let bind_name = bind_name(settings, name);
    let opened = Connection::open_as(settings, &bind_name, password).await;
    let mut connection = opened.map_err(of_user_bind)?;
    let (base, scope) =
        if is_upn { (&view.userdn, Scope::Subtree) } else { (&bind_name, Scope::Base) };
    let Some(entry) = query.find(&mut connection, base, scope).await? else {
        tracing::info!(
            "an LDAP user was refused: the entry is hidden or does not match userfilter"
        );
        return Err(Failure::Refused);
    };
    if is_upn && view.enable_samaccountname_login {
        // One account's principal name can be another's `sAMAccountName`.
        connection.bind(&entry.dn, password).await.map_err(of_user_bind)?;
    }
    Ok((connection, entry))
}

/// Decides whether a failed bind as the user says something about the user's credentials.
fn of_user_bind(error: client::Error) -> Failure {
    let needs_tls =
        error.is(Code::STRONGER_AUTH_REQUIRED) || error.is(Code::CONFIDENTIALITY_REQUIRED);
    if matches!(error, client::Error::Refused { .. }) && !error.is_outage() && !needs_tls {
        Failure::Refused
    } else {
        Failure::Directory(error)
    }
}

/// The search for one user's entry.
struct UserQuery<'a> {
    name: &'a Name,
    userattr: &'a str,
    filter: Filter,
    /// The filter's tests of the name.
    assertions: Vec<(String, String)>,
}

impl<'a> UserQuery<'a> {
    fn new(settings: &'a Settings, name: &'a Name) -> Result<Self, client::Error> {
        let by_name = name_filter(settings, name.as_str());
        let filter = match (settings.has_own_userfilter(), searches_first(settings)) {
            (false, _) => by_name,
            (true, true) => user_filter(settings, name.as_str())?,
            // The bind has already chosen the entry, so the filter can only restrict.
            (true, false) => Filter::all_of([by_name, user_filter(settings, name.as_str())?]),
        };
        let assertions = name.among(filter.assertions());
        Ok(Self { name, userattr: settings.userattr(), filter, assertions })
    }

    /// Returns the matching entry, if there is exactly one.
    async fn find(
        &self,
        connection: &mut Connection,
        base: &str,
        scope: Scope,
    ) -> Result<Option<Entry>, client::Error> {
        let search = Search { base, scope, filter: &self.filter, attributes: &self.attributes() };
        match connection.search(search).await {
            Ok(mut entries) => Ok(entries.pop().filter(|_| entries.is_empty())),
            Err(error) if error.is(Code::SIZE_LIMIT_EXCEEDED) => Ok(None),
            Err(error) if error.is(Code::NO_SUCH_OBJECT) && scope == Scope::Base => Ok(None),
            Err(error) => Err(error),
        }
    }

    fn attributes(&self) -> Vec<&str> {
        let tested = self.assertions.iter().map(|(attribute, _)| attribute.as_str());
        let others = tested.filter(|attribute| !attribute.eq_ignore_ascii_case(self.userattr));
        others.chain([self.userattr]).collect()
    }

    fn spelling_in(&self, entry: &Entry) -> Option<String> {
        self.name.spelling_in(entry, &self.assertions)
    }
}

/// Returns the filter for the name alone, which is what the default `userfilter` means.
fn name_filter(settings: &Settings, name: &str) -> Filter {
    let (attribute, value) = name_assertion(settings, name);
    let filter = Filter::equal(attribute, value);
    if settings.view.enable_samaccountname_login && !settings.view.upndomain.is_empty() {
        return Filter::one_of([filter, Filter::equal("sAMAccountName", name)]);
    }
    filter
}

fn user_filter(settings: &Settings, name: &str) -> Result<Filter, client::Error> {
    let (attribute, value) = name_assertion(settings, name);
    FilterTemplate::parse(settings.userfilter(), FilterTemplate::USER_FIELDS)?
        .render(&[("UserAttr", attribute), ("Username", &value)])
}

/// Returns the attribute that holds login names, and the value that this name has in it.
fn name_assertion<'s>(settings: &'s Settings, name: &str) -> (&'s str, String) {
    match settings.view.upndomain.as_str() {
        "" => (settings.userattr(), name.to_owned()),
        domain => ("userPrincipalName", format!("{name}@{domain}")),
    }
}

const NOBODY: &str = "strongroom-unknown-user";
