//! The HTTP endpoint: `/metrics`, `/livez`, `/servingz`, `/readyz`.
//!
//! It answers as long as the process runs its tasks, whatever state the node is in: a probe that asks whether a
//! process lives must not kill one that recovers its logs. Must not be in the way of the node's own work: few
//! connections, small requests, short times.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http_body_util::Full;
use hyper::body::Incoming;
use hyper::header::{ALLOW, CONTENT_TYPE};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Method, Request, Response, StatusCode};
use hyper_util::rt::{TokioIo, TokioTimer};
use net::BoundSockets;
use tokio::net::TcpStream;
use tokio::sync::Semaphore;
use tokio::task::AbortHandle;
use tracing::{debug, warn};

use crate::acceptor::Acceptor;

/// Connections served at a time. A newcomer takes the place of the oldest: those who hold their connections and take in
/// nothing must not keep a probe from being answered.
const MAX_CONNECTIONS: usize = 16;
/// Answers to `/metrics` that are put together at a time.
const MAX_CONCURRENT_SCRAPES: usize = 2;
/// A connection that says nothing for so long is closed.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);
const PROMETHEUS_TEXT: &str = "text/plain; version=0.0.4; charset=utf-8";
const PLAIN_TEXT: &str = "text/plain; charset=utf-8";

/// Why a node does not serve at present, for people.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NotReady(pub String);

/// What is asked of a process that is watched.
pub trait HealthSource: Send + Sync + 'static {
    /// Its metrics in Prometheus' text form.
    ///
    /// # Errors
    /// Why there are none, for people.
    fn metrics(&self) -> Result<String, String>;

    /// Whether it does what it is there for, though others may not be able to count on it yet.
    ///
    /// # Errors
    /// Why not.
    fn serving(&self) -> Result<(), NotReady> {
        self.ready()
    }

    /// Whether it serves, and holds what the others need if the next one of its kind goes.
    ///
    /// # Errors
    /// Why not.
    fn ready(&self) -> Result<(), NotReady>;
}

/// An endpoint that is bound and not yet served.
#[derive(Debug)]
pub struct MetricsEndpoint(BoundSockets);

/// Binds `host:port` at every address of the host; port 0 is any.
///
/// # Errors
/// The system's: the port is taken, the name means nothing, the address is not this machine's.
pub fn bind(host: &str, port: u16) -> io::Result<MetricsEndpoint> {
    net::bind(Some(host), port)?.listen_early().map(MetricsEndpoint)
}

impl MetricsEndpoint {
    /// Where it is bound.
    #[must_use]
    pub fn addresses(&self) -> &[SocketAddr] {
        self.0.addresses()
    }

    /// Serves for as long as it is polled; never ends. Inside a runtime only.
    pub async fn serve(self, health: Arc<dyn HealthSource>) {
        let listener = match self.0.listen() {
            Ok(listener) => listener,
            Err(error) => {
                warn!(%error, "cannot serve the metrics endpoint");
                return;
            }
        };
        let scrapes = Arc::new(Semaphore::new(MAX_CONCURRENT_SCRAPES));
        let mut connections: VecDeque<AbortHandle> = VecDeque::new();
        let mut acceptor = Acceptor::new("metrics.listener", listener);
        loop {
            // They are few, and are answered whatever others hold.
            let (stream, _, _) = acceptor.accept().await;
            connections.retain(|connection| !connection.is_finished());
            if MAX_CONNECTIONS <= connections.len()
                && let Some(oldest) = connections.pop_front()
            {
                oldest.abort();
            }
            let context = HandlerContext {
                health: Arc::clone(&health),
                scrapes: Arc::clone(&scrapes),
            };
            connections.push_back(tokio::spawn(serve_connection(stream, context)).abort_handle());
        }
    }
}

/// Who answers.
#[derive(Clone)]
struct HandlerContext {
    health: Arc<dyn HealthSource>,
    scrapes: Arc<Semaphore>,
}

async fn serve_connection(stream: TcpStream, context: HandlerContext) {
    let service = service_fn(move |request| handle_request(context.clone(), request));
    let served = http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(IDLE_TIMEOUT)
        .serve_connection(TokioIo::new(stream), service)
        .await;
    if let Err(error) = served {
        debug!(%error, "a connection to the metrics endpoint failed");
    }
}

async fn handle_request(
    context: HandlerContext,
    request: Request<Incoming>,
) -> Result<Response<Full<Bytes>>, Infallible> {
    if !matches!(*request.method(), Method::GET | Method::HEAD) {
        let mut response = text_response(
            StatusCode::METHOD_NOT_ALLOWED,
            "only GET and HEAD are supported\n".into(),
        );
        let allowed = hyper::header::HeaderValue::from_static("GET, HEAD");
        response.headers_mut().insert(ALLOW, allowed);
        return Ok(response);
    }
    Ok(match request.uri().path() {
        "/livez" => text_response(StatusCode::OK, "alive\n".into()),
        "/servingz" => probe_response(context.health.serving(), "serving"),
        "/readyz" => probe_response(context.health.ready(), "ready"),
        "/metrics" => match scrape(context).await {
            Ok(metrics) => response_with_type(StatusCode::OK, PROMETHEUS_TEXT, metrics),
            Err(reason) => text_response(StatusCode::INTERNAL_SERVER_ERROR, format!("{reason}\n")),
        },
        _ => text_response(
            StatusCode::NOT_FOUND,
            "not found; the available paths are /metrics, /livez, /servingz and /readyz\n".into(),
        ),
    })
}

fn probe_response(result: Result<(), NotReady>, ok_body: &str) -> Response<Full<Bytes>> {
    match result {
        Ok(()) => text_response(StatusCode::OK, format!("{ok_body}\n")),
        Err(NotReady(reason)) => text_response(StatusCode::SERVICE_UNAVAILABLE, format!("{reason}\n")),
    }
}

/// Gathering looks at every partition and at files of the system: not on a thread that serves sockets.
async fn scrape(context: HandlerContext) -> Result<String, String> {
    let permit = context.scrapes.acquire_owned().await;
    let permit = permit.map_err(|error| error.to_string())?;
    let health = context.health;
    let task = move || {
        // Held to the end, also when whoever asked has gone.
        let _permit = permit;
        health.metrics()
    };
    tokio::task::spawn_blocking(task)
        .await
        .unwrap_or_else(|error| Err(error.to_string()))
}

fn text_response(status: StatusCode, body: String) -> Response<Full<Bytes>> {
    response_with_type(status, PLAIN_TEXT, body)
}

fn response_with_type(status: StatusCode, content_type: &'static str, body: String) -> Response<Full<Bytes>> {
    let mut response = Response::new(Full::new(Bytes::from(body)));
    *response.status_mut() = status;
    let content_type = hyper::header::HeaderValue::from_static(content_type);
    response.headers_mut().insert(CONTENT_TYPE, content_type);
    response
}
