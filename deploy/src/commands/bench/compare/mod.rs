//! `millrace bench compare`: Apache Kafka, Millrace and the floor on this machine, under the same loads.
//!
//! Only one of them runs at a time, in another order each round. Both systems get the same configuration and the same warm-up, and
//! no cell inherits dirty pages from the one before. What is printed says all of it, so that a reader can judge.

pub mod cells;
mod keys;
mod outcome;
mod restart;
mod runs;
mod systems;

use std::collections::BTreeMap;
use std::path::PathBuf;

use host::{Disk as _, OsDisk};

use super::args::{CompareArgs, ShapeArgs};
use super::floor;
use super::load::{self, Load, Measured};
use super::process::Watched;
use super::report::{described, figures};
use crate::cluster::scratch;
use crate::outcome::Failure;
use crate::terminal::table::counted;
use crate::terminal::{Style, say, say_json, tell};

use cells::{CELLS, Cell, Drive, PARTITIONS, Protocol};
use outcome::{Comparison, Start};
use runs::{Run, Runner};
use systems::{Ground, KAFKA, Running, System};

/// The order of the first round; each later one begins with the next. Apache Kafka is first, for half of what it takes must be known.
const ORDER: [Runner; 3] = [
    Runner::System(System::Kafka),
    Runner::System(System::Millrace),
    Runner::Floor,
];

/// Compares and shows.
///
/// # Errors
/// With exit code 2 where Apache Kafka's jars are missing; else when a cluster does not serve or loses a record.
pub async fn run(args: &CompareArgs, style: Style) -> Result<(), Failure> {
    let here = std::env::current_dir().map_err(|error| Failure::machine("the current directory", &error))?;
    let ground = Ground {
        jars: jars(args)?,
        dir: here.join(&args.dir),
        port: args.port,
    };
    let chosen: Vec<Cell> = match args.cells.is_empty() {
        true => CELLS.to_vec(),
        false => CELLS
            .iter()
            .filter(|cell| args.cells.iter().any(|some| some.contains(cell)))
            .copied()
            .collect(),
    };
    let mut comparison = Comparison::new(&chosen, &args.shape, args.rounds);
    let mut ended = Ok(());
    // Cells of one cluster stand together; a restart has one to itself.
    for cells in chosen.chunk_by(|one, next| one.setup == next.setup && next.drive != Drive::Restart) {
        let mut rounds = Rounds {
            ground: &ground,
            cells,
            shape: &args.shape,
            halves: BTreeMap::new(),
            comparison: &mut comparison,
        };
        ended = rounds.run(args.rounds).await;
        if ended.is_err() {
            break;
        }
    }
    ground.keys().remove()?;
    ended?;
    match style {
        Style::Json => say_json(&comparison.json()),
        Style::Text => comparison.lines().iter().for_each(|line| say(line)),
    }
    Ok(())
}

/// The rounds of cells that need the same cluster.
struct Rounds<'a> {
    ground: &'a Ground,
    cells: &'a [Cell],
    shape: &'a ShapeArgs,
    /// Half of what Apache Kafka took in the first round, by the size of a record.
    halves: BTreeMap<usize, u64>,
    comparison: &'a mut Comparison,
}

impl Rounds<'_> {
    async fn run(&mut self, rounds: u8) -> Result<(), Failure> {
        let setup = self.cells[0].setup;
        if setup.protocol == Protocol::Tls {
            self.ground.keys().make()?;
        }
        for system in [System::Kafka, System::Millrace] {
            let configuration = self.ground.configuration(system, setup)?;
            self.comparison.configured(system, setup, configuration);
        }
        for round in 0..usize::from(rounds) {
            for runner in ORDER.into_iter().cycle().skip(round).take(ORDER.len()) {
                let brokers = counted(setup.nodes, "broker");
                tell(&format!(
                    "round {} of {rounds}, {brokers}: {}",
                    round + 1,
                    runner.name()
                ));
                match runner {
                    Runner::System(system) => self.of_system(system).await?,
                    Runner::Floor => self.of_floor().await?,
                }
            }
        }
        Ok(())
    }

    async fn of_system(&mut self, system: System) -> Result<(), Failure> {
        let first = self.cells[0];
        let mut running = self.ground.start(system, first.setup).await?;
        let everything = Watched::Processes(running.eyes().everything);
        self.comparison.starts.push(Start {
            system,
            setup: first.setup,
            seconds: running.start_seconds,
            rss_bytes: everything.usage().map(|usage| usage.rss_bytes),
        });
        let ended = match first.drive {
            Drive::Restart => {
                let figures = restart::run(self.ground, &mut running, first.record_size).await;
                let run = |figures| Run::new(Runner::System(system), figures, None);
                figures.map(|figures| self.add(&first, vec![restart::DESCRIBED.to_owned()], run(figures)))
            }
            _ => self.loads(&running, system).await,
        };
        running.stop().await?;
        ended
    }

    async fn loads(&mut self, running: &Running, system: System) -> Result<(), Failure> {
        // Large and small requests, written and read, before anything counts: a JVM compiles what it has run for a while.
        for drive in [Drive::Full, Drive::Calm] {
            let rehearsal = Cell {
                drive,
                ..self.cells[0]
            };
            on_cluster(running, &rehearsal, &self.load(&rehearsal)).await?;
        }
        for cell in self.cells {
            if cell.drive == Drive::Half && !self.halves.contains_key(&cell.record_size) {
                // Its full load was not asked for, but half of it must be known.
                let full = Cell {
                    drive: Drive::Full,
                    ..*cell
                };
                self.note_half(&full, &on_cluster(running, &full, &self.load(&full)).await?);
            }
            let load = self.load(cell);
            let measured = on_cluster(running, cell, &load).await?;
            self.note_half(cell, &measured);
            let run = Run::new(Runner::System(system), figures(&load, &measured), measured.stages);
            self.add(cell, described(&load), run);
        }
        Ok(())
    }

    async fn of_floor(&mut self) -> Result<(), Failure> {
        for cell in self.cells.iter().filter(|cell| cell.drive != Drive::Restart) {
            let (load, files) = (self.load(cell), (PARTITIONS, i16::from(cell.setup.nodes)));
            rustix::fs::sync();
            let measured = floor::run(&self.ground.dir, files, &load).await?;
            self.add(
                cell,
                described(&load),
                Run::new(Runner::Floor, figures(&load, &measured), None),
            );
        }
        Ok(())
    }

    fn load(&self, cell: &Cell) -> Load {
        let (rate, linger_ms) = match cell.drive {
            Drive::Full | Drive::Restart => (None, self.shape.linger_ms),
            Drive::Half => (self.halves.get(&cell.record_size).copied(), self.shape.linger_ms),
            Drive::Small => (Some(10_000), 0.0),
            Drive::Calm => (Some(1000), 0.0),
        };
        Load {
            record_size: cell.record_size,
            rate,
            reads: cell.drive != Drive::Small,
            shape: ShapeArgs {
                linger_ms,
                ..self.shape.clone()
            },
        }
    }

    fn note_half(&mut self, cell: &Cell, measured: &Measured) {
        if cell.drive == Drive::Full {
            let half = (measured.records as f64 / measured.seconds / 2.0) as u64;
            self.halves.entry(cell.record_size).or_insert(half.max(1));
        }
    }

    fn add(&mut self, cell: &Cell, load: Vec<String>, run: Run) {
        tell(&format!("  {}: {}", cell.name, run.brief()));
        self.comparison.add(cell, load, run);
    }
}

async fn on_cluster(running: &Running, cell: &Cell, load: &Load) -> Result<Measured, Failure> {
    let name = scratch::create(&running.access, "bench", PARTITIONS, i16::from(cell.setup.nodes)).await?;
    rustix::fs::sync();
    let measured = load::run(&running.access, &name, load, &running.eyes()).await?;
    scratch::delete(&running.access, &name).await?;
    Ok(measured)
}

/// The folder with Apache Kafka's jars.
fn jars(args: &CompareArgs) -> Result<PathBuf, Failure> {
    let folder = |name| host::env_var(name).map(PathBuf::from);
    let cache = folder("XDG_CACHE_HOME").or_else(|| Some(folder("HOME")?.join(".cache")));
    let cached = || cache.map(|cache| cache.join(format!("millrace/kafka-{KAFKA}")));
    let missing = |line: String| Failure::Usage(vec![line]);
    let folder = args.kafka_lib.clone().or_else(cached);
    let folder =
        folder.ok_or_else(|| missing("--kafka-lib: name the folder with Apache Kafka's jars".into()))?;
    let wanted = format!("kafka_2.13-{KAFKA}.jar");
    let found = OsDisk
        .list(&folder)
        .is_ok_and(|entries| entries.iter().any(|entry| entry.name == wanted));
    if found {
        return Ok(folder);
    }
    Err(missing(format!(
        "{wanted} is not in {folder}; name its folder with --kafka-lib or KAFKA_LIB, or fetch it and what it needs, in \
         Millrace's source: mvn -f tests/kafka/pom.xml dependency:copy-dependencies -DoutputDirectory={folder}",
        folder = folder.display()
    )))
}
