use super::Level::{Debug, Info, Warn};
use super::*;

#[test]
fn a_fault_warns_at_once_and_a_first_start_does_not() {
    let start = Instant::now();
    for (reason, expected) in [
        ("cannot read ca.crt: No such file or directory", [Warn, Debug, Warn, Debug]),
        ("cannot join a: invalid peer certificate: UnknownIssuer", [Warn, Debug, Warn, Debug]),
        ("cannot join a: Connection refused", [Info, Debug, Warn, Debug]),
        ("cannot join a: Code: 503. Errors: * Vault is sealed", [Info, Debug, Debug, Debug]),
    ] {
        let mut log = JoinLog::default();
        let levels = [0, 59, 60, 61]
            .map(|seconds| log.level(Cause::of(reason), start + Duration::from_secs(seconds)));
        assert_eq!(levels, expected, "{reason}");
    }
}
