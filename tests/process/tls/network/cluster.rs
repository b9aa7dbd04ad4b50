//! A cluster with one host per node: three controllers and three brokers. Its configuration is what an operator would
//! write; it must decide nothing about Kafka.
#![cfg(feature = "nightly")]

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use harness::client_config::ConnectionConfig;
use harness::cluster::node::{Program, is_error_line};
use harness::cluster::{NodeId, Role, broker, controller};
use harness::process::Process;
use harness::tools::{kafka, librdkafka};
use harness::{apache_kafka, binaries, wait};

use super::lan::{self, Lan};
use super::listeners;
use super::pki::Pki;
use super::secret::Secret;

/// The clients' host.
pub const CLIENT: &str = "client";
/// All hosts, with the clients' host last.
pub const MACHINES: [&str; 7] = [
    "controller-101",
    "controller-102",
    "controller-103",
    "broker-1",
    "broker-2",
    "broker-3",
    CLIENT,
];

/// The controllers' listener port.
pub const CONTROLLER_PORT: u16 = 9093;
/// The key and the certificate of a node or a client.
pub const KEYSTORE: &str = "keystore.pem";
/// The trusted CA certificates.
pub const TRUSTSTORE: &str = "truststore.pem";
const SERVING_TIMEOUT: Duration = Duration::from_secs(90);

/// The security protocol of nodes and clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SecurityMode {
    Plain,
    Tls,
    /// TLS, with misconfigured listeners in addition to the correct ones.
    TlsMisconfigured,
}

/// The cluster. Dropping it kills all nodes.
pub struct NetworkedCluster<'a> {
    pub lan: &'a Lan,
    /// The certificates of nodes and clients.
    pub pki: Pki,
    /// A client configuration for the inter-broker listener.
    pub client_config: ConnectionConfig,
    nodes: BTreeMap<NodeId, NetworkedNode>,
    dir: tempfile::TempDir,
}

struct NetworkedNode {
    program: Program,
    properties: PathBuf,
    data: PathBuf,
    log: PathBuf,
    secret: Secret,
    process: Option<Process>,
}

/// Returns the host name of a node.
pub fn hostname(id: NodeId) -> String {
    match id.role() {
        Role::Controller => format!("controller-{id}"),
        Role::Broker => format!("broker-{id}"),
    }
}

/// Returns the bootstrap servers for the listener on this port.
pub fn bootstrap_servers(port: u16) -> String {
    let addresses = (1..=3).map(|n| format!("{}:{port}", lan::fqdn(&hostname(broker(n)))));
    addresses.collect::<Vec<_>>().join(",")
}

impl<'a> NetworkedCluster<'a> {
    /// Starts all nodes, and waits until they serve.
    pub fn start(lan: &'a Lan, mode: SecurityMode) -> Result<NetworkedCluster<'a>> {
        let mut dir = tempfile::Builder::new().prefix("millrace-test-").tempdir()?;
        dir.disable_cleanup(std::env::var_os("MILLRACE_TEST_KEEP").is_some());
        let pki = Pki::create(dir.path().join("pki"))?;
        let bootstrap = bootstrap_servers(listeners::SSL);
        let client_config = match mode {
            SecurityMode::Plain => ConnectionConfig::from(&bootstrap),
            SecurityMode::Tls | SecurityMode::TlsMisconfigured => {
                let files = pki.client();
                ConnectionConfig::tls(&bootstrap, &files.join(TRUSTSTORE))
                    .with_keystore(&files.join(KEYSTORE))
            }
        };
        let mut cluster = NetworkedCluster {
            lan,
            pki,
            client_config,
            nodes: BTreeMap::new(),
            dir,
        };
        for id in (1..=3).map(controller).chain((1..=3).map(broker)) {
            let machine = cluster.prepare(id, mode)?;
            cluster.nodes.insert(id, machine);
        }
        cluster
            .ids()
            .into_iter()
            .rev()
            .try_for_each(|id| cluster.start_node(id))?;
        cluster.wait_until_serving()?;
        Ok(cluster)
    }

    fn prepare(&self, id: NodeId, mode: SecurityMode) -> Result<NetworkedNode> {
        let (name, program) = (hostname(id), program(id)?);
        let dir = self.dir.path().join(&name);
        let (data, mut secret) = (dir.join("data"), Secret::mount(dir.join("tls"))?);
        std::fs::create_dir_all(&data)?;
        let mut text = properties(id, &data);
        if matches!(program, Program::ApacheKafka(_)) {
            let extra = apache_kafka::extra_settings(3).into_iter();
            text.extend(extra.map(|(key, value)| format!("{key}={value}\n")));
        }
        if mode == SecurityMode::Plain {
            // The network is private to the cluster, so it can be trusted.
            text += "controller.listener.trusted.network=true\n";
        } else {
            let issued_dir = self.pki.node(&name);
            distribute_certificates(&issued_dir, &mut secret)?;
            let lines = std::fs::read_to_string(issued_dir.join("tls.properties"))?;
            text += &lines.replace(&display_path(&issued_dir), &display_path(&dir.join("tls")));
        }
        text += &match (id.role(), mode) {
            (Role::Controller, _) => format!("listeners=CONTROLLER://:{CONTROLLER_PORT}\n"),
            (Role::Broker, SecurityMode::Plain) => listeners::plain(),
            (Role::Broker, SecurityMode::Tls) => listeners::tls(""),
            (Role::Broker, SecurityMode::TlsMisconfigured) => {
                listeners::misconfigured(&dir, &self.pki.ca()?, &lan::fqdn(&name))?
            }
        };
        let properties = dir.join("server.properties");
        std::fs::write(&properties, text)?;
        Ok(NetworkedNode {
            program,
            properties,
            data,
            log: dir.join("log"),
            secret,
            process: None,
        })
    }

    /// Gives every node its current certificate files, as Kubernetes does when a Secret changes.
    pub fn distribute_certificates(&mut self) -> Result<()> {
        for (id, node) in &mut self.nodes {
            distribute_certificates(&self.pki.node(&hostname(*id)), &mut node.secret)?;
        }
        Ok(())
    }

    /// All nodes, brokers first.
    pub fn ids(&self) -> Vec<NodeId> {
        self.nodes.keys().copied().collect()
    }

    /// Writes a file that lives as long as the cluster, and returns its path.
    pub fn write_file(&self, name: &str, text: &str) -> Result<PathBuf> {
        let file = self.dir.path().join(name);
        std::fs::write(&file, text)?;
        Ok(file)
    }

    fn node(&self, id: NodeId) -> Result<&NetworkedNode> {
        self.nodes
            .get(&id)
            .with_context(|| format!("there is no node {id}"))
    }

    fn node_mut(&mut self, id: NodeId) -> Result<&mut NetworkedNode> {
        let found = self.nodes.get_mut(&id);
        found.with_context(|| format!("there is no node {id}"))
    }

    /// Starts a node that is down.
    pub fn start_node(&mut self, id: NodeId) -> Result<()> {
        let node = self.node(id)?;
        let command = match &node.program {
            Program::Millrace(binary) => {
                let mut command = Command::new(binary);
                command.arg("--config").arg(&node.properties);
                command
            }
            Program::ApacheKafka(jars) => {
                apache_kafka::format(jars, &node.properties, &node.data)?;
                apache_kafka::node_command(jars, &node.properties)
            }
        };
        let mut command = self.lan.command_on(&hostname(id), &command);
        command.env("NO_COLOR", "1").env("RUST_BACKTRACE", "1");
        command.current_dir(node.data.parent().context("data lies in a folder")?);
        let process = Process::start(command, &node.log)?;
        self.node_mut(id)?.process = Some(process);
        Ok(())
    }

    /// Kills a node with SIGKILL.
    pub fn kill(&mut self, id: NodeId) -> Result<()> {
        let process = self.node_mut(id)?.process.take();
        process.with_context(|| format!("node {id} is down"))?.kill()
    }

    /// Waits until brokers and clients find each other.
    pub fn wait_until_serving(&mut self) -> Result<()> {
        let dead = wait::until("three brokers serve", SERVING_TIMEOUT, || {
            for (id, node) in &mut self.nodes {
                if let Some(status) = node.process.as_mut().and_then(Process::exit_status) {
                    // The node will not come back, so stop waiting.
                    return Ok(Some(format!("node {id} ended: {status}\n{}", log_tail(node))));
                }
            }
            let known = librdkafka::brokers(&self.client_config)?;
            ensure!(known == [1, 2, 3], "clients see brokers {known:?}");
            Ok(None)
        })?;
        ensure!(dead.is_none(), "{}", dead.unwrap_or_default());
        Ok(())
    }

    /// Returns the active controller, according to Kafka's own tool.
    pub fn active(&self) -> Result<NodeId> {
        self.active_with(&self.client_config)
    }

    /// Returns the active controller, using another client configuration.
    pub fn active_with(&self, client_config: &ConnectionConfig) -> Result<NodeId> {
        let output = kafka::run_with(client_config, "kafka-metadata-quorum", &["describe", "--status"])?;
        let leader = output.lines().find_map(|line| line.strip_prefix("LeaderId:"));
        Ok(NodeId(leader.context("no LeaderId")?.trim().parse()?))
    }

    /// Returns a node's log so far.
    pub fn log(&self, id: NodeId) -> Result<String> {
        let bytes = std::fs::read(&self.node(id)?.log)?;
        Ok(String::from_utf8_lossy(&bytes).into_owned())
    }

    /// Returns the current process IDs, which change when a node restarts.
    pub fn pids(&self) -> Vec<Option<u32>> {
        let processes = self.nodes.values().map(|node| node.process.as_ref());
        processes.map(|process| process.map(Process::id)).collect()
    }

    /// Fails if a node has logged an error.
    pub fn expect_no_errors(&self) -> Result<()> {
        for (id, node) in &self.nodes {
            if matches!(node.program, Program::Millrace(_)) {
                let log = self.log(*id)?;
                let error = log.lines().find(|line| is_error_line(line));
                ensure!(
                    error.is_none(),
                    "{}: {}",
                    hostname(*id),
                    error.unwrap_or_default()
                );
            }
        }
        Ok(())
    }
}

fn log_tail(node: &NetworkedNode) -> String {
    let text = std::fs::read_to_string(&node.log).unwrap_or_default();
    let lines: Vec<&str> = text.lines().collect();
    lines[lines.len().saturating_sub(5)..].join("\n")
}

fn distribute_certificates(issued_dir: &Path, secret: &mut Secret) -> Result<()> {
    let read = |name: &str| std::fs::read_to_string(issued_dir.join(name));
    let (own, trusted) = (read(KEYSTORE)?, read(TRUSTSTORE)?);
    secret.put(&[(KEYSTORE, &own), (TRUSTSTORE, &trusted)])
}

fn display_path(path: &Path) -> String {
    path.display().to_string()
}

/// Returns the Millrace binary, or Apache Kafka with `MILLRACE_TEST_PEER=apache-kafka`, which runs the checks against
/// the reference.
fn program(id: NodeId) -> Result<Program> {
    if std::env::var("MILLRACE_TEST_PEER").is_ok_and(|peer| peer == "apache-kafka") {
        return Ok(Program::ApacheKafka(apache_kafka::jars()?));
    }
    let name = match id.role() {
        Role::Controller => "millrace-controller",
        Role::Broker => "millrace-broker",
    };
    Ok(Program::Millrace(binaries::binary(name)?))
}

/// Returns the settings common to all nodes. Listeners have no host, so a node binds all its addresses and advertises
/// its host name.
fn properties(id: NodeId, data: &Path) -> String {
    let voters = (1..=3).map(controller).map(|id| {
        let host = lan::fqdn(&hostname(id));
        format!("{id}@{host}:{CONTROLLER_PORT}")
    });
    let (role, voters) = (id.role(), voters.collect::<Vec<_>>().join(","));
    let role = if role == Role::Broker {
        "broker"
    } else {
        "controller"
    };
    format!(
        "process.roles={role}\nnode.id={id}\ncontroller.quorum.voters={voters}\ncontroller.listener.names=CONTROLLER\n\
         log.dirs={}\nmin.insync.replicas=2\ndefault.replication.factor=3\n",
        data.display()
    )
}
