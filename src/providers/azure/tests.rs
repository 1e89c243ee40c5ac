//! Tests of the credential chain and the REST client, against a mock on loopback.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use hyper::Method;
use serde_json::json;
use strongroom_base::clock::{Clock, Timestamp};
use strongroom_base::secret::Secret;

use super::*;
use crate::mock::{Mock, assert_contains};
use crate::{Environment, Error, Exchange};

#[test]
fn a_cloud_is_selected_by_name_or_by_the_environment() {
    let select = |name, variables: &[(&str, &str)]| {
        Cloud::select(name, &variables.iter().copied().collect()).map(|cloud| cloud.authority)
    };
    let (china, host) = (("AZURE_ENVIRONMENT", "AzureChinaCloud"), "AZURE_AUTHORITY_HOST");
    assert_eq!(select(None, &[]).unwrap(), "https://login.microsoftonline.com");
    assert_eq!(select(Some(""), &[china]).unwrap(), "https://login.chinacloudapi.cn");
    let government = select(Some("AZUREUSGOVERNMENTCLOUD"), &[china]);
    assert_eq!(government.unwrap(), "https://login.microsoftonline.us");
    assert_eq!(select(None, &[(host, "https://login.test/")]).unwrap(), "https://login.test");
    assert!(select(None, &[(host, "http://login.test")]).is_err());
    assert_contains(&select(Some("Mars"), &[]).unwrap_err().to_string(), &["environment", "Mars"]);
}

#[tokio::test]
async fn the_first_source_that_is_present_gives_the_token() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, "from-file\n").unwrap();
    let token_file = ("AZURE_FEDERATED_TOKEN_FILE", file.path().to_str().unwrap());
    let (tenant, client) = (("AZURE_TENANT_ID", "env"), ("AZURE_CLIENT_ID", "c"));
    let all = vec![tenant, client, ("AZURE_CLIENT_SECRET", "a&b"), token_file];
    let federated = Settings { federated_token: secret("given"), ..Settings::default() };
    let identity = Some(ManagedIdentity::ResourceId("/a/b".into()));
    let cases = [
        (application(), all.clone(), vec!["POST /tenant/oauth2/v2.0/token", "secret=hunter2"]),
        (federated, all.clone(), vec!["POST /env/", "jwt-bearer&client_assertion=given"]),
        (Settings::default(), all.clone(), vec!["client_secret=a%26b", "scope=r%2F.default"]),
        (Settings::default(), vec![tenant, client, token_file], vec!["assertion=from-file"]),
        (Settings::default(), vec![client], vec!["client_id=c&resource=r", "metadata: true"]),
        (Settings::default(), vec![], vec!["/oauth2/token?api-version=2018-02-01&resource=r"]),
        (
            Settings { managed_identity: identity, ..Settings::default() },
            all,
            vec!["GET /metadata/identity/", "msi_res_id=%2Fa%2Fb"],
        ),
    ];
    for (settings, variables, expected) in cases {
        let mock = Mock::start(&[FIRST]).await;
        let credential = credential(settings, &mock, &variables).unwrap();
        assert_eq!(token(&credential, "r/.default").await, "first", "{expected:?}");
        mock.assert_request(0, &expected);
    }
}

#[tokio::test]
async fn variables_replace_the_endpoint_of_the_managed_identity() {
    let unused = Mock::start(&[]).await;
    let absolute = (200, r#"{"access_token":"first","expires_on":"32503680000"}"#);
    let mock = Mock::start(&[absolute, (410, ""), SECOND]).await;
    let variables = [("IDENTITY_ENDPOINT", mock.url.as_str()), ("IDENTITY_HEADER", "h")];
    let app_service = credential(Settings::default(), &unused, &variables).unwrap();
    assert_eq!(app_service.token("r").await.unwrap().expires_at().seconds(), 32_503_680_000);
    mock.assert_request(0, &["GET /?api-version=2019-08-01&resource=r", "x-identity-header: h"]);

    let variables = [("AZURE_POD_IDENTITY_AUTHORITY_HOST", mock.url.as_str())];
    let imds = credential(Settings::default(), &unused, &variables).unwrap();
    assert_eq!(token(&imds, "r").await, "second");
    assert_eq!(unused.count(), 0);
}

#[tokio::test]
async fn unusable_settings_are_refused_by_name() {
    let mock = Mock::start(&[]).await;
    let encrypted =
        [("AZURE_CLIENT_CERTIFICATE_PATH", "a"), ("AZURE_CLIENT_CERTIFICATE_PASSWORD", "b")];
    let cases: [(_, &[_], _); 5] = [
        (Settings { tenant_id: None, ..application() }, &[], "tenant_id"),
        (Settings { tenant_id: Some("a/../b".into()), ..application() }, &[], "tenant_id"),
        (Settings { client_id: None, ..application() }, &[], "client_id"),
        (Settings::default(), &encrypted, "AZURE_CLIENT_CERTIFICATE_PASSWORD"),
        (Settings::default(), &[("IDENTITY_ENDPOINT", &mock.url)], "Azure Arc"),
    ];
    for (settings, variables, name) in cases {
        let Err(Error::Config(text)) = credential(settings, &mock, variables) else {
            panic!("{name} is accepted");
        };
        assert_contains(&text, &[name]);
    }
}

#[cfg(unix)]
#[tokio::test]
async fn the_cli_is_used_only_where_there_is_no_managed_identity() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().to_str().unwrap();
    // A child writes the script, so that no fork of this process holds it open when it runs.
    let script = r#"printf '#!/bin/sh\necho "{\\"accessToken\\":\\"$*\\"}"' > az; chmod +x az"#;
    let mut shell = std::process::Command::new("sh");
    assert!(shell.args(["-c", script]).current_dir(path).status().unwrap().success());
    let variables = [("PATH", path), ("AZURE_TENANT_ID", "t")];
    let none = (400, r#"{"error":"invalid_request","error_description":"Identity not found"}"#);

    let mock = Mock::start(&[none, none]).await;
    let laptop = credential(Settings::default(), &mock, &variables).unwrap();
    let printed = "account get-access-token --output json --resource api://r --tenant t";
    assert_eq!(token(&laptop, "api://r").await, printed);
    assert!(laptop.token("@/etc/passwd").await.is_err());

    let mock = Mock::start(&[none]).await;
    let settings = Settings { client_id: Some("c".into()), ..Settings::default() };
    let error = credential(settings, &mock, &variables).unwrap().token("r").await.unwrap_err();
    assert_contains(&error.to_string(), &["Identity not found"]);
}

#[tokio::test]
async fn each_resource_has_one_token_until_it_is_about_to_expire() {
    let mock = Mock::start(&[FIRST, SECOND, DENIED, SECOND, DENIED]).await;
    let clock = Arc::new(Manual::default());
    let credential = credential(application(), &mock, &[]).unwrap().with_clock(clock.clone());
    let together = tokio::join!(token(&credential, "a"), token(&credential, "a"));
    assert_eq!(together, ("first".into(), "first".into()));
    assert_eq!(token(&credential, "b").await, "second");

    // The third response fails, while the old token is still valid.
    for (seconds, expected, requests) in
        [(3299, "first", 2), (3300, "first", 3), (3301, "second", 4)]
    {
        clock.0.store(seconds, Ordering::Relaxed);
        assert_eq!(token(&credential, "a").await, expected, "{seconds}");
        assert_eq!(mock.count(), requests, "{seconds}");
    }
    clock.0.store(7000, Ordering::Relaxed);
    assert!(credential.token("a").await.is_err());
}

#[tokio::test]
async fn callers_that_wait_for_a_fetch_share_its_failure() {
    let mock = Mock::start(&[DENIED, FIRST]).await;
    let credential = credential(application(), &mock, &[]).unwrap();
    let (first, second) = tokio::join!(credential.token("a"), credential.token("a"));
    assert!(first.is_err() && second.is_err());
    assert_eq!(mock.count(), 1);
    assert_eq!(token(&credential, "a").await, "first");
}

#[tokio::test]
async fn nobody_waits_for_a_refresh_while_the_old_token_is_valid() {
    let mock = Mock::start(&[FIRST, SECOND]).await;
    let clock = Arc::new(Manual::default());
    let credential = credential(application(), &mock, &[]).unwrap().with_clock(clock.clone());
    assert_eq!(token(&credential, "a").await, "first");
    clock.0.store(3300, Ordering::Relaxed);
    let together = tokio::join!(biased; token(&credential, "a"), token(&credential, "a"));
    assert_eq!(together, ("second".into(), "first".into()));
}

#[tokio::test]
async fn a_newer_federated_token_shares_the_cache() {
    let mock = Mock::start(&[FIRST, SECOND]).await;
    let settings =
        Settings { client_secret: None, federated_token: secret("old"), ..application() };
    let old = credential(settings, &mock, &[]).unwrap();
    assert_eq!(token(&old, "a").await, "first");
    let new = old.with_federated_token(Secret::new("new".into()));
    assert_eq!(token(&new, "a").await, "first");
    assert_eq!(token(&new, "b").await, "second");
    mock.assert_request(1, &["client_assertion=new"]);
}

#[tokio::test]
async fn a_refused_credential_has_its_cause_but_no_secret_and_no_status() {
    let unreadable = (200, r#"{"access_token":["hunter2"]}"#);
    for (response, cause) in [(DENIED, "invalid_client: AADSTS7000215"), (unreadable, "wrong type")]
    {
        let mock = Mock::start(&[response]).await;
        let error = api(&mock).request("read", Method::GET).send().await.unwrap_err();
        assert!(matches!(error, Error::Credentials(_)), "{error}");
        assert_contains(&error.to_string(), &[cause]);
        assert!(!error.to_string().contains("hunter2"), "{error}");
    }
}

#[tokio::test]
async fn paths_and_queries_are_escaped() {
    let mock = Mock::start(&[FIRST, (204, "")]).await;
    let api = api(&mock);
    let request = api.request("write", Method::PUT).path("/a/b/").segments(["c?d#%", "$ref"]);
    let request = request.query("$filter", &odata_string("x' or &")).version("1");
    request.json(&json!({"a": 1})).send().await.unwrap();
    let line = "PUT /a/b/c%3Fd%23%25/$ref?$filter=%27x%27%27%20or%20%26%27&api-version=1";
    mock.assert_request(1, &[line, "authorization: Bearer first", r#"{"a":1}"#]);

    for segment in ["", ".", "..", "a/b", "a\\b"] {
        let result = api.request("read", Method::GET).segments([segment]).send().await;
        assert!(matches!(result, Err(Error::Config(_))), "{segment:?}");
    }
    assert!(api.request("read", Method::GET).path("/a/../b").send().await.is_err());
    assert_eq!(mock.count(), 2);
}

#[tokio::test]
async fn pages_are_followed_only_on_the_same_origin() {
    let pages = [
        FIRST,
        (200, r#"{"value":[1],"nextLink":"{url}/two?$skiptoken=a%2Bb"}"#),
        (200, r#"{"value":[],"@odata.nextLink":"{url}/three"}"#),
        (200, r#"{"value":[2,3],"nextLink":null}"#),
    ];
    let mock = Mock::start(&pages).await;
    assert_eq!(api(&mock).request("list", Method::GET).list::<u8>().await.unwrap(), [1, 2, 3]);
    mock.assert_request(2, &["GET /two?$skiptoken=a%2Bb"]);

    let other = Mock::start(&[]).await;
    let disguised = other.url.replace("http://", "{url}@");
    for link in [&other.url, &disguised] {
        let page = json!({"value": [1], "nextLink": link}).to_string();
        let mock = Mock::start(&[FIRST, (200, &page)]).await;
        let error = api(&mock).request("list", Method::GET).list::<u8>().await.unwrap_err();
        assert_contains(&error.to_string(), &["another host"]);
    }
    assert_eq!(other.count(), 0);
}

#[tokio::test]
async fn a_request_is_repeated_only_when_that_is_safe() {
    let busy = (503, r#"{"error":{"code":"Busy","message":"Try\r\nlater."}}"#);
    let mock = Mock::start(&[FIRST, (401, ""), SECOND, (429, ""), busy, busy, (200, "")]).await;
    let api = api(&mock);
    let error = api.request("create", Method::POST).send().await.unwrap_err();
    assert_eq!(error.to_string(), "create: Busy: Try later.: HTTP status 503");
    mock.assert_request(4, &["Bearer second"]);
    api.request("unwrap", Method::POST).idempotent().send().await.unwrap();
    assert_eq!(mock.count(), 7);
}

#[tokio::test]
async fn a_key_vault_name_cannot_choose_the_host() {
    let mock = Mock::start(&[]).await;
    let credential = credential(application(), &mock, &[]).unwrap();
    assert!(Api::key_vault(&credential, "my-vault", "vault.azure.net").is_ok());
    for (name, suffix) in [("a.test/", "vault.azure.net"), ("", "a.net"), ("a", "a.net/@b")] {
        assert!(Api::key_vault(&credential, name, suffix).is_err(), "{name} {suffix}");
    }
}

#[tokio::test]
async fn instance_metadata_describes_the_machine() {
    let body = r#"{"compute":{"name":"web_0","vmScaleSetName":"web","resourceGroupName":"g"}}"#;
    let mock = Mock::start(&[(200, body)]).await;
    let (cloud, exchange) = (Cloud::at(&mock.url), Exchange::new().unwrap());
    let found = Instance::read(&cloud, &Environment::default(), &exchange).await.unwrap();
    assert_eq!(
        [found.name, found.vm_scale_set_name, found.resource_group_name],
        ["web_0", "web", "g"]
    );
    mock.assert_request(0, &["GET /metadata/instance?api-version=", "metadata: true"]);
}

/// A clock in seconds.
#[derive(Default)]
struct Manual(AtomicU64);

impl Clock for Manual {
    fn now(&self) -> Timestamp {
        Timestamp::from_seconds(self.0.load(Ordering::Relaxed))
    }
}

fn credential(
    settings: Settings,
    mock: &Mock,
    variables: &[(&str, &str)],
) -> Result<Credential, Error> {
    let exchange = Exchange::new()?.with_pauses(Duration::ZERO, Duration::ZERO);
    Credential::new(settings, Cloud::at(&mock.url), &variables.iter().copied().collect(), exchange)
}

fn application() -> Settings {
    Settings {
        tenant_id: Some("tenant".into()),
        client_id: Some("client".into()),
        client_secret: secret("hunter2"),
        ..Settings::default()
    }
}

fn secret(text: &str) -> Option<Secret<String>> {
    Some(Secret::new(text.to_owned()))
}

fn api(mock: &Mock) -> Api {
    Api::resource_manager(&credential(application(), mock, &[]).unwrap())
}

async fn token(credential: &Credential, resource: &str) -> String {
    credential.token(resource).await.unwrap().secret().expose().clone()
}

const FIRST: (u16, &str) = (200, r#"{"access_token":"first","expires_in":3600}"#);
const SECOND: (u16, &str) = (200, r#"{"access_token":"second","expires_in":"3600"}"#);
const DENIED: (u16, &str) =
    (401, r#"{"error":"invalid_client","error_description":"AADSTS7000215: hunter2 is wrong"}"#);
