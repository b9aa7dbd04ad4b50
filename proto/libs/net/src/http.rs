//! A minimal HTTP and HTTPS client that uses one connection per request.
//!
//! This module must not retry, or interpret a response.

use std::sync::Arc;
use std::time::Duration;

use config::format_host_port;
use http_body_util::{BodyExt as _, Full, Limited};
use hyper::body::Bytes;
use hyper::client::conn::http1;
pub use hyper::{Method, Request, Response, StatusCode};
use hyper_util::rt::TokioIo;
use tls::Tls;

use crate::dial::dial;
use crate::stream::Stream;

/// The size limit of [`get`]. The largest metrics page is far smaller.
const PAGE_BYTES_MAX: usize = 64 << 20;

/// Sends a request and returns the complete response, whatever its status.
///
/// # Errors
/// A human-readable reason if no complete response arrives within `timeout` and `max_bytes`.
pub async fn send_request(
    (host, port): (&str, u16),
    tls: Option<&Arc<Tls>>,
    request: Request<Bytes>,
    timeout: Duration,
    max_bytes: usize,
) -> Result<Response<Bytes>, String> {
    let request_future = async {
        let stream = dial(host, port, timeout)
            .await
            .map_err(|error| error.to_string())?;
        let stream = match tls {
            None => Stream::Plain(stream),
            Some(tls) => {
                let connected = Stream::connect_tls(stream, host, tls).await;
                connected.map_err(|error| tls::describe_error(&error))?.0
            }
        };
        let (mut sender, connection) = http1::handshake(TokioIo::new(stream))
            .await
            .map_err(|error| describe_error(&error))?;
        // The task ends with the response, or when the request is dropped.
        task::spawn_isolated(connection);
        let response = sender.send_request(request.map(Full::new)).await;
        let (head, body) = response.map_err(|error| describe_error(&error))?.into_parts();
        let body = Limited::new(body, max_bytes).collect().await;
        let body = body.map_err(|error| format!("cannot read the complete response: {error}"))?;
        Ok(Response::from_parts(head, body.to_bytes()))
    };
    with_timeout(timeout, request_future).await?
}

/// Sends a plain HTTP GET, and returns the status and the body as text.
///
/// # Errors
/// As [`send_request`].
pub async fn get(
    address: (&str, u16),
    path: &str,
    timeout: Duration,
) -> Result<(StatusCode, String), String> {
    let request = Request::get(path)
        .header("host", format_host_port(address.0, address.1))
        .body(Bytes::new());
    let request = request.map_err(|error| error.to_string())?;
    let response = send_request(address, None, request, timeout, PAGE_BYTES_MAX).await?;
    Ok((
        response.status(),
        String::from_utf8_lossy(response.body()).into_owned(),
    ))
}

/// Runs a request to its end for a synchronous caller. It uses a thread of its own, because the caller may be inside a runtime.
///
/// # Errors
/// The error of `request`, or the reason why no runtime could be started.
pub fn block_on<T: Send>(request: impl Future<Output = Result<T, String>> + Send) -> Result<T, String> {
    let run = || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        runtime.map_err(|error| error.to_string())?.block_on(request)
    };
    let joined = std::thread::scope(|scope| scope.spawn(run).join());
    joined.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

pub(crate) async fn with_timeout<T>(timeout: Duration, future: impl Future<Output = T>) -> Result<T, String> {
    let timed_out = |_| format!("timed out after {} s", timeout.as_secs_f32());
    tokio::time::timeout(timeout, future).await.map_err(timed_out)
}

/// Appends the source, because hyper's own message omits the cause.
fn describe_error(error: &hyper::Error) -> String {
    match std::error::Error::source(error) {
        Some(source) => format!("{error}: {source}"),
        None => error.to_string(),
    }
}
