use super::*;

#[tokio::test]
async fn a_tenant_sends_the_token_of_the_pod_to_its_cluster_alone() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("token"), "pod").unwrap();
    let state = State::in_pod(folder.path().into());
    for row @ (owner, host, given, of_pod, expected) in [
        (Owner::Operator, "http://h/x", "other", "own", "pod"),
        (Owner::Tenant, "https://h:443", "", "own", "pod"),
        (Owner::Tenant, "https://h", "own", "own\n", "pod"),
        (Owner::Tenant, "http://h", "", "own", "login"),
        (Owner::Tenant, "https://h/api/x?", "", "own", "login"),
        (Owner::Tenant, "https://h", "own\nother", "own", "login"),
        (Owner::Tenant, "https://h", " ", "own", "login"),
        (Owner::Tenant, "https://h", "", "\n", "login"),
    ] {
        std::fs::write(folder.path().join("ca.crt"), of_pod).unwrap();
        let config = Config {
            kubernetes_host: host.into(),
            kubernetes_ca_cert: given.into(),
            ..Config::default()
        };
        let bearer = state.api(&config, "login", owner).bearer().await;
        assert_eq!(bearer.expose(), &format!("Bearer {expected}"), "{row:?}");
    }
}
