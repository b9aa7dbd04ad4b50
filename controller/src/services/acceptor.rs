//! Accepts connections from brokers and other controllers.
//!
//! Nodes send data as soon as they connect, and idle connections must not lock them out. This module must not decide
//! which principals are nodes. [`net::NodeAuthenticator`] decides that.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use host::FdHeadroom;
use net::{InboundConnection, Listener, NodeAuthError, NodeAuthenticator, NodeSecurity};
use observe::Acceptor;
use tokio::net::TcpStream;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio_stream::wrappers::ReceiverStream;

/// The maximum number of accepted connections that wait to be served.
const QUEUE_CAPACITY: usize = 16;
/// The handshake timeout while file descriptors are scarce.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(1);

/// A listener with its security settings.
pub struct ControllerAcceptor {
    pub listener: Listener,
    /// The listener name in the configuration.
    pub name: String,
    /// The way nodes authenticate; `None` is plaintext.
    pub node_security: Option<NodeSecurity>,
    pub rejected_connections: Arc<observe::RejectedConnections>,
}

/// Returns the stream of authenticated connections. The listener closes as soon as this node stops, which shows brokers
/// that are also stopping that no controller is left to approve their shutdown.
pub fn accept_connections(
    listener_config: ControllerAcceptor,
    mut stop: watch::Receiver<bool>,
) -> ReceiverStream<io::Result<InboundConnection>> {
    let (sender, accepted) = mpsc::channel(QUEUE_CAPACITY);
    let ControllerAcceptor {
        listener,
        name,
        node_security,
        rejected_connections,
    } = listener_config;
    let handshaker = Arc::new(Handshaker {
        authenticator: NodeAuthenticator::new(node_security),
        name,
        rejected_connections,
        accepted: sender,
    });
    tokio::spawn(async move {
        let mut acceptor = Acceptor::new("controller", listener);
        // Unfinished handshakes are aborted when this task exits.
        let mut handshakes = JoinSet::new();
        loop {
            let (stream, address, headroom) = tokio::select! {
                next = acceptor.accept() => next,
                _ = stop.wait_for(|stop| *stop) => return,
                () = handshaker.accepted.closed() => return,
            };
            while handshakes.try_join_next().is_some() {}
            let handshake = handshaker.clone().handshake(stream, address);
            match headroom {
                FdHeadroom::Available => {
                    handshakes.spawn(handshake);
                }
                FdHeadroom::Reserved => {
                    acceptor.warn_out_of_fds();
                    handshakes.spawn(async move {
                        // On timeout, the connection is closed.
                        let _ = tokio::time::timeout(HANDSHAKE_TIMEOUT, handshake).await;
                    });
                }
                FdHeadroom::Exhausted => acceptor.warn_out_of_fds(),
            }
        }
    });
    ReceiverStream::new(accepted)
}

/// Authenticates new connections.
struct Handshaker {
    authenticator: NodeAuthenticator,
    name: String,
    rejected_connections: Arc<observe::RejectedConnections>,
    accepted: mpsc::Sender<io::Result<InboundConnection>>,
}

impl Handshaker {
    async fn handshake(self: Arc<Self>, stream: TcpStream, address: SocketAddr) {
        match self.authenticator.authenticate(stream, address).await {
            // The server lives until this node stops.
            Ok(connection) => drop(self.accepted.send(Ok(connection)).await),
            Err(NodeAuthError::Disconnected) => {
                tracing::debug!(%address, "a caller disconnected before sending anything")
            }
            Err(reason) => self
                .rejected_connections
                .record(&self.name, address.ip(), reason.kind(), &reason),
        }
    }
}
