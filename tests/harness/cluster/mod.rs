//! A cluster of real processes on loopback, with methods that inject faults.
//!
//! Brokers are nodes 1, 2, …; controllers are nodes 101, 102, …. Every node has its own directory and log file. An
//! unexpected ERROR line or panic in any log fails the test that owns the cluster. Nothing here decides anything about
//! Kafka: it starts, breaks, queries, and cleans up.

pub mod hosts_file;
mod id;
pub mod launch;
pub mod node;
pub mod node_log;
pub mod ports;
pub mod proxy;
mod store_guard;
pub mod version_proxy;

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};
use std::process::ExitStatus;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};

use crate::certificates::CertificateAuthority;
use crate::client_config::{ConnectionConfig, SaslCredentials};
use crate::process::{Process, ProcessStats};
use crate::{apache_kafka, http_probe, queries, wait};
pub use id::{NodeId, Role, broker, controller};
use node::{Node, NodeDefaults, Program};
use proxy::Links;

/// The value of `authorizer.class.name` that turns on ACLs.
pub const AUTHORIZER: &str = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";

/// Timeout for every broker to serve.
const SERVING_TIMEOUT: Duration = Duration::from_secs(60);

/// The configuration of a cluster to start.
pub struct ClusterBuilder {
    controllers: u32,
    defaults: NodeDefaults,
    partitionable: bool,
    apache_kafka: bool,
    dir: Option<PathBuf>,
    binaries: Option<PathBuf>,
    use_hostnames: bool,
}

impl ClusterBuilder {
    /// Sets the number of controllers. The default is one.
    pub fn controllers(mut self, count: u32) -> ClusterBuilder {
        self.controllers = count;
        self
    }

    /// Sets the number of brokers. The default is one.
    pub fn brokers(mut self, count: u32) -> ClusterBuilder {
        self.defaults.brokers = count;
        self
    }

    /// Sets the number of log directories per broker. The default is one.
    pub fn directories(mut self, count: u32) -> ClusterBuilder {
        self.defaults.directories = count;
        self
    }

    /// Sets a configuration key on every node.
    pub fn set(mut self, key: &str, value: impl fmt::Display) -> ClusterBuilder {
        self.defaults.settings.push((key.to_owned(), value.to_string()));
        self
    }

    /// Sets an environment variable on every node with this role.
    pub fn environment(mut self, role: Role, name: &str, value: &str) -> ClusterBuilder {
        let variable = (role, name.to_owned(), value.to_owned());
        self.defaults.environment.push(variable);
        self
    }

    /// Turns on ACLs.
    pub fn authorizer(self) -> ClusterBuilder {
        self.set("authorizer.class.name", AUTHORIZER)
    }

    /// Keeps the default election and fencing timers, for a test whose subject is their timing.
    pub fn production_timers(mut self) -> ClusterBuilder {
        self.defaults.slow_timers = false;
        self
    }

    /// Puts a proxy in front of every listener, so that links can be partitioned.
    pub fn partitionable(mut self) -> ClusterBuilder {
        self.partitionable = true;
        self
    }

    /// Starts Apache Kafka instead, as a peer to compare with.
    pub fn apache_kafka(mut self) -> ClusterBuilder {
        self.apache_kafka = true;
        self
    }

    /// Takes the binaries, or Apache Kafka's jars, from `dir`.
    pub fn binaries(mut self, dir: PathBuf) -> ClusterBuilder {
        self.binaries = Some(dir);
        self
    }

    /// Keeps everything under `dir`, which outlives the cluster.
    pub fn dir(mut self, dir: PathBuf) -> ClusterBuilder {
        self.dir = Some(dir);
        self
    }

    /// Makes nodes use host names that only they can resolve. See `Cluster::resolve`.
    pub fn use_hostnames(mut self) -> ClusterBuilder {
        self.use_hostnames = true;
        self
    }

    /// Enables TLS between nodes, and adds a TLS client listener next to the plaintext one.
    pub fn tls(mut self) -> ClusterBuilder {
        self.defaults.tls = true;
        self.defaults.listeners.push("SSL");
        self
    }

    /// Adds SASL listeners over TLS and plaintext. Requires `tls`.
    pub fn sasl(mut self) -> ClusterBuilder {
        self.defaults.listeners.extend(["SASL_PLAINTEXT", "SASL_SSL"]);
        self
    }

    /// Gives every broker a `SASL_PLAINTEXT` listener, in a cluster without TLS.
    pub fn sasl_plaintext(mut self) -> ClusterBuilder {
        self.defaults.listeners.push("SASL_PLAINTEXT");
        self.set(
            "listener.security.protocol.map",
            "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT",
        )
    }

    /// Starts all nodes and waits until every broker knows every broker.
    pub fn start(self) -> Result<Cluster> {
        let mut cluster = self.prepare()?;
        cluster.start_all()?;
        Ok(cluster)
    }

    /// Writes every node's directory and configuration, and starts nothing.
    pub fn prepare(mut self) -> Result<Cluster> {
        let temp_dir = tempfile::Builder::new().prefix("millrace-test-").tempdir()?;
        let dir = self.dir.clone().unwrap_or_else(|| temp_dir.path().to_path_buf());
        let ids = (1..=self.controllers)
            .map(controller)
            .chain((1..=self.defaults.brokers).map(broker));
        let mut ports = BTreeMap::new();
        for id in ids {
            let inner = ports::free()?;
            ports.insert(
                id,
                (inner, if self.partitionable { ports::free()? } else { inner }),
            );
        }
        let voters = (1..=self.controllers).map(|n| {
            let id = controller(n);
            format!("{id}@{}:{}", self.host(id), ports[&id].1)
        });
        let voters = voters.collect::<Vec<_>>().join(",");
        let links = Arc::new(Links::default());
        std::fs::create_dir_all(&dir)?;
        let hosts = hosts_file::HostsFile::create_in(&dir)?;
        if self.defaults.tls {
            self.set_up_tls(&dir)?;
        }
        let mut nodes = BTreeMap::new();
        for (id, (inner, outer)) in ports {
            if self.partitionable {
                proxy::forward(&links, outer, id, inner)?;
            }
            let program = self.program(id)?;
            let mut node = Node::prepare(&dir, id, program, (inner, outer), &voters, &self.defaults)?;
            if self.use_hostnames {
                hosts.resolve(&self.host(id), &node.host)?;
                node.hosts_file = Some(hosts.file().to_path_buf());
            }
            nodes.insert(id, node);
        }
        Ok(Cluster {
            nodes,
            links,
            hosts,
            voters,
            dir,
            expected_errors: Vec::new(),
            temp_dir,
        })
    }

    /// Creates a CA and one certificate for all nodes, and configures them.
    fn set_up_tls(&mut self, dir: &Path) -> Result<()> {
        let ca = CertificateAuthority::new("Authority of the tests")?;
        let own = ca.issue("node", &["127.0.0.1"])?;
        let stores = [("keystore", &own), ("truststore", &ca.certificate)];
        for (store, text) in stores {
            let file = dir.join(format!("{store}.pem"));
            std::fs::write(&file, text)?;
            let settings = &mut self.defaults.settings;
            settings.push((format!("ssl.{store}.type"), "PEM".to_owned()));
            settings.push((format!("ssl.{store}.location"), file.display().to_string()));
        }
        Ok(())
    }

    /// Returns the host at which other nodes reach `id`.
    fn host(&self, id: NodeId) -> String {
        if self.use_hostnames {
            hosts_file::hostname(id)
        } else {
            "127.0.0.1".to_owned()
        }
    }

    fn program(&self, id: NodeId) -> Result<Program> {
        if self.apache_kafka {
            return Ok(Program::ApacheKafka(
                self.binaries.clone().map_or_else(apache_kafka::jars, Ok)?,
            ));
        }
        let name = id.role().binary();
        Ok(Program::Millrace(match &self.binaries {
            Some(dir) => dir.join(name),
            None => crate::binaries::binary(&name)?,
        }))
    }
}

/// Running nodes. Dropping the cluster kills them, checks their logs, and removes their directories.
pub struct Cluster {
    nodes: BTreeMap<NodeId, Node>,
    links: Arc<Links>,
    hosts: hosts_file::HostsFile,
    voters: String,
    dir: PathBuf,
    expected_errors: Vec<String>,
    temp_dir: tempfile::TempDir,
}

impl Cluster {
    /// Returns a builder for one controller and one broker. With `MILLRACE_TEST_PEER=apache-kafka` the nodes are Apache
    /// Kafka's, which runs a test against the reference.
    pub fn builder() -> ClusterBuilder {
        ClusterBuilder {
            controllers: 1,
            defaults: NodeDefaults {
                brokers: 1,
                settings: Vec::new(),
                environment: Vec::new(),
                directories: 1,
                // The acceptance suites are optimised, and measure the product as it is configured by default.
                slow_timers: cfg!(debug_assertions),
                tls: false,
                listeners: Vec::new(),
            },
            partitionable: false,
            apache_kafka: std::env::var("MILLRACE_TEST_PEER").is_ok_and(|peer| peer == "apache-kafka"),
            dir: None,
            binaries: None,
            use_hostnames: false,
        }
    }

    fn node(&self, id: NodeId) -> Result<&Node> {
        self.nodes
            .get(&id)
            .with_context(|| format!("there is no node {id}"))
    }

    fn node_mut(&mut self, id: NodeId) -> Result<&mut Node> {
        self.nodes
            .get_mut(&id)
            .with_context(|| format!("there is no node {id}"))
    }

    /// The brokers' ids.
    pub fn brokers(&self) -> Vec<NodeId> {
        self.nodes.keys().copied().filter(|id| id.0 < 100).collect()
    }

    /// The controllers' ids.
    pub fn controllers(&self) -> Vec<NodeId> {
        self.nodes.keys().copied().filter(|id| id.0 > 100).collect()
    }

    /// Returns the address that clients use for `id`, which is its proxy if it has one.
    pub fn address(&self, id: NodeId) -> Result<String> {
        let node = self.node(id)?;
        Ok(format!("{}:{}", node.host, node.port))
    }

    /// Returns the address of the metrics and probes of `id`.
    pub fn metrics_address(&self, id: NodeId) -> Result<String> {
        Ok(format!("127.0.0.1:{}", self.node(id)?.metrics_port))
    }

    /// Every broker, for `bootstrap.servers`.
    pub fn bootstrap(&self) -> String {
        let addresses = self.nodes.iter().filter(|(id, _)| id.0 < 100);
        addresses
            .map(|(_, node)| format!("127.0.0.1:{}", node.port))
            .collect::<Vec<_>>()
            .join(",")
    }

    /// Returns a TLS client configuration without a client certificate. Requires `tls`.
    pub fn tls_config(&self) -> ConnectionConfig {
        ConnectionConfig::tls(&self.listener_addresses("SSL"), &self.dir.join("truststore.pem"))
    }

    /// Returns SASL client configurations for plaintext and for TLS. Requires `sasl`.
    pub fn sasl_configs(&self, credentials: &SaslCredentials) -> [ConnectionConfig; 2] {
        let plain = ConnectionConfig::from(self.listener_addresses("SASL_PLAINTEXT").as_str());
        let over_tls = self
            .tls_config()
            .with_bootstrap(&self.listener_addresses("SASL_SSL"));
        [plain, over_tls].map(|client_config| client_config.with_sasl(credentials))
    }

    /// Returns the addresses of an additional listener on all brokers.
    pub fn listener_addresses(&self, listener: &str) -> String {
        let ports = self.nodes.values().flat_map(|node| &node.listener_ports);
        let ports = ports.filter(|(name, _)| *name == listener);
        let ports: Vec<String> = ports.map(|(_, port)| format!("127.0.0.1:{port}")).collect();
        ports.join(",")
    }

    /// The value of `controller.quorum.voters`.
    pub fn voters(&self) -> &str {
        &self.voters
    }

    /// Returns the parent directory of all nodes' directories.
    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// The log directories of `id`, in the order of `log.dirs`.
    pub fn directories(&self, id: NodeId) -> Result<Vec<PathBuf>> {
        Ok(self.node(id)?.directories.clone())
    }

    /// The data directory of `id`, the first if there are several.
    pub fn data_dir(&self, id: NodeId) -> Result<PathBuf> {
        Ok(self.node(id)?.data_dir.clone())
    }

    /// Returns the log of `id` so far.
    pub fn log(&self, id: NodeId) -> Result<String> {
        node_log::read(&self.node(id)?.log)
    }

    /// Waits until a node has logged `part`.
    pub fn wait_for_log(&self, id: NodeId, part: &str) -> Result<()> {
        wait::until_equal(part, wait::TIMEOUT, true, || Ok(self.log(id)?.contains(part)))
    }

    /// Returns all metrics of a node.
    pub fn scrape(&self, id: NodeId) -> Result<String> {
        Ok(http_probe::scrape(&self.metrics_address(id)?)?.body)
    }

    /// Returns the value of one series of a node.
    pub fn metric(&self, id: NodeId, series: &str) -> Result<f64> {
        http_probe::value(&self.scrape(id)?, series)
    }

    /// Returns the kernel's statistics for the process of `id`.
    pub fn process_stats(&self, id: NodeId) -> Result<ProcessStats> {
        self.running(id)?.stats()
    }

    /// Returns the process ID of `id`.
    pub fn pid(&self, id: NodeId) -> Result<u32> {
        Ok(self.running(id)?.id())
    }

    fn running(&self, id: NodeId) -> Result<&Process> {
        self.node(id)?
            .process
            .as_ref()
            .with_context(|| format!("node {id} is down"))
    }

    fn running_mut(&mut self, id: NodeId) -> Result<&mut Process> {
        self.node_mut(id)?
            .process
            .as_mut()
            .with_context(|| format!("node {id} is down"))
    }

    /// Returns true if `id` is running.
    pub fn is_running(&mut self, id: NodeId) -> bool {
        self.running_mut(id)
            .is_ok_and(|process| process.exit_status().is_none())
    }

    /// Starts `id`, which is down, with the configuration it had.
    pub fn start(&mut self, id: NodeId) -> Result<()> {
        let node = self.node_mut(id)?;
        node.start()?;
        let pid = node
            .process
            .as_ref()
            .map(Process::id)
            .context("it has just been started")?;
        self.links.set_pid(id, pid);
        Ok(())
    }

    /// Sets a wrapper command for later starts of `id`, such as `prlimit --nofile=256`. It must keep the process ID.
    pub fn set_launcher(&mut self, id: NodeId, command: &[&str]) -> Result<()> {
        self.node_mut(id)?.launcher = command.iter().map(|word| (*word).to_owned()).collect();
        Ok(())
    }

    /// Sets configuration keys for later starts of `id`. An empty value removes the key.
    pub fn configure(&self, id: NodeId, keys: &[(&str, &str)]) -> Result<()> {
        let path = self.config_path(id)?;
        let text = std::fs::read_to_string(&path)?;
        let kept = text.lines().filter_map(|line| line.split_once('='));
        let kept = kept.filter(|(key, _)| !keys.iter().any(|(changed, _)| changed == key));
        let all = kept.chain(keys.iter().copied().filter(|(_, value)| !value.is_empty()));
        let lines: Vec<String> = all.map(|(key, value)| format!("{key}={value}\n")).collect();
        Ok(std::fs::write(path, lines.concat())?)
    }

    /// Returns the configuration file of `id`.
    pub fn config_path(&self, id: NodeId) -> Result<PathBuf> {
        Ok(self.node(id)?.properties.clone())
    }

    /// Uses this workspace's binary for later starts of `id`.
    pub fn upgrade(&mut self, id: NodeId) -> Result<()> {
        self.node_mut(id)?.program = Cluster::builder().program(id)?;
        Ok(())
    }

    /// Uses the binary in `dir` for later starts of `id`.
    pub fn roll_back(&mut self, id: NodeId, dir: &Path) -> Result<()> {
        self.node_mut(id)?.program = Cluster::builder().binaries(dir.to_owned()).program(id)?;
        Ok(())
    }

    /// Restarts `id` if it has exited, as a service manager does, and returns its exit status.
    pub fn restart_if_exited(&mut self, id: NodeId) -> Result<Option<ExitStatus>> {
        let exit_status = self.running_mut(id)?.exit_status();
        if exit_status.is_some() {
            self.node_mut(id)?.process = None;
            self.start(id)?;
        }
        Ok(exit_status)
    }

    /// Starts every node that is down, controllers first, and waits until the cluster serves.
    pub fn start_all(&mut self) -> Result<()> {
        let down = self
            .nodes
            .iter()
            .filter(|(_, node)| node.process.is_none())
            .map(|(id, _)| *id);
        let mut down: Vec<NodeId> = down.collect();
        down.sort_by_key(|id| (id.0 < 100, *id));
        for id in down {
            self.start(id)?;
        }
        self.wait_until_serving()
    }

    /// Waits until every running broker lists every running broker.
    pub fn wait_until_serving(&mut self) -> Result<()> {
        let brokers: Vec<NodeId> = self
            .brokers()
            .into_iter()
            .filter(|id| self.is_running(*id))
            .collect();
        let mut expected: Vec<i32> = brokers.iter().map(|id| id.0.cast_signed()).collect();
        expected.sort_unstable();
        for id in brokers {
            let address = self.address(id)?;
            let served = wait::until(&format!("broker {id} serves"), SERVING_TIMEOUT, || {
                if let Some(status) = self.running_mut(id)?.exit_status() {
                    bail!("broker {id} ended: {status}");
                }
                let known = queries::brokers(&address)?;
                ensure!(known == expected, "it knows {known:?} instead of {expected:?}");
                Ok(())
            });
            // A suite reports an error instead of panicking, so the cluster is dropped without printing its logs.
            if let Err(error) = served {
                bail!("{error:#}\n{}", node_log::tail(&self.node(id)?.log));
            }
        }
        Ok(())
    }

    /// Kills `id` with SIGKILL.
    pub fn kill(&mut self, id: NodeId) -> Result<()> {
        self.running_mut(id)?.kill()?;
        self.node_mut(id)?.process = None;
        Ok(())
    }

    /// Kills `id`, and leaves the connections to it open and silent. Requires `partitionable`.
    pub fn lose_host(&mut self, id: NodeId) -> Result<()> {
        self.links.lose_connections(id);
        self.kill(id)
    }

    /// Sends SIGTERM and waits for the exit.
    pub fn terminate(&mut self, id: NodeId) -> Result<ExitStatus> {
        let status = self.running_mut(id)?.terminate(Duration::from_secs(40))?;
        self.node_mut(id)?.process = None;
        Ok(status)
    }

    /// Sends SIGTERM without waiting for the exit.
    pub fn send_sigterm(&self, id: NodeId) -> Result<()> {
        self.running(id)?.send_sigterm()
    }

    /// Waits for `id` to exit.
    pub fn wait_for_exit(&mut self, id: NodeId) -> Result<ExitStatus> {
        let process = self.running_mut(id)?;
        let exited = process.wait_for_exit(Duration::from_secs(40));
        let status = exited.with_context(|| format!("node {id}"))?;
        self.node_mut(id)?.process = None;
        Ok(status)
    }

    /// Sends SIGSTOP, which leaves the process alive but unresponsive.
    pub fn pause(&mut self, id: NodeId) -> Result<()> {
        self.running_mut(id)?.pause()
    }

    /// Sends SIGCONT.
    pub fn resume(&mut self, id: NodeId) -> Result<()> {
        self.running_mut(id)?.resume()
    }

    /// Empties the disk of a node that is down.
    pub fn wipe(&mut self, id: NodeId) -> Result<()> {
        let node = self.node(id)?;
        ensure!(node.process.is_none(), "node {id} still runs");
        for directory in &node.directories {
            std::fs::remove_dir_all(directory)?;
            std::fs::create_dir_all(directory)?;
        }
        Ok(())
    }

    /// Kills `id` if it is running, and starts it again.
    pub fn restart(&mut self, id: NodeId) -> Result<()> {
        if self.is_running(id) {
            self.kill(id)?;
        }
        self.start(id)
    }

    /// Moves a stopped node to another loopback address and updates its host name.
    pub fn move_to(&mut self, id: NodeId, host: &str) -> Result<()> {
        self.node_mut(id)?.listen_on(host)?;
        self.resolve(id)
    }

    /// Adds the host name of `id` to the cluster's hosts file.
    pub fn resolve(&self, id: NodeId) -> Result<()> {
        self.hosts
            .resolve(&hosts_file::hostname(id), &self.node(id)?.host)
    }

    /// Removes the host name of `id` from the cluster's hosts file.
    pub fn unresolve(&self, id: NodeId) -> Result<()> {
        self.hosts.remove(&hosts_file::hostname(id))
    }

    /// Starts a second process with the id of `id`, on an empty disk and a port of its own.
    pub fn start_duplicate(&self, id: NodeId) -> Result<Process> {
        self.node(id)?.start_duplicate()
    }

    /// Starts a second controller with the ID of `id`, on an empty disk. Returns it with its address.
    pub fn start_duplicate_controller(&self, id: NodeId) -> Result<(Process, String)> {
        let address = format!("127.0.0.1:{}", ports::free()?);
        let voters = self.voters().split(',');
        let voters: Vec<String> = voters
            .map(|voter| {
                if voter.starts_with(&format!("{id}@")) {
                    format!("{id}@{address}")
                } else {
                    voter.to_owned()
                }
            })
            .collect();
        let listener = format!("CONTROLLER://{address}");
        let voters = vec![("controller.quorum.voters", voters.join(","))];
        Ok((self.node(id)?.start_copy(listener, voters)?, address))
    }

    /// Kills several nodes at once with SIGKILL.
    pub fn kill_all(&mut self, ids: &[NodeId]) -> Result<()> {
        ids.iter().try_for_each(|id| self.kill(*id))
    }

    /// Holds all traffic between two nodes. Requires `partitionable`.
    pub fn partition(&self, one: NodeId, other: NodeId) {
        self.links.partition(one, other);
    }

    /// Heals the partition between two nodes.
    pub fn heal_link(&self, one: NodeId, other: NodeId) {
        self.links.heal(one, other);
    }

    /// Partitions `id` from each of `others`.
    pub fn isolate(&self, id: NodeId, others: &[NodeId]) {
        others
            .iter()
            .filter(|other| **other != id)
            .for_each(|other| self.links.partition(id, *other));
    }

    /// Heals the partitions between `id` and each of `others`.
    pub fn heal(&self, id: NodeId, others: &[NodeId]) {
        others.iter().for_each(|other| self.links.heal(id, *other));
    }

    /// Returns the bytes that the nodes have sent to each other. Requires `partitionable`.
    pub fn bytes_between_nodes(&self) -> usize {
        self.links.bytes_between_nodes()
    }

    /// Marks log lines that contain `part` as expected.
    pub fn expect_in_logs(&mut self, part: &str) {
        self.expected_errors.push(part.to_owned());
    }

    /// Returns every unexpected ERROR line and panic.
    pub fn unexpected_log_lines(&self) -> Vec<String> {
        let mut found = Vec::new();
        for (id, node) in &self.nodes {
            let text = node_log::read(&node.log).unwrap_or_default();
            let bad = text.lines().filter(|line| node::is_error_line(line));
            let unexpected = bad.filter(|line| !self.expected_errors.iter().any(|part| line.contains(part)));
            found.extend(unexpected.map(|line| format!("{id}: {line}")));
        }
        found
    }
}

impl Cluster {
    /// Keeps the cluster's files for inspection if `MILLRACE_TEST_KEEP` is set.
    #[allow(clippy::print_stderr, reason = "it reports to a terminal")]
    pub fn keep_if_requested(&mut self) {
        if std::env::var_os("MILLRACE_TEST_KEEP").is_some() {
            self.temp_dir.disable_cleanup(true);
            eprintln!("kept: {}", self.temp_dir.path().display());
        }
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        self.links.shut_down();
        for node in self.nodes.values_mut() {
            node.process = None;
        }
        let apache = self
            .nodes
            .values()
            .any(|node| matches!(node.program, Program::ApacheKafka(_)));
        let unexpected = if apache {
            Vec::new()
        } else {
            self.unexpected_log_lines()
        };
        if std::thread::panicking() || !unexpected.is_empty() {
            self.nodes
                .values()
                .for_each(|node| node_log::print_tail(&node.log));
            self.keep_if_requested();
        }
        if !std::thread::panicking() {
            assert!(
                unexpected.is_empty(),
                "alarms in the logs:\n{}",
                unexpected.join("\n")
            );
        }
    }
}
