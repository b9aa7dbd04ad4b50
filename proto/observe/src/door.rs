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
const PAUSE: Duration = Duration::from_millis(100);
/// How often the same is told.
const TOLD_EVERY: Duration = Duration::from_secs(600);

/// Where connections come in.
#[derive(Debug)]
pub struct Door {
    listener: Listener,
    name: String,
    clock: OsClock,
    tell_from: Moment,
}

impl Door {
    /// The door at a listener; the name is for the operator.
    pub fn new(name: &str, listener: Listener) -> Door {
        let clock = OsClock::new();
        Door {
            listener,
            name: name.to_owned(),
            tell_from: clock.now(),
            clock,
        }
    }

    /// The next connection, and how much room it leaves. Where the reserve has begun, the caller lets in only those it
    /// cannot do without, and says so with [`Self::runs_short`].
    pub async fn next(&mut self) -> (TcpStream, SocketAddr, FdHeadroom) {
        loop {
            match self.listener.accept().await {
                Ok((stream, peer)) => {
                    let room = fd_headroom(&stream);
                    return (stream, peer, room);
                }
                Err(error) => {
                    if self.is_time_to_tell() {
                        warn!(%error, listener = %self.name, "cannot accept connections for now; it is tried on");
                    }
                    tokio::time::sleep(PAUSE).await;
                }
            }
        }
    }

    /// Connections are closed for want of descriptors.
    pub fn runs_short(&mut self) {
        if self.is_time_to_tell() {
            warn!(
                listener = %self.name,
                "clients hold as many connections as the limit of open files allows; others are closed until some leave. The \
                 rest of the limit is kept for files and for the cluster itself. Raise it (LimitNOFILE= of systemd, ulimit -Hn), \
                 or look for a client that opens connections and never closes them"
            );
        }
    }

    fn is_time_to_tell(&mut self) -> bool {
        let now = self.clock.now();
        let is_time = self.tell_from <= now;
        if is_time {
            self.tell_from = now.after(TOLD_EVERY);
        }
        is_time
    }
}
