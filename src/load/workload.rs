//! The requests that clients send, and what a correct response contains.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::Bytes;
use hyper::Method;
use serde_json::{Value, json};

use crate::{Call, Error, Token};

/// One kind of request, or a mixture.
pub struct Workload {
    /// The name by which it is selected, such as `kv-read`.
    pub name: &'static str,
    /// What each request does.
    pub description: &'static str,
    pub(crate) need: Need,
    /// Text that every correct response contains.
    expected: &'static str,
    /// Builds a request from the client's number and the number of its earlier requests.
    request: fn(&Fixture, usize, usize) -> Call,
}

/// What must exist before a workload can run.
#[derive(Clone, Copy, Eq, PartialEq)]
pub(crate) enum Need {
    Token,
    Secrets,
    Versions,
    Names,
    AppRole,
    Transit,
    Pki,
}

impl Workload {
    /// Returns the workload of this name.
    ///
    /// # Errors
    /// Returns a message that lists the names, if there is none.
    pub fn find(name: &str) -> Result<&'static Self, String> {
        WORKLOADS.iter().find(|workload| workload.name == name).ok_or_else(|| {
            let names: Vec<_> = WORKLOADS.iter().map(|workload| workload.name).collect();
            format!("unknown workload: use one of {}", names.join(", "))
        })
    }

    pub(crate) fn call(&self, fixture: &Fixture, client: usize, number: usize) -> Call {
        (self.request)(fixture, client, number)
    }

    /// Searches the body instead of parsing it, which would cost as much as the request.
    pub(crate) fn check(&self, body: &[u8]) -> Result<(), Error> {
        match memchr::memmem::find(body, self.expected.as_bytes()) {
            Some(_) => Ok(()),
            None => Err(Error::other(format!("the response does not contain {}", self.expected))),
        }
    }
}

/// All workloads. Secrets, plaintexts and signed messages have 1 KiB.
pub static WORKLOADS: &[Workload] = &[
    Workload {
        name: "kv-write",
        description: "KV v2 write",
        need: Need::Secrets,
        expected: "\"version\"",
        request: write,
    },
    Workload {
        name: "kv-read",
        description: "KV v2 read",
        need: Need::Secrets,
        expected: "\"password\"",
        request: read,
    },
    Workload {
        name: "kv-mixed",
        description: "KV v2, nine reads to one write",
        need: Need::Secrets,
        expected: "\"version\"",
        request: |fixture, client, number| match number % 10 {
            9 => write(fixture, client, number),
            _ => read(fixture, client, number),
        },
    },
    Workload {
        name: "kv-create",
        description: "KV v2 write of a new secret",
        need: Need::Secrets,
        expected: "\"version\"",
        request: |fixture, _, _| {
            let (name, next) = (&fixture.name, fixture.next());
            fixture.post(format!("{name}-kv/data/new/{}/{next}", next / 1000), &fixture.secret)
        },
    },
    Workload {
        name: "kv-rewrite",
        description: "KV v2 write that drops the oldest version",
        need: Need::Versions,
        expected: "\"version\"",
        request: |fixture, _, _| {
            fixture.post(fixture.rewritten_path(fixture.next()), &fixture.secret)
        },
    },
    Workload {
        name: "kv-list",
        description: "KV v1 list of 1,000 keys",
        need: Need::Names,
        expected: "\"keys\"",
        request: |fixture, _, _| fixture.get(format!("{}-kv1/names?list=true", fixture.name)),
    },
    Workload {
        name: "token-create",
        description: "Token creation",
        need: Need::Token,
        expected: "\"client_token\"",
        request: |fixture, _, _| fixture.post("auth/token/create".into(), &fixture.child),
    },
    Workload {
        name: "token-lookup",
        description: "Token lookup",
        need: Need::Token,
        expected: "\"accessor\"",
        request: |fixture, _, _| fixture.get("auth/token/lookup-self".into()),
    },
    Workload {
        name: "approle-login",
        description: "AppRole login",
        need: Need::AppRole,
        expected: "\"client_token\"",
        request: |fixture, _, _| Call {
            token: Token::Absent,
            ..fixture.post(format!("auth/{}/login", fixture.name), &fixture.login)
        },
    },
    Workload {
        name: "encrypt",
        description: "Transit encrypt",
        need: Need::Transit,
        expected: "\"ciphertext\"",
        request: |fixture, _, _| fixture.transit("encrypt/aes256-gcm96", &fixture.plaintext),
    },
    Workload {
        name: "encrypt-100",
        description: "Transit encrypt, batch of 100",
        need: Need::Transit,
        expected: "\"ciphertext\"",
        request: |fixture, _, _| fixture.transit("encrypt/aes256-gcm96", &fixture.batch),
    },
    Workload {
        name: "sign-ed25519",
        description: "Transit sign, Ed25519",
        need: Need::Transit,
        expected: "\"signature\"",
        request: |fixture, _, _| fixture.transit("sign/ed25519", &fixture.message),
    },
    Workload {
        name: "sign-p256",
        description: "Transit sign, ECDSA P-256",
        need: Need::Transit,
        expected: "\"signature\"",
        request: |fixture, _, _| fixture.transit("sign/ecdsa-p256", &fixture.message),
    },
    Workload {
        name: "pki-issue",
        description: "PKI issue, ECDSA P-256",
        need: Need::Pki,
        expected: "\"private_key\"",
        request: |fixture, _, _| {
            fixture.post(format!("{}-pki/issue/load", fixture.name), &fixture.certificate)
        },
    },
];

/// Each client rewrites a hundred secrets of its own, so that no writes conflict. A faster server
/// reaches more versions. `kv-create` and `kv-rewrite` do the same work at any speed.
fn write(fixture: &Fixture, client: usize, number: usize) -> Call {
    let path = format!("{}-kv/data/written/{client}/{}", fixture.name, number % 100);
    fixture.post(path, &fixture.secret)
}

/// Visits the secrets in large strides, so that a cache helps only if it holds them all.
fn read(fixture: &Fixture, _: usize, _: usize) -> Call {
    const PRIME: usize = 611_953;
    let number = fixture.next().wrapping_mul(PRIME).checked_rem(fixture.secrets);
    fixture.get(fixture.read_path(number.unwrap_or_default()))
}

/// The names, the token and the request bodies that the clients share.
pub struct Fixture {
    /// The prefix of every mount's path, and the name of the policy.
    pub(crate) name: String,
    pub(crate) token: Arc<str>,
    pub(crate) secrets: usize,
    pub(crate) secret: Bytes,
    pub(crate) login: Bytes,
    counter: AtomicUsize,
    child: Bytes,
    plaintext: Bytes,
    batch: Bytes,
    message: Bytes,
    certificate: Bytes,
}

impl Fixture {
    pub(crate) fn new(name: &str, token: &str, secrets: usize) -> Self {
        // The Base64 of 1,024 zero bytes.
        let kibibyte = "A".repeat(1366) + "==";
        let plaintext = json!({ "plaintext": kibibyte });
        Self {
            name: name.to_owned(),
            token: token.into(),
            secrets,
            secret: bytes(&json!({ "data": { "password": "p".repeat(1024) } })),
            login: Bytes::new(),
            counter: AtomicUsize::new(0),
            child: bytes(&json!({ "policies": [name], "ttl": "1h" })),
            plaintext: bytes(&plaintext),
            batch: bytes(&json!({ "batch_input": vec![plaintext; 100] })),
            message: bytes(&json!({ "input": kibibyte })),
            certificate: bytes(&json!({ "common_name": "app.example.com" })),
        }
    }

    pub(crate) fn read_path(&self, number: usize) -> String {
        format!("{}-kv/data/read/{}/{number}", self.name, number / 1000)
    }

    pub(crate) fn rewritten_path(&self, number: usize) -> String {
        format!("{}-kv/data/rewritten/{}", self.name, number % REWRITTEN_SECRETS)
    }

    fn next(&self) -> usize {
        self.counter.fetch_add(1, Ordering::Relaxed)
    }

    fn get(&self, path: String) -> Call {
        Call { method: Method::GET, ..self.post(path, &Bytes::new()) }
    }

    fn post(&self, path: String, body: &Bytes) -> Call {
        let token = Token::Given(Arc::clone(&self.token));
        Call { method: Method::POST, path, token, body: body.clone() }
    }

    fn transit(&self, path: &str, body: &Bytes) -> Call {
        self.post(format!("{}-transit/{path}", self.name), body)
    }
}

pub(crate) fn bytes(body: &Value) -> Bytes {
    body.to_string().into()
}

/// Far more than there are clients, so that two seldom write the same one.
pub(crate) const REWRITTEN_SECRETS: usize = 1024;
