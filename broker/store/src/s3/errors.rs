//! Classifies failed S3 requests.
//!
//! The library's errors hide the HTTP status, treat a missing bucket like a missing object and 409 like 412, and quote
//! the response body, in which S3 may repeat the session token. Only the status and the error code are reported here.

use std::error::Error;

use crate::error::StoreError;
use crate::error::StoreErrorKind::{self, AlreadyExists, Denied, NotFound, Throttled, Unavailable};

/// The receiver of a request.
#[derive(Clone, Copy)]
pub(super) enum Service {
    Store,
    Credentials,
}

/// A failure that the transport has classified. It passes through the library as the source of the library's error.
#[derive(Debug, thiserror::Error)]
#[error("{error}")]
pub(super) struct RequestFailure {
    error: StoreError,
    /// The requested range starts at or after the end of the object.
    is_beyond_end: bool,
}

impl RequestFailure {
    pub(super) fn rejected(service: Service, status: u16, body: &str) -> RequestFailure {
        let code = code_between(body, "<Code>", "</Code>").unwrap_or_default();
        let (name, (kind, next_step)) = match service {
            Service::Store => ("store", diagnose(status, code)),
            Service::Credentials => {
                let kind = if (400..=404).contains(&status) {
                    Denied
                } else {
                    Unavailable
                };
                (
                    "credentials service",
                    (kind, "check object.store.credentials and the broker's role"),
                )
            }
        };
        let response = format!("the {name} responded with {status} {code}");
        RequestFailure {
            error: StoreError::new(kind, format!("{}; {next_step}", response.trim_end())),
            is_beyond_end: matches!((service, status), (Service::Store, 416)),
        }
    }

    pub(super) fn unreachable(service: Service, host: &str, error: &(dyn Error + 'static)) -> RequestFailure {
        let cause = root_cause(error);
        let next_step = match service {
            _ if cause.contains("UnknownIssuer") => {
                "install the server's CA certificate or name it in SSL_CERT_FILE"
            }
            Service::Store => "check object.store.endpoint and the network",
            Service::Credentials => "check object.store.credentials and the network",
        };
        RequestFailure {
            error: StoreError::new(
                Unavailable,
                format!("the request to {host} failed: {cause}; {next_step}"),
            ),
            is_beyond_end: false,
        }
    }
}

pub(super) fn classify(error: object_store::Error) -> StoreError {
    if let Some(failure) = request_failure(&error) {
        return failure.error.clone();
    }
    // A batch delete reports errors in a 200 response, for the request or per key. The library exposes them only as text.
    let cause = root_cause(&error);
    match code_between(&cause, "<Code>", "</Code>").or_else(|| code_between(&cause, "(code: ", ")")) {
        Some(code) => {
            let (kind, next_step) = diagnose(200, code);
            StoreError::new(kind, format!("the store responded with {code}; {next_step}"))
        }
        None => StoreError::new(Unavailable, cause),
    }
}

pub(super) fn is_beyond_end(error: &object_store::Error) -> bool {
    request_failure(error).is_some_and(|failure| failure.is_beyond_end)
}

/// Returns the innermost message. The outer ones add URLs, which can contain tokens.
pub(super) fn root_cause(error: &(dyn Error + 'static)) -> String {
    causes(error).last().unwrap_or(error).to_string()
}

fn diagnose(status: u16, code: &str) -> (StoreErrorKind, &'static str) {
    match (status, code) {
        (_, "NoSuchKey") => (NotFound, "the object does not exist"),
        (_, "NoSuchBucket") => (Unavailable, "create the bucket or correct object.store.url"),
        (304 | 412, _) => (AlreadyExists, "the object already exists"),
        (409, _) => (Unavailable, "retry after the conflicting request has finished"),
        (429 | 503, _) | (_, "SlowDown") => {
            (Throttled, "if this continues, check the store's load and health")
        }
        (_, "RequestTimeTooSkewed") => (Denied, "correct this machine's clock"),
        (_, "InvalidAccessKeyId") => (Denied, "check object.store.access.key.id"),
        (_, "SignatureDoesNotMatch") => (Denied, "check object.store.secret.access.key"),
        (_, "ExpiredToken" | "InvalidToken") => (Denied, "renew object.store.session.token"),
        (401 | 403, _) | (_, "AccessDenied") => (
            Denied,
            "allow s3:GetObject, s3:PutObject, s3:DeleteObject and s3:ListBucket",
        ),
        (500.., _) | (_, "InternalError") => (Unavailable, "check the store's health and logs"),
        _ => (Unavailable, "check object.store.endpoint and object.store.region"),
    }
}

fn code_between<'a>(text: &'a str, open: &str, close: &str) -> Option<&'a str> {
    let (code, _) = text.split_once(open)?.1.split_once(close)?;
    (code.len() <= 64 && code.bytes().all(|byte| byte.is_ascii_alphanumeric())).then_some(code)
}

fn request_failure(error: &object_store::Error) -> Option<&RequestFailure> {
    causes(error).find_map(|cause| cause.downcast_ref())
}

fn causes<'a>(error: &'a (dyn Error + 'static)) -> impl Iterator<Item = &'a (dyn Error + 'static)> {
    std::iter::successors(Some(error), |&error| error.source())
}
