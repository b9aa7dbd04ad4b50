//! One node: its directory, configuration file, log, and process while it runs.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};

use super::launch::{NodeSettings, set_environment, with_launcher};
use super::{NodeId, Role, hosts_file, ports};
use crate::apache_kafka;
use crate::process::Process;

/// Timers that a busy machine does not trip. With the defaults, a debug build that waits a few hundred milliseconds for a core
/// loses an election, and one that waits a few seconds is fenced.
pub const SLOW_TIMERS: [(&str, &str); 3] = [
    ("controller.quorum.election.timeout.ms", "1000"),
    ("controller.quorum.fetch.timeout.ms", "2000"),
    ("broker.session.silence.ms", "6000"),
];

/// The program that a node runs.
#[derive(Clone)]
pub enum Program {
    /// A Millrace binary.
    Millrace(PathBuf),
    /// Apache Kafka, from this directory of jars.
    ApacheKafka(PathBuf),
}

/// Settings common to all nodes of a cluster.
pub struct NodeDefaults {
    /// The number of brokers.
    pub brokers: u32,
    /// Configuration keys and their values.
    pub settings: Vec<(String, String)>,
    /// Environment variables of the nodes with a role.
    pub environment: Vec<(Role, String, String)>,
    /// The number of log directories per broker.
    pub directories: u32,
    /// Gives Millrace's controllers `SLOW_TIMERS`.
    pub slow_timers: bool,
    /// Enables TLS between nodes and for clients.
    pub tls: bool,
    /// Additional broker listeners, named after their protocol.
    pub listeners: Vec<&'static str>,
}

/// A node of a cluster, up or down.
pub struct Node {
    pub id: NodeId,
    pub program: Program,
    /// The log file, which is appended to across restarts.
    pub log: PathBuf,
    /// Its data directory, the first if there are several.
    pub data_dir: PathBuf,
    /// All of its data directories.
    pub directories: Vec<PathBuf>,
    /// The address that it listens on.
    pub host: String,
    /// The advertised port.
    pub port: u16,
    /// The ports of a broker's additional listeners, by name.
    pub listener_ports: Vec<(&'static str, u16)>,
    /// The port for metrics and probes. Only Millrace nodes use it.
    pub metrics_port: u16,
    /// The private hosts file, if the cluster uses host names.
    pub hosts_file: Option<PathBuf>,
    /// A wrapper command, such as `prlimit --nofile=256`.
    pub launcher: Vec<String>,
    /// The process, while it runs.
    pub process: Option<Process>,
    /// Its configuration.
    pub properties: PathBuf,
    environment: Vec<(String, String)>,
}

impl Node {
    /// Writes the node's directories and configuration.
    pub fn prepare(
        dir: &Path,
        id: NodeId,
        program: Program,
        (inner, outer): (u16, u16),
        voters: &str,
        defaults: &NodeDefaults,
    ) -> Result<Node> {
        let is_controller = id.0 > 100;
        let directories = directories(dir, id, if is_controller { 1 } else { defaults.directories })?;
        let metrics_port = ports::free()?;
        let mut settings = NodeSettings::new(id, voters, inner, &directories);
        if !is_controller {
            settings.set("advertised.listeners", &format!("PLAINTEXT://127.0.0.1:{outer}"));
        }
        let pairs = &mut settings.pairs;
        pairs.extend(program_settings(&program, defaults, is_controller, metrics_port));
        if defaults.tls {
            enable_tls(pairs, is_controller);
        }
        let ports = if is_controller {
            Vec::new()
        } else {
            add_listeners(pairs, &defaults.listeners)?
        };
        pairs.extend(defaults.settings.iter().cloned());
        let properties = dir.join(format!("node-{id}.properties"));
        fs::write(&properties, settings.properties())?;
        Ok(Node {
            id,
            program,
            log: dir.join(format!("node-{id}.log")),
            data_dir: directories[0].clone(),
            directories,
            host: "127.0.0.1".to_owned(),
            port: outer,
            listener_ports: ports,
            metrics_port,
            hosts_file: None,
            launcher: Vec::new(),
            process: None,
            properties,
            environment: {
                let own = defaults
                    .environment
                    .iter()
                    .filter(|(role, ..)| *role == id.role());
                own.map(|(_, name, value)| (name.clone(), value.clone()))
                    .collect()
            },
        })
    }

    /// Starts the process.
    pub fn start(&mut self) -> Result<()> {
        ensure!(self.process.is_none(), "node {} runs already", self.id);
        let command = self.command(&self.properties, &self.data_dir)?;
        self.process = Some(Process::start(command, &self.log)?);
        Ok(())
    }

    fn command(&self, properties: &Path, data: &Path) -> Result<Command> {
        let inner = match &self.program {
            Program::Millrace(binary) => {
                let mut command = Command::new(binary);
                command.arg("--config").arg(properties);
                // Many tests stop more nodes than the cluster can spare. Older releases do not know the key.
                let is_current = binary.parent() == crate::binaries::binary("millrace")?.parent();
                if is_current
                    && !String::from_utf8_lossy(&fs::read(properties)?).contains("restart.lease.wait.ms")
                {
                    command.args(["--set", "restart.lease.wait.ms=200"]);
                }
                command
            }
            Program::ApacheKafka(jars) => {
                apache_kafka::format(jars, properties, data)?;
                apache_kafka::node_command(jars, properties)
            }
        };
        let inner = with_launcher(&self.launcher, inner);
        let mut command = match &self.hosts_file {
            Some(hosts_file) => hosts_file::with_hosts_file(hosts_file, &inner),
            None => inner,
        };
        set_environment(&mut command, &String::from_utf8_lossy(&fs::read(properties)?))?;
        command.current_dir(data.parent().context("a data directory stands in a folder")?);
        command.envs(self.environment.iter().map(|(name, value)| (name, value)));
        Ok(command)
    }

    /// The properties with `changes` applied.
    fn properties_with(&self, changes: &[(&str, String)]) -> Result<String> {
        let text = fs::read_to_string(&self.properties)?;
        let lines = text.lines().map(|line| {
            let key = line.split('=').next().unwrap_or_default();
            let change = changes.iter().find(|(changed, _)| *changed == key);
            change.map_or_else(|| line.to_owned(), |(key, value)| format!("{key}={value}"))
        });
        Ok(lines.map(|line| line + "\n").collect())
    }

    /// Makes the node listen on `host` from its next start.
    pub fn listen_on(&mut self, host: &str) -> Result<()> {
        ensure!(self.process.is_none(), "node {} still runs", self.id);
        let name = self.id.role().listener();
        let text = self.properties_with(&[("listeners", format!("{name}://{host}:{}", self.port))])?;
        fs::write(&self.properties, text)?;
        host.clone_into(&mut self.host);
        Ok(())
    }

    /// A second process with this node's id, on an empty disk and a port of its own.
    pub fn start_duplicate(&self) -> Result<Process> {
        self.start_copy(
            format!("PLAINTEXT://127.0.0.1:{}", super::ports::free()?),
            Vec::new(),
        )
    }

    /// Starts a process with this node's properties, except for its disk, its listener and `changes`.
    pub fn start_copy(&self, listener: String, mut changes: Vec<(&str, String)>) -> Result<Process> {
        let dir = self
            .data_dir
            .parent()
            .context("a data directory stands in a folder")?;
        let data = dir.join(format!("twin-{}", self.id));
        fs::create_dir_all(&data)?;
        changes.extend([
            ("log.dirs", data.display().to_string()),
            ("listeners", listener.clone()),
            ("advertised.listeners", listener),
            ("metrics.listener", "127.0.0.1:0".to_owned()),
        ]);
        let properties = dir.join(format!("twin-{}.properties", self.id));
        fs::write(&properties, self.properties_with(&changes)?)?;
        let log = dir.join(format!("twin-{}.log", self.id));
        Process::start(self.command(&properties, &data)?, &log)
    }
}

/// Enables TLS between nodes.
fn enable_tls(pairs: &mut Vec<(String, String)>, is_controller: bool) {
    pairs.retain(|(key, _)| key != "listener.security.protocol.map");
    let protocols =
        "CONTROLLER:SSL,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL";
    pairs.push(("listener.security.protocol.map".to_owned(), protocols.to_owned()));
    if !is_controller {
        pairs.push(("inter.broker.listener.name".to_owned(), "SSL".to_owned()));
    }
}

/// Gives a broker more listeners, each at a port of its own.
fn add_listeners(
    pairs: &mut [(String, String)],
    listeners: &[&'static str],
) -> Result<Vec<(&'static str, u16)>> {
    let ports = listeners.iter().map(|name| Ok((*name, ports::free()?)));
    let ports = ports.collect::<Result<Vec<_>>>()?;
    for (_, value) in pairs.iter_mut().filter(|(key, _)| key.ends_with("listeners")) {
        let more = ports
            .iter()
            .map(|(name, port)| format!(",{name}://127.0.0.1:{port}"));
        value.extend(more);
    }
    Ok(ports)
}

/// Creates `count` sibling log directories for a node.
fn directories(dir: &Path, id: NodeId, count: u32) -> Result<Vec<PathBuf>> {
    let name = |n| match n {
        1 => format!("node-{id}"),
        n => format!("node-{id}-{n}"),
    };
    let directories: Vec<PathBuf> = (1..=count).map(|n| dir.join(name(n))).collect();
    for directory in &directories {
        fs::create_dir_all(directory)?;
    }
    Ok(directories)
}

/// Returns true for an ERROR line or a panic.
pub fn is_error_line(line: &str) -> bool {
    let level = line.split_whitespace().take(3).any(|word| word == "ERROR");
    level || line.contains("\"level\":\"ERROR\"") || line.contains("panicked at")
}

/// Returns the settings that differ between Millrace and Apache Kafka.
fn program_settings(
    program: &Program,
    defaults: &NodeDefaults,
    is_controller: bool,
    metrics_port: u16,
) -> Vec<(String, String)> {
    let apache = matches!(program, Program::ApacheKafka(_));
    let mut pairs = Vec::new();
    if !apache {
        pairs.push(("metrics.listener".to_owned(), format!("127.0.0.1:{metrics_port}")));
    }
    if is_controller && !apache && defaults.slow_timers {
        pairs.extend(SLOW_TIMERS.map(|(key, value)| (key.to_owned(), value.to_owned())));
    }
    if !is_controller && (apache || defaults.tls) {
        pairs.push(("controller.listener.names".to_owned(), "CONTROLLER".to_owned()));
    }
    if apache {
        pairs.extend(apache_kafka::extra_settings(defaults.brokers));
    }
    pairs
}

#[cfg(test)]
mod tests {
    use super::is_error_line;

    #[test]
    fn errors_and_panics_are_error_lines_but_warnings_are_not() {
        assert!(is_error_line(
            "2026-11-29T19:00:00.000001Z ERROR broker::lane: a sync failed"
        ));
        assert!(is_error_line("{\"timestamp\":\"t\",\"level\":\"ERROR\"}"));
        assert!(is_error_line(
            "thread 'lane-1' (17) panicked at broker/src/lane.rs:10:5:"
        ));
        assert!(!is_error_line(
            "2026-11-29T19:00:00.000001Z  WARN broker: answered NOT_LEADER ERROR to a client"
        ));
        assert!(!is_error_line(""));
    }
}
