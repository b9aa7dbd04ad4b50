//! Nodes of a cluster that run and are not this command's own: begun by hand, or left by a command that was killed.
//!
//! Must not: stop them.

use std::os::fd::OwnedFd;

use host::Process;
use rustix::event::{PollFd, PollFlags, poll};
use rustix::io::retry_on_intr;
use rustix::process::{Pid, PidfdFlags, pidfd_open};

use super::plan::{ClusterPlan, Node};

/// What a node locks in its data directory.
pub const DATA_LOCK_FILE: &str = ".lock";

/// A process that runs as a node.
#[derive(Debug)]
pub struct ForeignNode<'a> {
    /// As which one.
    pub node: &'a Node,
    /// Its process id.
    pub pid: u32,
    /// What stands for it, see [`handle`].
    pub pidfd: OwnedFd,
}

/// The processes of this machine that hold the directory of a node, in the order of the plan. None that this user may not look into.
pub fn find_running(plan: &ClusterPlan) -> Vec<ForeignNode<'_>> {
    let mut found: Vec<(usize, ForeignNode<'_>)> = (Process::all().into_iter())
        .filter_map(|process| {
            let pid = process.pid();
            // First, so that what is read afterwards is said of the process that it stands for.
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

/// What stands for a process, and never for a later one with the same number. Readable when the process ends.
///
/// # Errors
/// When there is no such process.
pub fn open_pidfd(pid: u32) -> std::io::Result<OwnedFd> {
    let pid = i32::try_from(pid).ok().and_then(Pid::from_raw);
    let pid = pid.ok_or_else(|| std::io::Error::other("invalid process id"))?;
    Ok(pidfd_open(pid, PidfdFlags::empty())?)
}

/// Blocks until the process of a [`handle`] has ended.
///
/// # Errors
/// When it cannot be waited for.
pub fn wait_exit(pidfd: &OwnedFd) -> rustix::io::Result<()> {
    let mut awaited = [PollFd::new(pidfd, PollFlags::IN)];
    retry_on_intr(|| poll(&mut awaited, None)).map(drop)
}
