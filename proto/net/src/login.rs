//! Nodes that log in by SASL before the first word of gRPC, in frames of our own: four bytes of length, then what they count.
//!
//! Whoever dials sends the name of a mechanism and then a token; whoever was dialled answers each token with a byte that says how
//! it stands, and what belongs to it. Must not: know a mechanism, or what comes after.

use std::fmt;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use host::{Clock as _, OsClock, WallMs};
use metadata::principal::Principal;
use sasl::{AuthenticatedUser, Refusal, SaslClient, SaslServer, SaslStep, ServerExchange};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};

/// What begins an answer.
const GO_ON: u8 = 0;
const IS_IN: u8 = 1;
const REFUSED: u8 = 2;

/// No mechanism has a name as long as this, and no answer is as long as that.
const NAME_BYTES_MAX: u32 = 64;
const ANSWER_BYTES_MAX: u32 = 64 * 1024;
/// With this, gRPC begins where nobody logs in.
const HTTP2: u32 = u32::from_be_bytes(*b"PRI ");

/// Why somebody who should log in does not come in.
#[derive(Debug)]
pub enum NotLoggedIn {
    /// He speaks gRPC at once.
    NotTried,
    /// He wants to log in by a mechanism that is not enabled, and has been told so.
    Mechanism(String),
    /// He was refused, and has been told so.
    Refused(String),
    /// He logged in, may not come in, and has been told so.
    Stranger(String),
    /// The connection failed.
    Failed(io::Error),
}

impl NotLoggedIn {
    /// The reason in a word, for whoever counts.
    pub(crate) fn kind(&self) -> &'static str {
        match self {
            NotLoggedIn::NotTried => "no_login",
            NotLoggedIn::Mechanism(_) => "mechanism",
            NotLoggedIn::Refused(_) => "login",
            NotLoggedIn::Stranger(_) => "no_node",
            NotLoggedIn::Failed(_) => "handshake",
        }
    }
}

impl fmt::Display for NotLoggedIn {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            NotLoggedIn::NotTried => f.write_str(
                "it does not log in, and this listener speaks SASL; set listener.security.protocol.map and sasl.* there as here",
            ),
            NotLoggedIn::Mechanism(why) | NotLoggedIn::Refused(why) | NotLoggedIn::Stranger(why) => {
                f.write_str(why)
            }
            NotLoggedIn::Failed(error) => error.fmt(f),
        }
    }
}

impl From<io::Error> for NotLoggedIn {
    fn from(error: io::Error) -> NotLoggedIn {
        NotLoggedIn::Failed(error)
    }
}

/// Somebody who has logged in.
#[derive(Debug)]
pub struct Entered {
    /// Who he is.
    pub principal: Principal,
    /// For how long, if not for as long as the connection.
    pub lasts: Option<Duration>,
}

/// Logs in at whoever was dialled.
///
/// # Errors
/// `PermissionDenied` with the reason in words when he refuses, or is not who he should be.
pub async fn log_in(
    stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
    login: &SaslClient,
) -> io::Result<()> {
    let (mut exchange, mut token) = login.start().await.map_err(denied)?;
    let mut said = frame(login.mechanism().as_bytes());
    loop {
        said.extend(frame(&token));
        stream.write_all(&said).await?;
        stream.flush().await?;
        said.clear();
        let answer = read(stream, ANSWER_BYTES_MAX).await.map_err(no_answer)?;
        let next = match answer.split_first() {
            Some((&GO_ON, challenge)) => exchange.evaluate_challenge(challenge).map_err(denied)?,
            Some((&IS_IN, last)) => {
                // Only now is it known that he is who he should be.
                return match exchange.evaluate_challenge(last).map_err(denied)? {
                    None => Ok(()),
                    Some(_) => Err(denied("the other end ended the login too early")),
                };
            }
            Some((&REFUSED, why)) => {
                let why = String::from_utf8_lossy(why);
                return Err(denied(format!(
                    "the other end refuses the login: {}",
                    why.escape_debug()
                )));
            }
            _ => return Err(denied("the other end answers a login in a way that is not known")),
        };
        token = next.ok_or_else(|| denied("the other end does not end the login"))?;
    }
}

/// A server of gRPC that knows of no logins says something else, or hangs up.
fn no_answer(error: io::Error) -> io::Error {
    match error.kind() == io::ErrorKind::UnexpectedEof || too_long(&error).is_some() {
        true => denied(
            "the other end does not answer a login; does its listener speak SASL (listener.security.protocol.map)?",
        ),
        false => error,
    }
}

/// Has somebody log in who has dialled; `judge` says whether he may come in. Whoever is refused is told so, late.
///
/// # Errors
/// [`NotLoggedIn`].
pub async fn let_in(
    stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
    server: &Arc<SaslServer>,
    judge: impl FnOnce(&Principal) -> Result<(), String>,
) -> Result<Entered, NotLoggedIn> {
    let name = match read(stream, NAME_BYTES_MAX).await {
        Err(error) if too_long(&error) == Some(HTTP2) => return Err(NotLoggedIn::NotTried),
        name => String::from_utf8_lossy(&name?).into_owned(),
    };
    let (told, why) = match server.start(&name) {
        None => {
            let why = not_enabled(&name, server);
            (why.clone(), NotLoggedIn::Mechanism(why))
        }
        Some(exchange) => match judged(stream, server, exchange).await? {
            Err(refusal) => {
                let why = for_the_operator(&refusal);
                (refusal.client_message, NotLoggedIn::Refused(why))
            }
            Ok((last, entered)) => match judge(&entered.principal) {
                Err(why) => (why.clone(), NotLoggedIn::Stranger(why)),
                Ok(()) => {
                    answer(stream, IS_IN, &last).await?;
                    return Ok(entered);
                }
            },
        },
    };
    tokio::time::sleep(server.settings().failure_delay).await;
    // He may have gone.
    let _ = answer(stream, REFUSED, told.as_bytes()).await;
    Err(why)
}

fn not_enabled(name: &str, server: &SaslServer) -> String {
    let enabled = server.settings().mechanisms.iter().map(|one| one.name());
    let enabled = enabled.collect::<Vec<_>>().join(", ");
    let name = name.escape_debug();
    format!("{name} is not among the mechanisms of this listener, {enabled} (sasl.enabled.mechanisms)")
}

fn for_the_operator(refusal: &Refusal) -> String {
    let why = &refusal.reason;
    match &refusal.user {
        Some(user) => format!("the login of {} failed: {why}", user.escape_debug()),
        None => format!("the login failed: {why}"),
    }
}

/// Hears all tokens; gives who he is, with the last word to him.
async fn judged(
    stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
    server: &SaslServer,
    mut exchange: ServerExchange,
) -> io::Result<Result<(Vec<u8>, Entered), Refusal>> {
    let clock = OsClock::new();
    let configured = server
        .settings()
        .session_lifetimes
        .get(&exchange.mechanism())
        .copied();
    loop {
        let token = read(stream, server.settings().receive_bytes_max).await?;
        match exchange.evaluate_response(&token, clock.wall()) {
            SaslStep::Challenge(challenge) => answer(stream, GO_ON, &challenge).await?,
            SaslStep::Authenticated(
                last,
                AuthenticatedUser {
                    principal,
                    expires_at: ends,
                },
            ) => {
                let left = |ends: WallMs| u64::try_from(ends.0.saturating_sub(clock.wall().0)).unwrap_or(0);
                let left = ends.map(|ends| Duration::from_millis(left(ends)));
                let lasts = left.into_iter().chain(configured).min();
                return Ok(Ok((last, Entered { principal, lasts })));
            }
            SaslStep::Rejected(refusal) => return Ok(Err(refusal)),
        }
    }
}

async fn answer(stream: &mut (impl AsyncWrite + Unpin), standing: u8, with: &[u8]) -> io::Result<()> {
    stream
        .write_all(&frame(&[&[standing][..], with].concat()))
        .await?;
    stream.flush().await
}

fn frame(content: &[u8]) -> Vec<u8> {
    let length =
        u32::try_from(content.len()).expect("a token is no longer than what came in, or what a file holds");
    [&length.to_be_bytes()[..], content].concat()
}

/// The next frame. What it says of its length is believed only as far as bytes come.
async fn read(stream: &mut (impl AsyncRead + Unpin), bytes_max: u32) -> io::Result<Vec<u8>> {
    let length = stream.read_u32().await?;
    if bytes_max < length {
        return Err(io::Error::new(io::ErrorKind::InvalidData, TooLong(length)));
    }
    let mut content = Vec::new();
    stream.take(length.into()).read_to_end(&mut content).await?;
    match content.len() == length as usize {
        true => Ok(content),
        false => Err(io::ErrorKind::UnexpectedEof.into()),
    }
}

#[derive(Debug)]
struct TooLong(u32);

impl fmt::Display for TooLong {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "a message of a login would have {} bytes, which is too much",
            self.0
        )
    }
}

impl std::error::Error for TooLong {}

/// The length that a frame would have had.
fn too_long(error: &io::Error) -> Option<u32> {
    let inner = error.get_ref()?.downcast_ref::<TooLong>()?;
    Some(inner.0)
}

fn denied(error: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> io::Error {
    io::Error::new(io::ErrorKind::PermissionDenied, error)
}
