//! Starts, monitors and signals the node processes.

use std::collections::BTreeMap;
use std::os::fd::OwnedFd;
use std::os::unix::process::ExitStatusExt as _;
use std::path::{Path, PathBuf};
use std::process::{ExitStatus, Stdio};
use std::sync::Arc;

use cli_io::error::CliError;
use cli_io::terminal::eprint;
use cli_io::terminal::shell_path;
use config::Role;
use host::{Disk, File, OpenMode, OsDisk};
use rustix::fs::{OFlags, fcntl_getfl, fcntl_setfl};
use rustix::process::{Signal, pidfd_send_signal};
use tokio::process::Command;
use tokio::sync::mpsc;

use super::foreign_nodes::{self, ForeignNode};
use super::layout::Binaries;
use super::orphans::exit_with_parent;
use super::plan::{ClusterPlan, Node};

/// The number of bytes read from the end of a log, and the number of lines shown.
const TAIL_BYTES: u64 = 16 << 10;
const TAIL_LINES: usize = 12;

/// A node that has exited.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeExit {
    pub name: String,
    /// The exit code or signal, in words.
    pub status: String,
    /// The node's log file, if this command started it.
    pub log: Option<PathBuf>,
    /// The last lines of that log.
    pub last_lines: Vec<String>,
    /// The command that restarts the node.
    pub command: String,
}

#[derive(Debug)]
struct NodeProcess {
    role: Role,
    pid: u32,
    /// Used for signals, because the pid can be reused as soon as the process is reaped.
    pidfd: Arc<OwnedFd>,
    /// `None` for a manually started node, whose log location is unknown.
    log: Option<PathBuf>,
    command: String,
}

impl NodeProcess {
    fn new(node: &Node, program: &Path, pid: u32, pidfd: Arc<OwnedFd>) -> Self {
        Self {
            role: node.role,
            pid,
            pidfd,
            log: Some(node.log_path()),
            command: format!(
                "{} --config {}",
                shell_path(program),
                shell_path(&node.config_path())
            ),
        }
    }
}

/// Supervises the running processes of a cluster.
#[derive(Debug)]
pub struct Supervisor {
    running: BTreeMap<String, NodeProcess>,
    /// The number of controllers started. A majority of them must be running for a quorum.
    controllers: usize,
    /// Receives the name and exit status of each node that exits.
    exit_rx: mpsc::UnboundedReceiver<(String, String)>,
    exit_tx: mpsc::UnboundedSender<(String, String)>,
}

impl Supervisor {
    /// Starts every node of the plan, controllers first.
    ///
    /// # Errors
    /// Fails if a process cannot be started. Nodes that were already started are then killed.
    pub fn start(plan: &ClusterPlan, binaries: &Binaries) -> Result<Self, CliError> {
        let (exit_tx, exit_rx) = mpsc::unbounded_channel();
        let mut running = BTreeMap::new();
        for node in &plan.nodes {
            let program = binaries.for_role(node.role);
            let mut child = spawn_node(node, program)
                .map_err(|error| CliError::io(&format!("cannot start {}", node.name()), &error))?;
            let pid = child
                .id()
                .ok_or_else(|| CliError::Failed(format!("{} has no process id", node.name())))?;
            // Open the pidfd before waiting for the child: its pid cannot be reused until then.
            let pidfd = foreign_nodes::open_pidfd(pid)
                .map_err(|error| CliError::io(&format!("cannot monitor {}", node.name()), &error))?;
            let name = node.name();
            let exit_tx = exit_tx.clone();
            eprint(&format!("started {name} at {} (process {pid})", node.address));
            running.insert(
                name.clone(),
                NodeProcess::new(node, program, pid, Arc::new(pidfd)),
            );
            // The child is killed when its task is dropped, so nothing outlives a failed command.
            task::spawn(async move {
                let status = child.wait().await;
                let status = status.map_or_else(|error| error.to_string(), describe_exit);
                let _ = exit_tx.send((name, status));
            });
        }
        let controllers = plan.nodes.iter().filter(|node| node.role == Role::Controller);
        Ok(Self {
            controllers: controllers.count(),
            running,
            exit_rx,
            exit_tx,
        })
    }

    /// Adopts manually restarted nodes, so that they are stopped with the others.
    pub fn adopt(&mut self, plan: &ClusterPlan, binaries: &Binaries) {
        for ForeignNode { node, pid, pidfd } in foreign_nodes::find_running(plan) {
            let name = node.name();
            if self.running.contains_key(&name) {
                continue;
            }
            let pidfd = Arc::new(pidfd);
            eprint(&format!(
                "{name} was started manually (process {pid}) and will be stopped with the cluster"
            ));
            let program = binaries.for_role(node.role);
            let mut running = NodeProcess::new(node, program, pid, Arc::clone(&pidfd));
            running.log = None;
            self.running.insert(name.clone(), running);
            let exit_tx = self.exit_tx.clone();
            // A detached thread, so that a node that keeps running does not block this command's exit.
            let watching = task::spawn_thread("adopted", move || {
                let status = match foreign_nodes::wait_exit(&pidfd) {
                    Ok(_) => "started manually".to_owned(),
                    Err(error) => error.to_string(),
                };
                let _ = exit_tx.send((name, status));
            });
            watching.expect("the command needs a thread for each adopted node");
        }
    }

    /// Waits for the next node to exit. Never returns if no node is left.
    pub async fn next_exit(&mut self) -> NodeExit {
        loop {
            let (name, status) = self
                .exit_rx
                .recv()
                .await
                .expect("the exit channel must stay open, because the supervisor holds a sender");
            if let Some(node) = self.running.remove(&name) {
                return NodeExit {
                    name,
                    status,
                    last_lines: node.log.as_deref().map(last_lines).unwrap_or_default(),
                    log: node.log,
                    command: node.command,
                };
            }
        }
    }

    /// Returns the names of the running nodes.
    pub fn running(&self) -> Vec<String> {
        self.running.keys().cloned().collect()
    }

    /// Returns the names of the running nodes of a role.
    pub fn running_with_role(&self, role: Role) -> Vec<String> {
        self.running
            .iter()
            .filter(|(_, node)| node.role == role)
            .map(|(name, _)| name.clone())
            .collect()
    }

    /// Returns a reason if too few controllers are running for brokers to transfer leadership.
    pub fn no_quorum_reason(&self) -> Option<String> {
        let running = self.running_with_role(Role::Controller).len();
        let started = self.controllers;
        match running {
            0 => Some("no controller is running".to_owned()),
            _ if started < 2 * running => None,
            1 => Some(format!("only 1 of {started} controllers is running")),
            _ => Some(format!("only {running} of {started} controllers are running")),
        }
    }

    /// Returns the name and process id of each node.
    pub fn pids(&self) -> BTreeMap<String, u32> {
        self.running
            .iter()
            .map(|(name, node)| (name.clone(), node.pid))
            .collect()
    }

    /// Sends a signal to every running node of a role.
    pub fn signal(&self, role: Role, signal: Signal) {
        for (name, node) in self.running.iter().filter(|(_, node)| node.role == role) {
            // A node that has just exited needs no signal.
            if let Err(error) = pidfd_send_signal(&*node.pidfd, signal)
                && error != rustix::io::Errno::SRCH
            {
                eprint(&format!("cannot send a signal to {name}: {error}"));
            }
        }
    }
}

/// Uses a separate process group, so that Ctrl-C reaches only this command, which then stops the nodes in the right
/// order.
fn spawn_node(node: &Node, program: &Path) -> std::io::Result<tokio::process::Child> {
    let log = OsDisk.open(&node.log_path(), OpenMode::CreateOrWrite)?;
    let mut command = Command::new(program);
    command
        .arg("--config")
        .arg(node.config_path())
        // No color codes in a log file.
        .env("NO_COLOR", "1")
        .env("MILLRACE_SUPERVISOR", "up")
        .stdin(Stdio::null())
        .stdout(append_stdio(log.as_ref())?)
        .stderr(append_stdio(log.as_ref())?)
        .process_group(0)
        .kill_on_drop(true);
    exit_with_parent(&mut command).spawn()
}

/// Converts a file into a process output that appends to it.
pub fn append_stdio(file: &dyn File) -> std::io::Result<Stdio> {
    let descriptor = file
        .as_fd()
        .ok_or_else(|| std::io::Error::other("the log file has no file descriptor"))?;
    let flags = fcntl_getfl(descriptor)?;
    fcntl_setfl(descriptor, flags | OFlags::APPEND)?;
    Ok(Stdio::from(descriptor.try_clone_to_owned()?))
}

/// Returns the exit code or the signal, in words.
pub fn describe_exit(status: ExitStatus) -> String {
    match (status.code(), status.signal()) {
        (Some(code), _) => format!("exit code {code}"),
        (None, Some(signal)) => format!("killed by signal {signal}"),
        (None, None) => "unknown exit status".to_owned(),
    }
}

fn last_lines(log: &Path) -> Vec<String> {
    let read = || -> std::io::Result<Vec<u8>> {
        let file = OsDisk.open(log, OpenMode::Read)?;
        let end = file.len()?;
        let start = end.saturating_sub(TAIL_BYTES);
        let mut bytes = vec![0; usize::try_from(end - start).map_err(std::io::Error::other)?];
        file.read_exact_at(&mut bytes, start)?;
        Ok(bytes)
    };
    match read() {
        Ok(bytes) => {
            let text = String::from_utf8_lossy(&bytes);
            let lines: Vec<&str> = text.lines().collect();
            lines[lines.len().saturating_sub(TAIL_LINES)..]
                .iter()
                .map(|line| (*line).to_owned())
                .collect()
        }
        Err(error) => vec![format!("(cannot read the log: {error})")],
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cli_io::address::Address;

    fn node(dir: &Path) -> Node {
        let address = Address {
            host: "127.0.0.1".to_owned(),
            port: 1,
        };
        Node {
            role: Role::Broker,
            id: 1,
            sasl_address: None,
            metrics: address.clone(),
            address,
            dir: dir.to_owned(),
        }
    }

    #[tokio::test]
    async fn node_output_is_appended_to_its_log() {
        let dir = tempfile::tempdir().unwrap();
        let node = node(dir.path());
        for _ in 0..2 {
            let mut child = spawn_node(&node, Path::new("/bin/echo")).unwrap();
            assert!(child.wait().await.unwrap().success());
        }
        let line = format!("--config {}", node.config_path().display());
        assert_eq!(last_lines(&node.log_path()), [line.clone(), line]);
    }

    #[test]
    fn only_the_last_lines_of_a_log_are_shown() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("log");
        let text: String = (0..5000).map(|line| format!("line {line}\n")).collect();
        host::replace_file(&OsDisk, &path, text.as_bytes()).unwrap();
        let lines = last_lines(&path);
        assert_eq!(
            (lines.len(), lines[TAIL_LINES - 1].as_str()),
            (TAIL_LINES, "line 4999")
        );
        assert!(last_lines(&dir.path().join("none"))[0].starts_with("(cannot read the log"));
    }

    #[tokio::test]
    async fn exit_status_is_described() {
        let failed = Command::new("/bin/sh")
            .args(["-c", "exit 2"])
            .status()
            .await
            .unwrap();
        assert_eq!(describe_exit(failed), "exit code 2");
        let killed = Command::new("/bin/sh")
            .args(["-c", "kill -9 $$"])
            .status()
            .await
            .unwrap();
        assert_eq!(describe_exit(killed), "killed by signal 9");
    }
}
