//! What the command line asks for.

use std::path::PathBuf;
use std::time::Duration;

use crate::work::{Need, WORKS, Work};

pub(crate) struct Options {
    pub(crate) works: Vec<&'static Work>,
    clients: Vec<usize>,
    through: Vec<Through>,
    pub(crate) time: Duration,
    pub(crate) rounds: usize,
    /// Requests a second, of all clients together.
    pub(crate) rate: Option<f64>,
    pub(crate) tls: bool,
    pub(crate) audit: bool,
    pub(crate) http2: bool,
    pub(crate) peers: Vec<String>,
    /// Of all clusters alike; `None`: each has its own default.
    pub(crate) standby_reads: Option<bool>,
    pub(crate) goals: bool,
    pub(crate) growth: Option<Growth>,
    /// Of the sizes, for OpenBao.
    pub(crate) bao_max: usize,
    pub(crate) figure: Option<PathBuf>,
    pub(crate) folder: PathBuf,
}

/// Of what there is more and more.
pub(crate) struct Growth {
    pub(crate) of: String,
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

impl Options {
    pub(crate) fn parse() -> Self {
        let mut options = Self {
            works: Vec::new(),
            clients: vec![1, 16, 64, 256],
            through: vec![Through::Active, Through::Standby, Through::All],
            time: Duration::from_secs(2),
            rounds: 3,
            rate: None,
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
        };
        // Cargo adds `--bench`.
        for argument in std::env::args().skip(1).filter(|argument| !argument.starts_with("--")) {
            let (name, value) = argument.split_once('=').expect("an option is `name=value`");
            options.set(name, value);
        }
        if options.goals && options.works.is_empty() {
            options.works = crate::goals::works();
        } else if options.works.is_empty() {
            // Without growth it asks for the same secrets as `kv-read`.
            let repeats = |work: &Work| work.name == "kv-read-any" && options.growth.is_none();
            // Their entities and policies would be in the memory of all other rows.
            let is_usual = |work: &&Work| {
                !repeats(work) && !matches!(work.need, Need::Entities | Need::Member)
            };
            options.works = WORKS.iter().filter(is_usual).collect();
        }
        options
    }

    fn set(&mut self, name: &str, value: &str) {
        match name {
            "work" => self.works = value.split(',').map(Work::named).collect(),
            "clients" => self.clients = numbers(value),
            "through" => self.through = value.split(',').map(Through::named).collect(),
            "seconds" => self.time = Duration::from_secs_f64(value.parse().unwrap()),
            "rounds" => self.rounds = value.parse().unwrap(),
            "rate" => self.rate = Some(value.parse().unwrap()),
            "tls" => self.tls = value == "1",
            "audit" => self.audit = value == "1",
            "http2" => self.http2 = value == "1",
            "peers" => self.peers = value.split(',').map(str::to_owned).collect(),
            "standby_reads" => self.standby_reads = Some(value == "1"),
            "goals" => self.goals = value == "1",
            "growth" => {
                let (of, sizes) = value.split_once(':').expect("growth=secrets:1000,10000");
                self.growth = Some(Growth { of: of.to_owned(), sizes: numbers(sizes) });
            }
            "bao_max" => self.bao_max = value.parse().unwrap(),
            "figure" => self.figure = Some(value.into()),
            "folder" => self.folder = value.into(),
            other => panic!("no option `{other}`"),
        }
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

impl Through {
    fn named(name: &str) -> Self {
        match name {
            "active" => Self::Active,
            "standby" => Self::Standby,
            "all" => Self::All,
            other => panic!("no `through={other}`"),
        }
    }
}

fn numbers(text: &str) -> Vec<usize> {
    text.split(',').map(|one| one.parse().unwrap()).collect()
}
