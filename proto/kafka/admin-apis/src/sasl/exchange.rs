//! One SASL exchange: passes frames through `SaslServerState` and the mechanism, and sends the responses.
//!
//! This module must not decide which frame is valid when, or inspect a token.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use config::SaslMechanism;
use host::Clock;
use ids::Moment;
use metadata::principal::Principal;
use sasl::{AuthenticatedUser, Refusal, SaslServer, ServerExchange};
use wire::messages::{SaslAuthenticateResponse, SaslHandshakeResponse};
use wire::{Encoded, ErrorCode, Reader, RequestHeader};

use super::failure::{
    AuthFailure, AuthFailureReason, authentication_failed, not_authenticated, require_response, truncate_name,
};
use super::frame::{FramePayload, SaslFrame, parse_frame, parse_request};
use super::state::{SaslAction, SaslServerState, SaslSession, session_lifetime};
use super::unauthenticated::reject_unauthenticated;
use crate::response::encode;

/// The connection of a client that is authenticating or re-authenticating.
pub trait SaslTransport {
    /// Reads the next frame, without its length prefix.
    fn read_frame(&mut self) -> impl Future<Output = io::Result<Result<Bytes, AuthFailureReason>>> + Send;

    /// Sends a frame.
    fn send(&mut self, response: Encoded) -> impl Future<Output = io::Result<()>> + Send;

    /// Responds to ApiVersions exactly as for an authenticated client.
    fn api_versions(&self, header: &RequestHeader, body: Reader) -> Option<Encoded>;

    /// Returns true if the connection uses TLS.
    fn is_tls(&self) -> bool;

    /// Checks that an authenticated principal may use the listener.
    ///
    /// # Errors
    /// The reason, which is sent to the client.
    fn admit(&self, _principal: &Principal) -> Result<(), String> {
        Ok(())
    }
}

/// The result of a successful exchange.
#[derive(Clone)]
pub struct Authenticated {
    pub principal: Principal,
    pub session: SaslSession,
    /// The ID of the client's delegation token, if it has used one.
    pub token_id: Option<String>,
    /// The full name in the client's Kerberos ticket.
    pub kerberos_principal: Option<String>,
}

impl Authenticated {
    /// Returns the audit event of this authentication.
    pub fn audit_event(&self, service: &str, host: std::net::IpAddr) -> audit::Event {
        let token = self
            .token_id
            .as_ref()
            .map(|id| format!("with delegation token {id}"));
        let ticket = self
            .kerberos_principal
            .as_ref()
            .map(|name| format!("as Kerberos principal {name}"));
        audit::Event::authenticated(service, host, &self.principal, self.session.mechanism.name())
            .with_detail(&token.or(ticket).unwrap_or_default())
    }
}

/// A SASL exchange in progress.
#[doc(alias = "SaslServerAuthenticator")]
pub struct SaslExchange<'a> {
    server: &'a Arc<SaslServer>,
    clock: &'a dyn Clock,
    state: SaslServerState,
    exchange: Option<ServerExchange>,
    /// The current session and principal, if this is a re-authentication.
    previous: Option<Authenticated>,
    started_at: Moment,
}

impl<'a> SaslExchange<'a> {
    /// Starts an exchange. It is a re-authentication if there is a `previous` one.
    pub fn new(
        server: &'a Arc<SaslServer>,
        clock: &'a dyn Clock,
        previous: Option<Authenticated>,
    ) -> SaslExchange<'a> {
        SaslExchange {
            server,
            clock,
            state: previous
                .as_ref()
                .map_or_else(SaslServerState::initial, |previous| {
                    SaslServerState::for_reauthentication(previous.session.mechanism)
                }),
            exchange: None,
            previous,
            started_at: clock.now(),
        }
    }

    /// Runs until the client is authenticated or rejected. `first` is a request that was already read.
    ///
    /// # Errors
    /// Socket errors.
    pub async fn run(
        mut self,
        peer: &mut impl SaslTransport,
        mut first: Option<(RequestHeader, Reader)>,
    ) -> io::Result<Result<Authenticated, AuthFailure>> {
        loop {
            let frame = match first.take() {
                Some((header, body)) => parse_request(self.server, header, body),
                None => peer
                    .read_frame()
                    .await?
                    .and_then(|frame| parse_frame(self.server, self.state.framing(), frame)),
            };
            let frame = frame.map_err(AuthFailure::without_response);
            let (response, authenticated) = match frame.and_then(|frame| self.handle_frame(peer, frame)) {
                Ok(result) => result,
                Err(failure) => return Ok(Err(self.with_mechanism_reason(failure))),
            };
            peer.send(response).await?;
            if let Some(authenticated) = authenticated {
                return Ok(Ok(authenticated));
            }
        }
    }

    /// Returns the response, and the new session if the response completes the authentication.
    fn handle_frame(
        &mut self,
        peer: &impl SaslTransport,
        frame: SaslFrame,
    ) -> Result<(Encoded, Option<Authenticated>), AuthFailure> {
        let step = self.state.on_frame(frame.kind);
        let SaslFrame {
            header,
            body,
            payload,
            ..
        } = frame;
        match (step, header, payload) {
            (SaslAction::SendApiVersions, Some(header), _) => {
                let response = require_response(peer.api_versions(&header, body))?;
                if !response.errors().iter().any(|(code, _)| code.is_error()) {
                    self.state.on_api_versions_sent();
                }
                Ok((response, None))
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
                    if peer.is_tls() {
                        "SASL_SSL"
                    } else {
                        "SASL_PLAINTEXT"
                    }
                );
                let response = reject_unauthenticated(&header, body);
                Err(AuthFailure::rejected(response, "no_login", reason))
            }
            _ => Err(AuthFailure::without_response(not_authenticated(
                "the client sent ApiVersions twice before it authenticated".to_owned(),
            ))),
        }
    }

    fn enabled_mechanisms(&self) -> Vec<&'static str> {
        let mechanisms = &self.server.settings().mechanisms;
        mechanisms.iter().map(|mechanism| mechanism.name()).collect()
    }

    fn handshake_response(&self, header: &RequestHeader, error_code: ErrorCode) -> Option<Encoded> {
        let message = SaslHandshakeResponse {
            error_code,
            mechanisms: self.enabled_mechanisms().into_iter().map(str::to_owned).collect(),
        };
        encode(header, header.api_version, &message)
    }

    fn evaluate_token(
        &mut self,
        peer: &impl SaslTransport,
        header: Option<&RequestHeader>,
        token: &[u8],
    ) -> Result<(Encoded, Option<Authenticated>), AuthFailure> {
        let exchange = self.exchange.as_mut();
        let exchange = exchange.expect("the handshake must select a mechanism before a token is evaluated");
        let mechanism = exchange.mechanism();
        let clock = self.clock;
        match exchange.evaluate_response(token, clock.wall()) {
            sasl::SaslStep::Challenge(challenge) => {
                Ok((authenticate_response(header, challenge, None)?, None))
            }
            sasl::SaslStep::Authenticated(
                last,
                AuthenticatedUser {
                    principal,
                    expires_at,
                    token_id,
                    kerberos_principal,
                },
            ) => {
                self.check_same_principal(header, &principal)?;
                peer.admit(&principal)
                    .map_err(|reason| authentication_failed(header, reason.clone(), reason))?;
                let token = expires_at.map(|expires_at| time_until(expires_at.0, clock.wall().0));
                let configured = self.server.settings().session_lifetimes.get(&mechanism);
                let lasts = session_lifetime(token, configured.copied());
                let sasl_session = SaslSession {
                    mechanism,
                    expires_at: lasts.map(|lasts| clock.now().after(lasts)),
                    last_reauth_at: self.previous.as_ref().map(|_| self.started_at),
                };
                let session = Authenticated {
                    principal,
                    session: sasl_session,
                    token_id,
                    kerberos_principal,
                };
                Ok((authenticate_response(header, last, lasts)?, Some(session)))
            }
            sasl::SaslStep::Rejected(refusal) => {
                let reason = format_refusal(&refusal, mechanism);
                Err(AuthFailure {
                    user: refusal.user,
                    ..authentication_failed(header, refusal.client_message, reason)
                })
            }
        }
    }

    /// Reports the mechanism's pending rejection as the reason, because some clients disconnect or send another request
    /// after their token is rejected.
    fn with_mechanism_reason(&self, mut failure: AuthFailure) -> AuthFailure {
        let exchange = self.exchange.as_ref();
        failure.mechanism = exchange.map_or("", |exchange| exchange.mechanism().name());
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
            Some(peer) if peer.principal != *principal => {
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

/// Formats a rejection for the node's log.
fn format_refusal(refusal: &Refusal, mechanism: SaslMechanism) -> String {
    let user = refusal.user.as_deref();
    let prefix = user.map_or_else(String::new, |user| format!("{}: ", truncate_name(user)));
    format!("{prefix}{} ({})", refusal.reason, mechanism.name())
}

fn time_until(end_ms: i64, now_ms: i64) -> Duration {
    Duration::from_millis(u64::try_from(end_ms.saturating_sub(now_ms)).unwrap_or(0))
}

/// Builds the response to an accepted token.
fn authenticate_response(
    header: Option<&RequestHeader>,
    token: Vec<u8>,
    session_lifetime: Option<Duration>,
) -> Result<Encoded, AuthFailure> {
    let Some(header) = header else {
        return require_response(wire::frame::raw_token(&token.into()).ok());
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
    require_response(encode(header, header.api_version, &response))
}
