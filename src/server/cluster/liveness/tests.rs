use std::io::{Read as _, Write as _};
use std::net::TcpListener;
use std::process::{Command, Stdio};
use std::thread;

use super::*;

#[test]
fn a_killed_process_leaves_what_was_entrusted_before_its_other_connections() {
    if let Ok(address) = std::env::var(ADDRESS) {
        large_process(&address);
    }
    // The thread may be the very last of its process: then it is the one that frees the memory.
    assert!((0..TRIES).any(|_| entrusted_ends_first()));
}

fn entrusted_ends_first() -> bool {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let name = thread::current().name().unwrap().to_owned();
    let mut child = Command::new(std::env::current_exe().unwrap())
        .args(["--exact", &name])
        .env(ADDRESS, listener.local_addr().unwrap().to_string())
        .stdout(Stdio::null())
        .spawn()
        .unwrap();
    let accepted = [(); 3].map(|()| {
        let (mut connection, _) = listener.accept().unwrap();
        connection.read_exact(&mut [0]).unwrap();
        connection
    });
    let [before, mut entrusted, after] = accepted;
    child.kill().unwrap();
    assert_eq!(entrusted.read(&mut [0]).unwrap(), 0);
    let are_open = [before, after].iter_mut().all(|connection| {
        connection.set_nonblocking(true).unwrap();
        connection.read(&mut [0]).is_err_and(|error| error.kind() == io::ErrorKind::WouldBlock)
    });
    child.wait().unwrap();
    are_open
}

/// Tells of itself on an ordinary connection and on one that is entrusted, and never returns.
fn large_process(address: &str) -> ! {
    let memory = vec![1_u8; MEMORY_BYTES];
    (0..THREADS).for_each(|_| drop(thread::spawn(thread::park)));
    // The system closes one after the other, as they were opened or the other way round.
    let [mut before, mut entrusted, mut after] =
        [(); 3].map(|()| TcpStream::connect(address).unwrap());
    entrusted.write_all(b"e").unwrap();
    drop(
        entrust_to_thread(entrusted, |_held| {
            loop {
                thread::park()
            }
        })
        .unwrap(),
    );
    before.write_all(b"o").unwrap();
    after.write_all(b"o").unwrap();
    loop {
        thread::park();
        assert_eq!((memory.first(), before.take_error().is_ok()), (Some(&1), true));
        assert!(after.take_error().is_ok());
    }
}

const ADDRESS: &str = "STRONGROOM_TEST_PRESENCE";
const MEMORY_BYTES: usize = 256 << 20;
const THREADS: usize = 20;
const TRIES: usize = 6;
