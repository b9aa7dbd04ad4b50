//! Tests of the S3 store against a transport that records requests and has no socket.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};

use futures::future::BoxFuture;
use metadata::config::{S3Location, Secret, StoreCredentials};
use object_store::client::{HttpClient, HttpError, HttpRequest, HttpRequestBody, HttpResponse, HttpService};
use proptest::prelude::*;

use super::Bucket;
use super::errors::{RequestFailure, Service};
use super::transport::{Network, may_use_proxy};
use crate::StoreError;
use crate::StoreErrorKind::{AlreadyExists, Denied, NotFound, Throttled, Unavailable};

const ROLE_JSON: &str =
    r#"{"AccessKeyId":"ROLE","SecretAccessKey":"s","Token":"t","Expiration":"2200-01-01T00:00:00Z"}"#;
const ROLE_XML: &str = "<R><AssumeRoleWithWebIdentityResult><Credentials><AccessKeyId>ROLE</AccessKeyId>\
    <SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken><Expiration>2200-01-01T00:00:00Z</Expiration>\
    </Credentials></AssumeRoleWithWebIdentityResult></R>";

/// Returns the scripted responses in order, and then never responds.
#[derive(Clone, Debug, Default)]
struct Recorder {
    requests: Arc<Mutex<Vec<HttpRequest>>>,
    responses: Arc<Mutex<VecDeque<(u16, String)>>>,
}

impl HttpService for Recorder {
    fn call<'a: 'b, 'b>(&'a self, request: HttpRequest) -> BoxFuture<'b, Result<HttpResponse, HttpError>> {
        self.requests.lock().unwrap().push(request);
        let Some((status, body)) = self.responses.lock().unwrap().pop_front() else {
            return Box::pin(std::future::pending());
        };
        let mut response = HttpResponse::new(body.into());
        *response.status_mut() = status.try_into().unwrap();
        for (name, value) in [
            ("etag", "1"),
            ("content-length", "3"),
            ("content-range", "bytes 2-4/5"),
        ] {
            response.headers_mut().insert(name, value.parse().unwrap());
        }
        Box::pin(async { Ok(response) })
    }
}

impl Recorder {
    fn new(responses: &[(u16, &str)]) -> Recorder {
        let recorder = Recorder::default();
        recorder
            .responses
            .lock()
            .unwrap()
            .extend(responses.iter().map(|&(status, body)| (status, body.to_owned())));
        recorder
    }

    fn open(&self, credentials: StoreCredentials, variables: &[(&str, &str)]) -> Result<Bucket, StoreError> {
        let location = S3Location {
            bucket: "bucket".into(),
            prefix: "p".into(),
            endpoint: Some("http://store.invalid".into()),
            region: "eu-west-1".into(),
            credentials,
        };
        let environment = |name: &str| {
            variables
                .iter()
                .find(|pair| pair.0 == name)
                .map(|pair| pair.1.to_owned())
        };
        Bucket::with_transport(&location, &environment, HttpClient::new(self.clone()))
    }

    fn bucket(&self) -> Bucket {
        let credentials = StoreCredentials::Static {
            access_key_id: "STATIC".into(),
            secret_access_key: Secret::new("secret"),
            session_token: Some(Secret::new("session-token")),
        };
        self.open(credentials, &[]).unwrap()
    }

    fn urls(&self) -> Vec<String> {
        self.requests
            .lock()
            .unwrap()
            .iter()
            .map(|request| request.uri().to_string())
            .collect()
    }

    fn last_header(&self, name: &str) -> String {
        self.requests.lock().unwrap().last().unwrap().headers()[name]
            .to_str()
            .unwrap()
            .to_owned()
    }
}

fn page(key: &str, next_token: &str) -> String {
    format!(
        "<R><Contents><Key>{key}</Key><Size>1</Size><LastModified>2020-01-01T00:00:00Z</LastModified></Contents>\
         <CommonPrefixes><Prefix>{key}/</Prefix></CommonPrefixes>\
         <NextContinuationToken>{next_token}</NextContinuationToken></R>"
    )
}

#[tokio::test]
async fn put_is_one_signed_request_with_a_crc_instead_of_a_hash() {
    let server = Recorder::new(&[(200, "")]);
    server
        .bucket()
        .put("a/b", vec!["1234".into(), "56789".into()])
        .await
        .unwrap();

    assert_eq!(server.urls(), ["http://store.invalid/bucket/p/a/b"]);
    assert!(server.last_header("authorization").contains("Credential=STATIC/"));
    assert!(server.last_header("authorization").contains("/eu-west-1/s3/"));
    assert_eq!(server.last_header("x-amz-security-token"), "session-token");
    assert_eq!(server.last_header("x-amz-content-sha256"), "UNSIGNED-PAYLOAD");
    assert_eq!(server.last_header("x-amz-checksum-crc64nvme"), "rosUhgp5mIg=");
}

#[tokio::test]
async fn failures_are_classified_and_not_retried() {
    for (status, code, kind) in [
        (404, "NoSuchKey", NotFound),
        (404, "NoSuchBucket", Unavailable),
        (404, "", Unavailable),
        (412, "PreconditionFailed", AlreadyExists),
        (409, "ConditionalRequestConflict", Unavailable),
        (503, "SlowDown", Throttled),
        (429, "", Throttled),
        (403, "AccessDenied", Denied),
        (400, "ExpiredToken", Denied),
        (301, "PermanentRedirect", Unavailable),
        (500, "InternalError", Unavailable),
    ] {
        let body = format!("<Error><Code>{code}</Code><Token>session-token</Token></Error>");
        let server = Recorder::new(&[(status, body.as_str()); 3]);
        let error = server.bucket().create("a", "x".into()).await.unwrap_err();

        assert_eq!(server.last_header("if-none-match"), "*");
        assert_eq!(error.kind, kind, "{error}");
        assert!(!error.message.contains("session-token"));
        assert_eq!(server.bucket().get("a", 0..1).await.unwrap_err(), error);
        assert_eq!(server.bucket().list("a/", None, 1).await.unwrap_err(), error);
        assert_eq!(server.urls().len(), 3);
    }
}

#[tokio::test(start_paused = true)]
async fn request_without_a_response_times_out() {
    let error = Recorder::new(&[]).bucket().get("a", 0..1).await.unwrap_err();
    assert!(error.message.contains("timed out after 30 s"), "{error}");
}

#[tokio::test]
async fn get_distinguishes_a_short_object_from_a_truncated_response() {
    let bucket = Recorder::new(&[(206, "234"), (416, ""), (206, "23")]).bucket();

    assert_eq!(bucket.get("a", 2..9).await.unwrap(), "234");
    assert_eq!(bucket.get("a", 5..9).await.unwrap(), "");
    assert_eq!(bucket.get("a", 2..9).await.unwrap_err().kind, Unavailable);
}

#[tokio::test]
async fn list_continues_after_a_short_page_and_stops_at_the_limit() {
    let server = Recorder::new(&[(200, &page("p/a/2", "next")), (200, &page("p/a/3", "more"))]);

    assert_eq!(
        server
            .bucket()
            .list("a/", Some("a/1"), 2)
            .await
            .unwrap()
            .into_iter()
            .map(|(key, _)| key)
            .collect::<Vec<_>>(),
        ["a/2", "a/3"]
    );
    assert!(server.urls()[0].ends_with("prefix=p%2Fa%2F&start-after=p%2Fa%2F1&max-keys=2"));
    assert!(server.urls()[1].contains("continuation-token=next"));
}

#[tokio::test]
async fn list_folders_returns_the_names_from_all_pages() {
    let server = Recorder::new(&[(200, &page("p/a/x", "next")), (200, &page("p/a/y", ""))]);
    assert_eq!(server.bucket().list_folders("a/").await.unwrap(), ["x", "y"]);
}

#[tokio::test]
async fn delete_reports_a_denied_key_but_not_a_missing_one() {
    let result =
        |code| format!("<R><Error><Key>p/a</Key><Code>{code}</Code><Message>m</Message></Error></R>");
    let bucket = Recorder::new(&[(200, &result("NoSuchKey")), (200, &result("AccessDenied"))]).bucket();
    let keys = ["a".to_owned(), "b".to_owned()];

    assert_eq!(bucket.delete(&keys).await, Ok(()));
    assert_eq!(bucket.delete(&keys).await.unwrap_err().kind, Denied);
}

#[tokio::test]
async fn each_credentials_mode_uses_only_its_own_source() {
    let token = tempfile::NamedTempFile::new().unwrap();
    let token = token.path().to_str().unwrap();
    let all = [
        ("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "/task"),
        ("AWS_CONTAINER_CREDENTIALS_FULL_URI", "http://agent.invalid/pod"),
        ("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", token),
        ("AWS_WEB_IDENTITY_TOKEN_FILE", token),
        ("AWS_ROLE_ARN", "role"),
        ("AWS_ACCESS_KEY_ID", "OTHER"),
        ("AWS_SECRET_ACCESS_KEY", "other"),
    ];
    for (mode, variables, bodies, source) in [
        (
            StoreCredentials::WebIdentity,
            &all[..],
            vec![ROLE_XML, ""],
            "https://sts.eu-west-1.",
        ),
        (
            StoreCredentials::Container,
            &all[..],
            vec![ROLE_JSON, ""],
            "/task",
        ),
        (
            StoreCredentials::Container,
            &all[1..],
            vec![ROLE_JSON, ""],
            "agent.invalid/pod",
        ),
        (
            StoreCredentials::Instance,
            &all[..],
            vec!["token", "role", ROLE_JSON, ""],
            "/latest/api/token",
        ),
    ] {
        let server = Recorder::new(&bodies.iter().map(|body| (200, *body)).collect::<Vec<_>>());
        let bucket = server.open(mode, variables).unwrap();
        assert!(server.urls().is_empty());

        bucket.put("a", vec![]).await.unwrap();
        assert!(server.urls()[0].contains(source), "{:?}", server.urls());
        assert!(server.last_header("authorization").contains("Credential=ROLE/"));
    }
}

#[test]
fn incomplete_credentials_fail_instead_of_falling_back() {
    for variable in [
        ("AWS_ROLE_ARN", "role"),
        ("AWS_WEB_IDENTITY_TOKEN_FILE", "token"),
        ("AWS_CONTAINER_CREDENTIALS_FULL_URI", "http://agent.invalid"),
        ("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", "token"),
        ("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", ""),
        ("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "task"),
    ] {
        for mode in [StoreCredentials::WebIdentity, StoreCredentials::Container] {
            let error = Recorder::new(&[]).open(mode, &[variable]).err().unwrap();
            assert_eq!(error.kind, Denied, "{variable:?}");
        }
    }
}

#[tokio::test]
async fn missing_role_is_not_reported_as_a_missing_object() {
    let bucket = Recorder::new(&[(200, "token"), (404, "")])
        .open(StoreCredentials::Instance, &[])
        .unwrap();
    assert_eq!(bucket.get("a", 0..1).await.unwrap_err().kind, Denied);
}

#[test]
fn only_https_to_another_host_may_use_a_proxy() {
    let is_proxied = |url: &str| {
        let mut request = HttpRequest::new(HttpRequestBody::empty());
        *request.uri_mut() = url.parse().unwrap();
        may_use_proxy(&request)
    };
    assert!(is_proxied("https://store.invalid"));
    assert!(!is_proxied("http://store.invalid"));
    assert!(!is_proxied("https://127.0.0.2:9000"));
    assert!(!is_proxied("https://[::1]:9000"));
    assert!(!is_proxied("https://localhost"));
}

#[test]
fn client_is_created_without_ca_certificates() {
    Network::new(Vec::new()).unwrap();
}

proptest! {
    #[test]
    fn any_error_body_gives_one_short_line(status in 300..600_u16, body in "(<Code>|</Code>|\n|[a-z]{0,80}|.){0,8}") {
        let message = RequestFailure::rejected(Service::Store, status, &body).to_string();
        prop_assert!(message.len() < 200);
        prop_assert!(!message.contains('\n'));
    }
}
