//! Runs `deploy/docs/production/securing-a-cluster.md` line by line, under a producer and a consumer group.
#![cfg(all(feature = "ci", feature = "librdkafka"))]

use std::collections::{BTreeMap, BTreeSet};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use harness::binaries::binary;
use harness::client_config::{ConnectionConfig, SaslCredentials};
use harness::cluster::{Cluster, NodeId, ports};
use harness::hooks::{run_with_hook_script, signal_hook};
use harness::raw::{Connection, NewTopic};
use harness::tools::load::{Load, LoadConfig, TailReader, read_all};
use harness::{queries, wait};
use oracle::{History, Reader, check};

const PAGE: &str = include_str!("../../../deploy/docs/production/securing-a-cluster.md");
const ROLL: &str = "millrace roll run --hook ./restart-node";
/// The applications move before this command.
const AFTER_THE_MOVE: &str = "millrace clients --all";
const TOPIC: &str = "orders";
const GROUP: &str = "billing";
const PARTITIONS: i32 = 3;
const TIMEOUT: Duration = Duration::from_secs(90);
/// Log lines that show a node or an application locked out.
const REJECTIONS: [&str; 4] = [
    "authorization denied",
    "but this listener",
    "is not authorized",
    "does not authorize",
];

/// The longest wait of a write during each rolling restart.
pub struct Waits {
    /// Those that change no key, if they were requested.
    pub ordinary: Vec<Duration>,
    pub of_page: Vec<Duration>,
}

/// A producer and a member of the group.
struct Application {
    config: ConnectionConfig,
    load: Load,
    member: TailReader,
}

impl Application {
    fn start(config: ConnectionConfig, number: u32) -> Result<Self> {
        let load = Load::start(LoadConfig {
            producer: number,
            records_per_second: 200,
            ..LoadConfig::new(&config.bootstrap, TOPIC, PARTITIONS).with_connection(&config)
        })?;
        let member = TailReader::start_in_group(&config, TOPIC, GROUP, Reader(number))?;
        load.wait_for_more(10, TIMEOUT)?;
        Ok(Self { config, load, member })
    }
}

/// The operator's shell, and what it acts on.
struct Run {
    cluster: Cluster,
    /// The ports of each broker for the page's 9091, 9092 and 9094.
    ports: BTreeMap<NodeId, [(&'static str, String); 3]>,
    variables: BTreeMap<String, String>,
    application: Application,
    history: History,
    waits: Vec<Duration>,
}

/// Runs the page after `ordinary_rolls` restarts that change nothing. Fails if a record is lost or a client is rejected.
pub fn run_page(ordinary_rolls: usize) -> Result<Waits> {
    let mut run = Run::start()?;
    run.cluster.keep_if_requested();
    for _ in 0..ordinary_rolls {
        run.command(ROLL)?;
    }
    let ordinary = std::mem::take(&mut run.waits);
    let (steps, lockout) = PAGE.split_once("\n## Lock out").context("the last section")?;
    run.blocks(steps)?;
    for id in [run.cluster.controllers(), run.cluster.brokers()].concat() {
        let log = run.cluster.log(id)?;
        let rejection = log
            .lines()
            .find(|line| REJECTIONS.iter().any(|part| line.contains(part)));
        ensure!(rejection.is_none(), "node {id}: {rejection:?}");
    }
    run.expect_plaintext_is_closed()?;
    run.blocks(lockout)?;
    let of_page = std::mem::take(&mut run.waits);
    run.finish()?;
    Ok(Waits { ordinary, of_page })
}

impl Run {
    fn start() -> Result<Self> {
        let cluster = Cluster::builder()
            .controllers(3)
            .brokers(3)
            .set("offsets.topic.replication.factor", 3)
            .set("offsets.topic.num.partitions", 1)
            .set("group.initial.rebalance.delay.ms", 0)
            .set("audit.log.topic.enable", true)
            .start()?;
        let topic = NewTopic::new(TOPIC, PARTITIONS, 3).with("min.insync.replicas", "2");
        queries::create_topic(&cluster.bootstrap(), topic)?;
        let mut broker_ports = BTreeMap::new();
        for id in cluster.brokers() {
            let plaintext = cluster.address(id)?.replace("127.0.0.1:", "");
            let tls = ports::free()?.to_string();
            let sasl = ports::free()?.to_string();
            broker_ports.insert(id, [("9091", tls), ("9092", plaintext), ("9094", sasl)]);
        }
        let programs = binary("millrace")?.with_file_name("");
        let path = format!("{}:{}", programs.display(), std::env::var("PATH")?);
        // Set from the start, so that no command can reach a cluster on the default port.
        let bootstrap = ("MILLRACE_BOOTSTRAP".to_owned(), cluster.bootstrap());
        Ok(Self {
            application: Application::start(ConnectionConfig::from(&cluster.bootstrap()), 1)?,
            cluster,
            ports: broker_ports,
            variables: BTreeMap::from([("PATH".to_owned(), path), bootstrap]),
            history: History::default(),
            waits: Vec::new(),
        })
    }

    fn blocks(&mut self, text: &str) -> Result<()> {
        for block in text.split("```").skip(1).step_by(2) {
            match block.split_once('\n').context("an empty block")? {
                ("properties", lines) => self.configure(lines)?,
                ("sh", lines) => {
                    for line in lines.lines().filter(|line| !line.is_empty()) {
                        self.command(line).with_context(|| line.to_owned())?;
                    }
                }
                (other, _) => bail!("a block of {other} is not run"),
            }
        }
        Ok(())
    }

    fn configure(&self, lines: &str) -> Result<()> {
        let mut nodes = Vec::new();
        for line in lines.lines() {
            match line {
                "# All nodes" => nodes = [self.cluster.controllers(), self.cluster.brokers()].concat(),
                "# Controllers" => nodes = self.cluster.controllers(),
                "# Brokers" => nodes = self.cluster.brokers(),
                _ => {
                    let (key, value) = line.split_once('=').context("expected KEY=VALUE")?;
                    for id in &nodes {
                        self.cluster
                            .configure(*id, &[(key, &self.value_for(*id, value))])?;
                    }
                }
            }
        }
        Ok(())
    }

    /// Replaces the page's paths and addresses in the value of a node's key.
    fn value_for(&self, id: NodeId, value: &str) -> String {
        let role = if self.ports.contains_key(&id) {
            "broker"
        } else {
            "controller"
        };
        let dir = self.cluster.dir().join(format!("pki/{role}-{id}"));
        let value = value.replace("://:", "://broker-N.example:");
        let value = self.with_addresses(&value.replace("broker-N", &format!("broker-{id}")));
        value.replace("/etc/millrace/tls", &dir.to_string_lossy())
    }

    fn with_addresses(&self, text: &str) -> String {
        let mut text = text.to_owned();
        for (id, ports) in &self.ports {
            for (of_page, port) in ports {
                text = text.replace(
                    &format!("broker-{id}.example:{of_page}"),
                    &format!("127.0.0.1:{port}"),
                );
            }
        }
        let hosts = ["controller-{101..103}.example", "broker-{1..3}.example"];
        hosts
            .iter()
            .fold(text, |text, host| text.replace(host, "127.0.0.1"))
    }

    fn shell(&self, line: &str) -> Command {
        let mut command = Command::new("sh");
        command.args(["-c", line]).current_dir(self.cluster.dir());
        command.env_clear().envs(&self.variables);
        command
    }

    fn command(&mut self, line: &str) -> Result<()> {
        let line = self.with_addresses(line);
        if let Some(assignments) = line.strip_prefix("export ") {
            let pairs = assignments.split(' ').filter_map(|pair| pair.split_once('='));
            self.variables
                .extend(pairs.map(|(name, value)| (name.to_owned(), value.to_owned())));
            return Ok(());
        }
        if line == ROLL {
            return self.roll();
        }
        if line == AFTER_THE_MOVE {
            self.move_application()?;
        }
        let run = || {
            let output = self.shell(&line).output()?;
            ensure!(output.status.success() != line.ends_with("# fails"), "{output:?}");
            let shows_anonymous = String::from_utf8_lossy(&output.stdout).contains("ANONYMOUS");
            ensure!(!(line == AFTER_THE_MOVE && shows_anonymous), "{output:?}");
            Ok(())
        };
        // These change nothing, and what they show follows a change with a delay.
        let is_read_only = ["millrace status", "millrace topic describe", AFTER_THE_MOVE]
            .iter()
            .any(|start| line.starts_with(start));
        if is_read_only {
            wait::until(&line, TIMEOUT, run)
        } else {
            run()
        }
    }

    fn roll(&mut self) -> Result<()> {
        self.application.load.take_longest_latency();
        let command = self.shell(ROLL);
        run_with_hook_script(&mut self.cluster, command, "restart-node", signal_hook)?.expect_exit(0, "")?;
        self.application.load.wait_for_more(50, TIMEOUT)?;
        self.waits.push(self.application.load.take_longest_latency());
        Ok(())
    }

    /// Starts the new instance before it stops the old one.
    fn move_application(&mut self) -> Result<()> {
        let dir = self.cluster.dir();
        let credentials = SaslCredentials::Password {
            mechanism: "SCRAM-SHA-512",
            user: "shop".to_owned(),
            password: std::fs::read_to_string(dir.join("shop.password"))?
                .trim()
                .to_owned(),
        };
        let bootstrap = self.with_addresses("broker-1.example:9094,broker-2.example:9094");
        let config = ConnectionConfig::tls(&bootstrap, &dir.join("pki/operator/truststore.pem"));
        let moved = Application::start(config.with_sasl(&credentials), 2)?;
        let old = std::mem::replace(&mut self.application, moved);
        add_sends(&mut self.history, old.load)?;
        self.history.reads.extend(old.member.finish()?);
        Ok(())
    }

    fn expect_plaintext_is_closed(&self) -> Result<()> {
        for id in [self.cluster.controllers(), self.cluster.brokers()].concat() {
            let address = self.cluster.address(id)?;
            let served = Connection::open(&address).and_then(|mut connection| connection.api_versions());
            ensure!(served.is_err(), "node {id} still serves plaintext");
        }
        Ok(())
    }

    fn finish(mut self) -> Result<()> {
        let describe = format!("millrace group describe {GROUP} --json");
        let mut describe = self.shell(&describe);
        let Application { config, load, member } = self.application;
        add_sends(&mut self.history, load)?;
        wait::until("the group has read everything", TIMEOUT, || {
            let group: serde_json::Value = serde_json::from_slice(&describe.output()?.stdout)?;
            // The total leaves out a partition whose lag is unknown.
            let has_no_lag = |index: usize| group[0]["partitions"][index]["lag"] == 0;
            ensure!((0..PARTITIONS as usize).all(has_no_lag), "{group}");
            Ok(())
        })?;
        self.history.reads.extend(member.finish()?);
        let consumed = std::mem::take(&mut self.history.reads);
        let consumed = BTreeSet::from_iter(consumed.into_iter().map(|read| read.payload));
        self.history.reads = read_all(config, TOPIC, PARTITIONS, Reader(3), TIMEOUT)?;
        self.history.complete = [Reader(3)].into();
        let skipped = self
            .history
            .reads
            .iter()
            .filter(|read| !consumed.contains(&read.payload));
        ensure!(skipped.count() == 0, "the group has skipped records");
        let verdict = check(&self.history);
        ensure!(verdict.is_valid(), "{verdict}");
        Ok(())
    }
}

fn add_sends(history: &mut History, load: Load) -> Result<()> {
    let written = load.finish()?;
    ensure!(written.errors.is_empty(), "the producer saw {:?}", written.errors);
    history.sends.extend(written.sends);
    Ok(())
}

#[test]
fn cluster_is_secured_under_load_without_a_lost_record_or_a_rejected_client() {
    assert_eq!(run_page(0).unwrap().of_page.len(), 4);
}
