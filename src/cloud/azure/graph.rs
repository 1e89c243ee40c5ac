//! The calls to Microsoft Graph that manage applications, service principals and groups.

use hyper::Method;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use strongroom_base::clock::Timestamp;
use strongroom_providers::Error;
use strongroom_providers::azure::{Api, Credential, odata_string};
use strongroom_sdk::password::Password;

use super::retry::Deadline;

/// A client of Graph for one run of a handler.
pub(super) struct Graph {
    api: Api,
    url: String,
    deadline: Deadline,
}

/// An application, or a service principal.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Object {
    /// The object ID.
    pub(super) id: String,
    /// The client ID, which an application and its service principal share.
    pub(super) app_id: String,
    #[serde(default)]
    pub(super) password_credentials: Vec<ListedPassword>,
}

/// A password as a read shows it, without its secret.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct ListedPassword {
    pub(super) key_id: String,
    display_name: Option<String>,
    /// The first three characters of the secret.
    hint: Option<String>,
}

/// A password that was just added. Graph never shows its secret again.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct NewPassword {
    pub(super) key_id: String,
    pub(super) secret_text: Password,
}

/// A group of the directory.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Group {
    pub(super) id: String,
    pub(super) display_name: String,
}

/// The object that gets a password, by its object ID.
#[derive(Clone, Copy)]
pub(super) enum Owner<'a> {
    /// An application that somebody else created. If it is not found, it does not exist.
    Application(&'a str),
    /// An application that may have been created a moment ago.
    NewApplication(&'a str),
    /// A service principal that was created a moment ago.
    NewPrincipal(&'a str),
}

/// The result of a removal.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Removal {
    Done,
    /// The object does not exist, or has not reached the replica that answered.
    NotFound,
}

impl Graph {
    pub(super) fn new(credential: &Credential, deadline: Deadline) -> Self {
        Self { api: Api::graph(credential), url: credential.cloud().graph.clone(), deadline }
    }

    /// Returns the application with an object ID.
    pub(super) async fn application(&self, id: &str) -> Result<Object, Error> {
        self.read("read an application", [APPLICATIONS, id]).await
    }

    /// Returns the application with a client ID, if there is one.
    pub(super) async fn application_of(&self, client_id: &str) -> Result<Option<Object>, Error> {
        Ok(self.find("find an application", APPLICATIONS, "appId", client_id).await?.pop())
    }

    /// Returns the applications with a display name.
    pub(super) async fn applications_named(&self, name: &str) -> Result<Vec<Object>, Error> {
        self.find("find an application", APPLICATIONS, "displayName", name).await
    }

    /// Returns the service principal with a client ID, if there is one.
    pub(super) async fn principal_of(&self, client_id: &str) -> Result<Option<Object>, Error> {
        Ok(self.find("find a service principal", PRINCIPALS, "appId", client_id).await?.pop())
    }

    /// Returns the group with an object ID.
    pub(super) async fn group(&self, id: &str) -> Result<Group, Error> {
        self.read("read a group", [GROUPS, id]).await
    }

    /// Returns the groups with a display name.
    pub(super) async fn groups_named(&self, name: &str) -> Result<Vec<Group>, Error> {
        self.find("find a group", GROUPS, "displayName", name).await
    }

    /// Creates an application with these properties.
    pub(super) async fn create_application(&self, properties: &Value) -> Result<Object, Error> {
        let request = || self.api.request("create an application", Method::POST);
        let send = || request().segments([APPLICATIONS]).json(properties).read();
        self.deadline.retry(|_| false, send).await
    }

    /// Changes these properties of an application.
    pub(super) async fn update_application(&self, id: &str, changes: &Value) -> Result<(), Error> {
        let request = || self.api.request("update an application", Method::PATCH);
        let send = || request().segments([APPLICATIONS, id]).json(changes).send();
        self.deadline.retry(is_not_found, send).await.map(drop)
    }

    /// Creates the service principal of an application that was created a moment ago.
    pub(super) async fn create_principal(&self, client_id: &str) -> Result<Object, Error> {
        let body = json!({ "appId": client_id });
        let request = || self.api.request("create a service principal", Method::POST);
        let send = || request().segments([PRINCIPALS]).json(&body).read();
        // The codes are the general ones for 400 and 403, and which one comes depends on the
        // caller's permission. Only the message tells that the application is unknown.
        let is_unreplicated = |error: &Error| {
            says(error, "does not reference a valid application object")
                || says(error, "backing application of the service principal")
        };
        self.deadline.retry(is_unreplicated, send).await
    }

    /// Adds a password that expires at `end`. `name` finds it again if the response is lost.
    pub(super) async fn add_password(
        &self,
        owner: Owner<'_>,
        name: &str,
        end: Timestamp,
    ) -> Result<NewPassword, Error> {
        let (collection, id, is_unreplicated): (_, _, fn(&Error) -> bool) = match owner {
            Owner::Application(id) => (APPLICATIONS, id, |_| false),
            Owner::NewApplication(id) => (APPLICATIONS, id, is_not_found),
            Owner::NewPrincipal(id) => (PRINCIPALS, id, is_not_found),
        };
        let password = json!({ "displayName": name, "endDateTime": end.rfc3339_seconds() });
        let body = json!({ "passwordCredential": password });
        let request = || self.api.request("add a password", Method::POST);
        let send = || request().segments([collection, id, "addPassword"]).json(&body).read();
        self.deadline.retry(is_unreplicated, send).await
    }

    /// Removes a password from the application with an object ID.
    pub(super) async fn remove_password(&self, id: &str, key_id: &str) -> Result<Removal, Error> {
        let body = json!({ "keyId": key_id });
        let request = || self.api.request("remove a password", Method::POST).idempotent();
        let send = || request().segments([APPLICATIONS, id, "removePassword"]).json(&body).send();
        match self.deadline.retry(|_| false, send).await {
            Err(error) if says(&error, "No password credential found") => Ok(Removal::NotFound),
            outcome => Removal::of(outcome),
        }
    }

    /// Makes a service principal a member of a group, unless it is one already.
    pub(super) async fn add_member(&self, group: &str, principal: &str) -> Result<(), Error> {
        let body =
            json!({ "@odata.id": format!("{}/v1.0/directoryObjects/{principal}", self.url) });
        let request = || self.api.request("add a group member", Method::POST).idempotent();
        let send = || request().segments([GROUPS, group, "members", "$ref"]).json(&body).send();
        let is_unreplicated =
            |error: &Error| is_not_found(error) || says(error, "being referenced don't exist");
        match self.deadline.retry(is_unreplicated, send).await {
            Err(error) if says(&error, "object references already exist") => Ok(()),
            outcome => outcome.map(drop),
        }
    }

    /// Removes a service principal from a group.
    pub(super) async fn remove_member(&self, group: &str, member: &str) -> Result<Removal, Error> {
        // Without `$ref`, Graph would delete the member itself.
        let path = [GROUPS, group, "members", member, "$ref"];
        match self.delete("remove a group member", &path).await {
            Err(error) if says(&error, "object references do not exist") => Ok(Removal::NotFound),
            outcome => outcome,
        }
    }

    /// Moves an application and its service principal to the directory's deleted items.
    pub(super) async fn delete_application(&self, id: &str) -> Result<Removal, Error> {
        self.delete("delete an application", &[APPLICATIONS, id]).await
    }

    /// Moves a service principal to the directory's deleted items.
    pub(super) async fn delete_principal(&self, id: &str) -> Result<Removal, Error> {
        self.delete("delete a service principal", &[PRINCIPALS, id]).await
    }

    /// Deletes a deleted item permanently.
    pub(super) async fn purge(&self, id: &str) -> Result<Removal, Error> {
        self.delete("delete an object permanently", &["directory", "deletedItems", id]).await
    }

    async fn read<T: DeserializeOwned>(&self, doing: &str, path: [&str; 2]) -> Result<T, Error> {
        self.api.request(doing, Method::GET).segments(path).read().await
    }

    async fn find<T: DeserializeOwned>(
        &self,
        doing: &str,
        collection: &str,
        property: &str,
        value: &str,
    ) -> Result<Vec<T>, Error> {
        let filter = format!("{property} eq {}", odata_string(value));
        let request = self.api.request(doing, Method::GET).segments([collection]);
        request.query("$filter", &filter).list().await
    }

    async fn delete(&self, doing: &str, path: &[&str]) -> Result<Removal, Error> {
        let send = || self.api.request(doing, Method::DELETE).segments(path).send();
        Removal::of(self.deadline.retry(|_| false, send).await)
    }
}

impl Object {
    /// Returns the key IDs of the passwords with a display name.
    pub(super) fn passwords_named(&self, name: &str) -> Vec<String> {
        let passwords = self.password_credentials.iter();
        let named = passwords.filter(|password| password.display_name.as_deref() == Some(name));
        named.map(|password| password.key_id.clone()).collect()
    }

    /// Returns whether the hint of the password with a key ID matches a secret.
    pub(super) fn hints_at(&self, key_id: &str, secret: &str) -> bool {
        let password = self.password_credentials.iter().find(|password| password.key_id == key_id);
        let hint = password.and_then(|password| password.hint.as_deref());
        hint.is_some_and(|hint| !hint.is_empty() && secret.starts_with(hint))
    }
}

impl Removal {
    /// Interprets the outcome of a request that removes something.
    pub(super) fn of<T>(outcome: Result<T, Error>) -> Result<Self, Error> {
        match outcome {
            Ok(_) => Ok(Self::Done),
            Err(error) if is_not_found(&error) => Ok(Self::NotFound),
            Err(error) => Err(error),
        }
    }
}

/// Returns whether Azure answered that an object does not exist. A 404 without an error code comes
/// from something in between, such as a proxy, and proves nothing.
pub(super) fn is_not_found(error: &Error) -> bool {
    error.status() == Some(404) && error.code().is_some_and(|code| !code.is_empty())
}

fn says(error: &Error, text: &str) -> bool {
    matches!(error, Error::Api(error) if error.message.contains(text))
}

const APPLICATIONS: &str = "applications";

const PRINCIPALS: &str = "servicePrincipals";

const GROUPS: &str = "groups";
