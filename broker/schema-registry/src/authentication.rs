//! Authenticates an HTTP request with the credentials of a SASL listener: a password as `Basic`, or a token as `Bearer`.

use std::net::IpAddr;
use std::sync::Arc;

use audit::Event;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use broker_state::Node;
use host::WallMs;
use hyper::header::HeaderValue;
use ids::MetadataOffset;
use metadata::principal::Principal;
use parking_lot::Mutex;
use sasl::{AuthenticatedUser, SaslServer};
use schema_registry::{ApiError, ErrorKind};
use tokio::sync::Semaphore;

/// The name of the listener in logs and metrics.
pub const LISTENER: &str = "schema.registry.listener";
/// The name of the registry in audit events.
pub const AUDIT_SERVICE: &str = "schema-registry";

/// The passwords that are hashed at once.
static PERMITS: Semaphore = Semaphore::const_new(2);

/// The last credentials that a connection has proved, since hashing a password takes longer than a request. They count until the
/// metadata changes, so a deleted user is rejected at once.
#[derive(Default)]
pub struct ProvedCredentials(Mutex<Option<(HeaderValue, MetadataOffset, AuthenticatedUser)>>);

impl ProvedCredentials {
    /// Returns the principal of an `Authorization` header.
    ///
    /// # Errors
    /// It is missing or wrong.
    pub async fn authenticate(
        &self,
        node: &Node,
        server: &Arc<SaslServer>,
        header: Option<&HeaderValue>,
        host: IpAddr,
    ) -> Result<Principal, ApiError> {
        let header = header.ok_or_else(|| {
            ErrorKind::Unauthenticated.because("send a user and password (Basic) or a token (Bearer)")
        })?;
        let offset = node.published.load().image.next_offset;
        let now = node.clock.wall();
        if let Some((proved, proved_at, user)) = &*self.0.lock()
            && (proved, *proved_at) == (header, offset)
            && user.expires_at.is_none_or(|expires_at| now < expires_at)
        {
            return Ok(user.principal.clone());
        }
        let permit = PERMITS.acquire().await.expect("the semaphore is never closed");
        let text = header.to_str().unwrap_or_default().to_owned();
        let checking = Arc::clone(server);
        let result = task::run_blocking(move || {
            let _permit = permit;
            check(&checking, &text, now)
        });
        match result.await {
            Ok(user) => {
                let previous = self.0.lock().replace((header.clone(), offset, user.clone()));
                if previous.is_none_or(|(proved, ..)| proved != header) {
                    node.audit
                        .record(|| Event::authenticated(AUDIT_SERVICE, host, &user.principal, "HTTP"));
                }
                Ok(user.principal)
            }
            Err(reason) => {
                let user = basic_credentials(header.to_str().unwrap_or_default()).map(|(user, _)| user);
                node.audit
                    .record(|| Event::rejected(AUDIT_SERVICE, host, user.as_deref(), "HTTP", &reason));
                node.metrics
                    .rejected_connections
                    .record(LISTENER, host, "login", &reason);
                task::sleep(server.settings().failure_delay).await;
                Err(ErrorKind::Unauthenticated
                    .because("the credentials are invalid; the broker's log has the reason"))
            }
        }
    }
}

fn check(server: &SaslServer, header: &str, now: WallMs) -> Result<AuthenticatedUser, String> {
    let (scheme, credentials) = header.split_once(' ').unwrap_or_default();
    if scheme.eq_ignore_ascii_case("bearer") {
        return server.check_token(credentials.trim(), now);
    }
    let (user, password) =
        basic_credentials(header).ok_or("the Authorization header is neither Basic nor Bearer")?;
    server.check_password(&user, &password)
}

/// Returns the user and the password of a `Basic` header.
fn basic_credentials(header: &str) -> Option<(String, String)> {
    let (_, encoded) = header
        .split_once(' ')
        .filter(|(scheme, _)| scheme.eq_ignore_ascii_case("basic"))?;
    let text = String::from_utf8(STANDARD.decode(encoded.trim()).ok()?).ok()?;
    let (user, password) = text.split_once(':')?;
    Some((user.to_owned(), password.to_owned()))
}
