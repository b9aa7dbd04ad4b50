//! Injects faults into the processes of a local `millrace up`. A stopped node is restarted with its original command
//! line and log file; `up` adopts it and stops it with the others.

use std::collections::BTreeMap;
use std::io;
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use cli_client::connection_config::ConnectionConfig;
use cli_client::options::{BootstrapArgs, config_from_file};
use cli_io::address::Address;
use cli_io::error::CliError;
use host::{Disk as _, LaunchSpec, OpenMode, OsDisk, Process};
use ids::properties::parse_properties;
use metadata::restart::ClusterNode;
use rustix::process::{Signal, pidfd_send_signal};
use tokio::process::Command;

use super::target::{FaultKind, broker_node, controller_node};
use crate::up::{args, foreign_nodes, nodes, plan};

/// The nodes of one cluster.
pub struct Processes(BTreeMap<ClusterNode, NodeProcess>);

struct NodeProcess {
    /// `None` for a node that was already down when it was discovered.
    pidfd: Option<OwnedFd>,
    launch: LaunchSpec,
    /// The directory with the node's configuration and log.
    dir: PathBuf,
    properties: BTreeMap<String, String>,
}

/// Returns the connection configuration. Settings missing from the options come from the directory.
pub fn conn_config(dir: Option<&Path>, options: &BootstrapArgs) -> Result<ConnectionConfig, CliError> {
    let mut conn_config = options.conn_config()?;
    if dir.is_none() && (!options.bootstrap.is_empty() || options.command_config.is_some()) {
        return Ok(conn_config);
    }
    let home = dir.unwrap_or(Path::new(args::DEFAULT_DIR));
    let found = find_processes(Some(home));
    if found.is_empty() {
        let line = format!(
            "--dir {}: no `millrace up` is running in this directory",
            home.display()
        );
        return dir.map_or(Ok(conn_config), |_| Err(CliError::usage(line)));
    }
    let file = plan::client_properties_in(home);
    if options.command_config.is_none() && OsDisk.exists(&file).unwrap_or(false) {
        conn_config = config_from_file(Some(&file))?.with_brokers(conn_config.brokers);
    }
    if options.bootstrap.is_empty() {
        let first = |listeners: &String| {
            listeners
                .split(',')
                .next()?
                .split_once("://")?
                .1
                .parse::<Address>()
                .ok()
        };
        conn_config.brokers = found
            .iter()
            .filter_map(|(_, process)| first(process.properties.get("advertised.listeners")?))
            .collect();
    }
    Ok(conn_config)
}

/// Returns the nodes of the `millrace up` in `dir`, or of any `millrace up` if `dir` is `None`.
fn find_processes(dir: Option<&Path>) -> Vec<(ClusterNode, NodeProcess)> {
    let to_node = |process: Process| {
        // Open the pidfd first, so that everything read afterwards describes the same process.
        let pidfd = foreign_nodes::open_pidfd(process.pid()).ok()?;
        process.locked_files(foreign_nodes::DATA_LOCK_FILE).first()?;
        let launch = process.launch_spec()?;
        let file = launch.working_dir.join(config_argument(&launch)?);
        let node_dir = file.parent()?.to_owned();
        let lock = node_dir.parent()?.join(args::UP_LOCK_FILE);
        host::is_same_file(
            &lock,
            &dir.map_or(lock.clone(), |dir| dir.join(args::UP_LOCK_FILE)),
        )
        .then_some(())?;
        let (node, keys) = read_node(&file)?;
        Some((
            node,
            NodeProcess {
                pidfd: Some(pidfd),
                launch,
                dir: node_dir,
                properties: keys,
            },
        ))
    };
    Process::all().into_iter().filter_map(to_node).collect()
}

fn config_argument(launch: &LaunchSpec) -> Option<&Path> {
    let mut words = launch.args.iter().skip_while(|word| *word != "--config");
    words.nth(1).map(Path::new)
}

/// Returns the node that a configuration file describes, and its properties.
fn read_node(file: &Path) -> Option<(ClusterNode, BTreeMap<String, String>)> {
    let keys: BTreeMap<_, _> = parse_properties(&host::read_config_file(file).ok()?)
        .ok()?
        .into_iter()
        .collect();
    let id = keys.get("node.id")?.parse().ok()?;
    let node = if keys.get("process.roles")? == "broker" {
        broker_node(id)
    } else {
        controller_node(id)
    };
    Some((node, keys))
}

impl Processes {
    /// Finds the processes of the cluster `cluster_id`, and no others.
    pub fn discover(
        dir: Option<&Path>,
        cluster_id: &str,
        mut requested: impl Iterator<Item = ClusterNode>,
    ) -> Result<Self, CliError> {
        let is_in_cluster = |(_, process): &(ClusterNode, NodeProcess)| {
            process
                .properties
                .get("cluster.id")
                .is_some_and(|id| id == cluster_id)
        };
        let mut found: BTreeMap<ClusterNode, NodeProcess> =
            find_processes(dir).into_iter().filter(is_in_cluster).collect();
        for (node, process) in found
            .values()
            .next()
            .and_then(NodeProcess::siblings)
            .unwrap_or_default()
        {
            found.entry(node).or_insert(process);
        }
        let Some(missing) = requested.find(|node| !found.contains_key(node)) else {
            return Ok(Self(found));
        };
        let location = dir.map_or("run by this user on this machine".to_owned(), |dir| {
            format!("in {}", dir.display())
        });
        Err(CliError::usage(format!(
            "{missing} of cluster {cluster_id} does not belong to a `millrace up` {location}; use \
             --hook or --pods to specify how nodes are stopped and started"
        )))
    }

    /// Signals the nodes and, unless they are paused, waits for them to exit.
    pub async fn inject(&self, fault: FaultKind, nodes: &[ClusterNode]) -> Result<(), CliError> {
        let signal = match fault {
            FaultKind::Kill => Signal::KILL,
            FaultKind::Term => Signal::TERM,
            FaultKind::Pause => Signal::STOP,
        };
        for node in nodes {
            self.0[node]
                .signal(signal)
                .map_err(|error| CliError::io(&format!("cannot send a signal to {node}"), &error))?;
        }
        if fault == FaultKind::Pause {
            return Ok(());
        }
        for node in nodes {
            self.0[node]
                .wait_exit()
                .await
                .map_err(|error| CliError::io(&format!("cannot wait for {node} to exit"), &error))?;
        }
        Ok(())
    }

    /// Resumes or restarts a node.
    pub async fn restore(&mut self, fault: FaultKind, node: ClusterNode) -> Result<(), CliError> {
        let running = self
            .0
            .get_mut(&node)
            .expect("a faulted node must have been discovered");
        let restored = match fault {
            FaultKind::Pause => running.signal(Signal::CONT),
            FaultKind::Kill | FaultKind::Term => running.restart().await,
        };
        restored.map_err(|error| CliError::io(&format!("cannot restore {node}"), &error))
    }
}

impl NodeProcess {
    /// Returns every node of this node's `millrace up` as a stopped process, so that an interrupted restart can be finished.
    fn siblings(&self) -> Option<Vec<(ClusterNode, NodeProcess)>> {
        let home = self.dir.parent()?;
        let file_name = config_argument(&self.launch)?.file_name()?;
        let siblings = OsDisk.list(home).ok()?.into_iter().filter_map(|entry| {
            let dir = home.join(entry.name);
            let (node, properties) = read_node(&dir.join(file_name))?;
            let launch = LaunchSpec {
                program: self
                    .launch
                    .program
                    .with_file_name(format!("millrace-{}", node.role_and_id().0)),
                args: vec!["--config".into(), dir.join(file_name).into()],
                env: self.launch.env.clone(),
                working_dir: self.launch.working_dir.clone(),
            };
            Some((
                node,
                NodeProcess {
                    pidfd: None,
                    launch,
                    dir,
                    properties,
                },
            ))
        });
        Some(siblings.collect())
    }

    fn signal(&self, signal: Signal) -> io::Result<()> {
        Ok(self
            .pidfd
            .iter()
            .try_for_each(|pidfd| pidfd_send_signal(pidfd, signal))?)
    }

    async fn wait_exit(&self) -> io::Result<()> {
        let Some(pidfd) = self.pidfd.as_ref().map(OwnedFd::try_clone).transpose()? else {
            return Ok(());
        };
        Ok(task::run_blocking(move || foreign_nodes::wait_exit(&pidfd)).await?)
    }

    /// The new process outlives this command and does not receive its Ctrl-C.
    async fn restart(&mut self) -> io::Result<()> {
        self.wait_exit().await?;
        let launch = &self.launch;
        let log = OsDisk.open(&self.dir.join(plan::LOG_FILE), OpenMode::CreateOrWrite)?;
        let child = Command::new(&launch.program)
            .args(&launch.args)
            .env_clear()
            .envs(launch.env.iter().cloned())
            .current_dir(&launch.working_dir)
            .stdin(Stdio::null())
            .stdout(nodes::append_stdio(log.as_ref())?)
            .stderr(nodes::append_stdio(log.as_ref())?)
            .process_group(0)
            .spawn()?;
        self.pidfd =
            Some(foreign_nodes::open_pidfd(child.id().ok_or_else(|| {
                io::Error::other("the new process has no process id")
            })?)?);
        Ok(())
    }
}
