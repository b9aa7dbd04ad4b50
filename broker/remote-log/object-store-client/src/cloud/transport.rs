//! The HTTP client below the library: TLS, proxies, and the capture of failed responses.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use futures::future::BoxFuture;
use object_store::ClientOptions;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpService,
};
use rustls::pki_types::CertificateDer;

use super::errors::{self, RequestFailure, Service};
use crate::error::{StoreError, StoreErrorKind};

/// Covers name resolution with one lost packet, and the TLS handshake.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// A request fails if the server closes its idle connection at the same moment, so the client closes it early.
const IDLE_TIMEOUT: Duration = Duration::from_secs(15);
/// The error code is near the start of the body.
const ERROR_BODY_BYTES_MAX: usize = 4096;

/// Sends requests over the network.
#[derive(Debug)]
pub(super) struct Network {
    direct: reqwest::Client,
    /// Follows `HTTPS_PROXY` and `NO_PROXY`.
    proxied: reqwest::Client,
}

/// Gives the library its transport, and turns each failure into a [`RequestFailure`].
#[derive(Clone, Debug)]
pub(super) struct Connector {
    transport: HttpClient,
    service: Service,
}

impl Connector {
    pub(super) fn new(transport: HttpClient, service: Service) -> Connector {
        Connector { transport, service }
    }

    /// Sends a read again if its connection breaks. A server that rejects a write may close the connection without notice,
    /// and the read that follows each write would otherwise fail every time.
    async fn send(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        if request.method() != "GET" {
            return self.transport.execute(request).await;
        }
        match self.transport.execute(request.clone()).await {
            Err(error) if !matches!(error.kind(), HttpErrorKind::Connect | HttpErrorKind::Timeout) => {
                self.transport.execute(request).await
            }
            result => result,
        }
    }
}

impl Network {
    /// Creates the clients. Unlike reqwest's default verifier, this accepts a machine without CA certificates, on which
    /// an `http://` endpoint still works.
    pub(super) fn new(ca_certificates: Vec<CertificateDer<'static>>) -> Result<Network, StoreError> {
        let mut roots = rustls::RootCertStore::empty();
        roots.add_parsable_certificates(ca_certificates);
        let tls = rustls::ClientConfig::builder_with_provider(Arc::new(tls::crypto_provider()))
            .with_safe_default_protocol_versions()
            .expect("ring supports the default TLS versions")
            .with_root_certificates(roots)
            .with_no_client_auth();
        let build = |builder: reqwest::ClientBuilder| {
            builder
                .tls_backend_preconfigured(tls.clone())
                .user_agent(concat!("millrace/", env!("CARGO_PKG_VERSION")))
                .http1_only()
                // A redirect would send records and the session token to a host that is not configured.
                .redirect(reqwest::redirect::Policy::none())
                .connect_timeout(CONNECT_TIMEOUT)
                .pool_idle_timeout(IDLE_TIMEOUT)
                .build()
                .map_err(|error| StoreError::new(StoreErrorKind::Unavailable, errors::root_cause(&error)))
        };
        Ok(Network {
            direct: build(reqwest::Client::builder().no_proxy())?,
            proxied: build(reqwest::Client::builder())?,
        })
    }
}

impl HttpService for Network {
    fn call<'a: 'b, 'b>(&'a self, request: HttpRequest) -> BoxFuture<'b, Result<HttpResponse, HttpError>> {
        let client = if may_use_proxy(&request) {
            &self.proxied
        } else {
            &self.direct
        };
        client.call(request)
    }
}

impl HttpConnector for Connector {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(self.clone()))
    }
}

impl HttpService for Connector {
    fn call<'a: 'b, 'b>(&'a self, request: HttpRequest) -> BoxFuture<'b, Result<HttpResponse, HttpError>> {
        Box::pin(async move {
            let service = self.service;
            let host = request.uri().host().unwrap_or_default().to_owned();
            let failure = match self.send(request).await {
                Ok(response) if starts_after_end(&response) => RequestFailure::rejected(service, 416, ""),
                Ok(response) if response.status().is_success() => return Ok(response),
                Ok(response) => {
                    let status = response.status().as_u16();
                    RequestFailure::rejected(service, status, &error_body(response).await)
                }
                Err(error) => RequestFailure::unreachable(service, &host, &error),
            };
            Err(HttpError::new(HttpErrorKind::Unknown, failure))
        })
    }
}

/// Azurite responds to a range that starts at the end of an object with 206 and an invalid `Content-Range`, not with 416.
fn starts_after_end(response: &HttpResponse) -> bool {
    let range = response.headers().get("content-range");
    let start_and_size = range.and_then(|range| {
        let (start, rest) = range.to_str().ok()?.strip_prefix("bytes ")?.split_once('-')?;
        let (_, size) = rest.split_once('/')?;
        Some((start.parse::<u64>().ok()?, size.parse::<u64>().ok()?))
    });
    response.status().is_success() && start_and_size.is_some_and(|(start, size)| size <= start)
}

/// A proxy could read plain HTTP, which the instance and container credentials use, and it has its own loopback address.
pub(super) fn may_use_proxy(request: &HttpRequest) -> bool {
    let host = request.uri().host().unwrap_or_default().trim_matches(['[', ']']);
    let is_loopback =
        host.eq_ignore_ascii_case("localhost") || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback());
    request.uri().scheme_str() == Some("https") && !is_loopback
}

async fn error_body(response: HttpResponse) -> String {
    let mut chunks = response.into_body().bytes_stream();
    let mut body = Vec::new();
    while body.len() < ERROR_BODY_BYTES_MAX
        && let Some(Ok(chunk)) = chunks.next().await
    {
        body.extend_from_slice(&chunk);
    }
    String::from_utf8_lossy(&body).into_owned()
}
