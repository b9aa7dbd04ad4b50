//! Finds running nodes of the cluster that this command did not start: started manually, or left by a killed command.
//!
//! This module must not stop them.

use std::os::fd::OwnedFd;

use host::Process;
use rustix::event::{PollFd, PollFlags, poll};
use rustix::io::retry_on_intr;
use rustix::process::{Pid, PidfdFlags, pidfd_open};

use super::plan::{ClusterPlan, Node};

/// The lock file in a node's data directory.
pub const DATA_LOCK_FILE: &str = ".lock";

/// A running node process that this command did not start.
#[derive(Debug)]
pub struct ForeignNode<'a> {
    pub node: &'a Node,
    pub pid: u32,
    /// See [`open_pidfd`].
    pub pidfd: OwnedFd,
}

/// Returns the local processes that hold a node's data directory lock, in plan order. Omits processes that this user
/// cannot inspect.
pub fn find_running(plan: &ClusterPlan) -> Vec<ForeignNode<'_>> {
    let mut found: Vec<(usize, ForeignNode<'_>)> = (Process::all().into_iter())
        .filter_map(|process| {
            let pid = process.pid();
            // Open the pidfd first, so that everything read afterwards describes the same process.
            let pidfd = open_pidfd(pid).ok()?;
            let locked = process.locked_files(DATA_LOCK_FILE);
            let is_locked = |node: &Node| {
                locked
                    .iter()
                    .any(|file| host::is_same_file(file, &node.data_dir().join(DATA_LOCK_FILE)))
            };
            let index = plan.nodes.iter().position(is_locked)?;
            let node = &plan.nodes[index];
            Some((index, ForeignNode { node, pid, pidfd }))
        })
        .collect();
    found.sort_by_key(|(index, item)| (*index, item.pid));
    found.into_iter().map(|(_, item)| item).collect()
}

/// Opens a pidfd, which refers to this process even if its id is reused. It becomes readable when the process exits.
///
/// # Errors
/// Fails if there is no such process.
pub fn open_pidfd(pid: u32) -> std::io::Result<OwnedFd> {
    let pid = i32::try_from(pid).ok().and_then(Pid::from_raw);
    let pid = pid.ok_or_else(|| std::io::Error::other("invalid process id"))?;
    Ok(pidfd_open(pid, PidfdFlags::empty())?)
}

/// Blocks until the process behind `pidfd` has exited.
///
/// # Errors
/// Fails if polling fails.
pub fn wait_exit(pidfd: &OwnedFd) -> rustix::io::Result<()> {
    let mut awaited = [PollFd::new(pidfd, PollFlags::IN)];
    retry_on_intr(|| poll(&mut awaited, None)).map(drop)
}
