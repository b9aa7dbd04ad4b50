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

use super::authenticator::SaslAuthenticator;
use super::plaintext_on_tls;
use crate::handlers::session::ClientSession;
use crate::metrics::BrokerMetrics;
use crate::net::reader::FrameReader;
use crate::net::socket::Socket;
use crate::node::Node;

/// Where descriptors run short, nobody may take long.
const SHORT_HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(3);
/// Nobody is told what he does wrong while so many others are.
const PLAINTEXT_REPLIES_MAX: usize = 64;
/// Each keeps a descriptor for up to a window of the quotas, and may cost a handshake before it is known whether it is a node. Who
/// comes beyond them is closed at once.
const THROTTLED_CONNECTIONS_MAX: usize = 256;

/// Somebody who may come in.
pub struct AcceptedConnection {
    /// Who he is.
    pub session: ClientSession,
    /// His connection.
    pub socket: Socket,
    /// What came over it already, where he had to log in.
    pub frame_reader: Option<FrameReader>,
}

impl AcceptedConnection {
    /// Somebody who need not log in.
    pub fn without_sasl(socket: Socket, peer: Peer) -> AcceptedConnection {
        AcceptedConnection {
            session: ClientSession::new(peer),
            socket,
            frame_reader: None,
        }
    }
}

/// A listener.
pub struct ClientListener {
    /// Its name.
    pub name: Arc<str>,
    tls: Option<Arc<Tls>>,
    /// Where clients log in, if they have to.
    pub authenticator: Option<Arc<SaslAuthenticator>>,
    pending_handshakes: PendingHandshakes,
    /// How many more of those who speak plain text are answered at a time.
    plaintext_permits: Semaphore,
    /// How many more are kept waiting for having come too often.
    pub throttled_permits: Arc<Semaphore>,
    metrics: Arc<BrokerMetrics>,
}

impl ClientListener {
    /// One that is protected like this, or not at all.
    pub fn new(
        name: &str,
        tls: Option<Arc<Tls>>,
        authenticator: Option<Arc<SaslAuthenticator>>,
        metrics: Arc<BrokerMetrics>,
    ) -> ClientListener {
        ClientListener {
            name: name.into(),
            tls,
            authenticator,
            pending_handshakes: PendingHandshakes::default(),
            plaintext_permits: Semaphore::new(PLAINTEXT_REPLIES_MAX),
            throttled_permits: Arc::new(Semaphore::new(THROTTLED_CONNECTIONS_MAX)),
            metrics,
        }
    }

    /// Whether everybody comes in as he is.
    pub fn is_plaintext(&self) -> bool {
        self.tls.is_none() && self.authenticator.is_none()
    }

    /// Has somebody show who he is. Nothing where he does not; he is told why, if that is possible.
    pub async fn handshake(
        &self,
        node: &Arc<Node>,
        stream: TcpStream,
        host: IpAddr,
    ) -> Option<AcceptedConnection> {
        let (socket, peer) = self.accept_tls(stream, host).await?;
        let Some(authenticator) = &self.authenticator else {
            return Some(AcceptedConnection::without_sasl(socket, peer));
        };
        // Whoever logs in is who he says then, whatever certificate he has (S-9).
        match authenticator
            .authenticate(&self.pending_handshakes, node, socket, host)
            .await
        {
            Ok(authenticated) => authenticated.map(|authenticated| AcceptedConnection {
                session: authenticated.session,
                socket: authenticated.socket,
                frame_reader: Some(authenticated.frame_reader),
            }),
            Err(error) => {
                debug!(%host, %error, "connection failed during SASL authentication");
                None
            }
        }
    }

    async fn accept_tls(&self, stream: TcpStream, host: IpAddr) -> Option<(Socket, Peer)> {
        let Some(tls) = &self.tls else {
            return Some((Socket::Plain(stream), Peer::anonymous()));
        };
        match self.pending_handshakes.accept_tls(stream, tls).await {
            Ok((stream, peer)) => return Some((stream.into(), peer)),
            // Probes of load balancers come and go without a word.
            Err(TlsAcceptError::Failed(error))
                if matches!(
                    error.kind(),
                    ErrorKind::UnexpectedEof | ErrorKind::ConnectionReset
                ) => {}
            Err(TlsAcceptError::Failed(error)) => {
                self.record_rejection(host, "handshake", &tls::describe_error(&error))
            }
            Err(TlsAcceptError::PlainText(stream)) => {
                let protocol = if self.authenticator.is_some() {
                    "SASL_SSL"
                } else {
                    "SSL"
                };
                let reason = format!(
                    "the client uses plaintext, but this listener uses TLS; its security.protocol \
                     should be {protocol}"
                );
                self.record_rejection(host, "plain_text", &reason);
                if let Ok(_permit) = self.plaintext_permits.try_acquire() {
                    plaintext_on_tls::reject_plaintext(stream).await;
                }
            }
        }
        None
    }

    /// The same, in little time.
    pub async fn handshake_with_timeout(
        &self,
        node: &Arc<Node>,
        stream: TcpStream,
        host: IpAddr,
    ) -> Option<AcceptedConnection> {
        let result = tokio::time::timeout(SHORT_HANDSHAKE_TIMEOUT, self.handshake(node, stream, host)).await;
        result.ok().flatten()
    }

    /// Somebody spoke TLS, and this listener does not.
    pub fn record_unexpected_tls(&self, host: IpAddr) {
        let reason = "the client uses TLS, but this listener uses plaintext; its security.protocol should be \
         PLAINTEXT";
        self.record_rejection(host, "tls", &reason);
    }

    /// Somebody is not let in.
    pub fn record_rejection(&self, host: IpAddr, reason: &'static str, detail: &dyn Display) {
        self.metrics
            .rejected_connections
            .record(&self.name, host, reason, detail);
    }
}
