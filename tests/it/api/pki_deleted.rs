//! What an issuer leaves behind.

use serde_json::{Value, json};
use x509_parser::prelude::FromDer as _;
use x509_parser::revocation_list::CertificateRevocationList;

use super::pki::{raw, ready, refused, server, write};

#[test]
fn what_a_deleted_issuer_signed_is_revoked_and_listed_once_that_is_back() {
    let name = json!({"common_name": "a.example.com"});
    let foreign = write(&ready(), "issue/web", &name)["certificate"].clone();
    for deleted in ["pki/issuer/default", "pki/root"] {
        let server = server();
        let root = json!({"common_name": "root", "key_type": "ec", "format": "pem_bundle"});
        let root = write(&server, "root/generate/exported", &root);
        let role =
            json!({"allow_any_name": true, "key_type": "ec", "ttl": "1h", "generate_lease": true});
        write(&server, "roles/any", &role);
        let [leaf, _] = [(); 2].map(|()| write(&server, "issue/any", &name));
        server.delete(deleted).unwrap();
        let serial = json!({"serial_number": leaf["serial_number"]});
        assert!(server.write("pki/revoke", &serial).unwrap().warnings[0].starts_with("no CRL"));
        server.write("sys/leases/revoke-prefix/pki", &Value::Null).unwrap();
        assert!(refused(&server, "revoke", &json!({"certificate": foreign})).contains("no issuer"));
        write(&server, "config/ca", &json!({"pem_bundle": root["certificate"]}));
        let (_, list) = raw(&server, "crl");
        let (_, list) = CertificateRevocationList::from_der(&list).unwrap();
        assert_eq!(list.iter_revoked_certificates().count(), 2, "{deleted}");
    }
}
