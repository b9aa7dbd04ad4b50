//! Classifies failed requests.
//!
//! The library's errors hide the HTTP status, treat a missing bucket like a missing object and 409 like 412, and quote
//! the response body, in which S3 may repeat the session token. Only the status and the error code are reported here.

use std::error::Error;

use crate::error::StoreError;
use crate::error::StoreErrorKind::{self, AlreadyExists, Denied, NotFound, Throttled, Unavailable};

const TOO_LARGE: &str =
    "the store, or a proxy in front of it, limits the size of a request; raise that limit to 20 MiB";

/// The receiver of a request.
#[derive(Clone, Copy, Debug)]
pub(super) enum Service {
    Store(Provider),
    Credentials,
}

/// The API of a store.
#[derive(Clone, Copy, Debug)]
pub(super) enum Provider {
    S3,
    Azure,
    Gcs,
}

/// What the client can do about a failure by itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Remedy {
    /// The requested range starts at or after the end of the object.
    ReadNothing,
    AddChecksum,
}

/// A failure that the transport has classified. It passes through the library as the source of the library's error.
#[derive(Debug, thiserror::Error)]
#[error("{error}")]
pub(super) struct RequestFailure {
    error: StoreError,
    remedy: Option<Remedy>,
}

impl RequestFailure {
    pub(super) fn rejected(service: Service, status: u16, body: &str) -> RequestFailure {
        let code = code_between(body, "<Code>", "</Code>").unwrap_or_default();
        let message = between(body, "<Message>", "</Message>")
            .unwrap_or_default()
            .to_ascii_lowercase();
        let (name, (kind, next_step)) = match service {
            Service::Store(provider) => ("store", diagnose(Some(provider), status, code, &message)),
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
        let remedy = match (service, status) {
            (Service::Store(_), 416) => Some(Remedy::ReadNothing),
            (Service::Store(_), 400) if is_about_checksum(code, &message) => Some(Remedy::AddChecksum),
            _ => None,
        };
        RequestFailure {
            error: StoreError::new(kind, format!("{}; {next_step}", response.trim_end())),
            remedy,
        }
    }

    pub(super) fn unreachable(service: Service, host: &str, error: &(dyn Error + 'static)) -> RequestFailure {
        let cause = root_cause(error);
        let next_step = match service {
            _ if cause.contains("UnknownIssuer") => {
                "install the server's CA certificate or name it in SSL_CERT_FILE"
            }
            Service::Store(_) => "check object.store.endpoint and the network",
            Service::Credentials => "check object.store.credentials and the network",
        };
        RequestFailure {
            error: StoreError::new(
                Unavailable,
                format!("the request to {host} failed: {cause}; {next_step}"),
            ),
            remedy: None,
        }
    }
}

pub(super) fn classify(error: object_store::Error) -> StoreError {
    if let Some(failure) = request_failure(&error) {
        return failure.error.clone();
    }
    // A batch delete reports errors in a 2xx response, for the request or per key. The library exposes them only as text.
    if matches!(error, object_store::Error::NotFound { .. }) {
        return StoreError::new(NotFound, "the object does not exist");
    }
    let cause = root_cause(&error);
    let Some(code) =
        code_between(&cause, "<Code>", "</Code>").or_else(|| code_between(&cause, "(code: ", ")"))
    else {
        return StoreError::new(Unavailable, cause);
    };
    // Azure and Google give a status there, and S3 gives a name.
    let (kind, next_step) = diagnose(None, code.parse().unwrap_or(200), code, "");
    StoreError::new(kind, format!("the store responded with {code}; {next_step}"))
}

pub(super) fn remedy(error: &object_store::Error) -> Option<Remedy> {
    request_failure(error)?.remedy
}

/// Returns the innermost message. The outer ones add URLs, which can contain tokens.
pub(super) fn root_cause(error: &(dyn Error + 'static)) -> String {
    causes(error).last().unwrap_or(error).to_string()
}

/// `message` is the store's own text in lower case. It only selects the advice.
fn diagnose(
    provider: Option<Provider>,
    status: u16,
    code: &str,
    message: &str,
) -> (StoreErrorKind, &'static str) {
    if let Some(diagnosis) = diagnose_code(code) {
        return diagnosis;
    }
    match status {
        304 | 412 => (AlreadyExists, "the object already exists"),
        409 => (Unavailable, "retry after the conflicting request has finished"),
        413 => (Denied, TOO_LARGE),
        429 | 503 => (Throttled, "if this continues, check the store's load and health"),
        501 if message.contains("kms") || message.contains("encrypt") => (
            Denied,
            "the server is not set up for this encryption; check object.store.s3.encryption",
        ),
        400..500 if code.starts_with("KMS") || message.contains("kms") => (
            Denied,
            "check that the KMS key of the encryption is enabled, and that the broker may use it (kms:GenerateDataKey, kms:Decrypt)",
        ),
        400..500 if message.contains("encrypt") => (
            Denied,
            "check the bucket's rules for encryption, and object.store.s3.encryption",
        ),
        400 | 501 if is_about_checksum(code, message) => (
            Denied,
            "the server needs another checksum, for example because of Object Lock; try the values of object.store.s3.checksum",
        ),
        401 | 403 => (Denied, permissions(provider)),
        _ if code == "AccessDenied" => (Denied, permissions(provider)),
        _ if status == 501 || code == "NotImplemented" => {
            (Denied, "the server lacks a feature that this request needs")
        }
        500.. => (Unavailable, "check the store's health and logs"),
        400.. => (
            Denied,
            "check object.store.endpoint, the bucket's region, and any proxy in front of the store",
        ),
        _ => (Unavailable, "check object.store.endpoint and object.store.region"),
    }
}

fn diagnose_code(code: &str) -> Option<(StoreErrorKind, &'static str)> {
    Some(match code {
        "NoSuchKey" | "BlobNotFound" => (NotFound, "the object does not exist"),
        "NoSuchBucket" => (Unavailable, "create the bucket or correct object.store.url"),
        "ContainerNotFound" => (Unavailable, "create the container or correct object.store.url"),
        "BlobAlreadyExists" => (AlreadyExists, "the object already exists"),
        "SlowDown" | "KMS.ThrottlingException" => {
            (Throttled, "if this continues, check the store's load and health")
        }
        "InternalError" => (Unavailable, "check the store's health and logs"),
        "RequestTimeout" | "IncompleteBody" | "BadDigest" => {
            (Unavailable, "the upload did not arrive intact; check the network")
        }
        "EntityTooLarge" => (Denied, TOO_LARGE),
        "InvalidObjectState" | "BlobArchived" | "BlobBeingRehydrated" => (
            Denied,
            "the object is archived; restore it, and exclude the prefix from lifecycle rules that archive objects",
        ),
        "BlobImmutableDueToPolicy" | "BlobImmutableDueToLegalHold" | "RetentionPolicyNotMet" => (
            Denied,
            "a retention policy or a legal hold of the bucket protects the object",
        ),
        "RequestTimeTooSkewed" => (Denied, "correct this machine's clock"),
        "InvalidAccessKeyId" => (Denied, "check object.store.access.key.id"),
        "SignatureDoesNotMatch" => (Denied, "check object.store.secret.access.key"),
        "ExpiredToken" | "InvalidToken" => (Denied, "renew object.store.session.token"),
        "AuthenticationFailed" => (
            Denied,
            "check the key or the expiry of the SAS token, and this machine's clock",
        ),
        _ => return None,
    })
}

fn permissions(provider: Option<Provider>) -> &'static str {
    match provider {
        Some(Provider::S3) => "allow s3:GetObject, s3:PutObject, s3:DeleteObject and s3:ListBucket",
        Some(Provider::Azure) => {
            "check the credentials and the account's firewall; an identity needs the role Storage Blob Data Contributor, \
             and a SAS token must be unexpired and allow read, create, write, delete and list"
        }
        Some(Provider::Gcs) => "check the credentials, and grant the role Storage Object User on the bucket",
        None => "allow the broker to delete objects",
    }
}

fn is_about_checksum(code: &str, message: &str) -> bool {
    code == "MissingContentMD5"
        || (code != "BadDigest" && (message.contains("checksum") || message.contains("content-md5")))
}

fn code_between<'a>(text: &'a str, open: &str, close: &str) -> Option<&'a str> {
    let is_code = |code: &&str| {
        code.len() <= 64
            && code
                .bytes()
                .all(|byte| byte.is_ascii_alphanumeric() || byte == b'.')
    };
    between(text, open, close).filter(is_code)
}

fn between<'a>(text: &'a str, open: &str, close: &str) -> Option<&'a str> {
    Some(text.split_once(open)?.1.split_once(close)?.0)
}

fn request_failure(error: &object_store::Error) -> Option<&RequestFailure> {
    causes(error).find_map(|cause| cause.downcast_ref())
}

fn causes<'a>(error: &'a (dyn Error + 'static)) -> impl Iterator<Item = &'a (dyn Error + 'static)> {
    std::iter::successors(Some(error), |&error| error.source())
}
