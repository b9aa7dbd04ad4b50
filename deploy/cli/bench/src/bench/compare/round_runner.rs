//! Runs the warm-up and the rounds of the scenarios that share a cluster setup.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use cli_client::temp_topic;
use cli_io::error::CliError;
use cli_io::terminal::eprint;
use host::{Clock as _, OsClock};

use super::cells::{ClusterSetup, LoadMode, MANY_PARTITIONS, Scenario, SecurityProtocol};
use super::loads::load_of;
use super::outcome::{Comparison, StartupSample};
use super::runs::{Contender, ScenarioRun};
use super::systems::{BenchEnv, RunningCluster, System};
use super::warm_up::WarmUp;
use super::{java_producer, restart};
use crate::bench::args::CompareArgs;
use crate::bench::floor;
use crate::bench::load;
use crate::bench::process::UsageSource;
use crate::bench::read::evict_segments;
use crate::bench::report::{RECORDS_ACKNOWLEDGED, describe_load, measurements};
use crate::bench::spec::{LoadSpec, Reads};

const SYSTEMS: [System; 2] = [System::Kafka, System::Millrace];

/// The minimum warm-up of a new Apache Kafka cluster. Its JVMs can look steady for some seconds long before they are warm.
const JVM_WARM_UP_MIN: Duration = Duration::from_secs(120);

/// Both systems write a backlog of the same size at this rate. Otherwise the faster one would use up more of a cloud disk's
/// burst credit, and read more than the disk's own cache holds.
const BACKLOG_RATE: u64 = 80_000;
const BACKLOG_SECONDS: u64 = 5;

/// A cluster that is ready for one scenario.
struct Target<'a> {
    cluster: &'a RunningCluster,
    /// The topic with many partitions, which takes too long to create for every run.
    large_topic: Option<String>,
}

/// The state of a comparison on one cluster setup.
pub struct RoundRunner<'a> {
    env: &'a BenchEnv,
    args: &'a CompareArgs,
    /// Half of Apache Kafka's throughput after its warm-up, by record size.
    half_rates: BTreeMap<usize, u64>,
    is_kafka_new: bool,
    comparison: &'a mut Comparison,
}

impl<'a> RoundRunner<'a> {
    /// Creates a runner that adds its results to `comparison`.
    pub fn new(env: &'a BenchEnv, args: &'a CompareArgs, comparison: &'a mut Comparison) -> Self {
        Self {
            env,
            args,
            half_rates: BTreeMap::new(),
            is_kafka_new: true,
            comparison,
        }
    }

    /// Runs scenarios with the same cluster setup.
    ///
    /// # Errors
    /// Fails if a cluster does not start or loses a record.
    pub async fn run(&mut self, scenarios: &[Scenario]) -> Result<(), CliError> {
        let setup = scenarios[0].setup;
        if setup.protocol == SecurityProtocol::Tls {
            self.env.tls_keys().generate()?;
        }
        for system in SYSTEMS {
            let configuration = self.env.configuration(system, setup)?;
            self.comparison.record_config(system, setup, configuration);
        }
        if scenarios[0].mode == LoadMode::Restart {
            return self.run_restarts(&scenarios[0]).await;
        }
        let clusters = [
            self.start(SYSTEMS[0], setup).await?,
            self.start(SYSTEMS[1], setup).await?,
        ];
        let mut outcome = Ok(());
        for scenario in scenarios {
            if outcome.is_ok() {
                outcome = self.run_scenario(&clusters, scenario).await;
            }
        }
        for cluster in clusters {
            cluster.stop().await?;
        }
        outcome
    }

    async fn start(&mut self, system: System, setup: ClusterSetup) -> Result<RunningCluster, CliError> {
        let cluster = self.env.start(system, setup).await?;
        let all_processes = UsageSource::Processes(cluster.monitors().all_processes);
        self.comparison.startups.push(StartupSample {
            system,
            setup,
            seconds: cluster.start_seconds,
            rss_bytes: all_processes.usage().map(|usage| usage.rss_bytes),
        });
        Ok(cluster)
    }

    /// A restarted broker is cold by definition, so each round starts a new cluster.
    async fn run_restarts(&mut self, scenario: &Scenario) -> Result<(), CliError> {
        for round in 0..usize::from(self.args.rounds) {
            for system in SYSTEMS.into_iter().cycle().skip(round).take(SYSTEMS.len()) {
                let mut cluster = self.start(system, scenario.setup).await?;
                let measurements = restart::run(self.env, &mut cluster, scenario.record_size).await;
                cluster.stop().await?;
                self.record_run(
                    scenario,
                    round,
                    ScenarioRun::new(Contender::System(system), measurements?, None),
                );
            }
        }
        Ok(())
    }

    async fn run_scenario(
        &mut self,
        clusters: &[RunningCluster; 2],
        scenario: &Scenario,
    ) -> Result<(), CliError> {
        if scenario.mode == LoadMode::Half && !self.half_rates.contains_key(&scenario.record_size) {
            // The full-load scenario was not selected, but the half rate is derived from it.
            let full = Scenario {
                mode: LoadMode::Full,
                ..*scenario
            };
            self.prepare(&clusters[0], &full).await?;
        }
        let targets = [
            self.prepare(&clusters[0], scenario).await?,
            self.prepare(&clusters[1], scenario).await?,
        ];
        let contenders = targets.len() + usize::from(scenario.has_floor());
        for round in 0..usize::from(self.args.rounds) {
            for index in (0..contenders).cycle().skip(round).take(contenders) {
                let run = match targets.get(index) {
                    Some(target) => self.measure(target, scenario).await?,
                    None => self.measure_floor(scenario).await?,
                };
                self.record_run(scenario, round, run);
            }
        }
        for Target { cluster, large_topic } in targets {
            if let Some(topic) = large_topic {
                cluster.delete_topic(&topic).await?;
            }
        }
        Ok(())
    }

    /// Creates the scenario's partitions, and repeats its load until the system is steady.
    async fn prepare<'c>(
        &mut self,
        cluster: &'c RunningCluster,
        scenario: &Scenario,
    ) -> Result<Target<'c>, CliError> {
        let large_topic = match scenario.mode {
            LoadMode::Idle | LoadMode::Trickle => {
                Some(self.create_topic(cluster, scenario, MANY_PARTITIONS).await?)
            }
            _ => None,
        };
        let target = Target { cluster, large_topic };
        let clock = OsClock::new();
        let deadline = clock.now().after(Duration::from_secs(self.args.warm_up_limit));
        let earliest_end = if cluster.system == System::Kafka && std::mem::take(&mut self.is_kafka_new) {
            clock.now().after(JVM_WARM_UP_MIN)
        } else {
            clock.now()
        };
        let mut warm_up = WarmUp::new(cluster.system);
        let mut brief = *scenario;
        if scenario.mode == LoadMode::Sustained {
            brief.mode = LoadMode::Large;
        }
        let last = loop {
            let run = self.measure(&target, &brief).await?;
            eprint(&format!("{}, warm-up, {}", scenario.name, run.brief()));
            warm_up.record(run.measurements());
            // Millrace compiles nothing at run time, so one run is enough.
            let is_warm = cluster.system == System::Millrace || warm_up.is_steady();
            if (is_warm && earliest_end <= clock.now()) || deadline <= clock.now() {
                break run;
            }
        };
        let rate = last
            .measurements()
            .iter()
            .find(|measurement| measurement.name == RECORDS_ACKNOWLEDGED);
        if let (Some(rate), LoadMode::Full, System::Kafka) = (rate, scenario.mode, cluster.system)
            && !scenario.is_synced
        {
            self.half_rates
                .insert(scenario.record_size, (rate.value as u64 / 2).max(1));
        }
        if cluster.system == System::Kafka {
            self.comparison.record_warm_up(scenario, warm_up);
        }
        Ok(target)
    }

    async fn measure(&self, target: &Target<'_>, scenario: &Scenario) -> Result<ScenarioRun, CliError> {
        let cluster = target.cluster;
        if let (Some(topic), LoadMode::Trickle) = (&target.large_topic, scenario.mode) {
            return self.measure_on(cluster, topic, scenario).await;
        }
        let topic = self
            .create_topic(cluster, scenario, scenario.partitions())
            .await?;
        let run = self.measure_on(cluster, &topic, scenario).await?;
        cluster.delete_topic(&topic).await?;
        Ok(run)
    }

    async fn measure_on(
        &self,
        cluster: &RunningCluster,
        topic: &str,
        scenario: &Scenario,
    ) -> Result<ScenarioRun, CliError> {
        let contender = Contender::System(cluster.system);
        rustix::fs::sync();
        if scenario.mode == LoadMode::Java {
            let measurements = java_producer::run(self.env, cluster, topic, scenario.record_size).await?;
            return Ok(ScenarioRun::new(contender, measurements, None));
        }
        let mut load = self.load(scenario);
        if scenario.mode == LoadMode::Backlog {
            load.reads = Reads::Backlog(write_backlog(cluster, topic, &load).await?);
        }
        let result = load::run(&cluster.conn_config, topic, &load, &cluster.monitors()).await?;
        Ok(ScenarioRun::new(
            contender,
            measurements(&load, &result),
            result.stages,
        ))
    }

    async fn measure_floor(&self, scenario: &Scenario) -> Result<ScenarioRun, CliError> {
        let load = self.load(scenario);
        let files = (scenario.partitions(), i16::from(scenario.setup.nodes));
        rustix::fs::sync();
        let result = floor::run(&self.env.dir, files, &load).await?;
        Ok(ScenarioRun::new(
            Contender::Floor,
            measurements(&load, &result),
            None,
        ))
    }

    fn load(&self, scenario: &Scenario) -> LoadSpec {
        let half_rate = self.half_rates.get(&scenario.record_size).copied();
        load_of(scenario, &self.args.shape, half_rate)
    }

    async fn create_topic(
        &self,
        cluster: &RunningCluster,
        scenario: &Scenario,
        partitions: i32,
    ) -> Result<String, CliError> {
        let replicas = i16::from(scenario.setup.nodes);
        let configs = self.load(scenario).topic_configs();
        let topic =
            temp_topic::create_with_configs(&cluster.conn_config, "bench", partitions, replicas, configs)
                .await?;
        if cluster.system == System::Kafka {
            // It creates the followers' logs after the leaders', and writes would time out meanwhile.
            let logs = partitions as usize * usize::from(scenario.setup.nodes);
            cluster.wait_for_partition_dirs(&topic, logs).await?;
        }
        Ok(topic)
    }

    fn record_run(&mut self, scenario: &Scenario, round: usize, run: ScenarioRun) {
        eprint(&format!(
            "{}, round {} of {}, {}",
            scenario.name,
            round + 1,
            self.args.rounds,
            run.brief()
        ));
        let description = match scenario.mode {
            LoadMode::Restart => vec![restart::DESCRIPTION.to_owned()],
            LoadMode::Java => vec![java_producer::DESCRIPTION.to_owned()],
            _ => describe_load(&self.load(scenario)),
        };
        self.comparison.record_run(scenario, description, run);
    }
}

/// Fills a topic with records that are only on the disk, and returns the directories of its partitions.
async fn write_backlog(
    cluster: &RunningCluster,
    topic: &str,
    load: &LoadSpec,
) -> Result<Vec<PathBuf>, CliError> {
    let mut backlog = load.clone();
    backlog.rate = Some(BACKLOG_RATE);
    backlog.reads = Reads::None;
    backlog.shape.warm_up = 0;
    backlog.shape.seconds = BACKLOG_SECONDS;
    load::run(&cluster.conn_config, topic, &backlog, &cluster.monitors()).await?;
    rustix::fs::sync();
    let dirs = cluster.partition_dirs(topic)?;
    evict_segments(&dirs).map_err(|error| CliError::io("cannot evict the page cache", &error))?;
    Ok(dirs)
}
