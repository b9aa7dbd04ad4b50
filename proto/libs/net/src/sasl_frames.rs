//! SASL authentication between nodes, before gRPC starts. It uses Millrace's own framing: a four-byte length, then the
//! payload.
//!
//! The client sends a mechanism name and then a token. The server responds to each token with a status byte and a
//! payload.
//!
//! This module must not know any mechanism, or the protocol that follows.

use std::fmt;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use host::{Clock as _, OsClock, WallMs};
use metadata::principal::Principal;
use sasl::{AuthenticatedUser, Refusal, SaslClient, SaslServer, SaslStep, ServerExchange};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};

/// The status byte that starts a response.
const STATUS_CONTINUE: u8 = 0;
const STATUS_OK: u8 = 1;
const STATUS_FAILED: u8 = 2;

/// Upper bounds for the length of a mechanism name and of a response.
const MAX_MECHANISM_BYTES: u32 = 64;
const MAX_RESPONSE_BYTES: u32 = 64 * 1024;
/// The first bytes of a gRPC client that skips SASL.
const HTTP2_PREFACE: u32 = u32::from_be_bytes(*b"PRI ");

/// The peer's listener does not seem to use SASL.
#[derive(Debug)]
struct NoSaslResponse;

impl std::fmt::Display for NoSaslResponse {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(
            "the peer did not respond to SASL authentication; check that its listener uses \
             SASL (listener.security.protocol.map)",
        )
    }
}

impl std::error::Error for NoSaslResponse {}

/// The reason why SASL authentication of a peer failed.
#[derive(Debug)]
pub enum SaslAuthError {
    /// The peer started gRPC without SASL.
    NotAttempted,
    /// The peer chose a mechanism that is not enabled. It was sent the error.
    UnsupportedMechanism(String),
    /// The peer's credentials were rejected. It was sent the error.
    Rejected(String),
    /// The peer authenticated, but is not a node. It was sent the error.
    UnknownNode(String),
    /// The connection failed.
    Io(io::Error),
}

impl SaslAuthError {
    /// Returns the reason as a metric label value.
    pub(crate) fn kind(&self) -> &'static str {
        match self {
            SaslAuthError::NotAttempted => "no_login",
            SaslAuthError::UnsupportedMechanism(_) => "mechanism",
            SaslAuthError::Rejected(_) => "login",
            SaslAuthError::UnknownNode(_) => "no_node",
            SaslAuthError::Io(_) => "handshake",
        }
    }
}

impl fmt::Display for SaslAuthError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SaslAuthError::NotAttempted => f.write_str(
                "the peer did not authenticate, but this listener requires SASL; set \
                 listener.security.protocol.map and sasl.* on the peer to match this node",
            ),
            SaslAuthError::UnsupportedMechanism(reason)
            | SaslAuthError::Rejected(reason)
            | SaslAuthError::UnknownNode(reason) => f.write_str(reason),
            SaslAuthError::Io(error) => error.fmt(f),
        }
    }
}

impl From<io::Error> for SaslAuthError {
    fn from(error: io::Error) -> SaslAuthError {
        SaslAuthError::Io(error)
    }
}

/// A peer that has authenticated with SASL.
#[derive(Debug)]
pub struct AuthenticatedPeer {
    pub principal: Principal,
    /// `None` if the session lasts as long as the connection.
    pub session_lifetime: Option<Duration>,
}

/// Runs the client side of the SASL exchange.
///
/// # Errors
/// `PermissionDenied` with a readable reason if the server rejects the client or fails to prove its own identity.
pub async fn authenticate_client(
    stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
    sasl_client: &SaslClient,
    host: &str,
) -> io::Result<()> {
    let (mut exchange, mut token) = sasl_client.start(host).await.map_err(denied)?;
    let mut output = encode_frame(sasl_client.mechanism().as_bytes());
    loop {
        output.extend(encode_frame(&token));
        stream.write_all(&output).await?;
        stream.flush().await?;
        output.clear();
        let response = read_frame(stream, MAX_RESPONSE_BYTES)
            .await
            .map_err(map_read_error)?;
        let next = match response.split_first() {
            Some((&STATUS_CONTINUE, challenge)) => exchange.evaluate_challenge(challenge).map_err(denied)?,
            Some((&STATUS_OK, last)) => {
                // The final message proves the server's identity.
                return match exchange.evaluate_challenge(last).map_err(denied)? {
                    None => Ok(()),
                    Some(_) => Err(denied("the peer ended the SASL exchange too early")),
                };
            }
            Some((&STATUS_FAILED, reason)) => {
                let reason = String::from_utf8_lossy(reason);
                return Err(denied(format!(
                    "the peer rejected SASL authentication: {}",
                    reason.escape_debug()
                )));
            }
            _ => return Err(denied("the peer sent an unknown SASL response")),
        };
        token = next.ok_or_else(|| denied("the peer did not end the SASL exchange when expected"))?;
    }
}

/// Runs the client side of the SASL exchange with a listener that may not use SASL. Returns false if it does not, and
/// the stream is then unusable.
///
/// # Errors
/// `PermissionDenied` with a readable reason if the server rejects the client or fails to prove its own identity.
pub async fn try_authenticate_client(
    stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
    sasl_client: &SaslClient,
    host: &str,
) -> io::Result<bool> {
    match authenticate_client(stream, sasl_client, host).await {
        Ok(()) => Ok(true),
        Err(error) if error.get_ref().is_some_and(|cause| cause.is::<NoSaslResponse>()) => Ok(false),
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied => Err(error),
        Err(_) => Ok(false),
    }
}

/// A gRPC server without SASL sends something else, or closes the connection.
fn map_read_error(error: io::Error) -> io::Error {
    if error.kind() == io::ErrorKind::UnexpectedEof || oversized_length(&error).is_some() {
        denied(NoSaslResponse)
    } else {
        error
    }
}

/// Runs the server side of the SASL exchange; `authorize` decides whether the principal may connect. A failure is sent
/// after the configured delay.
///
/// # Errors
/// [`SaslAuthError`].
pub async fn authenticate_server(
    stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
    server: &Arc<SaslServer>,
    authorize: impl FnOnce(&Principal) -> Result<(), String>,
) -> Result<AuthenticatedPeer, SaslAuthError> {
    let name = match read_frame(stream, MAX_MECHANISM_BYTES).await {
        Err(error) if oversized_length(&error) == Some(HTTP2_PREFACE) => {
            return Err(SaslAuthError::NotAttempted);
        }
        name => String::from_utf8_lossy(&name?).into_owned(),
    };
    let (message, reason) = match server.start(&name) {
        None => {
            let reason = unsupported_mechanism_message(&name, server);
            (reason.clone(), SaslAuthError::UnsupportedMechanism(reason))
        }
        Some(exchange) => match run_exchange(stream, server, exchange).await? {
            Err(refusal) => {
                let reason = failure_log_message(&refusal);
                (refusal.client_message, SaslAuthError::Rejected(reason))
            }
            Ok((last, authenticated)) => match authorize(&authenticated.principal) {
                Err(reason) => (reason.clone(), SaslAuthError::UnknownNode(reason)),
                Ok(()) => {
                    write_response(stream, STATUS_OK, &last).await?;
                    return Ok(authenticated);
                }
            },
        },
    };
    tokio::time::sleep(server.settings().failure_delay).await;
    // The peer may have disconnected.
    let _ = write_response(stream, STATUS_FAILED, message.as_bytes()).await;
    Err(reason)
}

fn unsupported_mechanism_message(name: &str, server: &SaslServer) -> String {
    let enabled = server.settings().mechanisms.iter().map(|item| item.name());
    let enabled = enabled.collect::<Vec<_>>().join(", ");
    let name = name.escape_debug();
    format!(
        "SASL mechanism {name} is not enabled on this listener, which accepts {enabled} \
     (sasl.enabled.mechanisms)"
    )
}

fn failure_log_message(refusal: &Refusal) -> String {
    let reason = &refusal.reason;
    match &refusal.user {
        Some(user) => format!("authentication of user {} failed: {reason}", user.escape_debug()),
        None => format!("authentication failed: {reason}"),
    }
}

/// Processes all tokens, and returns the final server message with the authenticated peer.
async fn run_exchange(
    stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
    server: &SaslServer,
    mut exchange: ServerExchange,
) -> io::Result<Result<(Vec<u8>, AuthenticatedPeer), Refusal>> {
    let clock = OsClock::new();
    let configured = server
        .settings()
        .session_lifetimes
        .get(&exchange.mechanism())
        .copied();
    loop {
        let token = read_frame(stream, server.settings().receive_bytes_max).await?;
        match exchange.evaluate_response(&token, clock.wall()) {
            SaslStep::Challenge(challenge) => write_response(stream, STATUS_CONTINUE, &challenge).await?,
            SaslStep::Authenticated(
                last,
                AuthenticatedUser {
                    principal,
                    expires_at,
                    ..
                },
            ) => {
                let remaining = |expires_at: WallMs| {
                    u64::try_from(expires_at.0.saturating_sub(clock.wall().0)).unwrap_or(0)
                };
                let remaining = expires_at.map(|expires_at| Duration::from_millis(remaining(expires_at)));
                let session_lifetime = remaining.into_iter().chain(configured).min();
                return Ok(Ok((
                    last,
                    AuthenticatedPeer {
                        principal,
                        session_lifetime,
                    },
                )));
            }
            SaslStep::Rejected(refusal) => return Ok(Err(refusal)),
        }
    }
}

async fn write_response(
    stream: &mut (impl AsyncWrite + Unpin),
    status: u8,
    payload: &[u8],
) -> io::Result<()> {
    stream
        .write_all(&encode_frame(&[&[status][..], payload].concat()))
        .await?;
    stream.flush().await
}

fn encode_frame(payload: &[u8]) -> Vec<u8> {
    let length = u32::try_from(payload.len()).expect(
        "the token length must fit in a u32, because a token is bounded by the size of a received \
         message or a file",
    );
    [&length.to_be_bytes()[..], payload].concat()
}

/// Reads the next frame. Memory grows with the bytes that arrive, not with the declared length.
async fn read_frame(stream: &mut (impl AsyncRead + Unpin), max_bytes: u32) -> io::Result<Vec<u8>> {
    let length = stream.read_u32().await?;
    if length > max_bytes {
        return Err(io::Error::new(io::ErrorKind::InvalidData, FrameTooLong(length)));
    }
    let mut payload = Vec::new();
    stream.take(length.into()).read_to_end(&mut payload).await?;
    if payload.len() == length as usize {
        Ok(payload)
    } else {
        Err(io::ErrorKind::UnexpectedEof.into())
    }
}

#[derive(Debug)]
struct FrameTooLong(u32);

impl fmt::Display for FrameTooLong {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "a SASL message of {} bytes exceeds the size limit", self.0)
    }
}

impl std::error::Error for FrameTooLong {}

/// Returns the declared length if the error is an oversized frame.
fn oversized_length(error: &io::Error) -> Option<u32> {
    let inner = error.get_ref()?.downcast_ref::<FrameTooLong>()?;
    Some(inner.0)
}

fn denied(error: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> io::Error {
    io::Error::new(io::ErrorKind::PermissionDenied, error)
}
