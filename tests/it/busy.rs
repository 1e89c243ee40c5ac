//! What takes long comes to an end though others write all the time.

use std::sync::Arc;

use serde_json::{Value, json};
use strongroom::request::{Error, Operation, Request};
use strongroom::secret::Secret;

use crate::counting::Counts;
use crate::harness::{Server, data};
use crate::token::create;

/// More than anything here has tries.
const RIVALS: usize = 100;

struct Busy {
    server: Server,
    counts: Arc<Counts>,
}

impl Busy {
    fn new() -> Self {
        let counts = Arc::new(Counts::default());
        let server = counts.server();
        server.mount("kv/", "kv", &[]);
        server.write("kv/first", &json!({"v": 1})).unwrap();
        Self { server, counts }
    }

    /// From now on each list of a directory is followed by the next of these writes.
    fn with(&self, rival: impl Fn(usize) -> (String, Value)) {
        let Self { server, counts } = self;
        for (path, params) in (0..RIVALS).rev().map(rival) {
            let write = server.start(Operation::Update, &path, &params, &server.root);
            counts.after_lists.lock().unwrap().push(Box::pin(async { drop(write.await.unwrap()) }));
        }
    }

    /// No more of them. How many have written.
    fn stop(&self) -> usize {
        RIVALS - std::mem::take(&mut *self.counts.after_lists.lock().unwrap()).len()
    }
}

fn secret(number: usize) -> (String, Value) {
    (format!("kv/{number}"), json!({"v": 1}))
}

#[test]
fn a_folder_that_keeps_growing_is_listed_at_the_second_try() {
    let busy = Busy::new();
    busy.with(secret);
    let list = || data(busy.server.list("kv/").unwrap())["keys"].clone();
    assert_eq!((list(), busy.stop()), (json!(["0", "first"]), 2));
    assert_eq!(list(), json!(["0", "1", "first"]));
}

#[test]
fn a_list_that_reads_many_records_shows_them_as_they_were_at_one_point() {
    let busy = Busy::new();
    let made = data(busy.server.write("identity/entity", &json!({"name": "first"})).unwrap());
    let path = format!("identity/entity/id/{}", made["id"].as_str().unwrap());
    busy.with(|number| (path.clone(), json!({"name": format!("e{number}")})));
    assert_eq!(data(busy.server.list("identity/entity/name").unwrap())["keys"], json!(["e0"]));
    assert_eq!(busy.stop(), 2);
}

#[test]
fn a_list_that_is_wrapped_and_takes_a_use_of_its_token_ends_too_unless_that_is_revoked() {
    for is_revoked in [false, true] {
        let busy = Busy::new();
        let token = create(&busy.server, &json!({"num_uses": 5, "policies": ["root"]}));
        let of_token = json!({"token": token});
        busy.with(|number| match number {
            1 if is_revoked => ("auth/token/revoke".into(), of_token.clone()),
            _ => secret(number),
        });
        let request = Request {
            operation: Operation::List,
            path: "kv/".into(),
            token: Some(Arc::new(Secret::new(token.clone()))),
            wrap_ttl: Some(std::time::Duration::from_secs(60)),
            ..Request::default()
        };
        let outcome = busy.server.block_on(busy.server.pipeline.handle(&request));
        assert_eq!(busy.stop(), 2);
        if is_revoked {
            assert!(matches!(outcome, Err(Error::Denied)), "{outcome:?}");
        } else {
            outcome.unwrap();
            assert_eq!(crate::token::lookup(&busy.server, &token)["num_uses"], 4);
        }
    }
}
