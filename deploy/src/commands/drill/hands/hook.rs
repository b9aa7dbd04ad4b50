//! A program of the operator's that stops and starts nodes. No shell comes between.

use std::path::{Path, PathBuf};
use std::process::Stdio;

use futures::future::join_all;
use rustix::fs::{Access, access};
use tokio::process::Command;

use crate::commands::drill::plan::{Blow, Node};
use crate::outcome::Failure;

/// Where it is.
pub struct Hook(PathBuf);

impl Hook {
    /// A file, or a name on the `PATH`.
    pub fn at(program: &Path) -> Result<Self, Failure> {
        let path = host::variable("PATH")
            .filter(|_| program.components().count() == 1)
            .unwrap_or_default();
        let folders = [PathBuf::from(".")]
            .into_iter()
            .chain(std::env::split_paths(&path));
        let found = folders
            .map(|folder| folder.join(program))
            .find(|file| access(file, Access::EXEC_OK).is_ok());
        found.map(Self).ok_or_else(|| {
            let line = format!(
                "--hook {}: no such program; it is one file that may be run, without arguments",
                program.display()
            );
            Failure::Usage(vec![line])
        })
    }

    pub async fn strike(&self, blow: Blow, nodes: &[Node]) -> Result<(), Failure> {
        let action = match blow {
            Blow::Kill => "kill",
            Blow::Term => "term",
            Blow::Pause => "pause",
        };
        join_all(nodes.iter().map(|node| self.run(action, *node)))
            .await
            .into_iter()
            .collect()
    }

    pub async fn bring_back(&self, blow: Blow, node: Node) -> Result<(), Failure> {
        self.run(if blow == Blow::Pause { "resume" } else { "start" }, node)
            .await
    }

    /// In a process group of its own: Ctrl-C must not reach a node that it has started. What it prints is no part of the answer.
    async fn run(&self, action: &str, node: Node) -> Result<(), Failure> {
        let what = format!("{} {action} {node}", self.0.display());
        let mut command = Command::new(&self.0);
        command.args([action, node.role.word(), &node.id.to_string()]);
        let ended = command
            .stdin(Stdio::null())
            .stdout(std::io::stderr())
            .process_group(0)
            .status()
            .await;
        match ended.map_err(|error| Failure::machine(&what, &error))? {
            status if status.success() => Ok(()),
            status => Err(Failure::Refused(format!("{what}: {status}"))),
        }
    }
}
