//! A client listener: runs the TLS and SASL handshakes and reports rejected connections to the operator.
//!
//! This module must not serve requests.

use std::fmt::Display;
use std::io::ErrorKind;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use audit::{AuditLog, Event};
use broker_metrics::BrokerMetrics;
use broker_metrics::client_failures::{Attempt, Cause, ListenerFailures};
use broker_network::sockets::reader::FrameReader;
use broker_network::sockets::socket::Socket;
use broker_requests::dispatch::Dispatcher;
use broker_requests::session::ClientSession;
use net::{PendingHandshakes, TlsAcceptError};
use tls::{Peer, Tls};
use tokio::net::TcpStream;
use tokio::sync::Semaphore;
use tracing::debug;

use super::authenticator::SaslAuthenticator;
use super::plaintext_on_tls;

/// The handshake timeout of a connection beyond a limit.
const SHORT_HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(3);
/// The maximum number of plaintext clients that are sent an error response at a time.
const PLAINTEXT_REPLIES_MAX: usize = 64;

/// A connection that has completed its handshakes.
pub struct AcceptedConnection {
    pub session: ClientSession,
    pub socket: Socket,
    /// Bytes already received, if the client authenticated with SASL.
    pub frame_reader: Option<FrameReader>,
}

impl AcceptedConnection {
    /// Creates a connection that needs no SASL authentication.
    pub fn without_sasl(socket: Socket, peer: Peer) -> AcceptedConnection {
        AcceptedConnection {
            session: ClientSession::new(peer),
            socket,
            frame_reader: None,
        }
    }
}

/// A client listener and its security settings.
pub struct ClientListener {
    pub name: Arc<str>,
    tls: Option<Arc<Tls>>,
    /// The SASL authenticator, if the listener uses SASL.
    pub authenticator: Option<Arc<SaslAuthenticator>>,
    pending_handshakes: PendingHandshakes,
    /// Permits for sending error responses to plaintext clients.
    plaintext_permits: Semaphore,
    pub failures: Arc<ListenerFailures>,
    metrics: Arc<BrokerMetrics>,
}

impl ClientListener {
    /// Creates a listener with optional TLS and SASL.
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
            failures: metrics.client_failures.listener(name),
            metrics,
        }
    }

    /// Returns true if the listener uses neither TLS nor SASL.
    pub fn is_plaintext(&self) -> bool {
        self.tls.is_none() && self.authenticator.is_none()
    }

    /// Runs the TLS and SASL handshakes. On failure, sends the reason to the client if possible and returns `None`.
    pub async fn handshake(
        &self,
        dispatcher: &Dispatcher,
        stream: TcpStream,
        host: IpAddr,
    ) -> Option<AcceptedConnection> {
        let audit = &dispatcher.storage.node.audit;
        let (socket, peer) = self.accept_tls(audit, stream, host).await?;
        let Some(authenticator) = &self.authenticator else {
            if peer != Peer::anonymous() {
                audit.record(|| Event::authenticated(&self.name, host, &peer.principal, "TLS"));
            }
            return Some(AcceptedConnection::without_sasl(socket, peer));
        };
        // The SASL principal takes precedence over the certificate (S-9).
        match authenticator
            .authenticate(&self.pending_handshakes, dispatcher, socket, host)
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

    async fn accept_tls(&self, audit: &AuditLog, stream: TcpStream, host: IpAddr) -> Option<(Socket, Peer)> {
        let Some(tls) = &self.tls else {
            return Some((Socket::Plain(stream), Peer::anonymous()));
        };
        match self.pending_handshakes.accept_tls(stream, tls).await {
            Ok((stream, peer)) => return Some((stream.into(), peer)),
            // Load balancer probes connect and close without sending anything.
            Err(TlsAcceptError::Failed(error))
                if matches!(
                    error.kind(),
                    ErrorKind::UnexpectedEof | ErrorKind::ConnectionReset
                ) => {}
            Err(TlsAcceptError::Failed(error)) => {
                let reason = tls::describe_error(&error);
                audit.record(|| Event::rejected(&self.name, host, net::claimed_user(&error), "TLS", &reason));
                self.record_rejection(host, "handshake", &reason);
                let cause = if has_expired(tls, self.metrics.clock.wall().0) {
                    Cause::CertificateExpired
                } else {
                    Cause::Rejected
                };
                self.failures
                    .record_failure(Attempt::TlsHandshake, cause, host, reason);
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
                self.record_wrong_protocol(host, "plain_text", &reason);
                if let Ok(_permit) = self.plaintext_permits.try_acquire() {
                    plaintext_on_tls::reject_plaintext(stream).await;
                }
            }
        }
        None
    }

    /// Like [`Self::handshake`], with a short timeout.
    pub async fn handshake_with_timeout(
        &self,
        dispatcher: &Dispatcher,
        stream: TcpStream,
        host: IpAddr,
    ) -> Option<AcceptedConnection> {
        let result = task::timeout(SHORT_HANDSHAKE_TIMEOUT, self.handshake(dispatcher, stream, host)).await;
        result.ok().flatten()
    }

    /// Records a TLS client on a plaintext listener.
    pub fn record_unexpected_tls(&self, host: IpAddr) {
        let reason = "the client uses TLS, but this listener uses plaintext; its security.protocol should be \
         PLAINTEXT";
        self.record_wrong_protocol(host, "tls", reason);
    }

    fn record_wrong_protocol(&self, host: IpAddr, reason: &'static str, detail: &str) {
        self.record_rejection(host, reason, &detail);
        let attempt = Attempt::Authentication("");
        self.failures
            .record_failure(attempt, Cause::Rejected, host, detail.to_owned());
    }

    /// Counts and logs a rejected connection.
    pub fn record_rejection(&self, host: IpAddr, reason: &'static str, detail: &dyn Display) {
        self.metrics
            .rejected_connections
            .record(&self.name, host, reason, detail);
    }
}

/// Returns true if a certificate that the listener presents has expired.
fn has_expired(tls: &Tls, now_ms: i64) -> bool {
    let mut certificates = tls.certificates().into_iter();
    certificates
        .any(|certificate| certificate.key.contains("ssl.keystore.") && certificate.not_after < now_ms)
}
