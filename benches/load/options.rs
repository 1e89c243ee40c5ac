//! What the command line asks for.

use std::fmt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::growth::{KINDS, Kind};
use crate::peers::Peer;
use crate::work::{Need, WORKS, Work};

pub(crate) struct Options {
    pub(crate) works: Vec<&'static Work>,
    clients: Vec<usize>,
    through: Vec<Through>,
    pub(crate) time: Duration,
    /// After a turn's time; a request that has no answer by then has failed.
    pub(crate) answer_wait_max: Duration,
    /// Where the processors' times are read, as in proc_stat(5).
    pub(crate) stat: PathBuf,
    pub(crate) rounds: usize,
    /// Requests a second, of all clients together.
    pub(crate) rate: Option<f64>,
    pub(crate) histogram: bool,
    pub(crate) tls: bool,
    pub(crate) audit: bool,
    pub(crate) http2: bool,
    pub(crate) peers: Vec<Peer>,
    /// Of all clusters alike; `None`: each has its own default.
    pub(crate) standby_reads: Option<bool>,
    pub(crate) goals: bool,
    pub(crate) growth: Option<Growth>,
    /// Of the sizes, for OpenBao.
    pub(crate) bao_max: usize,
    pub(crate) figure: Option<PathBuf>,
    pub(crate) folder: PathBuf,
    pub(crate) programs: Programs,
}

/// Of what there is more and more.
pub(crate) struct Growth {
    pub(crate) of: &'static Kind,
    pub(crate) sizes: Vec<usize>,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Through {
    Active,
    Standby,
    /// The clients are spread over all nodes.
    All,
}

/// One row of the table.
pub(crate) struct Load {
    pub(crate) work: &'static Work,
    pub(crate) clients: usize,
    pub(crate) through: Through,
}

impl fmt::Display for Load {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}, {}, {:?}", self.work.name, self.clients, self.through)
    }
}

/// The servers that are run.
#[derive(Default)]
pub(crate) struct Programs {
    /// `None`: what cargo has built.
    pub(crate) own: Option<PathBuf>,
    pub(crate) bao: Option<PathBuf>,
    /// Other builds of ours.
    pub(crate) others: Vec<PathBuf>,
}

impl Programs {
    pub(crate) fn of_environment() -> Self {
        let given = |name| std::env::var_os(name).filter(|value| !value.is_empty());
        Self {
            own: given("STRONGROOM_BINARY").map(PathBuf::from),
            bao: given("BAO_BINARY").map(PathBuf::from),
            others: given("OTHER_BINARY").iter().flat_map(std::env::split_paths).collect(),
        }
    }
}

impl Options {
    /// An option that would be passed over is an error too: the figures would not be of what was asked for.
    pub(crate) fn parse(arguments: impl IntoIterator<Item = String>) -> Result<Self, String> {
        let mut options = Self {
            works: Vec::new(),
            clients: vec![1, 16, 64, 256],
            through: vec![Through::Active, Through::Standby, Through::All],
            time: Duration::from_secs(2),
            // Longer than Vault's `default_max_request_duration`.
            answer_wait_max: Duration::from_secs(120),
            stat: "/proc/stat".into(),
            rounds: 3,
            rate: None,
            histogram: false,
            tls: false,
            audit: false,
            http2: false,
            peers: Vec::new(),
            standby_reads: None,
            goals: false,
            growth: None,
            bao_max: usize::MAX,
            figure: None,
            folder: std::env::temp_dir(),
            programs: Programs::default(),
        };
        let mut given = Vec::new();
        for argument in arguments {
            let (name, value) = argument.split_once('=').unwrap_or((&argument, ""));
            options.set(name, value).map_err(|error| format!("`{argument}`: {error}"))?;
            given.push(name.to_owned());
        }
        let among = |names: &[&str]| given.iter().find(|name| names.contains(&name.as_str()));
        if let Some(name) =
            among(&["clients", "through", "rate", "growth"]).filter(|_| options.goals)
        {
            return Err(format!("`goals=1` has its own loads: leave `{name}` out"));
        }
        if let Some(name) = among(&["figure", "bao_max"]).filter(|_| options.growth.is_none()) {
            return Err(format!("`{name}` needs `growth`"));
        }
        if options.goals && options.works.is_empty() {
            options.works = list(&crate::goals::works().join(","), work)?;
        } else if options.works.is_empty() {
            // Without growth it asks for the same secrets as `kv-read`.
            let repeats = |work: &Work| work.name == "kv-read-any" && options.growth.is_none();
            // Their entities and policies would be in the memory of all other rows.
            let is_usual = |work: &&Work| {
                !repeats(work) && !matches!(work.need, Need::Entities | Need::Member)
            };
            options.works = WORKS.iter().filter(is_usual).collect();
        }
        Ok(options)
    }

    fn set(&mut self, name: &str, value: &str) -> Result<(), String> {
        match name {
            "work" => self.works = list(value, work)?,
            "clients" => self.clients = list(value, count)?,
            "through" => self.through = list(value, |name| one_of(name, THROUGH))?,
            "seconds" => self.time = Duration::from_secs_f64(positive(value)?),
            "rounds" => self.rounds = count(value)?,
            "rate" => self.rate = Some(positive(value)?),
            "histogram" => self.histogram = one_of(value, SWITCH)?,
            "tls" => self.tls = one_of(value, SWITCH)?,
            "audit" => self.audit = one_of(value, SWITCH)?,
            "http2" => self.http2 = one_of(value, SWITCH)?,
            "peers" => self.peers = list(value, |name| one_of(name, PEERS))?,
            "standby_reads" => self.standby_reads = Some(one_of(value, SWITCH)?),
            "goals" => self.goals = one_of(value, SWITCH)?,
            "growth" => self.growth = Some(Growth::parse(value)?),
            "bao_max" => self.bao_max = value.parse().or(Err("give a whole number"))?,
            "figure" | "folder" if value.is_empty() => return Err("give a path".into()),
            "figure" => self.figure = Some(value.into()),
            "folder" if Path::new(value).is_dir() => self.folder = value.into(),
            "folder" => return Err("give a folder that is there".into()),
            _ => return Err("there is no such option".into()),
        }
        Ok(())
    }

    pub(crate) fn needs(&self, need: Need) -> bool {
        self.works.iter().any(|work| work.need == need)
    }

    pub(crate) fn loads(&self) -> Vec<Load> {
        let mut loads = Vec::new();
        for work in &self.works {
            for clients in &self.clients {
                for through in &self.through {
                    loads.push(Load { work, clients: *clients, through: *through });
                }
            }
        }
        loads
    }
}

impl Growth {
    fn parse(text: &str) -> Result<Self, String> {
        let (of, sizes) = text.split_once(':').ok_or("write it as `growth=secrets:1000,10000`")?;
        let of = one_of(of, KINDS.iter().map(|kind| (kind.name, kind)))?;
        let sizes = list(sizes, count)?;
        if !sizes.is_sorted_by(|smaller, larger| smaller < larger) {
            return Err("give sizes that ascend".into());
        }
        Ok(Self { of, sizes })
    }
}

fn list<T>(text: &str, one: impl Fn(&str) -> Result<T, String>) -> Result<Vec<T>, String> {
    text.split(',').map(one).collect()
}

fn one_of<T>(name: &str, all: impl IntoIterator<Item = (&'static str, T)>) -> Result<T, String> {
    let mut names = Vec::new();
    for (known, value) in all {
        if known == name {
            return Ok(value);
        }
        names.push(known);
    }
    Err(format!("give one of {}", names.join(", ")))
}

fn work(name: &str) -> Result<&'static Work, String> {
    one_of(name, WORKS.iter().map(|work| (work.name, work)))
}

fn count(text: &str) -> Result<usize, String> {
    Ok(text.parse().ok().filter(|count| *count > 0).ok_or("give a whole number from 1 on")?)
}

fn positive(text: &str) -> Result<f64, String> {
    let number = text.parse().ok().filter(|number| (1e-3..=1e7).contains(number));
    Ok(number.ok_or("give a number from 0.001 to 10000000")?)
}

const SWITCH: [(&str, bool); 2] = [("0", false), ("1", true)];

const THROUGH: [(&str, Through); 3] =
    [("active", Through::Active), ("standby", Through::Standby), ("all", Through::All)];

const PEERS: [(&str, Peer); 3] =
    [("etcd", Peer::Etcd), ("nginx", Peer::Nginx), ("proxy", Peer::Proxy)];
