//! A program of the operator's that stops and starts nodes. No shell comes between.

use std::path::{Path, PathBuf};
use std::process::Stdio;

use rustix::fs::{Access, access};
use tokio::process::{Child, Command};

use crate::commands::drill::plan::{DrillNode, FaultKind};
use crate::error::CliError;

/// Where it is, and what it is still at.
pub struct Hook {
    program: PathBuf,
    /// Each with its command line. They outlast a drill that is stopped: a start must not overtake the stop before it.
    running: Vec<(String, Child)>,
}

impl Hook {
    /// A file, or a name on the `PATH`.
    pub fn from_program(program: &Path) -> Result<Self, CliError> {
        let path = host::env_var("PATH")
            .filter(|_| program.components().count() == 1)
            .unwrap_or_default();
        let dirs = [PathBuf::from(".")]
            .into_iter()
            .chain(std::env::split_paths(&path));
        let found = dirs
            .map(|dir| dir.join(program))
            .find(|file| access(file, Access::EXEC_OK).is_ok());
        found
            .map(|program| Self {
                program,
                running: Vec::new(),
            })
            .ok_or_else(|| {
                let line = format!(
                    "--hook {}: no such program; expected a single executable file, without arguments",
                    program.display()
                );
                CliError::Usage(vec![line])
            })
    }

    pub async fn inject(&mut self, fault: FaultKind, nodes: &[DrillNode]) -> Result<(), CliError> {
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

    pub async fn restore(&mut self, fault: FaultKind, node: DrillNode) -> Result<(), CliError> {
        // Whatever came of that, the node is wanted back.
        let _ = self.wait_all().await;
        self.spawn_action(
            if fault == FaultKind::Pause {
                "resume"
            } else {
                "start"
            },
            node,
        )?;
        self.wait_all().await
    }

    /// In a process group of its own: Ctrl-C must not reach a node that it has started. What it prints is no part of the answer.
    fn spawn_action(&mut self, action: &str, node: DrillNode) -> Result<(), CliError> {
        let line = format!("{} {action} {node}", self.program.display());
        let mut command = Command::new(&self.program);
        command.args([action, node.role.as_str(), &node.id.to_string()]);
        let child = command
            .stdin(Stdio::null())
            .stdout(std::io::stderr())
            .process_group(0)
            .spawn();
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

    /// The drill was stopped while a node was being stopped. The start found it running, and then it was gone for good.
    #[tokio::test]
    async fn restore_waits_for_an_abandoned_stop_action() {
        let mut hook = Hook::from_program(Path::new("true")).unwrap();
        let mut stop = Command::new("cat").stdin(Stdio::piped()).spawn().unwrap();
        let until_closed = stop.stdin.take();
        hook.running.push(("term".to_owned(), stop));
        assert!(
            hook.restore(FaultKind::Term, DrillNode::broker(1))
                .now_or_never()
                .is_none()
        );
        assert_eq!(hook.running.len(), 1);
        drop(until_closed);
        hook.restore(FaultKind::Term, DrillNode::broker(1)).await.unwrap();
    }

    #[tokio::test]
    async fn failing_or_missing_hook_is_reported() {
        let failed = Hook::from_program(Path::new("false"))
            .unwrap()
            .inject(FaultKind::Pause, &[DrillNode::broker(2)])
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
