//! One login: frames in, through [`broker_core::login`] and the mechanism, answers out.
//!
//! Must not: decide what may come when, or look into a token.

use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use broker_core::login::{
    FrameKind, SaslAction, SaslFraming, SaslServerState, SaslSession, session_lifetime,
};
use bytes::Bytes;
use ids::Moment;
use metadata::config::SaslMechanism;
use metadata::principal::Principal;
use sasl::{AuthenticatedUser, Refusal, SaslServer, ServerExchange};
use tls::Peer;
use wire::messages::{
    SaslAuthenticateRequest, SaslAuthenticateResponse, SaslHandshakeRequest, SaslHandshakeResponse,
};
use wire::{ApiKey, ErrorCode, Message, Reader, RequestHeader};

use super::farewell::{Farewell, Why, no_client, refused, sent, shortened};
use crate::handlers;
use crate::handlers::answer::{Answer, Begun, plain};
use crate::handlers::call::Client;
use crate::handlers::session::Session;
use crate::net::inbox::{Inbox, Read};
use crate::net::outbox;
use crate::net::response::Response;
use crate::net::socket::Socket;
use crate::node::Node;
use crate::quotas::Meter;

/// Somebody at the other end of a connection.
pub struct Guest<'a> {
    /// The connection.
    pub socket: &'a mut Socket,
    /// What came over it.
    pub inbox: &'a mut Inbox,
    /// The node that he wants to be served by.
    pub node: &'a Arc<Node>,
    /// Who he is so far.
    pub client: &'a Client,
}

/// A request with a header.
pub type Request = (RequestHeader, Reader);

/// A frame: what it is to the order of a login, and what is needed to answer it.
struct Frame {
    heard: FrameKind,
    /// A raw token has no header.
    header: Option<RequestHeader>,
    body: Reader,
    said: Said,
}

enum Said {
    Mechanism(String),
    Token(Bytes),
    Other,
}

/// A login as far as it is.
pub struct Talk<'a> {
    server: &'a Arc<SaslServer>,
    login: SaslServerState,
    exchange: Option<ServerExchange>,
    /// The mechanism and the user of a connection that is in already.
    before: Option<(&'a SaslSession, Arc<Peer>)>,
    began: Moment,
}

impl<'a> Talk<'a> {
    /// One with somebody who may be in already.
    pub fn new(server: &'a Arc<SaslServer>, client: &'a Client, now: Moment) -> Talk<'a> {
        let standing = client.session.standing();
        Talk {
            server,
            login: standing.map_or_else(SaslServerState::initial, |standing| {
                SaslServerState::for_reauthentication(standing.mechanism)
            }),
            exchange: None,
            before: standing.map(|standing| (standing, client.session.peer())),
            began: now,
        }
    }

    /// Goes on until he is in or turned away. `first` is a request that was read already.
    ///
    /// # Errors
    /// The socket's.
    pub async fn run(
        mut self,
        guest: &mut Guest<'_>,
        mut first: Option<Request>,
    ) -> io::Result<Result<Session, Farewell>> {
        loop {
            let frame = match first.take() {
                Some((header, body)) => self.request(header, body),
                None => self.next(guest).await?,
            };
            let frame = match frame {
                Ok(frame) => frame,
                Err(why) => return Ok(Err(self.explained(Farewell::silent(why)))),
            };
            let (answer, session) = match self.answer(guest, frame) {
                Ok(answered) => answered,
                Err(farewell) => return Ok(Err(self.explained(farewell))),
            };
            let idle = guest.node.settings.limits.idle_timeout;
            outbox::send(guest.socket, &answer, idle, None).await?;
            if let Some(session) = session {
                return Ok(Ok(session));
            }
        }
    }

    /// The next frame, as soon as all of it is here.
    async fn next(&self, guest: &mut Guest<'_>) -> io::Result<Result<Frame, Why>> {
        loop {
            match guest.inbox.take_frame() {
                // Whoever is in may send long requests, but no long tokens.
                Ok(Some(frame)) if (self.server.settings().receive_bytes_max as usize) < frame.len() => {
                    return Ok(Err(no_client(format!(
                        "it sends a token of {} bytes",
                        frame.len()
                    ))));
                }
                Ok(Some(frame)) => return Ok(self.parse(frame)),
                Ok(None) => {}
                Err(_) if guest.inbox.begins_with_tls() => return Ok(Err(Why::SpeaksTls)),
                Err(error) => return Ok(Err(no_client(format!("it sends {error}")))),
            }
            if guest.inbox.fill(guest.socket).await? == Read::End {
                return Ok(Err(Why::Gone));
            }
        }
    }

    fn parse(&self, frame: Bytes) -> Result<Frame, Why> {
        let mut body = Reader::new(frame.clone());
        if self.login.framing() == SaslFraming::Raw {
            return Ok(Frame {
                heard: FrameKind::Token,
                header: None,
                body,
                said: Said::Token(frame),
            });
        }
        match RequestHeader::decode(&mut body) {
            Ok(header) => self.request(header, body),
            Err(_) => Err(no_client("it sends what is no request".to_owned())),
        }
    }

    fn request(&self, header: RequestHeader, mut body: Reader) -> Result<Frame, Why> {
        let version = header.api_version;
        let is_known = header.api_key.versions().contains(&version);
        let unreadable = |_| no_client(format!("its {} cannot be read", header.api_key));
        let again = body.clone();
        let (heard, said) = match header.api_key {
            // Versions that are not served have an answer too.
            ApiKey::ApiVersions => (FrameKind::ApiVersions, Said::Other),
            ApiKey::SaslHandshake | ApiKey::SaslAuthenticate if !is_known => {
                return Err(no_client(format!(
                    "it asks for version {version} of {}",
                    header.api_key
                )));
            }
            ApiKey::SaslHandshake => {
                let asked = SaslHandshakeRequest::decode(version, &mut body).map_err(unreadable)?;
                let mechanism = SaslMechanism::from_name(&asked.mechanism);
                let heard = FrameKind::Handshake {
                    mechanism: mechanism
                        .filter(|mechanism| self.server.settings().mechanisms.contains(mechanism)),
                    framing: if version.0 == 0 {
                        SaslFraming::Raw
                    } else {
                        SaslFraming::Requests
                    },
                };
                (heard, Said::Mechanism(asked.mechanism))
            }
            ApiKey::SaslAuthenticate => {
                let asked = SaslAuthenticateRequest::decode(version, &mut body).map_err(unreadable)?;
                (FrameKind::Token, Said::Token(asked.auth_bytes))
            }
            _ => (FrameKind::Other, Said::Other),
        };
        Ok(Frame {
            heard,
            header: Some(header),
            body: again,
            said,
        })
    }

    /// The answer, and who is in once it is sent.
    fn answer(&mut self, guest: &Guest<'_>, frame: Frame) -> Result<(Response, Option<Session>), Farewell> {
        let step = self.login.on_frame(frame.heard);
        let Frame {
            header, body, said, ..
        } = frame;
        match (step, header, said) {
            (SaslAction::SendApiVersions, Some(header), _) => {
                Ok((self.versions(guest, &header, body)?, None))
            }
            (SaslAction::AcceptMechanism(mechanism), Some(header), _) => {
                self.exchange = match self.before {
                    None => self.server.start(mechanism.name()),
                    Some(_) => self.server.start_reauthentication(mechanism.name()),
                };
                let welcome = self.mechanisms(&header, ErrorCode::NONE);
                Ok((sent(welcome)?, None))
            }
            (SaslAction::UnsupportedMechanism, Some(header), Said::Mechanism(asked)) => {
                let enabled = self.enabled().join(", ");
                let why = format!(
                    "it wants to log in by {}, and sasl.enabled.mechanisms has {enabled}",
                    shortened(&asked)
                );
                let answer = self.mechanisms(&header, ErrorCode::UNSUPPORTED_SASL_MECHANISM);
                Err(Farewell::refused(answer, "mechanism", why))
            }
            (SaslAction::EvaluateToken, header, Said::Token(token)) => {
                self.judge(guest, header.as_ref(), &token)
            }
            (SaslAction::MechanismMismatch { previous: before }, header, _) => {
                let why = format!("whoever is in by {} logs in again by it", before.name());
                Err(refused(header.as_ref(), why.clone(), why))
            }
            (SaslAction::IllegalState, Some(header), _) => {
                let why = format!(
                    "it sends {} before it has logged in; its security.protocol should be {}",
                    header.api_key,
                    protocol(guest.socket)
                );
                let answer = handlers::login::out_of_turn(&header, body);
                Err(Farewell::refused(answer, "no_login", why))
            }
            _ => Err(Farewell::silent(no_client(
                "it asks twice what is served".to_owned(),
            ))),
        }
    }

    /// What is served, as anybody is told.
    fn versions(
        &mut self,
        guest: &Guest<'_>,
        header: &RequestHeader,
        body: Reader,
    ) -> Result<Response, Farewell> {
        let Begun::Ended(answer) = handlers::begin(guest.node, guest.client, header, body, Meter::default())
        else {
            return Err(Farewell::silent(Why::Gone));
        };
        let response = sent(answer)?;
        let is_refusal = response.errors().iter().any(|(code, _)| code.is_error());
        if !is_refusal {
            self.login.on_api_versions_sent();
        }
        Ok(response)
    }

    fn enabled(&self) -> Vec<&'static str> {
        let mechanisms = &self.server.settings().mechanisms;
        mechanisms.iter().map(|mechanism| mechanism.name()).collect()
    }

    fn mechanisms(&self, header: &RequestHeader, error_code: ErrorCode) -> Answer {
        let told = SaslHandshakeResponse {
            error_code,
            mechanisms: self.enabled().into_iter().map(str::to_owned).collect(),
        };
        plain(header, header.api_version, &told)
    }

    fn judge(
        &mut self,
        guest: &Guest<'_>,
        header: Option<&RequestHeader>,
        token: &[u8],
    ) -> Result<(Response, Option<Session>), Farewell> {
        let exchange = self.exchange.as_mut();
        let exchange = exchange.expect("a token is judged by the mechanism that was welcomed");
        let (mechanism, clock) = (exchange.mechanism(), &guest.node.clock);
        match exchange.evaluate_response(token, clock.wall()) {
            sasl::SaslStep::Challenge(challenge) => Ok((reply(header, challenge, None)?, None)),
            sasl::SaslStep::Authenticated(
                last,
                AuthenticatedUser {
                    principal,
                    expires_at: ends,
                },
            ) => {
                self.expect_same(header, &principal)?;
                let token = ends.map(|ends| until(ends.0, clock.wall().0));
                let configured = self.server.settings().session_lifetimes.get(&mechanism);
                let lasts = session_lifetime(token, configured.copied());
                let standing = SaslSession {
                    mechanism,
                    expires_at: lasts.map(|lasts| guest.node.now().after(lasts)),
                    last_reauth_at: self.before.as_ref().map(|_| self.began),
                };
                let peer = Peer {
                    principal,
                    node: None,
                };
                let session = Session::logged_in(peer, standing);
                Ok((reply(header, last, lasts)?, Some(session)))
            }
            sasl::SaslStep::Rejected(refusal) => {
                let why = in_words(&refusal, mechanism);
                Err(refused(header, refusal.client_message, why))
            }
        }
    }

    /// Some clients go, or go on, when they are told that their token is refused: it is still the reason.
    fn explained(&self, farewell: Farewell) -> Farewell {
        let exchange = self.exchange.as_ref();
        let refusal = exchange.and_then(|exchange| Some((exchange.pending_refusal()?, exchange.mechanism())));
        match refusal {
            Some((refusal, mechanism)) => Farewell {
                why: Why::Refused("login", in_words(refusal, mechanism)),
                ..farewell
            },
            None => farewell,
        }
    }

    /// A connection belongs to one user as long as it is open.
    fn expect_same(&self, header: Option<&RequestHeader>, principal: &Principal) -> Result<(), Farewell> {
        match &self.before {
            Some((_, peer)) if peer.principal != *principal => {
                let before = &peer.principal;
                let told = format!("a connection of {before} cannot become one of {principal}");
                Err(refused(header, told.clone(), told))
            }
            _ => Ok(()),
        }
    }
}

/// A refusal as the operator reads it.
fn in_words(refusal: &Refusal, mechanism: SaslMechanism) -> String {
    let user = refusal.user.as_deref();
    let who = user.map_or_else(String::new, |user| format!("{}: ", shortened(user)));
    format!("{who}{} ({})", refusal.reason, mechanism.name())
}

/// What somebody who speaks plain Kafka to this connection should have set.
fn protocol(socket: &Socket) -> &'static str {
    match socket {
        Socket::Plain(_) => "SASL_PLAINTEXT",
        Socket::Tls(_) => "SASL_SSL",
    }
}

fn until(end_ms: i64, now_ms: i64) -> Duration {
    Duration::from_millis(u64::try_from(end_ms.saturating_sub(now_ms)).unwrap_or(0))
}

/// The answer to a token that was taken.
fn reply(
    header: Option<&RequestHeader>,
    token: Vec<u8>,
    lasts: Option<Duration>,
) -> Result<Response, Farewell> {
    let Some(header) = header else {
        return Ok(Response::bare(&token));
    };
    let lasts = lasts.map_or(0, |lasts| i64::try_from(lasts.as_millis()).unwrap_or(i64::MAX));
    let taken = SaslAuthenticateResponse {
        error_message: None,
        auth_bytes: token.into(),
        session_lifetime_ms: lasts,
        ..Default::default()
    };
    sent(plain(header, header.api_version, &taken))
}

/// Who somebody is before he has logged in.
pub fn nobody(listener: &Arc<str>, host: IpAddr) -> Client {
    Client {
        listener: Arc::clone(listener),
        host,
        session: Arc::new(Session::of(Peer::anonymous())),
        remembered: Arc::default(),
        put_off: Arc::default(),
    }
}
