//! SASL authentication for one listener: on connect, and again on an open connection before the session expires.
//! Kafka's equivalent is `SaslServerAuthenticator`.
//!
//! An unauthenticated client costs almost nothing: its frames are small, and `PendingHandshakes` limits their number
//! and duration.
//!
//! This module must not know a mechanism, or serve requests.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use std::{fmt, io};

use broker_metrics::client_failures::{Application, ApplicationFailure, Attempt, Cause, ListenerFailures};
use broker_metrics::{AuthCounters, AuthenticationMetrics, BrokerMetrics};
use broker_network::sockets::reader::FrameReader;
use broker_network::sockets::response::Response;
use broker_network::sockets::socket::Socket;
use broker_network::sockets::writer;
use broker_requests::context::ConnectionContext;
use broker_requests::dispatch::Dispatcher;
use broker_requests::session::ClientSession;
use net::PendingHandshakes;
use sasl::SaslServer;
use server::sasl::{AuthFailure, AuthFailureReason};
use tokio::sync::Semaphore;
use wire::Encoded;

use super::sasl_transport::{Request, UnauthenticatedPeer};

/// The timeout for re-authentication, which depends on no other service.
const REAUTHENTICATION_TIMEOUT: Duration = Duration::from_secs(10);
/// The timeout for sending a failure response.
const FAILURE_RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);
/// The maximum number of clients waiting for a delayed failure response. Further clients get no response.
const DELAYED_FAILURES_MAX: usize = 1024;

/// The SASL authenticator of one listener.
#[doc(alias = "SaslServerAuthenticator")]
pub struct SaslAuthenticator {
    listener: Arc<str>,
    pub server: Arc<SaslServer>,
    auth_metrics: AuthenticationMetrics,
    /// Permits for clients that wait for a delayed failure response.
    delayed_failures: Semaphore,
    failures: Arc<ListenerFailures>,
    metrics: Arc<BrokerMetrics>,
}

impl fmt::Debug for SaslAuthenticator {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SaslAuthenticator")
            .field("listener", &self.listener)
            .finish_non_exhaustive()
    }
}

/// A connection that has completed SASL authentication.
pub struct AuthenticatedConnection {
    pub session: ClientSession,
    pub socket: Socket,
    /// Holds any bytes already received.
    pub frame_reader: FrameReader,
}

impl SaslAuthenticator {
    /// Creates the authenticator of a listener.
    pub fn new(
        listener: &str,
        server: Arc<SaslServer>,
        metrics: &Arc<BrokerMetrics>,
    ) -> Arc<SaslAuthenticator> {
        Arc::new(SaslAuthenticator {
            failures: metrics.client_failures.listener(listener),
            listener: listener.into(),
            server,
            auth_metrics: AuthenticationMetrics::new(&metrics.metrics, listener),
            delayed_failures: Semaphore::new(DELAYED_FAILURES_MAX),
            metrics: Arc::clone(metrics),
        })
    }

    /// Authenticates a new connection. Returns `None` if authentication fails.
    ///
    /// # Errors
    /// An I/O error or timeout, which is not necessarily the client's fault.
    pub async fn authenticate(
        &self,
        pending_handshakes: &PendingHandshakes,
        dispatcher: &Dispatcher,
        mut socket: Socket,
        host: IpAddr,
    ) -> io::Result<Option<AuthenticatedConnection>> {
        let frame_bytes_max = self.server.settings().receive_bytes_max as usize;
        let frame_bytes_max = frame_bytes_max.min(dispatcher.storage.node.memory_pool.request_bytes_max);
        let mut frame_reader =
            FrameReader::with_pool(frame_bytes_max, Arc::clone(&dispatcher.storage.node.memory_pool));
        let client = ConnectionContext::anonymous(&self.listener, host);
        let mut peer = UnauthenticatedPeer {
            socket: &mut socket,
            frame_reader: &mut frame_reader,
            dispatcher,
            client: &client,
        };
        let result = pending_handshakes
            .run(peer.run_exchange(&self.server, None))
            .await;
        match result.and_then(|result| result) {
            Ok(Ok(session)) => {
                self.auth_metrics.authentication.successful.inc();
                Ok(Some(AuthenticatedConnection {
                    session,
                    socket,
                    frame_reader,
                }))
            }
            Ok(Err(failure)) => {
                drop(frame_reader);
                self.record_failure(host, &self.auth_metrics.authentication, &failure);
                match (failure.reason, socket) {
                    (AuthFailureReason::UnexpectedTls, Socket::Plain(stream)) => {
                        net::reject_tls(stream).await
                    }
                    (_, mut socket) => self.send_delayed_failure(&mut socket, failure.response).await,
                }
                Ok(None)
            }
            Err(error) => {
                if error.kind() == io::ErrorKind::TimedOut {
                    let reason = AuthFailureReason::Rejected("login", format!("{error}"));
                    let failure = AuthFailure::without_response(reason);
                    self.record_failure(host, &self.auth_metrics.authentication, &failure);
                }
                Err(error)
            }
        }
    }

    /// Re-authenticates a client, starting with `request`. Returns `None` on failure: the error response has been sent,
    /// and the caller must close the connection.
    ///
    /// # Errors
    /// Socket errors, or `TimedOut`.
    pub async fn reauthenticate(
        &self,
        peer: &mut UnauthenticatedPeer<'_>,
        request: Request,
    ) -> io::Result<Option<ClientSession>> {
        let result = task::timeout(
            REAUTHENTICATION_TIMEOUT,
            peer.run_exchange(&self.server, Some(request)),
        )
        .await;
        match result.map_err(|_| io::ErrorKind::TimedOut)?? {
            Ok(session) => {
                self.auth_metrics.reauthentication.successful.inc();
                Ok(Some(session))
            }
            Err(failure) => {
                self.record_failure(peer.client.host, &self.auth_metrics.reauthentication, &failure);
                self.send_delayed_failure(peer.socket, failure.response).await;
                Ok(None)
            }
        }
    }

    /// Counts a request that arrived after its SASL session expired.
    pub fn record_expired(&self) {
        self.auth_metrics.expired.inc();
    }

    fn record_failure(&self, host: IpAddr, counters: &AuthCounters, failure: &AuthFailure) {
        let (reason, detail) = match &failure.reason {
            AuthFailureReason::Disconnected => return,
            AuthFailureReason::UnexpectedTls => {
                let detail = "the client uses TLS, but this listener does not; its security.protocol should be \
                 SASL_PLAINTEXT";
                ("tls", detail)
            }
            AuthFailureReason::Rejected(reason, detail) => {
                counters.failed.inc();
                (*reason, detail.as_str())
            }
        };
        self.metrics
            .rejected_connections
            .record(&self.listener, host, reason, &detail);
        let attempt = Attempt::Authentication(failure.mechanism);
        self.failures
            .record_failure(attempt, Cause::Rejected, host, detail.to_owned());
        if let Some(user) = &failure.user {
            let failure = ApplicationFailure {
                application: Application::new(&failure.client_id, &format!("User:{user}")),
                attempt,
                cause: Cause::Rejected,
                resource: None,
            };
            self.failures
                .record_application_failure(failure, host, detail.to_owned());
        }
    }

    /// Sends the failure response after a delay, to slow down password guessing (S-3). The delay uses a timer, not a
    /// thread.
    async fn send_delayed_failure(&self, socket: &mut Socket, response: Option<Box<Encoded>>) {
        let Ok(_permit) = self.delayed_failures.try_acquire() else {
            return;
        };
        task::sleep(self.server.settings().failure_delay).await;
        if let Some(response) = response {
            // The client may have disconnected.
            let _ = writer::send(
                socket,
                &Response::new(*response),
                Some(FAILURE_RESPONSE_TIMEOUT),
                None,
            )
            .await;
        }
    }
}
