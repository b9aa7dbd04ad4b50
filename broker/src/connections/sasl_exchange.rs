//! One SASL exchange: passes frames through `SaslServerState` and the mechanism, and sends the responses.
//!
//! This module must not decide which frame is valid when, or inspect a token.

use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use broker_core::sasl::{FrameKind, SaslAction, SaslFraming, SaslServerState, SaslSession, session_lifetime};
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

use super::auth_failure::{
    AuthFailure, AuthFailureReason, authentication_failed, not_authenticated, require_response, truncate_name,
};
use crate::handlers;
use crate::handlers::context::ConnectionContext;
use crate::handlers::response::{HandlerResult, HandlerState, respond};
use crate::handlers::session::ClientSession;
use crate::net::reader::{FrameReader, ReadOutcome};
use crate::net::response::Response;
use crate::net::socket::Socket;
use crate::net::writer;
use crate::node::Node;
use crate::quotas::QuotaMeter;

/// A client that is authenticating or re-authenticating.
pub struct UnauthenticatedPeer<'a> {
    pub socket: &'a mut Socket,
    pub frame_reader: &'a mut FrameReader,
    pub node: &'a Arc<Node>,
    /// The client's identity before this exchange.
    pub client: &'a ConnectionContext,
}

/// A request header and its undecoded body.
pub type Request = (RequestHeader, Reader);

/// A frame's kind for the SASL state machine, and the data needed to respond to it.
struct SaslFrame {
    kind: FrameKind,
    /// A raw token has no header.
    header: Option<RequestHeader>,
    body: Reader,
    payload: FramePayload,
}

enum FramePayload {
    Mechanism(String),
    Token(Bytes),
    Other,
}

/// A SASL exchange in progress.
pub struct SaslExchange<'a> {
    server: &'a Arc<SaslServer>,
    state: SaslServerState,
    exchange: Option<ServerExchange>,
    /// The current session and principal, if this is a re-authentication.
    previous: Option<(&'a SaslSession, Arc<Peer>)>,
    started_at: Moment,
}

impl<'a> SaslExchange<'a> {
    /// Starts an exchange. It is a re-authentication if the client already has a SASL session.
    pub fn new(server: &'a Arc<SaslServer>, client: &'a ConnectionContext, now: Moment) -> SaslExchange<'a> {
        let sasl_session = client.session.sasl_session();
        SaslExchange {
            server,
            state: sasl_session.map_or_else(SaslServerState::initial, |sasl_session| {
                SaslServerState::for_reauthentication(sasl_session.mechanism)
            }),
            exchange: None,
            previous: sasl_session.map(|sasl_session| (sasl_session, client.session.peer())),
            started_at: now,
        }
    }

    /// Runs until the client is authenticated or rejected. `first` is a request that was already read.
    ///
    /// # Errors
    /// Socket errors.
    pub async fn run(
        mut self,
        peer: &mut UnauthenticatedPeer<'_>,
        mut first: Option<Request>,
    ) -> io::Result<Result<ClientSession, AuthFailure>> {
        loop {
            let frame = match first.take() {
                Some((header, body)) => self.parse_request(header, body),
                None => self.read_frame(peer).await?,
            };
            let frame = match frame {
                Ok(frame) => frame,
                Err(reason) => {
                    return Ok(Err(
                        self.with_mechanism_reason(AuthFailure::without_response(reason))
                    ));
                }
            };
            let (response, session) = match self.handle_frame(peer, frame) {
                Ok(result) => result,
                Err(failure) => return Ok(Err(self.with_mechanism_reason(failure))),
            };
            let idle = peer.node.settings.limits.idle_timeout;
            writer::send(peer.socket, &response, idle, None).await?;
            if let Some(session) = session {
                return Ok(Ok(session));
            }
        }
    }

    /// Reads the next complete frame.
    async fn read_frame(
        &self,
        peer: &mut UnauthenticatedPeer<'_>,
    ) -> io::Result<Result<SaslFrame, AuthFailureReason>> {
        loop {
            match peer.frame_reader.take_frame() {
                // An authenticated client may send large requests, but not large tokens.
                Ok(Some(frame)) if (self.server.settings().receive_bytes_max as usize) < frame.len() => {
                    return Ok(Err(not_authenticated(format!(
                        "the client sent a SASL token of {} bytes, which exceeds the limit",
                        frame.len()
                    ))));
                }
                Ok(Some(frame)) => return Ok(self.parse(frame)),
                Ok(None) => {}
                Err(_) if peer.frame_reader.begins_with_tls() => {
                    return Ok(Err(AuthFailureReason::UnexpectedTls));
                }
                Err(error) => {
                    return Ok(Err(not_authenticated(format!(
                        "the client sent an invalid frame: {error}"
                    ))));
                }
            }
            if peer.frame_reader.fill(peer.socket).await? == ReadOutcome::Eof {
                return Ok(Err(AuthFailureReason::Disconnected));
            }
        }
    }

    fn parse(&self, frame: Bytes) -> Result<SaslFrame, AuthFailureReason> {
        let mut body = Reader::new(frame.clone());
        if self.state.framing() == SaslFraming::Raw {
            return Ok(SaslFrame {
                kind: FrameKind::Token,
                header: None,
                body,
                payload: FramePayload::Token(frame),
            });
        }
        match RequestHeader::decode(&mut body) {
            Ok(header) => self.parse_request(header, body),
            Err(_) => Err(not_authenticated(
                "the client sent data that is not a Kafka request".to_owned(),
            )),
        }
    }

    fn parse_request(&self, header: RequestHeader, mut body: Reader) -> Result<SaslFrame, AuthFailureReason> {
        let version = header.api_version;
        let is_supported = header.api_key.versions().contains(&version);
        let malformed =
            |_| not_authenticated(format!("the client sent a malformed {} request", header.api_key));
        let body_copy = body.clone();
        let (kind, payload) = match header.api_key {
            // Unsupported versions also get a response.
            ApiKey::ApiVersions => (FrameKind::ApiVersions, FramePayload::Other),
            ApiKey::SaslHandshake | ApiKey::SaslAuthenticate if !is_supported => {
                return Err(not_authenticated(format!(
                    "the client requested unsupported version {version} of {}",
                    header.api_key
                )));
            }
            ApiKey::SaslHandshake => {
                let requested = SaslHandshakeRequest::decode(version, &mut body).map_err(malformed)?;
                let mechanism = SaslMechanism::from_name(&requested.mechanism);
                let kind = FrameKind::Handshake {
                    mechanism: mechanism
                        .filter(|mechanism| self.server.settings().mechanisms.contains(mechanism)),
                    framing: if version.0 == 0 {
                        SaslFraming::Raw
                    } else {
                        SaslFraming::Requests
                    },
                };
                (kind, FramePayload::Mechanism(requested.mechanism))
            }
            ApiKey::SaslAuthenticate => {
                let requested = SaslAuthenticateRequest::decode(version, &mut body).map_err(malformed)?;
                (FrameKind::Token, FramePayload::Token(requested.auth_bytes))
            }
            _ => (FrameKind::Other, FramePayload::Other),
        };
        Ok(SaslFrame {
            kind,
            header: Some(header),
            body: body_copy,
            payload,
        })
    }

    /// Returns the response, and the new session if the response completes the authentication.
    fn handle_frame(
        &mut self,
        peer: &UnauthenticatedPeer<'_>,
        frame: SaslFrame,
    ) -> Result<(Response, Option<ClientSession>), AuthFailure> {
        let step = self.state.on_frame(frame.kind);
        let SaslFrame {
            header,
            body,
            payload,
            ..
        } = frame;
        match (step, header, payload) {
            (SaslAction::SendApiVersions, Some(header), _) => {
                Ok((self.handle_api_versions(peer, &header, body)?, None))
            }
            (SaslAction::AcceptMechanism(mechanism), Some(header), _) => {
                self.exchange = match self.previous {
                    None => self.server.start(mechanism.name()),
                    Some(_) => self.server.start_reauthentication(mechanism.name()),
                };
                let handshake = self.handshake_response(&header, ErrorCode::NONE);
                Ok((require_response(handshake)?, None))
            }
            (SaslAction::UnsupportedMechanism, Some(header), FramePayload::Mechanism(requested)) => {
                let enabled = self.enabled_mechanisms().join(", ");
                let reason = format!(
                    "the client requested SASL mechanism {}, but sasl.enabled.mechanisms has {enabled}",
                    truncate_name(&requested)
                );
                let response = self.handshake_response(&header, ErrorCode::UNSUPPORTED_SASL_MECHANISM);
                Err(AuthFailure::rejected(response, "mechanism", reason))
            }
            (SaslAction::EvaluateToken, header, FramePayload::Token(token)) => {
                self.evaluate_token(peer, header.as_ref(), &token)
            }
            (SaslAction::MechanismMismatch { previous: before }, header, _) => {
                let reason = format!(
                    "re-authentication must use the original SASL mechanism {}",
                    before.name()
                );
                Err(authentication_failed(header.as_ref(), reason.clone(), reason))
            }
            (SaslAction::IllegalState, Some(header), _) => {
                let reason = format!(
                    "the client sent {} before it authenticated; its security.protocol should be {}",
                    header.api_key,
                    security_protocol(peer.socket)
                );
                let response = handlers::sasl::reject_unauthenticated(&header, body);
                Err(AuthFailure::rejected(response, "no_login", reason))
            }
            _ => Err(AuthFailure::without_response(not_authenticated(
                "the client sent ApiVersions twice before it authenticated".to_owned(),
            ))),
        }
    }

    /// Responds to ApiVersions exactly as for an authenticated client.
    fn handle_api_versions(
        &mut self,
        peer: &UnauthenticatedPeer<'_>,
        header: &RequestHeader,
        body: Reader,
    ) -> Result<Response, AuthFailure> {
        let HandlerState::Completed(result) =
            handlers::start(peer.node, peer.client, header, body, QuotaMeter::default())
        else {
            return Err(AuthFailure::without_response(AuthFailureReason::Disconnected));
        };
        let response = require_response(result)?;
        let is_refusal = response.errors().iter().any(|(code, _)| code.is_error());
        if !is_refusal {
            self.state.on_api_versions_sent();
        }
        Ok(response)
    }

    fn enabled_mechanisms(&self) -> Vec<&'static str> {
        let mechanisms = &self.server.settings().mechanisms;
        mechanisms.iter().map(|mechanism| mechanism.name()).collect()
    }

    fn handshake_response(&self, header: &RequestHeader, error_code: ErrorCode) -> HandlerResult {
        let message = SaslHandshakeResponse {
            error_code,
            mechanisms: self.enabled_mechanisms().into_iter().map(str::to_owned).collect(),
        };
        respond(header, header.api_version, &message)
    }

    fn evaluate_token(
        &mut self,
        unauthenticated: &UnauthenticatedPeer<'_>,
        header: Option<&RequestHeader>,
        token: &[u8],
    ) -> Result<(Response, Option<ClientSession>), AuthFailure> {
        let exchange = self.exchange.as_mut();
        let exchange = exchange.expect("the handshake must select a mechanism before a token is evaluated");
        let (mechanism, clock) = (exchange.mechanism(), &unauthenticated.node.clock);
        match exchange.evaluate_response(token, clock.wall()) {
            sasl::SaslStep::Challenge(challenge) => {
                Ok((authenticate_response(header, challenge, None)?, None))
            }
            sasl::SaslStep::Authenticated(
                last,
                AuthenticatedUser {
                    principal,
                    expires_at,
                },
            ) => {
                self.check_same_principal(header, &principal)?;
                let token = expires_at.map(|expires_at| time_until(expires_at.0, clock.wall().0));
                let configured = self.server.settings().session_lifetimes.get(&mechanism);
                let lasts = session_lifetime(token, configured.copied());
                let sasl_session = SaslSession {
                    mechanism,
                    expires_at: lasts.map(|lasts| unauthenticated.node.now().after(lasts)),
                    last_reauth_at: self.previous.as_ref().map(|_| self.started_at),
                };
                let peer = Peer {
                    principal,
                    node: None,
                };
                let session = ClientSession::authenticated(peer, sasl_session);
                Ok((authenticate_response(header, last, lasts)?, Some(session)))
            }
            sasl::SaslStep::Rejected(refusal) => {
                let reason = format_refusal(&refusal, mechanism);
                Err(authentication_failed(header, refusal.client_message, reason))
            }
        }
    }

    /// Reports the mechanism's pending rejection as the reason, because some clients disconnect or send another request
    /// after their token is rejected.
    fn with_mechanism_reason(&self, failure: AuthFailure) -> AuthFailure {
        let exchange = self.exchange.as_ref();
        let refusal = exchange.and_then(|exchange| Some((exchange.pending_refusal()?, exchange.mechanism())));
        match refusal {
            Some((refusal, mechanism)) => AuthFailure {
                reason: AuthFailureReason::Rejected("login", format_refusal(refusal, mechanism)),
                ..failure
            },
            None => failure,
        }
    }

    /// Checks that re-authentication keeps the connection's principal.
    fn check_same_principal(
        &self,
        header: Option<&RequestHeader>,
        principal: &Principal,
    ) -> Result<(), AuthFailure> {
        match &self.previous {
            Some((_, peer)) if peer.principal != *principal => {
                let before = &peer.principal;
                let message = format!(
                    "re-authentication cannot change the connection's principal from {before} to \
                 {principal}"
                );
                Err(authentication_failed(header, message.clone(), message))
            }
            _ => Ok(()),
        }
    }
}

/// Formats a rejection for the broker log.
fn format_refusal(refusal: &Refusal, mechanism: SaslMechanism) -> String {
    let user = refusal.user.as_deref();
    let prefix = user.map_or_else(String::new, |user| format!("{}: ", truncate_name(user)));
    format!("{prefix}{} ({})", refusal.reason, mechanism.name())
}

/// Returns the `security.protocol` that a client without SASL should have used.
fn security_protocol(socket: &Socket) -> &'static str {
    match socket {
        Socket::Plain(_) => "SASL_PLAINTEXT",
        Socket::Tls(_) => "SASL_SSL",
    }
}

fn time_until(end_ms: i64, now_ms: i64) -> Duration {
    Duration::from_millis(u64::try_from(end_ms.saturating_sub(now_ms)).unwrap_or(0))
}

/// Builds the response to an accepted token.
fn authenticate_response(
    header: Option<&RequestHeader>,
    token: Vec<u8>,
    session_lifetime: Option<Duration>,
) -> Result<Response, AuthFailure> {
    let Some(header) = header else {
        return Ok(Response::raw_token(&token));
    };
    let session_lifetime = session_lifetime.map_or(0, |session_lifetime| {
        i64::try_from(session_lifetime.as_millis()).unwrap_or(i64::MAX)
    });
    let response = SaslAuthenticateResponse {
        error_message: None,
        auth_bytes: token.into(),
        session_lifetime_ms: session_lifetime,
        ..Default::default()
    };
    require_response(respond(header, header.api_version, &response))
}

/// Returns the connection context of a client that has not authenticated yet.
pub fn anonymous_client(listener: &Arc<str>, host: IpAddr) -> ConnectionContext {
    ConnectionContext {
        listener: Arc::clone(listener),
        host,
        session: Arc::new(ClientSession::new(Peer::anonymous())),
        authorization_cache: Arc::default(),
        pipelined_errors: Arc::default(),
    }
}
