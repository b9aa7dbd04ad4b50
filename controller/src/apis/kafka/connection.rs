//! One connection of a Kafka client: SASL authentication, then one request at a time.

use std::io;
use std::sync::Arc;

use audit::Event;
use bytes::Bytes;
use metadata::principal::Principal;
use metadata::security::Authorizer;
use net::{InboundConnection, NodeAuthenticator, Stream};
use server::forwarding::MESSAGE_BYTES_MAX;
use server::sasl::{
    AuthFailure, AuthFailureReason, Authenticated, SaslExchange, SaslSession, SaslTransport, SessionDecision,
};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::sync::Semaphore;
use tokio::time::timeout;
use wire::{ApiKey, Encoded, Reader, RequestHeader, frame};

use super::context::{KafkaSettings, RequestContext};
use super::dispatch;
use crate::apis::context::{AUDIT_SERVICE, ServiceContext};

/// The maximum number of authenticated Kafka clients per listener, so that tools cannot take the file descriptors and
/// the memory that the quorum needs.
pub const CONNECTIONS_MAX: usize = 128;

/// The reason why the controller closed a connection.
pub struct Rejection {
    /// The metric label.
    pub kind: &'static str,
    pub detail: String,
}

/// The end of a connection.
enum Closed {
    /// The operator need not know: the client disconnected, for example, or was idle.
    Quietly,
    Rejected(Rejection),
}

impl From<io::Error> for Closed {
    fn from(_: io::Error) -> Closed {
        Closed::Quietly
    }
}

fn rejected(kind: &'static str, detail: String) -> Closed {
    Closed::Rejected(Rejection { kind, detail })
}

/// Serves a client until its connection ends. Returns the reason if the client was rejected.
pub async fn serve(
    stream: InboundConnection,
    authenticator: &NodeAuthenticator,
    permits: &Semaphore,
    services: &Arc<ServiceContext>,
    settings: &Arc<KafkaSettings>,
) -> Option<Rejection> {
    let principal = stream
        .caller
        .peer
        .as_ref()
        .map_or_else(Principal::anonymous, |peer| peer.principal.clone());
    let mut connection = Connection {
        stream,
        authenticator,
        services,
        settings,
        principal,
        session: None,
    };
    match connection.run(permits).await {
        Err(Closed::Rejected(rejection)) => Some(rejection),
        Ok(()) | Err(Closed::Quietly) => None,
    }
}

struct Connection<'a> {
    stream: InboundConnection,
    authenticator: &'a NodeAuthenticator,
    services: &'a Arc<ServiceContext>,
    settings: &'a Arc<KafkaSettings>,
    principal: Principal,
    session: Option<SaslSession>,
}

impl Connection<'_> {
    async fn run(&mut self, permits: &Semaphore) -> Result<(), Closed> {
        self.authenticate(None).await?;
        let _permit = permits.try_acquire().map_err(|_| {
            rejected(
                "limit",
                format!("the listener already serves {CONNECTIONS_MAX} Kafka clients"),
            )
        })?;
        loop {
            let frame = self.read(MESSAGE_BYTES_MAX).await?;
            let mut body = Reader::new(frame.map_err(|error| rejected("request", error.to_string()))?);
            let header = RequestHeader::decode(&mut body)
                .map_err(|error| rejected("request", format!("invalid request header: {error}")))?;
            let is_handshake = header.api_key == ApiKey::SaslHandshake;
            let now = self.services.clock.now();
            match self
                .session
                .map(|session| session.check_request(is_handshake, now))
            {
                Some(SessionDecision::Expired) => return Ok(()),
                Some(SessionDecision::Reauthenticate) => self.authenticate(Some((header, body))).await?,
                Some(SessionDecision::Serve) | None => self.respond(&header, body).await?,
            }
        }
    }

    async fn respond(&mut self, header: &RequestHeader, body: Reader) -> Result<(), Closed> {
        if header.api_key != ApiKey::ApiVersions && !self.can_authorize() {
            return Err(rejected(
                "request",
                "until this controller has loaded the ACLs, it serves only super.users".to_owned(),
            ));
        }
        let Some(response) = dispatch::start(self.context(header), body) else {
            let api = header.api_key;
            let version = header.api_version;
            let detail = format!(
                "controllers do not serve {api} version {version}; connect to a broker, or use --bootstrap-controller"
            );
            return Err(rejected("request", detail));
        };
        Ok(self.send(response.await.ok_or(Closed::Quietly)?).await?)
    }

    /// Returns false while a starting controller could allow a request because it lacks the ACL that denies it.
    fn can_authorize(&self) -> bool {
        let is_exempt = |authorizer: &Authorizer| authorizer.is_super_user(&self.principal);
        self.settings.authorizer().is_none_or(is_exempt) || self.services.has_current_metadata()
    }

    /// Runs a SASL exchange, if the listener uses SASL.
    async fn authenticate(&mut self, first: Option<(RequestHeader, Reader)>) -> Result<(), Closed> {
        let Some(server) = self.authenticator.sasl_server() else {
            return Ok(());
        };
        let previous = self.session.map(|session| Authenticated {
            principal: self.principal.clone(),
            session,
            token_id: None,
            kerberos_principal: None,
        });
        let host = self.stream.caller.address.ip();
        let exchange = SaslExchange::new(server, self.services.clock.as_ref(), previous);
        let handshakes = self.authenticator.pending_handshakes();
        match handshakes.run(exchange.run(self, first)).await?? {
            Ok(authenticated) => {
                self.services
                    .audit
                    .record(|| authenticated.audit_event(AUDIT_SERVICE, host));
                self.principal = authenticated.principal;
                self.session = Some(authenticated.session);
                Ok(())
            }
            Err(AuthFailure {
                response,
                reason: AuthFailureReason::Rejected(kind, detail),
                user,
                mechanism,
                ..
            }) => {
                self.services
                    .audit
                    .record(|| Event::rejected(AUDIT_SERVICE, host, user.as_deref(), mechanism, &detail));
                // The delay slows down password guessing (S-3). The client may disconnect meanwhile.
                let delayed = async {
                    tokio::time::sleep(server.settings().failure_delay).await;
                    self.send(*response?).await.ok()
                };
                let _ = handshakes.run(delayed).await;
                Err(rejected(kind, detail))
            }
            Err(_) => Err(Closed::Quietly),
        }
    }

    /// Reads the next frame. Memory grows with the bytes that arrive, not with the declared length.
    async fn read(&mut self, bytes_max: usize) -> io::Result<Result<Bytes, frame::BadLength>> {
        let read = async {
            let length = match frame::length(self.stream.read_u32().await?.to_be_bytes(), bytes_max) {
                Ok(length) => length,
                Err(error) => return Ok(Err(error)),
            };
            let mut frame = Vec::new();
            (&mut self.stream)
                .take(length as u64)
                .read_to_end(&mut frame)
                .await?;
            if frame.len() == length {
                Ok(Ok(frame.into()))
            } else {
                Err(io::ErrorKind::UnexpectedEof.into())
            }
        };
        timeout(self.settings.idle_timeout, read).await?
    }

    fn context(&self, header: &RequestHeader) -> RequestContext {
        RequestContext {
            services: Arc::clone(self.services),
            settings: Arc::clone(self.settings),
            image: self.services.published.image(),
            cluster_id: self.services.quorum.peers().cluster_id().unwrap_or_default(),
            principal: self.principal.clone(),
            host: self.stream.caller.address.ip().to_canonical(),
            header: header.clone(),
        }
    }
}

impl SaslTransport for Connection<'_> {
    async fn read_frame(&mut self) -> io::Result<Result<Bytes, AuthFailureReason>> {
        let bytes_max = self
            .authenticator
            .sasl_server()
            .map_or(0, |server| server.settings().receive_bytes_max);
        Ok(match self.read(bytes_max as usize).await {
            Ok(frame) => frame.map_err(|error| server::sasl::not_authenticated(error.to_string())),
            Err(_) => Err(AuthFailureReason::Disconnected),
        })
    }

    async fn send(&mut self, response: Encoded) -> io::Result<()> {
        let write = async {
            self.stream.write_all(&response.into_bytes()).await?;
            self.stream.flush().await
        };
        timeout(self.settings.idle_timeout, write).await?
    }

    fn api_versions(&self, header: &RequestHeader, body: Reader) -> Option<Encoded> {
        dispatch::api_versions(&self.context(header), body)
    }

    fn is_tls(&self) -> bool {
        matches!(self.stream.stream, Stream::Tls(_))
    }

    fn admit(&self, principal: &Principal) -> Result<(), String> {
        if self.authenticator.admits_kafka_client(principal) {
            Ok(())
        } else {
            Err(format!(
                "{principal} is not in super.users, and this controller has no authorizer.class.name to apply ACLs"
            ))
        }
    }
}
