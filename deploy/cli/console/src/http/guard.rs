//! Rejects requests that another site has caused, and adds the headers that keep other sites away from a response.

use std::net::IpAddr;
use std::sync::Arc;

use axum::extract::{Request, State};
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode};
use axum::middleware::Next;
use axum::response::{IntoResponse as _, Response};

use crate::args::host_name;
use crate::request::Console;
use crate::settings::ConsoleSettings;

const SECURITY_HEADERS: [(&str, &str); 7] = [
    (
        "content-security-policy",
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; \
         form-action 'self'; base-uri 'none'; frame-ancestors 'none'",
    ),
    ("x-content-type-options", "nosniff"),
    ("x-frame-options", "DENY"),
    // With `no-referrer`, browsers would send the origin of a form as `null`.
    ("referrer-policy", "same-origin"),
    ("cross-origin-resource-policy", "same-origin"),
    ("cross-origin-opener-policy", "same-origin"),
    ("cache-control", "no-store"),
];

/// Runs before every route.
pub async fn guard(State(console): State<Arc<Console>>, request: Request, next: Next) -> Response {
    let mut response = match check(&console.settings, request.method(), request.headers()) {
        Ok(()) => next.run(request).await,
        Err(rejection) => rejection.into_response(),
    };
    for (name, value) in SECURITY_HEADERS {
        response
            .headers_mut()
            .entry(name)
            .or_insert(HeaderValue::from_static(value));
    }
    response
}

/// Returns a header, or `None` if it is missing. A header that is not ASCII is empty, and so matches nothing.
pub fn header<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    headers.get(name).map(|value| value.to_str().unwrap_or_default())
}

fn check(
    settings: &ConsoleSettings,
    method: &Method,
    headers: &HeaderMap,
) -> Result<(), (StatusCode, &'static str)> {
    // Another site can make its own name resolve to this machine, but it cannot change the Host header.
    let authority = header(headers, "host").unwrap_or_default();
    let host = host_name(authority);
    if host != "localhost"
        && !host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
        && !settings.hosts.contains(&host)
    {
        return Err((
            StatusCode::MISDIRECTED_REQUEST,
            "The console does not know this host name. Add it with --allowed-host.\n",
        ));
    }
    let is_read = matches!(*method, Method::GET | Method::HEAD);
    let is_own_origin = match header(headers, "origin").map(|origin| origin.split_once("://")) {
        None => is_read,
        // A proxy in front of a plain console may terminate TLS.
        Some(origin) => {
            origin == Some(("https", authority))
                || (origin == Some(("http", authority)) && settings.tls.is_none())
        }
    };
    // Another site may link to a page, but not load it.
    let is_own_site =
        header(headers, "sec-fetch-site").is_none_or(|site| matches!(site, "same-origin" | "none"));
    let is_link = is_read && header(headers, "sec-fetch-dest") == Some("document");
    if is_own_origin && (is_own_site || is_link) {
        Ok(())
    } else {
        Err((
            StatusCode::FORBIDDEN,
            "The console rejects requests from other origins.\n",
        ))
    }
}
