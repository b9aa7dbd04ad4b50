//! A listener as those see it who come: some have to show who they are first, and the operator is told why others did not
//! get in.
//!
//! Must not: serve anybody.

use std::fmt::Display;
use std::io::ErrorKind;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use net::{PendingHandshakes, TlsAcceptError};
use tls::{Peer, Tls};
use tokio::net::TcpStream;
use tokio::sync::Semaphore;
use tracing::debug;

use super::desk::Desk;
use super::stranger;
use crate::handlers::session::Session;
use crate::metrics::BrokerMetrics;
use crate::net::inbox::Inbox;
use crate::net::socket::Socket;
use crate::node::Node;

/// Where descriptors run short, nobody may take long.
const SOON: Duration = Duration::from_secs(3);
/// Nobody is told what he does wrong while so many others are.
const STRANGERS_MAX: usize = 64;
/// Each keeps a descriptor for up to a window of the quotas, and may cost a handshake before it is known whether it is a node. Who
/// comes beyond them is closed at once.
const WAITING_MAX: usize = 256;

/// Somebody who may come in.
pub struct Visitor {
    /// Who he is.
    pub session: Session,
    /// His connection.
    pub socket: Socket,
    /// What came over it already, where he had to log in.
    pub inbox: Option<Inbox>,
}

impl Visitor {
    /// Somebody who need not log in.
    pub fn known(socket: Socket, peer: Peer) -> Visitor {
        Visitor {
            session: Session::of(peer),
            socket,
            inbox: None,
        }
    }
}

/// A listener.
pub struct Entrance {
    /// Its name.
    pub name: Arc<str>,
    tls: Option<Arc<Tls>>,
    /// Where clients log in, if they have to.
    pub desk: Option<Arc<Desk>>,
    lobby: PendingHandshakes,
    /// How many more of those who speak plain text are answered at a time.
    strangers: Semaphore,
    /// How many more are kept waiting for having come too often.
    pub waiting: Arc<Semaphore>,
    metrics: Arc<BrokerMetrics>,
}

impl Entrance {
    /// One that is protected like this, or not at all.
    pub fn new(
        name: &str,
        tls: Option<Arc<Tls>>,
        desk: Option<Arc<Desk>>,
        metrics: Arc<BrokerMetrics>,
    ) -> Entrance {
        Entrance {
            name: name.into(),
            tls,
            desk,
            lobby: PendingHandshakes::default(),
            strangers: Semaphore::new(STRANGERS_MAX),
            waiting: Arc::new(Semaphore::new(WAITING_MAX)),
            metrics,
        }
    }

    /// Whether everybody comes in as he is.
    pub fn is_open(&self) -> bool {
        self.tls.is_none() && self.desk.is_none()
    }

    /// Has somebody show who he is. Nothing where he does not; he is told why, if that is possible.
    pub async fn greet(&self, node: &Arc<Node>, stream: TcpStream, host: IpAddr) -> Option<Visitor> {
        let (socket, peer) = self.protect(stream, host).await?;
        let Some(desk) = &self.desk else {
            return Some(Visitor::known(socket, peer));
        };
        // Whoever logs in is who he says then, whatever certificate he has (S-9).
        match desk.receive(&self.lobby, node, socket, host).await {
            Ok(arrival) => arrival.map(|arrival| Visitor {
                session: arrival.session,
                socket: arrival.socket,
                inbox: Some(arrival.inbox),
            }),
            Err(error) => {
                debug!(%host, %error, "a login broke");
                None
            }
        }
    }

    async fn protect(&self, stream: TcpStream, host: IpAddr) -> Option<(Socket, Peer)> {
        let Some(tls) = &self.tls else {
            return Some((Socket::Plain(stream), Peer::anonymous()));
        };
        match self.lobby.accept_tls(stream, tls).await {
            Ok((stream, peer)) => return Some((stream.into(), peer)),
            // Probes of load balancers come and go without a word.
            Err(TlsAcceptError::Failed(error))
                if matches!(
                    error.kind(),
                    ErrorKind::UnexpectedEof | ErrorKind::ConnectionReset
                ) => {}
            Err(TlsAcceptError::Failed(error)) => {
                self.refuses(host, "handshake", &tls::describe_error(&error))
            }
            Err(TlsAcceptError::PlainText(stream)) => {
                let protocol = if self.desk.is_some() { "SASL_SSL" } else { "SSL" };
                let why = format!(
                    "it speaks plain text, and this listener TLS; its security.protocol should be {protocol}"
                );
                self.refuses(host, "plain_text", &why);
                if let Ok(_place) = self.strangers.try_acquire() {
                    stranger::speaks_plain_text(stream).await;
                }
            }
        }
        None
    }

    /// The same, in little time.
    pub async fn greet_soon(&self, node: &Arc<Node>, stream: TcpStream, host: IpAddr) -> Option<Visitor> {
        let greeted = tokio::time::timeout(SOON, self.greet(node, stream, host)).await;
        greeted.ok().flatten()
    }

    /// Somebody spoke TLS, and this listener does not.
    pub fn heard_tls(&self, host: IpAddr) {
        let why = "it speaks TLS, and this listener plain text; its security.protocol should be PLAINTEXT";
        self.refuses(host, "tls", &why);
    }

    /// Somebody is not let in.
    pub fn refuses(&self, host: IpAddr, reason: &'static str, why: &dyn Display) {
        self.metrics.turned_away.record(&self.name, host, reason, why);
    }
}
