//! Where the clients of a listener log in: when they come, and again on an open connection before their time is over.
//!
//! Whoever has not logged in costs next to nothing: small frames, and the lobby's bounds on time and number. Must not: know a
//! mechanism, or serve anybody.

use std::fmt;
use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use net::PendingHandshakes;
use sasl::SaslServer;
use tokio::sync::Semaphore;

use super::auth_failure::{AuthFailure, AuthFailureReason};
use super::sasl_exchange::{Request, SaslExchange, UnauthenticatedPeer, anonymous_client};
use crate::handlers::session::ClientSession;
use crate::metrics::{AuthCounters, AuthenticationMetrics, BrokerMetrics};
use crate::net::reader::FrameReader;
use crate::net::response::Response;
use crate::net::socket::Socket;
use crate::net::writer;
use crate::node::Node;

/// How long a login on an open connection may take; it asks nobody else.
const REAUTHENTICATION_TIMEOUT: Duration = Duration::from_secs(10);
/// How long somebody may take to hear why he is turned away.
const FAILURE_RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);
/// So many may wait for it at a time; others are not told.
const DELAYED_FAILURES_MAX: usize = 1024;

/// Where clients log in.
#[doc(alias = "SaslServerAuthenticator")]
pub struct SaslAuthenticator {
    listener: Arc<str>,
    server: Arc<SaslServer>,
    auth_metrics: AuthenticationMetrics,
    /// How many more may wait for their refusal.
    delayed_failures: Semaphore,
    metrics: Arc<BrokerMetrics>,
}

impl fmt::Debug for SaslAuthenticator {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SaslAuthenticator")
            .field("listener", &self.listener)
            .finish_non_exhaustive()
    }
}

/// Who has come in.
pub struct AuthenticatedConnection {
    /// Who he is.
    pub session: ClientSession,
    /// The connection.
    pub socket: Socket,
    /// What came over it already.
    pub frame_reader: FrameReader,
}

impl SaslAuthenticator {
    /// That of a listener; each has one.
    pub fn new(
        listener: &str,
        server: Arc<SaslServer>,
        metrics: &Arc<BrokerMetrics>,
    ) -> Arc<SaslAuthenticator> {
        Arc::new(SaslAuthenticator {
            listener: listener.into(),
            server,
            auth_metrics: AuthenticationMetrics::new(&metrics.metrics, listener),
            delayed_failures: Semaphore::new(DELAYED_FAILURES_MAX),
            metrics: Arc::clone(metrics),
        })
    }

    /// Has somebody log in who has just connected. `None` where he does not.
    ///
    /// # Errors
    /// Why he could not be heard: it is not his fault alone.
    pub async fn authenticate(
        &self,
        pending_handshakes: &PendingHandshakes,
        node: &Arc<Node>,
        mut socket: Socket,
        host: IpAddr,
    ) -> io::Result<Option<AuthenticatedConnection>> {
        let frame_bytes_max = self.server.settings().receive_bytes_max as usize;
        let frame_bytes_max = frame_bytes_max.min(node.memory_pool.request_bytes_max);
        let mut frame_reader = FrameReader::with_pool(frame_bytes_max, Arc::clone(&node.memory_pool));
        let client = anonymous_client(&self.listener, host);
        let mut peer = UnauthenticatedPeer {
            socket: &mut socket,
            frame_reader: &mut frame_reader,
            node,
            client: &client,
        };
        let exchange = SaslExchange::new(&self.server, &client, node.now());
        let result = pending_handshakes.run(exchange.run(&mut peer, None)).await;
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
                self.record_failure(host, &self.auth_metrics.authentication, &failure.reason);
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
                    self.record_failure(host, &self.auth_metrics.authentication, &reason);
                }
                Err(error)
            }
        }
    }

    /// Has somebody log in again, who began with `request`. `None` where he does not: he has heard why, and the connection must
    /// end.
    ///
    /// # Errors
    /// The socket's; `TimedOut`.
    pub async fn reauthenticate(
        &self,
        peer: &mut UnauthenticatedPeer<'_>,
        request: Request,
    ) -> io::Result<Option<ClientSession>> {
        let exchange = SaslExchange::new(&self.server, peer.client, peer.node.now());
        let result = tokio::time::timeout(REAUTHENTICATION_TIMEOUT, exchange.run(peer, Some(request))).await;
        match result.map_err(|_| io::ErrorKind::TimedOut)?? {
            Ok(session) => {
                self.auth_metrics.reauthentication.successful.inc();
                Ok(Some(session))
            }
            Err(AuthFailure { response, reason }) => {
                self.record_failure(peer.client.host, &self.auth_metrics.reauthentication, &reason);
                self.send_delayed_failure(peer.socket, response).await;
                Ok(None)
            }
        }
    }

    /// Somebody asked for something after his time.
    pub fn record_expired(&self) {
        self.auth_metrics.expired.inc();
    }

    fn record_failure(&self, host: IpAddr, counters: &AuthCounters, detail: &AuthFailureReason) {
        let (reason, detail) = match detail {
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
    }

    /// Tells somebody late that he does not get in (S-3): passwords are not to be tried quickly. It takes a timer meanwhile, and no
    /// thread.
    async fn send_delayed_failure(&self, socket: &mut Socket, response: Option<Response>) {
        let Ok(_permit) = self.delayed_failures.try_acquire() else {
            return;
        };
        tokio::time::sleep(self.server.settings().failure_delay).await;
        if let Some(response) = response {
            // He may have gone.
            let _ = writer::send(socket, &response, Some(FAILURE_RESPONSE_TIMEOUT), None).await;
        }
    }
}
