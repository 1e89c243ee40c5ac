//! What roles, issuers and requests restrict holds in what is signed.

use rcgen::{CertificateParams, DnType, KeyPair};
use serde_json::{Value, json};

use super::pki::{ready, write};

const HOST: &str = "a.example.com";

fn csr(change: impl FnOnce(&mut CertificateParams)) -> Value {
    let mut params = CertificateParams::default();
    params.distinguished_name.push(DnType::CommonName, HOST);
    change(&mut params);
    params.serialize_request(&KeyPair::generate().unwrap()).unwrap().pem().unwrap().into()
}

#[test]
fn only_the_path_names_the_role_of_sign_verbatim() {
    let server = ready();
    write(&server, "roles/short", &json!({"max_ttl": 60}));
    let ask = json!({"csr": csr(|_| {}), "role": "short", "ttl": 600});
    for path in ["sign-verbatim", "issuer/default/sign-verbatim"] {
        assert_eq!(write(&server, path, &ask)["expiration"], 1_700_000_600, "{path}");
        assert_eq!(write(&server, &format!("{path}/short"), &ask)["expiration"], 1_700_000_060);
    }
}
