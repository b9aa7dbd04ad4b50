//! Fetches the JWKS and OAuth tokens from files, over HTTP and over HTTPS.
//!
//! This module must not retry, or interpret the fetched data.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use config::TlsSettings;
use futures::FutureExt as _;
use hyper::body::Bytes;
use hyper::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE, HOST, HeaderValue, LOCATION};
use hyper::{Method, Request, Response, Uri};
use percent_encoding::percent_decode_str;
use sasl::{FetchFn, FetchResult, FetchTarget};
use tls::Tls;

use crate::http::{self, with_timeout};

/// The timeout for a complete fetch.
const FETCH_TIMEOUT: Duration = Duration::from_secs(10);
/// A real JWKS has a few thousand bytes.
const MAX_BODY_BYTES: usize = 1024 * 1024;
/// The number of characters of an error response that are included in the message.
const MAX_ERROR_CHARS: usize = 200;

/// Returns the fetch function for `file:`, `http:` and `https:` URLs.
pub fn fetcher() -> FetchFn {
    Arc::new(|target| fetch(target, FETCH_TIMEOUT).boxed())
}

async fn fetch(target: FetchTarget, timeout: Duration) -> FetchResult {
    match target.url.strip_prefix("file:") {
        Some(path) => with_timeout(timeout, fetch_file(path)).await?,
        None => fetch_http(&target, timeout).await,
    }
}

/// Accepts `file:/path`, `file:///path` and `file://localhost/path`.
async fn fetch_file(path: &str) -> FetchResult {
    let path = path.strip_prefix("//localhost").unwrap_or(path);
    let path = path.strip_prefix("//").unwrap_or(path);
    if !path.starts_with('/') {
        return Err("a file URL must have the form file:///path".to_owned());
    }
    let path = percent_decode_str(path).decode_utf8();
    let path = PathBuf::from(&*path.map_err(|_| "the file name is not valid UTF-8")?);
    let read = task::run_blocking(move || host::read_with_stamp(&path, MAX_BODY_BYTES as u64)).await;
    read.and_then(|(body, _)| host::decode_text(&body))
        .map(Into::into)
        .map_err(|error| error.to_string())
}

async fn fetch_http(target: &FetchTarget, timeout: Duration) -> FetchResult {
    let url: Uri = target
        .url
        .parse()
        .map_err(|error| format!("invalid URL: {error}"))?;
    let is_secure = match url.scheme_str() {
        Some("https") => true,
        Some("http") => false,
        _ => return Err("only file:, http: and https: URLs are supported".to_owned()),
    };
    let authority = url.authority().ok_or("the URL has no host")?;
    if authority.as_str().contains('@') {
        return Err("a user name or password in the URL is not supported".to_owned());
    }
    let port = authority.port_u16().unwrap_or(if is_secure { 443 } else { 80 });
    // A URL has brackets around an IPv6 address.
    let host = authority.host().trim_start_matches('[').trim_end_matches(']');
    let tls = if is_secure {
        Some(load_tls(target.tls.clone()).await?)
    } else {
        None
    };
    let request = build_request(target, &url).map_err(|error| error.to_string())?;
    response_body(http::send_request((host, port), tls.as_ref(), request, timeout, MAX_BODY_BYTES).await?)
}

async fn load_tls(settings: Option<TlsSettings>) -> Result<Arc<Tls>, String> {
    let settings = settings.ok_or("no TLS settings are configured for this https: URL")?;
    // Opening the stores reads files, which blocks.
    let loaded = task::run_blocking(move || Tls::open(&settings)).await;
    loaded.map_err(|error| error.to_string())
}

fn build_request(target: &FetchTarget, url: &Uri) -> hyper::http::Result<Request<Bytes>> {
    let path = url.path_and_query().map_or("/", |path| path.as_str());
    let host = url.authority().map_or("", |authority| authority.as_str());
    let mut request = Request::builder()
        .uri(path)
        .header(HOST, host)
        .header(ACCEPT, "application/json");
    if let Some(basic) = &target.basic_auth {
        let mut basic = HeaderValue::try_from(format!("Basic {}", basic.reveal()))?;
        basic.set_sensitive(true);
        request = request.header(AUTHORIZATION, basic);
    }
    match &target.form {
        None => request.body(Bytes::new()),
        Some(form) => request
            .method(Method::POST)
            .header(CONTENT_TYPE, "application/x-www-form-urlencoded")
            .body(form.clone().into()),
    }
}

fn response_body(response: Response<Bytes>) -> FetchResult {
    let status = response.status();
    if status.is_redirection() {
        let location = response.headers().get(LOCATION).map(HeaderValue::as_bytes);
        let location = String::from_utf8_lossy(location.unwrap_or(b"another address"));
        let location = location.escape_debug();
        return Err(format!(
            "the server redirects to {location:.MAX_ERROR_CHARS$}; configure that URL instead"
        ));
    }
    let body = response.into_body();
    if status.is_success() {
        Ok(body)
    } else {
        let reason = String::from_utf8_lossy(&body);
        let reason: String = reason.chars().take(MAX_ERROR_CHARS).collect();
        Err(format!(
            "the server responded with {status} {}",
            reason.trim().escape_debug()
        ))
    }
}

#[cfg(test)]
mod tests {
    use config::Secret;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::net::TcpListener;

    use super::*;

    fn target(url: &str) -> FetchTarget {
        FetchTarget {
            url: url.to_owned(),
            tls: None,
            basic_auth: None,
            form: None,
        }
    }

    /// Fetches from a stub server with a fixed response. Returns the request that it received, and the result.
    async fn fetch_from_stub(mut target: FetchTarget, response: &[u8]) -> (String, FetchResult) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        target.url = target.url.replace("HERE", &address.to_string());
        let server = async {
            let (mut stream, _) = listener.accept().await.unwrap();
            let mut request = vec![0; 4096];
            let count = stream.read(&mut request).await.unwrap();
            request.truncate(count);
            // The client may close the connection before it has read everything.
            let _ = stream.write_all(response).await;
            String::from_utf8(request)
                .unwrap()
                .replace(&address.to_string(), "HERE")
        };
        tokio::join!(server, fetch(target, Duration::from_secs(60)))
    }

    #[tokio::test]
    async fn jwks_uses_get_and_token_requests_use_post() {
        let good = b"HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\n{}";
        let (request, came) = fetch_from_stub(target("http://HERE/keys?all=1"), good).await;
        assert_eq!(came.unwrap(), "{}");
        assert_eq!(
            request,
            "GET /keys?all=1 HTTP/1.1\r\nhost: HERE\r\naccept: application/json\r\n\r\n"
        );

        let post = FetchTarget {
            basic_auth: Some(Secret::new("aWQ6c2VjcmV0")),
            form: Some("grant_type=client_credentials".to_owned()),
            ..target("http://HERE")
        };
        let (request, came) = fetch_from_stub(post, good).await;
        assert_eq!(came.unwrap(), "{}");
        assert!(request.starts_with("POST / HTTP/1.1\r\n"), "{request}");
        for part in [
            "authorization: Basic aWQ6c2VjcmV0\r\n",
            "content-type: application/x-www-form-urlencoded\r\n",
            "\r\n\r\ngrant_type=client_credentials",
        ] {
            assert!(request.contains(part), "{part} is not in {request}");
        }
    }

    #[tokio::test]
    async fn unsuccessful_responses_are_descriptive_errors() {
        let endless = [
            b"HTTP/1.1 200 OK\r\n\r\n".as_slice(),
            &vec![b' '; MAX_BODY_BYTES + 1],
        ]
        .concat();
        for (response, reason) in [
            (
                b"HTTP/1.1 302 Found\r\nlocation: http://other/keys\r\ncontent-length: 0\r\n\r\n".as_slice(),
                "the server redirects to http://other/keys; configure that URL instead",
            ),
            (
                b"HTTP/1.1 401 Unauthorized\r\ncontent-length: 26\r\n\r\n{\"error\":\"invalid_client\"}",
                "the server responded with 401 Unauthorized {\\\"error\\\":\\\"invalid_client\\\"}",
            ),
            (
                &endless,
                "cannot read the complete response: length limit exceeded",
            ),
            (
                b"HTTP/1.1 200 OK\r\ncontent-length: 5\r\n\r\n{}",
                "cannot read the complete response",
            ),
            (b"SSH-2.0-OpenSSH\r\n", "invalid HTTP"),
            (b"", "connection closed"),
        ] {
            let (_, came) = fetch_from_stub(target("http://HERE/keys"), response).await;
            let error = came.unwrap_err();
            assert!(error.contains(reason), "{reason}: {error}");
        }
    }

    #[tokio::test]
    async fn unresponsive_server_times_out() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}/", listener.local_addr().unwrap());
        let error = fetch(target(&url), Duration::from_millis(50)).await.unwrap_err();
        assert_eq!(error, "timed out after 0.05 s");
    }

    #[tokio::test]
    async fn invalid_urls_are_rejected() {
        for (url, reason) in [
            (
                "ftp://host/keys",
                "only file:, http: and https: URLs are supported",
            ),
            ("/keys", "only file:, http: and https: URLs are supported"),
            ("http://", "invalid URL"),
            (
                "http://me:secret@127.0.0.1:1/",
                "a user name or password in the URL is not supported",
            ),
            ("file:keys", "a file URL must have the form file:///path"),
            ("file://other/keys", "a file URL must have the form file:///path"),
            ("file:///no/such/file", "No such file"),
        ] {
            let error = fetch(target(url), FETCH_TIMEOUT).await.unwrap_err();
            assert!(error.contains(reason), "{url}: {error}");
        }
    }

    #[tokio::test]
    async fn files_are_read() {
        // Cargo runs tests in the package directory.
        let here = std::env::current_dir().unwrap().join("Cargo.toml");
        let name = here.to_str().unwrap().replace("Cargo", "%43argo");
        for scheme in ["file:", "file://", "file://localhost"] {
            let came = fetch(target(&format!("{scheme}{name}")), FETCH_TIMEOUT)
                .await
                .unwrap();
            assert!(came.starts_with(b"[package]"));
        }
    }
}
