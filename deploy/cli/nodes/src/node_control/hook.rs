//! Injects faults through other programs: an operator's own, which is run without a shell, or `ssh`.

use std::path::{Path, PathBuf};
use std::process::Stdio;

use cli_io::error::CliError;
use metadata::restart::ClusterNode;
use rustix::fs::{Access, access};
use tokio::process::{Child, Command};

use super::target::FaultKind;
use super::units::Units;

/// The hook program and its running invocations.
pub struct Hook {
    program: Program,
    /// Running invocations and their command lines. They outlive a cancelled drill, because a start must not overtake
    /// the preceding stop.
    running: Vec<(String, Child)>,
}

enum Program {
    Own(PathBuf),
    Ssh(Units),
}

impl Hook {
    /// Creates a hook for systemd units.
    pub const fn from_units(units: Units) -> Self {
        Self {
            program: Program::Ssh(units),
            running: Vec::new(),
        }
    }

    /// Resolves `program` as a file path or a name on the `PATH`.
    pub fn from_program(program: &Path) -> Result<Self, CliError> {
        let path = match host::env_var("PATH") {
            Some(path) if program.components().count() == 1 => path,
            _ => String::new(),
        };
        let dirs = [PathBuf::from(".")]
            .into_iter()
            .chain(std::env::split_paths(&path));
        let found = dirs
            .map(|dir| dir.join(program))
            .find(|file| access(file, Access::EXEC_OK).is_ok());
        found
            .map(|program| Self {
                program: Program::Own(program),
                running: Vec::new(),
            })
            .ok_or_else(|| {
                let line = format!(
                    "--hook {}: no such program; expected a single executable file, without arguments",
                    program.display()
                );
                CliError::usage(line)
            })
    }

    /// Runs the hook's fault action for all nodes concurrently, and waits for it.
    pub async fn inject(&mut self, fault: FaultKind, nodes: &[ClusterNode]) -> Result<(), CliError> {
        let action = match fault {
            FaultKind::Kill => "kill",
            FaultKind::Term => "term",
            FaultKind::Pause => "pause",
        };
        nodes
            .iter()
            .try_for_each(|node| self.spawn_action(action, *node))?;
        self.wait_all().await
    }

    /// Runs the hook to resume or restart a node.
    pub async fn restore(&mut self, fault: FaultKind, node: ClusterNode) -> Result<(), CliError> {
        // Restore the node even if the earlier action failed.
        let _ = self.wait_all().await;
        let action = match fault {
            FaultKind::Pause => "resume",
            FaultKind::Kill | FaultKind::Term => "start",
        };
        self.spawn_action(action, node)?;
        self.wait_all().await
    }

    /// Uses a separate process group, so that Ctrl-C does not reach a node that the hook started. The hook's output
    /// goes to standard error.
    fn spawn_action(&mut self, action: &str, node: ClusterNode) -> Result<(), CliError> {
        let (line, mut command) = match &self.program {
            Program::Ssh(units) => units.command(action, node)?,
            Program::Own(path) => {
                let mut command = Command::new(path);
                let (role, id) = node.role_and_id();
                command.args([action, role, &id.to_string()]).process_group(0);
                (format!("{} {action} {node}", path.display()), command)
            }
        };
        let child = command.stdin(Stdio::null()).stdout(std::io::stderr()).spawn();
        let child = child.map_err(|error| CliError::io(&line, &error))?;
        self.running.push((line, child));
        Ok(())
    }

    async fn wait_all(&mut self) -> Result<(), CliError> {
        let mut outcome = Ok(());
        while let Some((line, child)) = self.running.last_mut() {
            outcome = outcome.and(match child.wait().await {
                Ok(status) if status.success() => Ok(()),
                Ok(status) => Err(CliError::Failed(format!("{line}: {status}"))),
                Err(error) => Err(CliError::io(line, &error)),
            });
            self.running.pop();
        }
        outcome
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;

    use super::*;
    use crate::node_control::broker_node;

    /// If the drill is cancelled during a stop, an early start would find the node still running, and the node would
    /// then stay down.
    #[tokio::test]
    async fn restore_waits_for_an_abandoned_stop_action() {
        let mut hook = Hook::from_program(Path::new("true")).unwrap();
        let mut stop = Command::new("cat").stdin(Stdio::piped()).spawn().unwrap();
        let until_closed = stop.stdin.take();
        hook.running.push(("term".to_owned(), stop));
        assert!(
            hook.restore(FaultKind::Term, broker_node(1))
                .now_or_never()
                .is_none()
        );
        assert_eq!(hook.running.len(), 1);
        drop(until_closed);
        hook.restore(FaultKind::Term, broker_node(1)).await.unwrap();
    }

    #[tokio::test]
    async fn failing_or_missing_hook_is_reported() {
        let failed = Hook::from_program(Path::new("false"))
            .unwrap()
            .inject(FaultKind::Pause, &[broker_node(2)])
            .await;
        assert!(
            failed
                .unwrap_err()
                .to_string()
                .ends_with("false pause broker 2: exit status: 1")
        );
        assert!(matches!(
            Hook::from_program(Path::new("ssh host stop")),
            Err(CliError::Usage(_))
        ));
    }
}
