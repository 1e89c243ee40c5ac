//! The loader's own tests, as a program beside it: what it counts, whom it asks, and how it judges.

#![allow(
    clippy::disallowed_methods,
    clippy::print_stderr,
    clippy::print_stdout,
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::indexing_slicing,
    reason = "as in `main.rs`"
)]
#![allow(dead_code, reason = "`main.rs` uses the rest")]

mod figure;
mod goals;
mod growth;
mod histograms;
mod machine;
mod measured;
#[path = "../nodes/mod.rs"]
mod nodes;
mod offer;
mod options;
mod peers;
mod probe;
mod run;
#[path = "../../tests/it/database/servers.rs"]
#[allow(unreachable_pub, reason = "other tests use it from outside")]
mod servers;
mod table;
mod target;
mod verdicts;
mod work;

use std::convert::Infallible;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use http_body_util::Empty;
use hyper::{Method, Response};
use hyper_util::rt::TokioIo;
use measured::{Measured, Round};
use nodes::{Address, Node, Sender, Setting, wait};
use options::Options;
use serde_json::json;
use target::{Asker, Target};
use verdicts::{Judged, Verdict, Verdicts};

#[test]
fn figures_are_the_median_rate_and_of_all_requests_otherwise() {
    let mut slow = round(100, 9, 1);
    slow.failed = 2;
    slow.leader_changed = true;
    let measured = of([round(700, 1, 7), slow, round(200, 2, 22)]);
    let cell = "200; 1.00, 9.00, 9.00; 300; 30; 2 failed; 1 new leaders";
    assert_eq!(table::cell(&measured), cell);
    assert_eq!(
        table::cell(&of([round(700, 1, 7), round(300, 1, 3)])),
        "300; 1.00, 1.00, 1.00; 100; 20"
    );
    assert_eq!(table::cell(&of([])), "");
}

#[test]
fn cell_tells_the_time_that_was_stolen_in_its_own_turns_where_that_is_much() {
    let before = machine::State::of("cpu  10 0 10 10 0 0 0 50 7 0\ncpu0 1 0 1 1 0 0 0 1 0 0\n");
    // A guest's time is in the first field already.
    let after = machine::State::of("cpu  150 0 40 10 6 0 4 70 99 0\n");
    let with = |stolen| Round { stolen, ..round(100, 1, 1) };
    let cell = |stolen| table::cell(&of([with(0.0), with(stolen)]));
    assert_eq!(cell(after.stolen_since(&before)), "100; 1.00, 1.00, 1.00; 100; 100; 5 % stolen");
    assert_eq!(cell(3.9), "100; 1.00, 1.00, 1.00; 100; 100");
}

#[test]
fn histogram_counts_each_request_of_all_rounds_once_up_to_and_with_its_bound() {
    let rounds = [(1, 0), (2, 2), (3, 3), (4, 5), (5, 1000), (6, 1001)];
    let rounds = rounds.map(|(count, milliseconds)| round(count, milliseconds, 0));
    let mut histograms = histograms::Histograms::default();
    histograms.add("reads", &Measured { whose: "ours", ..of(rounds) });
    histograms.add("reads", &Measured { whose: "etcd", ..of([]) });
    let wanted = "
| Requests, by milliseconds at most | 0.1 | 0.2 | 0.5 | 1 | 2 | 5 | 10 | 20 | 50 | 100 | 200 | 500 | 1000 | Longer |
|---|---|---|---|---|---|---|---|---|---|---|---|---|---|---|
| reads: ours | 1 | 0 | 0 | 0 | 2 | 7 | 0 | 0 | 0 | 0 | 0 | 0 | 5 | 6 |
";
    assert_eq!(histograms.to_string(), wanted);
}

#[test]
fn write_is_judged_by_each_of_its_goals_on_either_side_of_the_line() {
    use Verdict::{Met, Missed};
    let (bao, etcd) = (of([round(400, 50, 0)]), of([round(2000, 1, 0)]));
    let rows = [
        (round(4000, 5, 100), [Met, Met, Met, Met]),
        (round(3999, 5, 99), [Missed, Missed, Met, Met]),
        (round(4000, 6, 100), [Met, Met, Missed, Met]),
        (round(4000, 5, 101), [Met, Met, Met, Missed]),
        (round(0, 0, 0), [Missed; 4]),
    ];
    for (row, (own, wanted)) in rows.into_iter().enumerate() {
        let peer = |name: &str| Some(if name == "bao" { &bao } else { &etcd });
        assert_eq!(
            verdicts(&goals::of_work("kv-write", 16, &of([own]), peer)),
            wanted,
            "row {row}"
        );
    }
}

#[test]
fn goal_is_not_met_where_a_cluster_was_disturbed() {
    let faults: [fn(&mut Round); 2] =
        [|round| round.failed = 1, |round| round.leader_changed = true];
    for fault in faults {
        let disturbed = |count| {
            let mut last = round(count, 1, 1);
            fault(&mut last);
            of([round(count, 1, 1), last])
        };
        let healthy = |count| of([round(count, 1, 1), round(count, 1, 1)]);
        let encrypt = |own, bao| verdicts(&goals::of_work("encrypt", 16, &own, |_| Some(&bao)));
        assert_eq!(encrypt(healthy(600), healthy(100)), [Verdict::Met]);
        assert_eq!(encrypt(disturbed(600), healthy(100)), [Verdict::OwnDisturbed]);
        assert_eq!(encrypt(healthy(600), disturbed(100)), [Verdict::PeerDisturbed]);
        assert_eq!(encrypt(healthy(500), disturbed(100)), [Verdict::Missed]);
        let standby = goals::of_standby(&disturbed(100), &healthy(100));
        assert_eq!(standby.verdict(), Verdict::OwnDisturbed);
    }
}

#[test]
fn standby_and_growth_are_judged_by_their_own_cluster() {
    let usual = of([round(100, 1, 10)]);
    let standby = |ticks| goals::of_standby(&usual, &of([round(100, 1, ticks)])).verdict();
    assert_eq!([standby(15), standby(16)], [Verdict::Met, Verdict::Missed]);
    let growth = |count| goals::of_growth(&of([round(count, 1, 10)]), &usual).verdict();
    assert_eq!([growth(80), growth(79)], [Verdict::Met, Verdict::Missed]);
}

#[test]
fn an_idle_node_may_have_thirty_million_bytes() {
    let judged = [Some(29_000), Some(29_900), None].map(|idle| goals::of_idle(idle).verdict());
    assert_eq!(judged, [Verdict::Met, Verdict::Missed, Verdict::NotMeasured]);
}

#[test]
fn memory_is_judged_from_a_million_secrets_on() {
    let judge = |of: &str, size, bao| {
        let growth = parse(&format!("growth={of}:1")).unwrap().growth.unwrap();
        goals::of_memory(&growth, size, Some(30), bao).map(|judged| judged.verdict())
    };
    assert_eq!(judge("secrets", 1_000_000, Some(60)), Some(Verdict::Met));
    assert_eq!(judge("secrets", 1_000_000, Some(59)), Some(Verdict::Missed));
    assert_eq!(judge("secrets", 1_000_000, None), Some(Verdict::NotMeasured));
    assert_eq!(
        [judge("secrets", 100_000, Some(1)), judge("leases", 1_000_000, Some(1))],
        [None; 2]
    );
}

#[test]
fn table_counts_a_goal_whose_peer_is_not_there_and_the_rounds_that_meet_one() {
    let own = of([round(700, 1, 7), round(500, 1, 2), round(1300, 1, 6)]);
    let bao = of([round(100, 1, 0), round(100, 1, 0), round(200, 1, 0)]);
    let mut table = Verdicts::default();
    for judged in goals::of_work("kv-read", 64, &own, |name| (name == "bao").then_some(&bao)) {
        table.add("now", judged);
    }
    let wanted = "
| When | What | Goal | Reached | Rounds that meet it | |
|---|---|---|---|---|---|
| now | rate, times bao's | at least 6 | 7.000 | 2 of 3 | met |
| now | rate, times nginx's | at least 0.5 |  |  | not measured: the peer is not there |
| now | microseconds | at most 60 | 60.000 | 2 of 3 | met |

2 of 3 goals are met; 1 were not measured.
";
    assert_eq!(table.to_string(), wanted);
}

#[test]
fn run_fails_where_our_nodes_have_failed_a_request_and_not_for_a_peer_or_a_goal() {
    let load = parse("work=kv-read").unwrap().loads().into_iter().next().unwrap();
    let failing = |failed| of([Round { failed, ..round(100, 1, 1) }]);
    let mut report = table::Report::default();
    report.row(&load, &[failing(0), failing(1)]);
    report.verdicts.add("missed", goals::of_growth(&of([round(1, 1, 1)]), &failing(0)));
    assert_eq!(report.conclude(), ExitCode::SUCCESS);
    report.row(&load, &[failing(1), failing(0)]);
    report.row(&load, &[failing(0), failing(0)]);
    assert_eq!(report.conclude(), ExitCode::FAILURE);
}

#[test]
fn option_that_would_be_passed_over_is_refused() {
    let rows = [
        ("tls=true", "`tls=true`: give one of 0, 1"),
        ("audit", "`audit`: give one of 0, 1"),
        ("--tls=1", "no such option"),
        ("work=kv-read,kv", "give one of kv-write, "),
        ("clients=16,0", "from 1 on"),
        ("rounds=0", "from 1 on"),
        ("seconds=-1", "give a number"),
        ("rate=NaN", "give a number"),
        ("peers=redis", "give one of etcd, nginx, proxy"),
        ("growth=tokens:10", "give one of secrets, "),
        ("growth=secrets:100,10", "ascend"),
        ("folder=/dev/null", "a folder that is there"),
        ("figure=a.svg", "`figure` needs `growth`"),
        ("clients=1 goals=1", "leave `clients` out"),
    ];
    for (arguments, wanted) in rows {
        let error = parse(arguments).err().unwrap_or_default();
        assert!(error.contains(wanted), "{arguments}: {error}");
    }
    assert_eq!(parse("goals=1 peers=etcd,nginx").unwrap().works.len(), 12);
}

#[test]
fn every_other_round_goes_backwards() {
    let places: Vec<_> = (0..3).flat_map(|round| offer::order(round, 3)).collect();
    assert_eq!(places, [0, 1, 2, 2, 1, 0, 0, 1, 2]);
}

#[tokio::test]
async fn open_loop_ends_with_its_last_request_and_counts_its_whole_time() {
    // The first request is due at once, and the next of any client when the time is over.
    let (options, asked) = (parse("seconds=1000 rate=0.001").unwrap(), Arc::default());
    let askers = vec![client_of(200, &asked).await, client_of(200, &asked).await];
    let offered = offer::offer(askers, &options);
    let round = tokio::time::timeout(Duration::from_secs(100), offered).await.unwrap();
    assert_eq!((round.latencies.len(), round.failed, round.taken), (1, 0, options.time));
}

#[tokio::test]
async fn refused_request_has_failed_and_has_no_latency() {
    let asked = Arc::default();
    let askers = vec![client_of(503, &asked).await];
    let round = offer::offer(askers, &parse("seconds=0.001 rate=5000").unwrap()).await;
    assert_eq!((round.latencies.len(), round.failed, asked.load(Ordering::Relaxed)), (0, 5, 5));
}

#[tokio::test]
async fn client_that_has_lost_its_connection_fails_once() {
    let askers = vec![client_of(HANGS_UP, &Arc::default()).await];
    let round = offer::offer(askers, &parse("seconds=0.001 rate=5000").unwrap()).await;
    assert_eq!((round.latencies.len(), round.failed), (0, 1));
}

#[tokio::test]
async fn request_that_is_never_answered_has_failed_and_the_turn_ends() {
    let mut options = parse("seconds=0.001 rate=5000").unwrap();
    options.answer_wait_max = Duration::from_millis(1);
    let offered = offer::offer(vec![client_of(IS_SILENT, &Arc::default()).await], &options);
    let round = tokio::time::timeout(Duration::from_secs(100), offered).await.unwrap();
    assert_eq!((round.latencies.len(), round.failed), (0, 1));
}

#[tokio::test]
#[should_panic(expected = "has ended")]
async fn node_that_does_not_start_is_not_waited_for() {
    let folder = tempfile::tempdir().unwrap();
    Node::new(1, "false".as_ref(), folder.path(), Setting::default()).start(None).await;
}

#[tokio::test]
async fn clients_and_the_proxy_follow_the_leader() {
    let options = parse("work=kv-read clients=1 through=active,standby peers=proxy").unwrap();
    let folder = tempfile::tempdir().unwrap();
    let targets = run::start(&options, folder.path(), None).await;
    let Target::Vault(cluster, _) = &targets[0] else { panic!("ours come first") };
    let statuses = async |target: &Target| {
        let mut statuses = Vec::new();
        for load in options.loads() {
            for asker in target.askers(&load, target.leader().await, &options).await {
                let Asker::Http { mut sender, .. } = asker else { panic!("ours speak HTTP") };
                let address = &cluster.nodes[0].address;
                let health = address.request(Method::GET, "sys/health", "", Bytes::new());
                statuses.push(sender.send(health).await.0);
            }
        }
        statuses
    };
    // Leadership may move once more, or come back.
    wait("clients to reach another leader, and a standby", || async {
        let leader = targets[0].leader().await;
        if leader == 0 {
            cluster.write("sys/step-down", &json!({})).await;
        }
        leader != 0
            && statuses(&targets[0]).await == [200, 429]
            && statuses(&targets[1]).await == [200]
    })
    .await;
}

#[tokio::test]
async fn clients_share_a_connection_only_with_http2_and_then_those_of_etcd_too() {
    let arguments = "work=kv-write clients=5 through=active peers=etcd";
    let folder = tempfile::tempdir().unwrap();
    let targets = run::start(&parse(arguments).unwrap(), folder.path(), None).await;
    for (http2, wanted) in [(0, 5), (1, 1)] {
        let options = parse(&format!("{arguments} http2={http2}")).unwrap();
        let load = options.loads().into_iter().next().unwrap();
        for target in &targets {
            let port = match target {
                Target::Vault(cluster, _) => cluster.nodes[0].address.port,
                Target::Etcd(etcd) => etcd.port(0),
                Target::Nginx(_) | Target::Proxy(..) => panic!("not asked for"),
            };
            wait("earlier connections to close", || async { connections_to(port) == 0 }).await;
            let _askers = target.askers(&load, 0, &options).await;
            // Some only looked whether the node listens.
            let what = format!("{wanted} connections to {}", target.name());
            wait(&what, || async { connections_to(port) == wanted }).await;
        }
    }
}

#[tokio::test]
async fn turn_notices_that_another_node_leads_at_its_end() {
    static BEGUN: tokio::sync::Notify = tokio::sync::Notify::const_new();
    static TELLING: work::Work = work::Work {
        name: "telling",
        need: work::Need::Secrets,
        ask: |_, _, _| {
            BEGUN.notify_one();
            (Method::GET, "sys/health".to_owned(), Bytes::new())
        },
    };
    // One request a turn.
    let options = parse("work=kv-read seconds=0.001 rate=1 rounds=1").unwrap();
    let folder = tempfile::tempdir().unwrap();
    let targets = run::start(&options, folder.path(), None).await;
    let Target::Vault(cluster, _) = &targets[0] else { panic!("ours come first") };
    let load = options::Load { work: &TELLING, clients: 1, through: options::Through::Active };
    let notices =
        async || offer::in_turn(&targets, &load, &options).await[0].rounds[0].leader_changed;
    let step_down = async || {
        BEGUN.notified().await;
        cluster.write("sys/step-down", &json!({})).await;
    };
    // On a busy machine leadership may move too late, come back, or move unasked.
    wait("a turn with an election", || async { tokio::join!(notices(), step_down()).0 }).await;
    wait("a turn without one", || async { !notices().await }).await;
}

#[tokio::test]
async fn turn_notes_the_time_that_was_stolen_while_its_clients_asked() {
    static STAT: OnceLock<PathBuf> = OnceLock::new();
    static ROBBED: work::Work = work::Work {
        name: "robbed",
        need: work::Need::Secrets,
        ask: |_, _, _| {
            std::fs::write(STAT.get().unwrap(), "cpu  175 0 0 0 0 0 0 125").unwrap();
            (Method::GET, "sys/health".to_owned(), Bytes::new())
        },
    };
    let mut options = parse("work=kv-read seconds=0.001 rate=1 rounds=1").unwrap();
    let folder = tempfile::tempdir().unwrap();
    options.stat = STAT.get_or_init(|| folder.path().join("stat")).clone();
    std::fs::write(&options.stat, "cpu  100 0 0 0 0 0 0 100").unwrap();
    let targets = run::start(&options, folder.path(), None).await;
    let load = options::Load { work: &ROBBED, clients: 1, through: options::Through::Active };
    let cell = table::cell(&offer::in_turn(&targets, &load, &options).await[0]);
    assert!(cell.contains("; 25 % stolen"), "{cell}");
}

#[tokio::test]
async fn leader_of_etcd_is_found_wherever_it_is() {
    /// `etcdserverpb.MoveLeaderRequest`.
    #[derive(Clone, PartialEq, prost::Message)]
    struct MoveLeaderRequest {
        #[prost(uint64, tag = "1")]
        target_id: u64,
    }
    let folder = tempfile::tempdir().unwrap();
    let etcd = peers::Etcd::start(folder.path()).await;
    for next in [1, 2, 0] {
        let (target_id, _) = etcd.client(next, 0).await.member_and_leader().await.unwrap();
        wait("etcd's leader to hand over", || async {
            let mut leader = etcd.client(etcd.leader().await, 0).await;
            // A follower refuses this.
            let request = MoveLeaderRequest { target_id };
            let moved: Option<()> =
                leader.call("/etcdserverpb.Maintenance/MoveLeader", request).await;
            moved.is_some() && etcd.leader().await == next
        })
        .await;
    }
}

#[tokio::test]
async fn nodes_accept_all_work_that_needs_little_to_be_there() {
    use work::Need::{Database, Entities, Names, Versions};
    let mut options =
        parse("clients=3 through=all seconds=0.001 rate=3000 rounds=1 tls=1 audit=1").unwrap();
    let is_quick =
        |work: &&work::Work| !matches!(work.need, Database | Entities | Names | Versions);
    options.works = work::WORKS.iter().filter(is_quick).collect();
    let folder = tempfile::tempdir().unwrap();
    let targets = run::start(&options, folder.path(), None).await;
    for load in options.loads() {
        let askers = targets[0].askers(&load, 0, &options).await;
        let round = offer::offer(askers, &options).await;
        assert_eq!((round.latencies.len(), round.failed), (3, 0), "{}", load.work.name);
    }
}

#[tokio::test]
async fn run_of_goals_judges_them_and_leaves_nothing_behind() {
    let folder = tempfile::tempdir().unwrap();
    let mut options = parse("goals=1 work=kv-read seconds=0.01 rounds=1").unwrap();
    options.folder = folder.path().to_owned();
    let report = run::run(&options).await;
    let table = report.verdicts.to_string();
    assert!(table.ends_with(" of 8 goals are met; 4 were not measured.\n"), "{table}");
    assert_eq!((report.failed, folder.path().read_dir().unwrap().count()), (0, 0));
}

fn parse(arguments: &str) -> Result<Options, String> {
    Options::parse(arguments.split(' ').map(str::to_owned))
}

/// Of a second, with so many requests of so many milliseconds each.
fn round(count: usize, milliseconds: u64, ticks: u64) -> Round {
    Round {
        taken: Duration::from_secs(1),
        latencies: vec![Duration::from_millis(milliseconds); count],
        ticks,
        loader_ticks: 1,
        ..Round::default()
    }
}

fn of<const N: usize>(rounds: [Round; N]) -> Measured {
    Measured { rounds: rounds.into(), ..Measured::default() }
}

fn verdicts(judged: &[Judged]) -> Vec<Verdict> {
    judged.iter().map(Judged::verdict).collect()
}

/// Of this process, to that port on loopback.
fn connections_to(port: u16) -> usize {
    let files = std::fs::read_dir("/proc/self/fd").unwrap();
    let own: Vec<_> = files.filter_map(|file| file.ok()?.path().read_link().ok()).collect();
    let peer = format!(":{port:04X}");
    // See proc_net(5).
    let sockets = std::fs::read_to_string("/proc/self/net/tcp").unwrap();
    let sockets = sockets.lines().map(|line| line.split_whitespace().collect::<Vec<_>>());
    let is_own = |inode| own.contains(&format!("socket:[{inode}]").into());
    sockets.filter(|socket| socket[2].ends_with(&peer) && is_own(socket[9])).count()
}

/// Of a server that counts its requests, and gives each this status.
async fn client_of(status: u16, asked: &Arc<AtomicUsize>) -> Asker {
    let listener = tokio::net::TcpListener::bind(("127.0.0.1", 0)).await.unwrap();
    let address = Address { port: listener.local_addr().unwrap().port(), tls: None };
    let sender = Sender::http1(&address).await.unwrap();
    let (stream, _) = listener.accept().await.unwrap();
    let asked = Arc::clone(asked);
    let service = hyper::service::service_fn(move |_| {
        asked.fetch_add(1, Ordering::Relaxed);
        async move {
            if status == IS_SILENT {
                std::future::pending::<()>().await;
            }
            let answer = Response::builder().status(status).body(Empty::<Bytes>::new());
            Ok::<_, Infallible>(answer.unwrap())
        }
    });
    if status != HANGS_UP {
        let server = hyper::server::conn::http1::Builder::new();
        tokio::spawn(server.serve_connection(TokioIo::new(stream), service));
    }
    let make = move |_| address.request(Method::GET, "any", "", Bytes::new());
    Asker::Http { sender, make: Box::new(make) }
}

/// No status: the server closes the connection instead.
const HANGS_UP: u16 = 0;
/// Nor is this one: the server keeps the connection, and never answers.
const IS_SILENT: u16 = 1;
