//! The HTTP listener of the schema registry. It has the TLS and SASL settings of a client listener.

use std::convert::Infallible;
use std::io::ErrorKind::{ConnectionReset, UnexpectedEof};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use audit::Event;
use bytes::Bytes;
use host::FdHeadroom;
use http_body_util::{BodyExt as _, Full, Limited};
use hyper::body::{Body as _, Incoming};
use hyper::header::{AUTHORIZATION, CONTENT_TYPE, HeaderMap, HeaderValue, ORIGIN, WWW_AUTHENTICATE};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Response, StatusCode};
use hyper_util::rt::{TokioIo, TokioTimer};
use net::{Listener, PendingHandshakes, Stream, TlsAcceptError};
use observe::Acceptor;
use sasl::SaslServer;
use schema_registry::api::Request;
use schema_registry::{ApiError, ErrorKind};
use tls::{Peer, Tls};
use tokio::net::TcpStream;
use tokio::sync::{Semaphore, SemaphorePermit, watch};
use tracing::debug;
use wire::messages::CallSchemaRegistryResponse;

use super::authentication::{AUDIT_SERVICE, LISTENER, ProvedCredentials};
use super::client::SchemaClient;
use super::service::{SchemaRegistry, to_response};

const MEDIA_TYPE: &str = "application/vnd.schemaregistry.v1+json";
/// Leaves room for the escapes in the largest schema.
const BODY_BYTES_MAX: usize = 8 << 20;
/// The memory for the bodies of all requests.
const BODIES_BYTES_MAX: usize = 128 << 20;
/// The limit of a request's line and headers. A forwarded target must fit into a string of Kafka's protocol.
const HEAD_BYTES_MAX: usize = 32_000;
const CONNECTIONS_MAX: usize = 10_000;
/// The time after which an idle connection is closed, and that a body may take.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);

/// The listener.
pub struct HttpListener {
    registry: Arc<SchemaRegistry>,
    tls: Option<Arc<Tls>>,
    sasl: Option<Arc<SaslServer>>,
    handshakes: PendingHandshakes,
    body_memory: Semaphore,
}

/// A client's connection.
struct Connection {
    listener: Arc<HttpListener>,
    /// The principal is that of the certificate, or anonymous.
    client: SchemaClient,
    credentials: ProvedCredentials,
}

impl HttpListener {
    /// Creates a listener with optional TLS and SASL.
    pub fn new(
        registry: Arc<SchemaRegistry>,
        tls: Option<Arc<Tls>>,
        sasl: Option<Arc<SaslServer>>,
    ) -> Arc<HttpListener> {
        Arc::new(HttpListener {
            registry,
            tls,
            sasl,
            handshakes: PendingHandshakes::default(),
            body_memory: Semaphore::new(BODIES_BYTES_MAX),
        })
    }

    /// Accepts connections until `stopping` changes.
    pub async fn accept(self: Arc<Self>, listener: Listener, mut stopping: watch::Receiver<bool>) {
        let mut acceptor = Acceptor::new(LISTENER, listener);
        let places = Arc::new(Semaphore::new(CONNECTIONS_MAX));
        loop {
            let (stream, address, headroom) = tokio::select! {
                biased;
                _ = stopping.changed() => return,
                accepted = acceptor.accept() => accepted,
            };
            let host = address.ip().to_canonical();
            match Arc::clone(&places).try_acquire_owned() {
                _ if !matches!(headroom, FdHeadroom::Available) => acceptor.warn_out_of_fds(),
                Err(_) => self.record_rejection(
                    host,
                    "limit",
                    &format!("the schema registry has {CONNECTIONS_MAX} connections"),
                ),
                Ok(place) => {
                    let serving = Arc::clone(&self).serve_connection(stream, host);
                    task::spawn_isolated(async move {
                        serving.await;
                        drop(place);
                    });
                }
            }
        }
    }

    async fn serve_connection(self: Arc<Self>, stream: TcpStream, host: IpAddr) {
        // Without it, a response only takes longer.
        let _ = stream.set_nodelay(true);
        let Some((stream, peer)) = self.handshake(stream, host).await else {
            return;
        };
        if self.sasl.is_none() && peer != Peer::anonymous() {
            self.registry
                .node
                .audit
                .record(|| Event::authenticated(AUDIT_SERVICE, host, &peer.principal, "TLS"));
        }
        let client = SchemaClient {
            principal: peer.principal,
            host,
        };
        let connection = Arc::new(Connection {
            listener: self,
            client,
            credentials: ProvedCredentials::default(),
        });
        let service = service_fn(move |request| {
            let connection = Arc::clone(&connection);
            async move {
                Ok::<_, Infallible>(to_http(
                    connection
                        .serve(request)
                        .await
                        .unwrap_or_else(|error| to_response(Err(error))),
                ))
            }
        });
        let mut server = http1::Builder::new();
        server
            .timer(TokioTimer::new())
            .header_read_timeout(IDLE_TIMEOUT)
            .max_buf_size(HEAD_BYTES_MAX);
        if let Err(error) = server.serve_connection(TokioIo::new(stream), service).await {
            debug!(%host, %error, "a connection to the schema registry failed");
        }
    }

    async fn handshake(&self, stream: TcpStream, host: IpAddr) -> Option<(Stream, Peer)> {
        let Some(tls) = &self.tls else {
            return Some((Stream::Plain(stream), Peer::anonymous()));
        };
        match self.handshakes.accept_tls(stream, tls).await {
            Ok(accepted) => return Some(accepted),
            // Load balancer probes connect and close without sending anything.
            Err(TlsAcceptError::Failed(error)) if matches!(error.kind(), UnexpectedEof | ConnectionReset) => {
            }
            Err(TlsAcceptError::Failed(error)) => {
                let reason = tls::describe_error(&error);
                self.registry.node.audit.record(|| {
                    Event::rejected(AUDIT_SERVICE, host, net::claimed_user(&error), "TLS", &reason)
                });
                self.record_rejection(host, "handshake", &reason);
            }
            Err(TlsAcceptError::PlainText(_)) => self.record_rejection(
                host,
                "plain_text",
                "the client uses http, but this listener needs https",
            ),
        }
        None
    }

    fn record_rejection(&self, host: IpAddr, reason: &'static str, detail: &str) {
        self.registry
            .node
            .metrics
            .rejected_connections
            .record(LISTENER, host, reason, &detail);
    }

    /// Returns a body, with the permit for its memory.
    async fn read_body(&self, body: Incoming) -> Result<(Bytes, SemaphorePermit<'_>), ApiError> {
        let too_large = || {
            ErrorKind::RequestTooLarge.because(format!(
                "the body has more than {BODY_BYTES_MAX} bytes, or is incomplete"
            ))
        };
        let size = body.size_hint().exact().unwrap_or(BODY_BYTES_MAX as u64);
        if size > (BODY_BYTES_MAX as u64) {
            return Err(too_large());
        }
        let reading = async {
            let permit = self
                .body_memory
                .acquire_many(size as u32)
                .await
                .expect("the semaphore is never closed");
            let collected = Limited::new(body, BODY_BYTES_MAX)
                .collect()
                .await
                .map_err(|_| too_large())?;
            Ok((collected.to_bytes(), permit))
        };
        let result = task::timeout(IDLE_TIMEOUT, reading).await;
        result.map_err(|_| ErrorKind::RequestTimeout.because("the body did not arrive in time"))?
    }
}

impl Connection {
    async fn serve(&self, request: hyper::Request<Incoming>) -> Result<CallSchemaRegistryResponse, ApiError> {
        let registry = &self.listener.registry;
        let (head, body) = request.into_parts();
        let mut client = self.client.clone();
        if let Some(sasl) = &self.listener.sasl {
            client.principal = self
                .credentials
                .authenticate(&registry.node, sasl, head.headers.get(AUTHORIZATION), client.host)
                .await?;
        }
        if !body.is_end_stream() {
            check_media_type(&head.headers)?;
        }
        let (body, _permit) = self.listener.read_body(body).await?;
        let target = head
            .uri
            .path_and_query()
            .map(ToString::to_string)
            .unwrap_or_default();
        Ok(registry
            .serve(
                head.method.as_str(),
                &client,
                &Request {
                    method: head.method.to_string(),
                    target,
                    body,
                },
            )
            .await)
    }
}

/// A page of another site can make a browser post a form, text or an untyped body, but not JSON.
fn check_media_type(headers: &HeaderMap) -> Result<(), ApiError> {
    let is_accepted = match headers.get(CONTENT_TYPE) {
        Some(value) => {
            let media_type = value
                .to_str()
                .unwrap_or_default()
                .split(';')
                .next()
                .unwrap_or_default()
                .trim()
                .to_ascii_lowercase();
            media_type.starts_with("application/")
                && (media_type.ends_with("json") || media_type.ends_with("/octet-stream"))
        }
        None => !headers.contains_key(ORIGIN),
    };
    is_accepted.then_some(()).ok_or_else(|| {
        ErrorKind::UnsupportedMediaType
            .because(format!("set Content-Type to {MEDIA_TYPE} or application/json"))
    })
}

fn to_http(response: CallSchemaRegistryResponse) -> Response<Full<Bytes>> {
    let status = match StatusCode::from_u16(response.status.cast_unsigned()) {
        Ok(StatusCode::OK) if response.body.is_empty() => StatusCode::NO_CONTENT,
        status => status.unwrap_or(StatusCode::INTERNAL_SERVER_ERROR),
    };
    let mut http = Response::new(Full::new(response.body));
    *http.status_mut() = status;
    http.headers_mut()
        .insert(CONTENT_TYPE, HeaderValue::from_static(MEDIA_TYPE));
    if status == StatusCode::UNAUTHORIZED {
        http.headers_mut().insert(
            WWW_AUTHENTICATE,
            HeaderValue::from_static("Basic realm=\"schema registry\""),
        );
    }
    http
}
