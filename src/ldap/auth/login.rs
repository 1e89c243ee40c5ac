//! Logs in with a directory account, and renews the resulting tokens.

use std::sync::Arc;

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::Map;
use strongroom_base::secret::Secret;
use strongroom_sdk::framework::{self, LoginTerms};
use strongroom_sdk::password::Password;
use strongroom_sdk::policy_names::sanitize_names;
use strongroom_sdk::request::{Auth, Error, Params, Reply, TokenType};

use super::config::Config;
use super::directory::{self, Account, Failure};
use super::name::Name;
use super::{Call, Route, mappings};

pub(super) fn route() -> Route {
    Route::new("login/{username...}", "Exchange a directory account's password for a token.")
        .ignoring_case()
        .login_as(lock_name)
        .write(log_in)
}

/// Returns the name that failures are counted under. An invalid name never reaches the directory.
fn lock_name(params: &Params) -> Option<String> {
    Name::parse(params.get(USERNAME)?.as_str()?).map(|name| name.folded())
}

#[derive(Deserialize, JsonSchema)]
struct Login {
    /// The user's name in the directory.
    username: String,
    /// The user's password.
    password: Option<Secret<String>>,
}

/// What a token keeps for its renewals. Only a bind shows whether the account is still enabled.
#[derive(Deserialize)]
pub(super) struct Kept {
    password: Password,
    /// The URLs at the time of the login. The password goes to no others.
    urls: String,
}

async fn log_in(call: &mut Call<'_>, input: Login) -> Result<Reply, Error> {
    let password = input.password.map(Password::from).filter(|password| !password.is_empty());
    let password = password.ok_or_else(|| Error::bad_request(EMPTY_PASSWORD))?;
    let name = Name::parse(&input.username).ok_or_else(|| Error::bad_request(REFUSED))?;
    let config = configuration(call)?;
    let mut auth = Auth::default();
    // A client outside the bound CIDR blocks cannot try passwords.
    config.token.grant(call.mount, call.request, &mut auth)?;
    let account = authenticate(call, &config, &name, &password)?;
    auth.alias_name = alias_name(&config, &name, &account)?;
    if !config.settings.view.username_as_alias && !directory::searches_first(&config.settings) {
        // OpenBao names the alias after the bind. The core uses this only for a migrated alias.
        let bind_name = directory::bind_name(&config.settings, name.as_str());
        auth.internal.insert(Auth::SOURCE_ALIAS_NAME.into(), bind_name.into());
    }
    let granted = mappings::resolve(call, &config, name.as_str(), account.groups)?;
    auth.token_policies = sanitize_names(auth.token_policies.iter().chain(&granted.policies));
    auth.group_aliases = granted.groups;
    auth.display_name = name.as_str().to_owned();
    auth.metadata = [(USERNAME.to_owned(), auth.display_name.clone())].into();
    let about = [
        ("name", name.as_str()),
        ("rawUsername", name.as_str()),
        ("effectiveUsername", &auth.alias_name),
    ];
    auth.alias_metadata = about.map(|(key, value)| (key.to_owned(), value.to_owned())).into();
    if auth.token_type != TokenType::Batch {
        auth.internal.insert("password".into(), password.expose().into());
        auth.internal.insert("urls".into(), config.settings.urls().into());
    }
    Ok(Reply { auth: Some(auth.into()), ..Reply::data(Map::new()) })
}

/// Repeats the login, and returns the terms of the renewal if it gives the same policies.
pub(super) async fn renew(
    call: &mut Call<'_>,
    login: framework::Login<Kept>,
) -> Result<LoginTerms, Error> {
    let name = login.metadata.get(USERNAME).and_then(|name| Name::parse(name));
    let name = name.ok_or_else(|| Error::internal("the token has no username"))?;
    let config = with_urls_among(configuration(call)?, &login.internal.urls)?;
    let account = match authenticate(call, &config, &name, &login.internal.password) {
        Err(Error::InvalidCredentials(text) | Error::UnknownUser(text)) => {
            Err(Error::BadRequest(text))
        }
        other => other,
    }?;
    let granted = mappings::resolve(call, &config, name.as_str(), account.groups)?;
    let mut token = config.token.clone();
    token.token_policies.extend(granted.policies);
    if !token.gives(&login.policies) {
        return Err(Error::bad_request("policies have changed, not renewing"));
    }
    Ok(LoginTerms { group_aliases: Some(granted.groups), ..token.renewal() })
}

/// Returns the configuration without the URLs that `known` does not list.
fn with_urls_among(mut config: Arc<Config>, known: &str) -> Result<Arc<Config>, Error> {
    if config.settings.urls() == known {
        return Ok(config);
    }
    let is_known = |url: &&str| !url.is_empty() && known.split(',').any(|one| one.trim() == *url);
    let urls: Vec<_> = config.settings.urls().split(',').map(str::trim).filter(is_known).collect();
    if urls.is_empty() {
        return Err(Error::bad_request("the directory's URLs have changed: log in again"));
    }
    let urls = urls.join(",");
    Arc::make_mut(&mut config).settings.view.url = urls;
    Ok(config)
}

fn configuration(call: &mut Call<'_>) -> Result<Arc<Config>, Error> {
    Config::load(call)?.ok_or_else(|| Error::bad_request("ldap backend not configured"))
}

fn authenticate(
    call: &Call<'_>,
    config: &Arc<Config>,
    name: &Name,
    password: &Password,
) -> Result<Account, Error> {
    let lookup = || {
        let (config, name, password) = (config.clone(), name.clone(), password.clone());
        async move { directory::authenticate(&config.settings, &name, &password).await }
    };
    let terms = (&config.settings, name.as_str());
    call.external_lookup("ldap", terms, lookup)?.map_err(|failure| match failure {
        Failure::UnknownUser => Error::UnknownUser(REFUSED.into()),
        Failure::Refused => Error::InvalidCredentials(REFUSED.into()),
        Failure::Directory(error) => Error::Failed(format!("ldap operation failed: {error}")),
    })
}

/// Returns the name of the entity's alias, which does not depend on how the user spelled the name.
fn alias_name(config: &Config, name: &Name, account: &Account) -> Result<String, Error> {
    let view = &config.settings.view;
    match (view.username_as_alias, view.case_sensitive_names) {
        (true, true) => Ok(account.spelling.clone()),
        (true, false) => Ok(name.folded()),
        (false, _) => account.identifier.clone().ok_or_else(|| {
            Error::bad_request("missing entity alias attribute value: the entry has no userattr")
        }),
    }
}

const USERNAME: &str = "username";

const REFUSED: &str = "invalid credentials";

const EMPTY_PASSWORD: &str =
    "password cannot be of zero length when passwordless binds are being denied";
