//! The parts of systemd's interface that a service uses: sd_notify(3) and `JOURNAL_STREAM`.

use std::io;
use std::os::linux::net::SocketAddrExt as _;
use std::os::unix::net::{SocketAddr, UnixDatagram};

use crate::settings::env_var;

/// Ends the start of a unit with `Type=notify`. Does nothing in another process.
///
/// # Errors
/// The message cannot be sent.
pub fn notify_ready() -> io::Result<()> {
    let Some(socket) = env_var("NOTIFY_SOCKET") else {
        return Ok(());
    };
    let address = match socket.strip_prefix('@') {
        Some(name) => SocketAddr::from_abstract_name(name)?,
        None => SocketAddr::from_pathname(socket)?,
    };
    UnixDatagram::unbound()?.send_to_addr(b"READY=1", &address)?;
    Ok(())
}

/// Returns true if standard error goes to the journal. A child inherits the variable even if its output is redirected.
#[must_use]
pub fn stderr_is_journal() -> bool {
    let Ok(stat) = rustix::fs::fstat(io::stderr()) else {
        return false;
    };
    env_var("JOURNAL_STREAM") == Some(format!("{}:{}", stat.st_dev, stat.st_ino))
}
