//! Accepts connections from brokers, other controllers and tools.
//!
//! Nodes send data as soon as they connect, and idle connections must not lock them out. This module must not decide
//! which principals are nodes. [`net::NodeAuthenticator`] decides that.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use audit::Event;
use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use host::FdHeadroom;
use net::{InboundConnection, Listener, NodeAuthError, NodeAuthenticator, NodeSecurity, Protocol};
use observe::Acceptor;
use task::OwnedTask;
use tokio::net::TcpStream;
use tokio::sync::{Semaphore, mpsc, watch};
use tokio_stream::wrappers::ReceiverStream;

use super::context::{AUDIT_SERVICE, ServiceContext};
use super::kafka::{self, KafkaSettings, Rejection};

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
    /// True if callers that do not start a TLS handshake are served as on a plaintext listener.
    pub also_accepts_plaintext: bool,
    pub kafka: Arc<KafkaSettings>,
    pub rejected_connections: Arc<observe::RejectedConnections>,
}

/// Serves Kafka clients, and returns the stream of authenticated gRPC connections. The listener closes as soon as this
/// node stops, which shows brokers that are also stopping that no controller is left to approve their shutdown.
pub fn accept_connections(
    listener_config: ControllerAcceptor,
    services: Arc<ServiceContext>,
    mut stop: watch::Receiver<bool>,
) -> ReceiverStream<io::Result<InboundConnection>> {
    let (sender, accepted) = mpsc::channel(QUEUE_CAPACITY);
    let ControllerAcceptor {
        listener,
        name,
        node_security,
        also_accepts_plaintext,
        kafka,
        rejected_connections,
    } = listener_config;
    let authenticator = NodeAuthenticator::new(node_security);
    let handshaker = Arc::new(Handshaker {
        // Without an authorizer, any client with a password or a certificate could change the cluster.
        authenticator: match kafka.authorizer() {
            Some(_) => authenticator.admitting_clients(),
            None => authenticator,
        },
        plaintext_authenticator: also_accepts_plaintext.then(|| NodeAuthenticator::new(None)),
        services,
        kafka,
        kafka_permits: Semaphore::new(kafka::CONNECTIONS_MAX),
        name,
        rejected_connections,
        accepted: sender,
    });
    task::spawn(async move {
        let mut acceptor = Acceptor::new("controller", listener);
        // Unfinished handshakes and Kafka connections are aborted when this task exits.
        let mut handshakes = FuturesUnordered::new();
        loop {
            let (stream, address, headroom) = tokio::select! {
                next = acceptor.accept() => next,
                Some(_) = handshakes.next() => continue,
                _ = stop.wait_for(|stop| *stop) => return,
                () = handshaker.accepted.closed() => return,
            };
            let handshake = handshaker.clone().handshake(stream, address);
            match headroom {
                FdHeadroom::Available => {
                    handshakes.push(OwnedTask(task::spawn_isolated(handshake)));
                }
                FdHeadroom::Reserved => {
                    acceptor.warn_out_of_fds();
                    handshakes.push(OwnedTask(task::spawn_isolated(async move {
                        // On timeout, the connection is closed.
                        let _ = tokio::time::timeout(HANDSHAKE_TIMEOUT, handshake).await;
                    })));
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
    plaintext_authenticator: Option<NodeAuthenticator>,
    services: Arc<ServiceContext>,
    kafka: Arc<KafkaSettings>,
    kafka_permits: Semaphore,
    name: String,
    rejected_connections: Arc<observe::RejectedConnections>,
    accepted: mpsc::Sender<io::Result<InboundConnection>>,
}

impl Handshaker {
    async fn authenticator_for(&self, stream: &TcpStream) -> &NodeAuthenticator {
        match &self.plaintext_authenticator {
            Some(plaintext) if !plaintext.starts_tls(stream).await => plaintext,
            _ => &self.authenticator,
        }
    }

    fn audit(&self, result: &Result<InboundConnection, NodeAuthError>, host: IpAddr) {
        let log = &self.services.audit;
        let connection = match result {
            Ok(connection) => connection,
            Err(NodeAuthError::Disconnected) => return,
            Err(NodeAuthError::Sasl(reason)) => {
                return log.record(|| Event::rejected(AUDIT_SERVICE, host, None, "SASL", reason));
            }
            Err(reason) => {
                return log.record(|| {
                    Event::rejected(AUDIT_SERVICE, host, reason.certificate_user(), "TLS", reason)
                });
            }
        };
        let mechanism = match (self.authenticator.sasl_server(), connection.protocol) {
            (None, _) => "TLS",
            (Some(_), Protocol::Grpc) => "SASL",
            // The exchange of a Kafka client is still to come.
            (Some(_), Protocol::Kafka) => return,
        };
        if let Some(peer) = &connection.caller.peer {
            log.record(|| Event::authenticated(AUDIT_SERVICE, host, &peer.principal, mechanism));
        }
    }

    async fn handshake(self: Arc<Self>, stream: TcpStream, address: SocketAddr) {
        let authenticator = self.authenticator_for(&stream).await;
        let result = authenticator.authenticate(stream, address).await;
        self.audit(&result, address.ip());
        match result {
            Ok(connection) if connection.protocol == Protocol::Kafka => {
                let served = kafka::serve(
                    connection,
                    authenticator,
                    &self.kafka_permits,
                    &self.services,
                    &self.kafka,
                );
                if let Some(Rejection { kind, detail }) = served.await {
                    self.rejected_connections
                        .record(&self.name, address.ip(), kind, &detail);
                }
            }
            // The server lives until this node stops.
            Ok(connection) => {
                let _ = self.accepted.send(Ok(connection)).await;
            }
            Err(NodeAuthError::Disconnected) => {
                tracing::debug!(%address, "a caller disconnected before sending anything")
            }
            Err(reason) => self
                .rejected_connections
                .record(&self.name, address.ip(), reason.kind(), &reason),
        }
    }
}
