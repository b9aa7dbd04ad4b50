//! An accept loop that survives running out of file descriptors.
//!
//! Exhaustion is not fatal: accepting continues, with a rate-limited warning.
//!
//! This module must not read from a connection.

use std::net::SocketAddr;
use std::time::Duration;

use host::{Clock as _, FdHeadroom, OsClock, fd_headroom};
use ids::Moment;
use net::Listener;
use tokio::net::TcpStream;
use tracing::warn;

/// The pause after a failed accept.
const ACCEPT_BACKOFF: Duration = Duration::from_millis(100);
/// The minimum time between warnings.
const WARN_INTERVAL: Duration = Duration::from_secs(600);

/// The accept loop of one listener.
#[derive(Debug)]
pub struct Acceptor {
    listener: Listener,
    name: String,
    clock: OsClock,
    next_warn_at: Moment,
}

impl Acceptor {
    /// Wraps a listener. `name` appears in log lines.
    pub fn new(name: &str, listener: Listener) -> Acceptor {
        let clock = OsClock::new();
        Acceptor {
            listener,
            name: name.to_owned(),
            next_warn_at: clock.now(),
            clock,
        }
    }

    /// Returns the next connection and the remaining file descriptor headroom. Once the reserve is reached, the caller
    /// admits only essential connections, and calls [`Self::warn_out_of_fds`].
    pub async fn accept(&mut self) -> (TcpStream, SocketAddr, FdHeadroom) {
        loop {
            match self.listener.accept().await {
                Ok((stream, peer)) => {
                    let headroom = fd_headroom(&stream);
                    return (stream, peer, headroom);
                }
                Err(error) => {
                    if self.should_warn() {
                        warn!(%error, listener = %self.name, "cannot accept connections; retrying");
                    }
                    tokio::time::sleep(ACCEPT_BACKOFF).await;
                }
            }
        }
    }

    /// Warns, rate-limited, that connections are being closed because file descriptors ran out.
    pub fn warn_out_of_fds(&mut self) {
        if self.should_warn() {
            warn!(
                listener = %self.name,
                "client connections have reached the limit of open files; new ones are closed until \
                 some disconnect. The remaining file descriptors are reserved for files and cluster \
                 traffic. Raise the limit (LimitNOFILE= in systemd, ulimit -Hn), or look for a client \
                 that leaks connections"
            );
        }
    }

    fn should_warn(&mut self) -> bool {
        let now = self.clock.now();
        let is_due = self.next_warn_at <= now;
        if is_due {
            self.next_warn_at = now.after(WARN_INTERVAL);
        }
        is_due
    }
}
