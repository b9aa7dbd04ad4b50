//! The HTTP endpoint: `/metrics`, `/livez`, `/servingz`, `/readyz`.
//!
//! It responds in any node state, as long as the process runs its tasks, so that a liveness probe does not kill a node
//! that is recovering its logs.
//!
//! This module must not interfere with the node's work. Connections, request sizes and timeouts are all small.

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

/// The maximum number of connections. A new one evicts the oldest, so that clients that never read cannot block a
/// probe.
const MAX_CONNECTIONS: usize = 16;
/// The maximum number of `/metrics` responses that are built concurrently.
const MAX_CONCURRENT_SCRAPES: usize = 2;
/// The time after which an idle connection is closed.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);
const PROMETHEUS_TEXT: &str = "text/plain; version=0.0.4; charset=utf-8";
const PLAIN_TEXT: &str = "text/plain; charset=utf-8";

/// A human-readable reason why a node is not serving or not ready.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NotReady(pub String);

/// The source of a process's metrics and probe results.
pub trait HealthSource: Send + Sync + 'static {
    /// Returns the metrics in Prometheus text format.
    ///
    /// # Errors
    /// A human-readable reason.
    fn metrics(&self) -> Result<String, String>;

    /// Checks that the node serves requests, even if other nodes cannot rely on it yet.
    ///
    /// # Errors
    /// The reason why it does not.
    fn serving(&self) -> Result<(), NotReady> {
        self.ready()
    }

    /// Checks that the node serves requests, and holds what the cluster needs if the next node of its kind stops.
    ///
    /// # Errors
    /// The reason why it is not ready.
    fn ready(&self) -> Result<(), NotReady>;
}

/// An endpoint that is bound and not yet served.
#[derive(Debug)]
pub struct MetricsEndpoint(BoundSockets);

/// Binds `host:port` on every address of the host. Port 0 picks a free port.
///
/// # Errors
/// The port is in use, the name does not resolve, or the address is not local.
pub fn bind(host: &str, port: u16) -> io::Result<MetricsEndpoint> {
    net::bind(Some(host), port)?.listen_early().map(MetricsEndpoint)
}

impl MetricsEndpoint {
    /// Returns the bound addresses.
    #[must_use]
    pub fn addresses(&self) -> &[SocketAddr] {
        self.0.addresses()
    }

    /// Serves requests for as long as the future is polled. Must be called inside a Tokio runtime.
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
            // Ignore the descriptor headroom: these connections are few, and must work when clients hold all others.
            let (stream, _, _) = acceptor.accept().await;
            connections.retain(|connection| !connection.is_finished());
            if connections.len() >= MAX_CONNECTIONS
                && let Some(oldest) = connections.pop_front()
            {
                oldest.abort();
            }
            let context = HandlerContext {
                health: Arc::clone(&health),
                scrapes: Arc::clone(&scrapes),
            };
            connections.push_back(task::spawn_isolated(serve_connection(stream, context)).abort_handle());
        }
    }
}

/// The state shared by request handlers.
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

/// Runs on a blocking thread, because a scrape visits every partition and reads system files.
async fn scrape(context: HandlerContext) -> Result<String, String> {
    let permit = context.scrapes.acquire_owned().await;
    let permit = permit.map_err(|error| error.to_string())?;
    let health = context.health;
    let scrape = move || {
        // Hold the permit until the scrape ends, even if the client has disconnected.
        let _permit = permit;
        health.metrics()
    };
    task::run_blocking(scrape).await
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
