//! Classifies failed requests.
//!
//! The library's errors hide the HTTP status, treat a missing bucket like a missing object and 409 like 412, and quote
//! the response body, in which S3 may repeat the session token. Only the status and the error code are reported here.

use std::error::Error;

use crate::error::StoreError;
use crate::error::StoreErrorKind::{self, AlreadyExists, Denied, NotFound, Throttled, Unavailable};

const TOO_LARGE: &str =
    "the store, or a proxy in front of it, limits the size of a request; raise that limit to 20 MiB";
const OVERLOADED: &str = "if this continues, check the store's load and health";
const UNHEALTHY: &str = "check the store's health and logs";
const HAS_SNAPSHOTS: &str = "delete the blob's snapshots, and exclude the prefix from tools that take them";
const IS_LEASED: &str = "release or break the lease on the blob";
const IS_RETAINED: &str =
    "a retention policy or a hold protects the object; remove it, or wait until it ends";

/// The start of the library's message about one object of a batch deletion.
const BATCH_ITEM_FAILURES: [(Provider, &str); 3] = [
    (Provider::S3, "DeleteObjects request failed for key "),
    (Provider::Azure, "Bulk delete request failed for key "),
    (Provider::Gcs, "Bulk delete failed for "),
];

/// Parts of the stores' messages about a protected object, in lower case. A batch has no error codes for them.
const RETENTION_PHRASES: [&str; 6] = [
    "retention policy",
    "object retention",
    "hold and cannot",
    "is immutable",
    "object lock",
    "worm protected",
];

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
                // Amazon's token service reports throttling and the outage of an identity provider with 400.
                let kind = if (400..=404).contains(&status) && diagnose_transient(code).is_none() {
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
    if matches!(error, object_store::Error::NotFound { .. }) {
        return StoreError::new(NotFound, "the object does not exist");
    }
    // A batch delete reports errors in a 2xx response, for the request or per key. The library exposes them only as text.
    let cause = root_cause(&error);
    if let Some(failure) = batch_item_failure(&cause) {
        return failure;
    }
    let Some(code) =
        code_between(&cause, "<Code>", "</Code>").or_else(|| code_between(&cause, "(code: ", ")"))
    else {
        return StoreError::new(Unavailable, cause);
    };
    // Azure gives a status there, and S3 gives a name.
    let (kind, next_step) = diagnose(None, code.parse().unwrap_or(200), code, "");
    StoreError::new(kind, format!("the store responded with {code}; {next_step}"))
}

/// Returns true if the error is the result for one object of a batch deletion, and not for the batch.
pub(super) fn is_batch_item(error: &object_store::Error) -> bool {
    batch_item_failure(&root_cause(error)).is_some()
}

fn batch_item_failure(text: &str) -> Option<StoreError> {
    let (provider, item) = BATCH_ITEM_FAILURES
        .into_iter()
        .find_map(|(provider, start)| Some((provider, text.strip_prefix(start)?)))?;
    let (_key, detail) = item.split_once(": ")?;
    let code = match provider {
        Provider::Gcs => detail.split(' ').next(),
        Provider::S3 | Provider::Azure => code_between(detail, "(code: ", ")"),
    };
    let code = code.unwrap_or("an error");
    let status = code
        .parse()
        .unwrap_or(if code == "AccessDenied" { 403 } else { 200 });
    let message = detail.to_ascii_lowercase();
    let (kind, next_step) = match (provider, status) {
        (Provider::Azure, 409) if message.contains("snapshots") => (Denied, HAS_SNAPSHOTS),
        (Provider::Azure, 409) if !is_about_retention(&message) => (
            Denied,
            "delete the blob's snapshots, or remove the retention policy or hold that protects it",
        ),
        (Provider::Azure, 412) => (Denied, IS_LEASED),
        (_, 200) if diagnose_code(code).is_none() && !is_about_retention(&message) => {
            (Unavailable, "look this code up in the store's documentation")
        }
        _ => diagnose(Some(provider), status, code, &message),
    };
    Some(StoreError::new(
        kind,
        format!("the store responded with {code}; {next_step}"),
    ))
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
        // The store or a proxy gave up on this request or its connection.
        408 | 421 | 425 | 499 => (Unavailable, "if this continues, check the network and any proxy"),
        ..500 if is_about_retention(message) && !is_about_checksum(code, message) => (Denied, IS_RETAINED),
        409 => (Unavailable, "retry after the conflicting request has finished"),
        413 => (Denied, TOO_LARGE),
        429 | 503 => (Throttled, OVERLOADED),
        403 if message.contains("rate limit") => (Throttled, OVERLOADED),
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
        500.. => (Unavailable, UNHEALTHY),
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
        "ContainerBeingDeleted" | "ContainerDisabled" => (Unavailable, "restore or enable the container"),
        "AccountIsDisabled" | "AccountProblem" | "AllAccessDisabled" | "UserProjectAccountProblem" => (
            Denied,
            "the provider has disabled the account; check its state and billing",
        ),
        "SnapshotsPresent" => (Denied, HAS_SNAPSHOTS),
        // Only a blob that exists has a lease, which is all that a conditional write needs to know.
        "LeaseIdMissing" => (AlreadyExists, IS_LEASED),
        "EntityTooLarge" => (Denied, TOO_LARGE),
        "InvalidObjectState" | "BlobArchived" | "BlobBeingRehydrated" => (
            Denied,
            "the object is archived; restore it, and exclude the prefix from lifecycle rules that archive objects",
        ),
        "BlobImmutableDueToPolicy"
        | "BlobImmutableDueToLegalHold"
        | "RetentionPolicyNotMet"
        | "ObjectUnderActiveHold"
        | "ObjectLocked" => (Denied, IS_RETAINED),
        "RequestTimeTooSkewed" => (Denied, "correct this machine's clock"),
        "InvalidAccessKeyId" => (Denied, "check object.store.access.key.id"),
        "SignatureDoesNotMatch" => (Denied, "check object.store.secret.access.key"),
        "ExpiredToken" | "InvalidToken" | "TokenRefreshRequired" => {
            (Denied, "renew object.store.session.token")
        }
        "AuthenticationFailed" => (
            Denied,
            "check the key or the expiry of the SAS token, and this machine's clock",
        ),
        _ => return diagnose_transient(code),
    })
}

/// Recognises the failures that end by themselves. Many of them have the status of a rejected request.
fn diagnose_transient(code: &str) -> Option<(StoreErrorKind, &'static str)> {
    Some(match code.strip_prefix("KMS.").unwrap_or(code) {
        "SlowDown"
        | "SlowDownRead"
        | "SlowDownWrite"
        | "ServerBusy"
        | "Throttling"
        | "ThrottlingException"
        | "RequestThrottled"
        | "RequestLimitExceeded"
        | "TooManyRequests" => (Throttled, OVERLOADED),
        "InternalError"
        | "ServiceUnavailable"
        | "OperationTimedOut"
        | "OperationAborted"
        | "IDPCommunicationError" => (Unavailable, UNHEALTHY),
        "KMSInternalException" | "DependencyTimeoutException" | "KeyUnavailableException" => {
            (Unavailable, "if this continues, check the health of the KMS")
        }
        "RequestTimeout" | "IncompleteBody" | "BadDigest" | "CrcMismatch" | "Md5Mismatch"
        | "Crc64Mismatch" => (Unavailable, "the upload did not arrive intact; check the network"),
        _ => return None,
    })
}

fn is_about_retention(message: &str) -> bool {
    RETENTION_PHRASES.iter().any(|phrase| message.contains(phrase))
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
