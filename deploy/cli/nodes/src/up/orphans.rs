//! Makes nodes exit with the command that started them, even if it is killed. Otherwise they would keep their ports and
//! directories with nothing left to stop them. Controllers exit immediately. Brokers then find no controller to approve
//! a controlled shutdown, and exit cleanly within a few seconds.
#![allow(
    unsafe_code,
    reason = "running code between fork and exec requires the unsafe pre_exec"
)]

use rustix::process::{Signal, set_parent_process_death_signal};
use tokio::process::Command;

/// Makes the kernel send SIGTERM to the child when the spawning thread exits. That thread must be the main thread.
pub fn exit_with_parent(command: &mut Command) -> &mut Command {
    let before_exec = || set_parent_process_death_signal(Some(Signal::TERM)).map_err(std::io::Error::from);
    // SAFETY: between fork and exec only one system call is made. It allocates nothing and takes no lock.
    unsafe { command.pre_exec(before_exec) }
}
