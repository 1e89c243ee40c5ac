use super::*;

const INTERVAL: Duration = Duration::from_secs(900);
const MOMENT: Duration = Duration::from_millis(1);

fn namespaces(count: usize) -> BTreeMap<String, Revision> {
    (0..count).map(|number| (number.to_string(), Revision::ABSENT)).collect()
}

#[test]
fn failed_scan_is_repeated_soon_and_a_good_one_after_the_interval() {
    let (mut schedule, all, mut now) = (Schedule::default(), namespaces(1), Instant::now());
    assert_eq!(schedule.start(&all, INTERVAL, now), ["0"]);
    let failures = [1, 2, 4, 8, 16, 32, 64, 128, 256, 300].map(|seconds| (Err(()), seconds));
    for (outcome, seconds) in failures.into_iter().chain([(Ok(()), 900), (Err(()), 1)]) {
        schedule.finish("0", &outcome, now);
        let pause = Duration::from_secs(seconds);
        let early = now + pause.saturating_sub(MOMENT);
        assert!(schedule.start(&all, INTERVAL, early).is_empty(), "{seconds}");
        now += pause;
        assert_eq!(schedule.start(&all, INTERVAL, now), ["0"], "{seconds}");
    }
}

#[test]
fn few_scans_run_at_once_and_a_failing_one_does_not_starve_the_others() {
    let (mut schedule, all, now) = (Schedule::default(), namespaces(5), Instant::now());
    assert_eq!(schedule.start(&all, INTERVAL, now), ["0", "1", "2", "3"]);
    assert!(schedule.start(&all, INTERVAL, now + INTERVAL).is_empty());
    schedule.finish("0", &Err(()), now);
    assert_eq!(schedule.start(&all, INTERVAL, now + INTERVAL), ["4"]);
}
