//! Reruns this program in its own mount and PID namespaces, so that all its mounts and children disappear however it
//! exits. Needs root. It must know nothing of what is done inside.

use std::process::ExitStatus;

use anyhow::{Context, Result, ensure};
use rustix::process::geteuid;
use tokio::process::Command;
use tokio::signal::unix::{SignalKind, signal};

use crate::wait;

/// Timeout for the kernel to kill everything in the namespace.
const CLEANUP_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(20);

/// Returns true if this process runs in the namespace.
pub fn is_inside() -> bool {
    // PID 1 is the first process of a namespace. That of a container is isolated too.
    std::process::id() == 1
}

/// Runs this program with the same arguments in the namespace and waits for it. Returns `None` if a signal interrupted
/// it.
pub fn run() -> Result<Option<ExitStatus>> {
    ensure!(
        geteuid().is_root(),
        "this needs root, for disks of its own (mount, loop devices): run it with `sudo -E`"
    );
    let mut dir = tempfile::Builder::new().prefix("millrace-test-").tempdir()?;
    // `setpriv` and `unshare` propagate the death of this process, even by SIGKILL.
    let mut inside = Command::new("setpriv");
    inside.args(["--pdeathsig", "KILL"]);
    inside.args([
        "unshare",
        "--mount",
        "--pid",
        "--mount-proc",
        "--fork",
        "--kill-child",
    ]);
    inside
        .arg(std::env::current_exe()?)
        .args(std::env::args_os().skip(1));
    inside.env("TMPDIR", dir.path());
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    let exit_status = runtime.block_on(async {
        let mut interrupted = signal(SignalKind::interrupt())?;
        let mut terminated = signal(SignalKind::terminate())?;
        let mut child = inside.spawn().context("setpriv and unshare, of util-linux")?;
        let status = tokio::select! {
            status = child.wait() => return Ok::<_, anyhow::Error>(Some(status?)),
            _ = interrupted.recv() => None,
            _ = terminated.recv() => None,
        };
        child.kill().await?;
        Ok(status)
    })?;
    if std::env::var_os("MILLRACE_TEST_KEEP").is_some() {
        dir.disable_cleanup(true);
        return Ok(exit_status);
    }
    // Processes killed with the namespace may write for another moment.
    wait::until("everything inside has ended", CLEANUP_TIMEOUT, || {
        Ok(std::fs::remove_dir_all(dir.path())?)
    })?;
    dir.disable_cleanup(true);
    Ok(exit_status)
}
