//! `millrace bench compare`: runs the same loads on Apache Kafka, Millrace and the benchmark floor on this machine.
//!
//! Only one of them runs at a time, in a different order each round. Both systems get the same configuration and
//! warm-up, and no scenario inherits dirty pages from the previous one. The output states all of this, so that a reader
//! can judge the results.

pub mod cells;
mod outcome;
mod restart;
mod runs;
mod systems;
mod tls_keys;

use std::collections::BTreeMap;
use std::path::PathBuf;

use host::{Disk as _, OsDisk};

use super::args::{CompareArgs, LoadShapeArgs};
use super::floor;
use super::load::{self, LoadResult, LoadSpec};
use super::process::UsageSource;
use super::report::{describe_load, measurements};
use crate::cluster::temp_topic;
use crate::error::CliError;
use crate::terminal::table::pluralize;
use crate::terminal::{Style, eprint, print, print_json};

use cells::{LoadMode, PARTITIONS, SCENARIOS, Scenario, SecurityProtocol};
use outcome::{Comparison, StartupSample};
use runs::{Contender, ScenarioRun};
use systems::{BenchEnv, KAFKA_VERSION, RunningCluster, System};

/// The order of the first round; each later round rotates it by one. Apache Kafka goes first because the half-rate
/// scenarios depend on its throughput.
const ORDER: [Contender; 3] = [
    Contender::System(System::Kafka),
    Contender::System(System::Millrace),
    Contender::Floor,
];

/// Runs the comparison and prints the results.
///
/// # Errors
/// Returns a usage error (exit code 2) if the Apache Kafka jars are missing. Also fails if a cluster does not start or
/// loses a record.
pub async fn run(args: &CompareArgs, style: Style) -> Result<(), CliError> {
    let here = std::env::current_dir()
        .map_err(|error| CliError::io("cannot determine the current directory", &error))?;
    let env = BenchEnv {
        jars: find_kafka_jars(args)?,
        dir: here.join(&args.dir),
        port: args.port,
    };
    let chosen: Vec<Scenario> = match args.cells.is_empty() {
        true => SCENARIOS.to_vec(),
        false => SCENARIOS
            .iter()
            .filter(|scenario| args.cells.iter().any(|cell| cell.contains(scenario)))
            .copied()
            .collect(),
    };
    let mut comparison = Comparison::new(&chosen, &args.shape, args.rounds);
    let mut outcome = Ok(());
    // Scenarios that share a cluster are adjacent. The restart scenario gets its own cluster.
    for scenarios in chosen.chunk_by(|item, next| item.setup == next.setup && next.mode != LoadMode::Restart)
    {
        let mut rounds = RoundRunner {
            env: &env,
            scenarios,
            shape: &args.shape,
            half_rates: BTreeMap::new(),
            comparison: &mut comparison,
        };
        outcome = rounds.run(args.rounds).await;
        if outcome.is_err() {
            break;
        }
    }
    env.tls_keys().remove()?;
    outcome?;
    match style {
        Style::Json => print_json(&comparison.json()),
        Style::Text => comparison.lines().iter().for_each(|line| print(line)),
    }
    Ok(())
}

/// Runs the rounds of scenarios that share a cluster.
struct RoundRunner<'a> {
    env: &'a BenchEnv,
    scenarios: &'a [Scenario],
    shape: &'a LoadShapeArgs,
    /// Half of Apache Kafka's first-round throughput, by record size.
    half_rates: BTreeMap<usize, u64>,
    comparison: &'a mut Comparison,
}

impl RoundRunner<'_> {
    async fn run(&mut self, rounds: u8) -> Result<(), CliError> {
        let setup = self.scenarios[0].setup;
        if setup.protocol == SecurityProtocol::Tls {
            self.env.tls_keys().generate()?;
        }
        for system in [System::Kafka, System::Millrace] {
            let configuration = self.env.configuration(system, setup)?;
            self.comparison.record_config(system, setup, configuration);
        }
        for round in 0..usize::from(rounds) {
            for runner in ORDER.into_iter().cycle().skip(round).take(ORDER.len()) {
                let brokers = pluralize(setup.nodes, "broker");
                eprint(&format!(
                    "round {} of {rounds}, {brokers}: {}",
                    round + 1,
                    runner.name()
                ));
                match runner {
                    Contender::System(system) => self.run_system(system).await?,
                    Contender::Floor => self.run_floor().await?,
                }
            }
        }
        Ok(())
    }

    async fn run_system(&mut self, system: System) -> Result<(), CliError> {
        let first = self.scenarios[0];
        let mut cluster = self.env.start(system, first.setup).await?;
        let all_processes = UsageSource::Processes(cluster.monitors().all_processes);
        self.comparison.startups.push(StartupSample {
            system,
            setup: first.setup,
            seconds: cluster.start_seconds,
            rss_bytes: all_processes.usage().map(|usage| usage.rss_bytes),
        });
        let outcome = match first.mode {
            LoadMode::Restart => {
                let measurements = restart::run(self.env, &mut cluster, first.record_size).await;
                let run = |measurements| ScenarioRun::new(Contender::System(system), measurements, None);
                measurements.map(|measurements| {
                    self.record_run(&first, vec![restart::DESCRIPTION.to_owned()], run(measurements))
                })
            }
            _ => self.run_loads(&cluster, system).await,
        };
        cluster.stop().await?;
        outcome
    }

    async fn run_loads(&mut self, cluster: &RunningCluster, system: System) -> Result<(), CliError> {
        // Warm up with large and small requests, both writes and reads: a JVM compiles code only after running it for a
        // while.
        for mode in [LoadMode::Full, LoadMode::Calm] {
            let warm_up = Scenario {
                mode,
                ..self.scenarios[0]
            };
            run_on_cluster(cluster, &warm_up, &self.load(&warm_up)).await?;
        }
        for scenario in self.scenarios {
            if scenario.mode == LoadMode::Half && !self.half_rates.contains_key(&scenario.record_size) {
                // The full-load scenario was not selected, but the half rate is derived from it.
                let full = Scenario {
                    mode: LoadMode::Full,
                    ..*scenario
                };
                self.record_half_rate(&full, &run_on_cluster(cluster, &full, &self.load(&full)).await?);
            }
            let load = self.load(scenario);
            let result = run_on_cluster(cluster, scenario, &load).await?;
            self.record_half_rate(scenario, &result);
            let run = ScenarioRun::new(
                Contender::System(system),
                measurements(&load, &result),
                result.stages,
            );
            self.record_run(scenario, describe_load(&load), run);
        }
        Ok(())
    }

    async fn run_floor(&mut self) -> Result<(), CliError> {
        for scenario in self
            .scenarios
            .iter()
            .filter(|scenario| scenario.mode != LoadMode::Restart)
        {
            let (load, files) = (self.load(scenario), (PARTITIONS, i16::from(scenario.setup.nodes)));
            rustix::fs::sync();
            let result = floor::run(&self.env.dir, files, &load).await?;
            self.record_run(
                scenario,
                describe_load(&load),
                ScenarioRun::new(Contender::Floor, measurements(&load, &result), None),
            );
        }
        Ok(())
    }

    fn load(&self, scenario: &Scenario) -> LoadSpec {
        let (rate, linger_ms) = match scenario.mode {
            LoadMode::Full | LoadMode::Restart => (None, self.shape.linger_ms),
            LoadMode::Half => (
                self.half_rates.get(&scenario.record_size).copied(),
                self.shape.linger_ms,
            ),
            LoadMode::Small => (Some(10_000), 0.0),
            LoadMode::Calm => (Some(1000), 0.0),
        };
        LoadSpec {
            record_size: scenario.record_size,
            rate,
            reads: scenario.mode != LoadMode::Small,
            shape: LoadShapeArgs {
                linger_ms,
                ..self.shape.clone()
            },
        }
    }

    fn record_half_rate(&mut self, scenario: &Scenario, result: &LoadResult) {
        if scenario.mode == LoadMode::Full {
            let half = (result.records as f64 / result.seconds / 2.0) as u64;
            self.half_rates.entry(scenario.record_size).or_insert(half.max(1));
        }
    }

    fn record_run(&mut self, scenario: &Scenario, load: Vec<String>, run: ScenarioRun) {
        eprint(&format!("  {}: {}", scenario.name, run.brief()));
        self.comparison.record_run(scenario, load, run);
    }
}

async fn run_on_cluster(
    cluster: &RunningCluster,
    scenario: &Scenario,
    load: &LoadSpec,
) -> Result<LoadResult, CliError> {
    let name = temp_topic::create(
        &cluster.conn_config,
        "bench",
        PARTITIONS,
        i16::from(scenario.setup.nodes),
    )
    .await?;
    rustix::fs::sync();
    let result = load::run(&cluster.conn_config, &name, load, &cluster.monitors()).await?;
    temp_topic::delete(&cluster.conn_config, &name).await?;
    Ok(result)
}

/// Returns the directory with the Apache Kafka jars.
fn find_kafka_jars(args: &CompareArgs) -> Result<PathBuf, CliError> {
    let folder = |name| host::env_var(name).map(PathBuf::from);
    let cache = folder("XDG_CACHE_HOME").or_else(|| Some(folder("HOME")?.join(".cache")));
    let cached = || cache.map(|cache| cache.join(format!("millrace/kafka-{KAFKA_VERSION}")));
    let missing = |line: String| CliError::Usage(vec![line]);
    let folder = args.kafka_lib.clone().or_else(cached);
    let folder = folder.ok_or_else(|| {
        missing("--kafka-lib: specify the directory that contains the Apache Kafka jars".into())
    })?;
    let requested = format!("kafka_2.13-{KAFKA_VERSION}.jar");
    let found = OsDisk
        .list(&folder)
        .is_ok_and(|entries| entries.iter().any(|entry| entry.name == requested));
    if found {
        return Ok(folder);
    }
    Err(missing(format!(
        "{requested} is not in {folder}; specify its directory with --kafka-lib or KAFKA_LIB, or \
         download it and its dependencies by running this in the Millrace source tree: mvn -f \
         tests/kafka/pom.xml dependency:copy-dependencies -DoutputDirectory={folder}",
        folder = folder.display()
    )))
}
