//! Authentication on listeners that only nodes may use. A peer authenticates with TLS or SASL, and one that is not a
//! node is rejected before any request is read.
//!
//! A plaintext listener accepts every connection.

use std::fmt;
use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};

use metadata::principal::Principal;
use sasl::SaslServer;
use tls::{Peer, Tls};
use tokio::io::AsyncWriteExt as _;
use tokio::net::TcpStream;

use crate::inbound::{Caller, InboundConnection};
use crate::node_security::NodeSecurity;
use crate::pending_handshakes::{PendingHandshakes, TLS_HANDSHAKE_BYTE, TlsAcceptError, peek_first_byte};
use crate::sasl_frames::{AuthenticatedPeer, SaslAuthError, authenticate_server};
use crate::stream::{Stream, close_gracefully};

/// A fatal `protocol_version` alert for a TLS client on a plaintext listener. Without it, the client would retry
/// forever.
const TLS_PROTOCOL_ALERT: [u8; 7] = [0x15, 3, 3, 0, 2, 2, 70];

/// The reason why a connection was rejected. The display text includes the fix, if there is one.
#[derive(Debug)]
pub enum NodeAuthError {
    /// The peer sent nothing, as probes do.
    Disconnected,
    /// The peer uses plaintext on a TLS listener.
    UnexpectedPlaintext,
    /// The peer uses TLS on a plaintext listener.
    UnexpectedTls,
    /// The peer authenticated, but is not a node.
    UnknownNode(String),
    /// SASL authentication was missing or failed, or the user is not a node.
    Sasl(SaslAuthError),
    /// The handshake failed: the peer did not authenticate, or does not trust this node.
    Handshake(io::Error),
}

impl NodeAuthError {
    /// Returns the reason as a metric label value.
    pub fn kind(&self) -> &'static str {
        match self {
            NodeAuthError::Disconnected => "silent",
            NodeAuthError::UnexpectedPlaintext => "plain_text",
            NodeAuthError::UnexpectedTls => "tls",
            NodeAuthError::UnknownNode(_) => "no_node",
            NodeAuthError::Sasl(reason) => reason.kind(),
            NodeAuthError::Handshake(_) => "handshake",
        }
    }
}

impl fmt::Display for NodeAuthError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            NodeAuthError::Disconnected => f.write_str("the peer sent no data"),
            NodeAuthError::UnexpectedPlaintext => f.write_str(
                "the peer uses plaintext, but this listener uses TLS; set \
                 listener.security.protocol.map and ssl.* on the peer to match this node",
            ),
            NodeAuthError::UnexpectedTls => f.write_str(
                "the peer uses TLS, but this listener uses plaintext; set the same \
                 listener.security.protocol.map on both nodes",
            ),
            NodeAuthError::UnknownNode(reason) => f.write_str(reason),
            NodeAuthError::Sasl(reason) => reason.fmt(f),
            NodeAuthError::Handshake(error) => f.write_str(&tls::describe_error(error)),
        }
    }
}

/// The authenticator for one listener that only nodes may use.
#[derive(Debug)]
pub struct NodeAuthenticator {
    security: Option<NodeSecurity>,
    handshakes: PendingHandshakes,
}

impl NodeAuthenticator {
    /// Creates an authenticator. `None` means plaintext without authentication.
    pub fn new(security: Option<NodeSecurity>) -> NodeAuthenticator {
        NodeAuthenticator {
            security,
            handshakes: PendingHandshakes::default(),
        }
    }

    /// Authenticates a connection from `address`.
    ///
    /// # Errors
    /// [`NodeAuthError`].
    pub async fn authenticate(
        &self,
        stream: TcpStream,
        address: SocketAddr,
    ) -> Result<InboundConnection, NodeAuthError> {
        let Some(security) = &self.security else {
            let stream = Stream::Plain(self.expect_plaintext(stream).await?);
            return Ok(InboundConnection::new(
                stream,
                Caller { address, peer: None },
                None,
            ));
        };
        let (mut stream, mut peer) = match security.tls() {
            Some(tls) => self.tls_handshake(stream, security, tls).await?,
            None => (
                Stream::Plain(self.expect_plaintext(stream).await?),
                Peer::anonymous(),
            ),
        };
        let mut session_lifetime = None;
        if let Some(server) = security.sasl_server() {
            let authenticated;
            (stream, authenticated) = self.sasl_handshake(stream, security, server).await?;
            session_lifetime = authenticated.session_lifetime;
            // The SASL principal replaces the certificate's identity.
            peer = Peer {
                principal: authenticated.principal,
                node: None,
            };
        }
        let caller = Caller {
            address,
            peer: Some(peer),
        };
        Ok(InboundConnection::new(stream, caller, session_lifetime))
    }

    /// Runs the TLS handshake. It also authenticates the peer, unless SASL follows.
    async fn tls_handshake(
        &self,
        stream: TcpStream,
        security: &NodeSecurity,
        tls: &Arc<Tls>,
    ) -> Result<(Stream, Peer), NodeAuthError> {
        let refusal = Arc::new(OnceLock::new());
        let accept = |stream| security.accept(stream, tls, refusal.clone());
        match self.handshakes.accept_tls_with(stream, accept).await {
            Ok(handshake) => Ok(handshake),
            Err(TlsAcceptError::PlainText(_)) => Err(NodeAuthError::UnexpectedPlaintext),
            Err(TlsAcceptError::Failed(error)) => Err(match refusal.get() {
                Some(reason) => NodeAuthError::UnknownNode(String::clone(reason)),
                None => handshake_error(error),
            }),
        }
    }

    async fn sasl_handshake(
        &self,
        mut stream: Stream,
        security: &NodeSecurity,
        server: &Arc<SaslServer>,
    ) -> Result<(Stream, AuthenticatedPeer), NodeAuthError> {
        let authorize = |principal: &Principal| security.authorize_principal(principal);
        let result = self
            .handshakes
            .run(authenticate_server(&mut stream, server, authorize))
            .await;
        match result.map_err(NodeAuthError::Handshake)? {
            Ok(authenticated) => Ok((stream, authenticated)),
            Err(SaslAuthError::Io(error)) => Err(handshake_error(error)),
            Err(reason) => {
                close_gracefully(stream).await;
                Err(NodeAuthError::Sasl(reason))
            }
        }
    }

    /// Waits for the first byte without consuming it, and rejects a TLS handshake.
    async fn expect_plaintext(&self, stream: TcpStream) -> Result<TcpStream, NodeAuthError> {
        let first = self.handshakes.run(peek_first_byte(&stream)).await;
        match first.flatten() {
            Ok(None) | Err(_) => Err(NodeAuthError::Disconnected),
            Ok(Some(TLS_HANDSHAKE_BYTE)) => {
                reject_tls(stream).await;
                Err(NodeAuthError::UnexpectedTls)
            }
            Ok(Some(_)) => Ok(stream),
        }
    }
}

/// Sends a TLS alert to a TLS client on a plaintext listener, and closes the connection.
pub async fn reject_tls(mut stream: TcpStream) {
    // The peer may have disconnected.
    let _ = stream.write_all(&TLS_PROTOCOL_ALERT).await;
    close_gracefully(stream).await;
}

/// A disconnect is not a handshake failure: probes and other nodes connect just to check the port.
fn handshake_error(error: io::Error) -> NodeAuthError {
    match error.kind() {
        io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset => NodeAuthError::Disconnected,
        _ => NodeAuthError::Handshake(error),
    }
}
