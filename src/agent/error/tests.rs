use super::*;

#[test]
fn a_failed_handshake_names_the_setting_that_resolves_it() {
    let told = |text: &str| Error::from(strongroom_client::Error::Tls(text.into())).to_string();
    assert!(told("invalid peer certificate: UnknownIssuer").contains("`ca_cert`"));
    assert!(told("certificate not valid for name").contains("`tls_server_name`"));
    assert_eq!(told("another\nerror"), "another error");
}
