//! A node tells Kubernetes what it is.

use std::fs;

use serde_json::{Value, json};
use strongroom_config::KubernetesRegistration;
use strongroom_server::{Pod, register};

use super::{Node, until};
use crate::login::site::Site;

#[tokio::test(flavor = "multi_thread")]
#[expect(clippy::disallowed_methods, reason = "ends with the test")]
async fn pod_has_the_labels_of_vault_and_each_change_is_told() {
    let site = Site::with_tls();
    site.answer_by("/pod", |_| (200, "{}"));
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("ca.crt"), &site.ca_pem).unwrap();
    fs::write(folder.path().join("token"), "t1\n").unwrap();
    let node = Node::start("a").await;
    let pod = Pod { url: site.url("/pod"), folder: folder.path().to_owned() };
    let control = node.running.node.control.clone();
    let registration = tokio::spawn(register(control, pod));
    let told = async |expected: [&str; 3]| {
        let mut labels = Value::Null;
        until("it is told", async || {
            if let Some(last) = site.asked().pop() {
                assert_eq!(last.authorization, "Bearer t1");
                let body: Value = serde_json::from_str(&last.body).unwrap();
                labels = body["metadata"]["labels"].clone();
            }
            let names = ["vault-initialized", "vault-sealed", "vault-active"];
            names.map(|name| labels[name].as_str().unwrap_or_default()) == expected
        })
        .await;
        assert_eq!(
            (&labels["vault-perf-standby"], &labels["vault-version"]),
            (&json!("false"), &json!(strongroom_config::VAULT_VERSION))
        );
    };
    told(["false", "true", "false"]).await;
    let init = json!({ "secret_shares": 1, "secret_threshold": 1 });
    let made = node.write("sys/init", "", init).await.unwrap();
    node.unseal(made["keys"][0].as_str().unwrap()).await.unwrap();
    told(["true", "false", "true"]).await;
    node.write("sys/seal", made["root_token"].as_str().unwrap(), json!({})).await.unwrap();
    told(["true", "true", "false"]).await;
    registration.abort();
}

#[test]
fn pod_is_found_by_its_environment_and_what_is_missing_is_named() {
    let configured =
        KubernetesRegistration { namespace: Some("prod".into()), pod_name: Some("old".into()) };
    let find = |variables: &[(&str, &str)]| {
        let env = |name: &str| {
            let found = variables.iter().find(|(known, _)| *known == name);
            found.map(|(_, value)| (*value).to_owned())
        };
        Pod::find(&configured, &env).map(|pod| pod.url)
    };
    let inside = [("KUBERNETES_SERVICE_HOST", "fd00::1"), ("VAULT_K8S_POD_NAME", "s-0")];
    let url = "https://[fd00::1]:443/api/v1/namespaces/prod/pods/s-0";
    assert_eq!(find(&inside).unwrap(), url);
    assert!(find(&[]).unwrap_err().contains("not running in a pod"));
    let odd = find(&[("VAULT_K8S_POD_NAME", "../secrets")]).unwrap_err();
    assert!(odd.contains("VAULT_K8S_POD_NAME"), "{odd}");
}
