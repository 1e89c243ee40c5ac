//! What holds of each kind of database, shown with real ones: users are looked up in them.

use super::*;
use crate::harness::line;
use crate::lease::{issue, leftovers, revoke};

/// A database of a test's own, with the administrator `root`, whose password is `first`.
pub(super) trait Real {
    /// For `config/`, but for the administrator.
    fn connection(&self) -> Value;

    /// Of a role that may read.
    fn creation(&self) -> Value;

    /// Users that the engine has made.
    fn made(&self) -> Vec<String>;

    fn lets_in(&self, user: &str, password: &str) -> bool;

    fn add(&self, user: &str, password: &str);

    /// As the process dies: nothing is told to anyone.
    fn kill(&mut self);

    fn begin(&mut self);
}

/// With a role `app` of an hour.
pub(super) fn server_of(real: &dyn Real) -> Server {
    let server = Server::new();
    server.mount("database/", "database", &[]);
    let mut config = json!({ "username": "root", "password": "first", "allowed_roles": "*" });
    config.as_object_mut().unwrap().extend(real.connection().as_object().unwrap().clone());
    server.write("database/config/db", &config).unwrap();
    let role =
        json!({ "db_name": "db", "creation_statements": real.creation(), "default_ttl": "1h" });
    server.write("database/roles/app", &role).unwrap();
    server
}

/// Makes a test of each story, over a database that `$start` starts.
macro_rules! every_story {
    ($start:expr) => {
        #[test]
        fn a_user_lives_as_long_as_its_lease() {
            super::every::a_user_lives_as_long_as_its_lease(&$start);
        }

        #[test]
        fn a_process_that_ends_at_any_step_leaves_no_user() {
            super::every::a_process_that_ends_at_any_step_leaves_no_user(&$start);
        }

        #[test]
        fn a_database_that_was_down_is_caught_up_with() {
            super::every::a_database_that_was_down_is_caught_up_with(&mut $start);
        }

        #[test]
        fn passwords_are_rotated_in_the_database_itself() {
            super::every::passwords_are_rotated_in_the_database_itself(&$start);
        }
    };
}
pub(super) use every_story;

pub(super) fn a_user_lives_as_long_as_its_lease(real: &dyn Real) {
    let server = server_of(real);
    let reply = server.read("database/creds/app").unwrap();
    let lease = reply.lease.clone().unwrap();
    let made = data(reply);
    let (name, password) = (made["username"].as_str().unwrap(), made["password"].as_str().unwrap());
    assert_eq!(real.made(), [name]);
    assert!(real.lets_in(name, password));
    assert!(!real.lets_in(name, "other"));
    revoke(&server, &lease.id).unwrap();
    work(&server);
    assert_eq!((real.made(), leftovers(&server)), (vec![], vec![]));
    assert!(!real.lets_in(name, password));
}

pub(super) fn a_process_that_ends_at_any_step_leaves_no_user(real: &dyn Real) {
    let server = server_of(real);
    for step in 0..2 {
        let event = |log: &MemoryLog| log.change_leadership();
        if step == 0 {
            server.log.before_next_proposal(event);
        } else {
            before_the_second_entry(&server, event);
        }
        server.read("database/creds/app").unwrap_err();
        server.pipeline.forget();
        assert_eq!(real.made().len(), step, "the step {step}");
        server.set_time(100 * (step as u64 + 1));
        work(&server);
        assert_eq!((real.made(), leftovers(&server)), (vec![], vec![]), "the step {step}");
    }
}

pub(super) fn a_database_that_was_down_is_caught_up_with(real: &mut dyn Real) {
    let server = server_of(real);
    for _ in 0..30 {
        issue(&server, "database/creds/app");
    }
    assert_eq!(real.made().len(), 30);
    real.kill();
    let told = line(server.read("database/creds/app"));
    assert!(told.contains("failed to connect"), "{told}");
    server.set_time(3700);
    work(&server);
    real.begin();
    server.set_time(3 * 3600);
    work(&server);
    assert_eq!((real.made(), leftovers(&server)), (vec![], vec![]));
    // The pool has got over it too.
    issue(&server, "database/creds/app");
}

pub(super) fn passwords_are_rotated_in_the_database_itself(real: &dyn Real) {
    let server = server_of(real);
    server.write("database/rotate-root/db", &json!({})).unwrap();
    assert!(!real.lets_in("root", "first"));
    issue(&server, "database/creds/app");
    // The database has the next one, and the process ends before it is written down.
    before_the_second_entry(&server, |log| log.change_leadership());
    server.write("database/rotate-root/db", &json!({})).unwrap_err();
    server.pipeline.forget();
    issue(&server, "database/creds/app");
    server.set_time(61);
    work(&server);
    server.write("database/reset/db", &json!({})).unwrap();
    issue(&server, "database/creds/app");
    server.write("database/rotate-root/db", &json!({})).unwrap();

    real.add("app1", "old");
    let role = json!({ "db_name": "db", "username": "app1", "rotation_period": "1h" });
    server.write("database/static-roles/s", &role).unwrap();
    let first = static_password(&server);
    assert!(real.lets_in("app1", &first) && !real.lets_in("app1", "old"));
    server.set_time(3700);
    work(&server);
    let second = static_password(&server);
    assert!(real.lets_in("app1", &second) && !real.lets_in("app1", &first));
    let lost = json!({ "db_name": "db", "username": "nosuch", "rotation_period": "1h" });
    let told = line(server.write("database/static-roles/t", &lost));
    assert!(told.contains("nosuch"), "{told}");
    work(&server);
    assert!(server.read("database/static-roles/t").is_err());
}

fn static_password(server: &Server) -> String {
    read(server, "database/static-creds/s")["password"].as_str().unwrap().to_owned()
}
