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

use super::farewell::{Farewell, Why};
use super::login::{Guest, Request, Talk, nobody};
use crate::handlers::session::Session;
use crate::metrics::{BrokerMetrics, Logins, Results};
use crate::net::inbox::Inbox;
use crate::net::outbox;
use crate::net::response::Response;
use crate::net::socket::Socket;
use crate::node::Node;

/// How long a login on an open connection may take; it asks nobody else.
const AGAIN_WITHIN: Duration = Duration::from_secs(10);
/// How long somebody may take to hear why he is turned away.
const LAST_WORD: Duration = Duration::from_secs(1);
/// So many may wait for it at a time; others are not told.
const LATE_MAX: usize = 1024;

/// Where clients log in.
pub struct Desk {
    listener: Arc<str>,
    server: Arc<SaslServer>,
    logins: Logins,
    /// How many more may wait for their refusal.
    late: Semaphore,
    metrics: Arc<BrokerMetrics>,
}

impl fmt::Debug for Desk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Desk")
            .field("listener", &self.listener)
            .finish_non_exhaustive()
    }
}

/// Who has come in.
pub struct Arrival {
    /// Who he is.
    pub session: Session,
    /// The connection.
    pub socket: Socket,
    /// What came over it already.
    pub inbox: Inbox,
}

impl Desk {
    /// That of a listener; each has one.
    pub fn new(listener: &str, server: Arc<SaslServer>, metrics: &Arc<BrokerMetrics>) -> Arc<Desk> {
        Arc::new(Desk {
            listener: listener.into(),
            server,
            logins: Logins::new(&metrics.metrics, listener),
            late: Semaphore::new(LATE_MAX),
            metrics: Arc::clone(metrics),
        })
    }

    /// Has somebody log in who has just connected. `None` where he does not.
    ///
    /// # Errors
    /// Why he could not be heard: it is not his fault alone.
    pub async fn receive(
        &self,
        lobby: &PendingHandshakes,
        node: &Arc<Node>,
        mut socket: Socket,
        host: IpAddr,
    ) -> io::Result<Option<Arrival>> {
        let frame_bytes_max = self.server.settings().receive_bytes_max as usize;
        let frame_bytes_max = frame_bytes_max.min(node.room.request_bytes_max);
        let mut inbox = Inbox::of_requests(frame_bytes_max, Arc::clone(&node.room));
        let client = nobody(&self.listener, host);
        let mut guest = Guest {
            socket: &mut socket,
            inbox: &mut inbox,
            node,
            client: &client,
        };
        let talk = Talk::new(&self.server, &client, node.now());
        let ended = lobby.run(talk.run(&mut guest, None)).await;
        match ended.and_then(|ended| ended) {
            Ok(Ok(session)) => {
                self.logins.first.successful.inc();
                Ok(Some(Arrival {
                    session,
                    socket,
                    inbox,
                }))
            }
            Ok(Err(farewell)) => {
                drop(inbox);
                self.note(host, &self.logins.first, &farewell.why);
                match (farewell.why, socket) {
                    (Why::SpeaksTls, Socket::Plain(stream)) => net::reject_tls(stream).await,
                    (_, mut socket) => self.part(&mut socket, farewell.answer).await,
                }
                Ok(None)
            }
            Err(error) => {
                if error.kind() == io::ErrorKind::TimedOut {
                    let why = Why::Refused("login", format!("{error}"));
                    self.note(host, &self.logins.first, &why);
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
    pub async fn receive_again(
        &self,
        guest: &mut Guest<'_>,
        request: Request,
    ) -> io::Result<Option<Session>> {
        let talk = Talk::new(&self.server, guest.client, guest.node.now());
        let ended = tokio::time::timeout(AGAIN_WITHIN, talk.run(guest, Some(request))).await;
        match ended.map_err(|_| io::ErrorKind::TimedOut)?? {
            Ok(session) => {
                self.logins.again.successful.inc();
                Ok(Some(session))
            }
            Err(Farewell { answer, why }) => {
                self.note(guest.client.host, &self.logins.again, &why);
                self.part(guest.socket, answer).await;
                Ok(None)
            }
        }
    }

    /// Somebody asked for something after his time.
    pub fn expired(&self) {
        self.logins.expired.inc();
    }

    fn note(&self, host: IpAddr, results: &Results, why: &Why) {
        let (reason, why) = match why {
            Why::Gone => return,
            Why::SpeaksTls => {
                let why = "it speaks TLS, and this listener does not; its security.protocol should be SASL_PLAINTEXT";
                ("tls", why)
            }
            Why::Refused(reason, why) => {
                results.failed.inc();
                (*reason, why.as_str())
            }
        };
        self.metrics
            .turned_away
            .record(&self.listener, host, reason, &why);
    }

    /// Tells somebody late that he does not get in (S-3): passwords are not to be tried quickly. It takes a timer meanwhile, and no
    /// thread.
    async fn part(&self, socket: &mut Socket, answer: Option<Response>) {
        let Ok(_place) = self.late.try_acquire() else {
            return;
        };
        tokio::time::sleep(self.server.settings().failure_delay).await;
        if let Some(answer) = answer {
            // He may have gone.
            let _ = outbox::send(socket, &answer, Some(LAST_WORD), None).await;
        }
    }
}
