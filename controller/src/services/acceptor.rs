//! The connections of those who call a controller: brokers and other controllers.
//!
//! All of them speak as soon as they are connected. Whoever connects and says nothing must not keep them out. Must not: decide who
//! is a node; [`net::NodeAuthenticator`] does.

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

/// Connections that wait to be served.
const QUEUE_CAPACITY: usize = 16;
/// How long one may take to say who it is when descriptors run short.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(1);

/// A listener, and who may come in there.
pub struct ControllerAcceptor {
    /// Where they come from.
    pub listener: Listener,
    /// Its name in the configuration.
    pub name: String,
    /// How nodes show who they are; `Exhausted` is in plain text.
    pub node_security: Option<NodeSecurity>,
    /// Where those are counted who may not.
    pub rejected_connections: Arc<observe::RejectedConnections>,
}

/// Those who connect until this node stops. Nothing listens from that moment on: brokers that stop as well see by it that
/// nobody is left to let them go.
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
        // Whoever has not said who he is when this ends is not waited for.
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
                        // Out of time: the connection is closed.
                        let _ = tokio::time::timeout(HANDSHAKE_TIMEOUT, handshake).await;
                    });
                }
                FdHeadroom::Exhausted => acceptor.warn_out_of_fds(),
            }
        }
    });
    ReceiverStream::new(accepted)
}

/// Lets callers in.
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
