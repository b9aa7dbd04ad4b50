//! Connections as they are accepted, while descriptors last.
//!
//! What runs out is not broken: accepting goes on, and the operator is told once. Must not: read a byte of a connection.

use std::net::SocketAddr;
use std::time::Duration;

use host::{Clock as _, FdHeadroom, OsClock, fd_headroom};
use ids::Moment;
use net::Listener;
use tokio::net::TcpStream;
use tracing::warn;

/// How long accepting pauses when the system gives no connection.
const ACCEPT_BACKOFF: Duration = Duration::from_millis(100);
/// How often the same is told.
const WARN_INTERVAL: Duration = Duration::from_secs(600);

/// Where connections come in.
#[derive(Debug)]
pub struct Acceptor {
    listener: Listener,
    name: String,
    clock: OsClock,
    next_warn_at: Moment,
}

impl Acceptor {
    /// The door at a listener; the name is for the operator.
    pub fn new(name: &str, listener: Listener) -> Acceptor {
        let clock = OsClock::new();
        Acceptor {
            listener,
            name: name.to_owned(),
            next_warn_at: clock.now(),
            clock,
        }
    }

    /// The next connection, and how much room it leaves. Where the reserve has begun, the caller lets in only those it
    /// cannot do without, and says so with [`Self::warn_out_of_fds`].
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

    /// Connections are closed for want of descriptors.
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
