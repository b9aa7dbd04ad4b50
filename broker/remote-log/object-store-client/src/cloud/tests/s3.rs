//! Amazon S3, and what all providers share.

use config::{S3Addressing, S3Checksum, S3Credentials, S3Encryption, S3Location, S3Options, Secret};
use object_store::client::{HttpRequest, HttpRequestBody};
use proptest::prelude::*;

use super::{BROKEN_CONNECTION, Recorder, error_body, only};
use crate::StoreError;
use crate::StoreErrorKind::{AlreadyExists, Denied, NotFound, Throttled, Unavailable};
use crate::cloud::errors::{Provider, RequestFailure, Service};
use crate::cloud::transport::{Network, may_use_proxy};
use crate::cloud::{Bucket, s3};

const ROLE_JSON: &str =
    r#"{"AccessKeyId":"ROLE","SecretAccessKey":"s","Token":"t","Expiration":"2200-01-01T00:00:00Z"}"#;
const ROLE_XML: &str = "<R><AssumeRoleWithWebIdentityResult><Credentials><AccessKeyId>ROLE</AccessKeyId>\
    <SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken><Expiration>2200-01-01T00:00:00Z</Expiration>\
    </Credentials></AssumeRoleWithWebIdentityResult></R>";

fn location(endpoint: &str, options: S3Options) -> S3Location {
    S3Location {
        bucket: "bucket".into(),
        prefix: "p".into(),
        endpoint: Some(endpoint.into()),
        region: "eu-west-1".into(),
        credentials: S3Credentials::Static {
            access_key_id: "STATIC".into(),
            secret_access_key: Secret::new("secret"),
            session_token: Some(Secret::new("session-token")),
        },
        options,
    }
}

impl Recorder {
    fn open(&self, credentials: S3Credentials, variables: &[(&str, &str)]) -> Result<Bucket, StoreError> {
        let location = S3Location {
            credentials,
            ..location("http://store.invalid", S3Options::default())
        };
        s3::open(&location, &self.host(variables))
    }

    fn bucket(&self) -> Bucket {
        self.bucket_at("http://store.invalid", S3Options::default())
    }

    fn bucket_at(&self, endpoint: &str, options: S3Options) -> Bucket {
        s3::open(&location(endpoint, options), &self.host(&[])).unwrap()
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
        (404, "", Denied),
        (412, "PreconditionFailed", AlreadyExists),
        (409, "ConditionalRequestConflict", Unavailable),
        (503, "SlowDown", Throttled),
        (429, "", Throttled),
        (403, "AccessDenied", Denied),
        (400, "ExpiredToken", Denied),
        (301, "PermanentRedirect", Unavailable),
        (500, "InternalError", Unavailable),
        (403, "InvalidObjectState", Denied),
        (400, "KMS.DisabledException", Denied),
        (400, "RequestTimeout", Unavailable),
        (413, "", Denied),
        (408, "", Unavailable),
        (499, "", Unavailable),
        (400, "Throttling", Throttled),
        (400, "KMS.ThrottlingException", Throttled),
        (400, "KMS.KeyUnavailableException", Unavailable),
        (400, "CrcMismatch", Unavailable),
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
async fn only_a_read_is_repeated_when_its_connection_breaks() {
    let server = Recorder::new(&[(BROKEN_CONNECTION, ""), (206, "234"), (BROKEN_CONNECTION, "")]);

    assert_eq!(server.bucket().get("a", 2..9).await.unwrap(), "234");
    assert_eq!(
        server.bucket().put("a", vec![]).await.unwrap_err().kind,
        Unavailable
    );
    assert_eq!(server.urls().len(), 3);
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

    assert_eq!(bucket.delete(&keys).await, Ok(vec![]));
    let (key, error) = only(bucket.delete(&keys).await);
    assert_eq!((key.as_str(), error.kind), ("a", Denied));
}

#[tokio::test]
async fn one_object_that_fails_the_whole_batch_keeps_no_other() {
    for status in [403, 409, 500] {
        let server = Recorder::new(&[(status, ""), (status, ""), (204, "")]);
        let (key, _) = only(server.bucket().delete(&["a".into(), "b".into()]).await);
        assert_eq!(key, "a");
        assert_eq!(server.urls()[2], "http://store.invalid/bucket/p/b");
    }
}

#[tokio::test]
async fn a_failing_store_does_not_get_a_request_for_every_key() {
    let server = Recorder::new(&[(500, ""); 1001]);
    let keys: Vec<_> = (0..1000).map(|number| number.to_string()).collect();
    assert_eq!(server.bucket().delete(&keys).await.unwrap_err().kind, Unavailable);
    assert!(server.urls().len() < 50);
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
            S3Credentials::WebIdentity,
            &all[..],
            vec![ROLE_XML, ""],
            "https://sts.eu-west-1.",
        ),
        (S3Credentials::Container, &all[..], vec![ROLE_JSON, ""], "/task"),
        (
            S3Credentials::Container,
            &all[1..],
            vec![ROLE_JSON, ""],
            "agent.invalid/pod",
        ),
        (
            S3Credentials::Instance,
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
        for mode in [S3Credentials::WebIdentity, S3Credentials::Container] {
            let error = Recorder::new(&[]).open(mode, &[variable]).err().unwrap();
            assert_eq!(error.kind, Denied, "{variable:?}");
        }
    }
}

#[tokio::test]
async fn missing_role_is_not_reported_as_a_missing_object() {
    let bucket = Recorder::new(&[(200, "token"), (404, "")])
        .open(S3Credentials::Instance, &[])
        .unwrap();
    assert_eq!(bucket.get("a", 0..1).await.unwrap_err().kind, Denied);
}

#[tokio::test]
async fn the_options_change_the_host_and_the_headers() {
    let options = S3Options {
        addressing: Some(S3Addressing::VirtualHosted),
        checksum: Some(S3Checksum::Sha256),
        encryption: Some(S3Encryption::Kms),
        kms_key_id: Some("alias/shop".into()),
    };
    for endpoint in ["https://store.invalid:9000", "https://bucket.store.invalid:9000"] {
        let server = Recorder::new(&[(200, "")]);
        server
            .bucket_at(endpoint, options.clone())
            .create("a", "x".into())
            .await
            .unwrap();

        assert_eq!(server.urls(), ["https://bucket.store.invalid:9000/p/a"]);
        assert_eq!(server.last_header("x-amz-server-side-encryption"), "aws:kms");
        assert_eq!(
            server.last_header("x-amz-server-side-encryption-aws-kms-key-id"),
            "alias/shop"
        );
        assert_eq!(server.has_header("x-amz-checksum-sha256"), [true]);
    }
}

#[tokio::test]
async fn a_server_with_tls_gets_checksums_once_it_demands_one_unless_they_are_turned_off() {
    let demand = error_body(
        "InvalidRequest",
        "Content-MD5 OR x-amz-checksum- HTTP header is required",
    );
    let server = Recorder::new(&[(200, ""), (400, &demand), (200, ""), (200, ""), (400, &demand)]);
    let bucket = server.bucket_at("https://store.invalid", S3Options::default());
    for _ in 0..3 {
        bucket.put("a", vec!["x".into()]).await.unwrap();
    }
    let turned_off = S3Options {
        checksum: Some(S3Checksum::None),
        ..S3Options::default()
    };
    let error = server
        .bucket_at("http://store.invalid", turned_off)
        .put("a", vec![])
        .await
        .unwrap_err();

    assert_eq!(
        server.has_header("x-amz-checksum-crc64nvme"),
        [false, false, true, true, false]
    );
    assert!(error.message.contains("object.store.s3.checksum"), "{error}");
}

#[tokio::test]
async fn a_server_without_batch_deletion_gets_single_requests_from_then_on() {
    for status in [400, 403, 405, 501] {
        let server = Recorder::new(&[(status, ""), (204, ""), (204, "")]);
        let bucket = server.bucket();
        for key in ["a", "b"] {
            bucket.delete(&[key.to_owned()]).await.unwrap();
        }
        let paths = ["bucket?delete", "bucket/p/a", "bucket/p/b"];
        assert_eq!(
            server.urls(),
            paths.map(|path| format!("http://store.invalid/{path}"))
        );
    }
}

#[tokio::test]
async fn a_refusal_names_its_cause() {
    for (status, code, message, advice) in [
        (
            400,
            "KMS.DisabledException",
            "",
            "KMS.DisabledException; check that the KMS key",
        ),
        (
            403,
            "AccessDenied",
            "not authorized to perform: kms:Decrypt",
            "KMS key",
        ),
        (403, "AccessDenied", "", "s3:PutObject"),
        (403, "InvalidObjectState", "", "archived"),
        (413, "", "", "limits the size"),
    ] {
        let server = Recorder::new(&[(status, &error_body(code, message))]);
        let error = server.bucket().put("a", vec![]).await.unwrap_err();
        assert!(error.message.contains(advice), "{error}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_last_credentials_are_used_while_their_refresh_fails() {
    // The library refreshes credentials with this expiry before every request.
    let expiring = ROLE_JSON.replace("2200", "2000");
    let expired = error_body("ExpiredToken", "");
    let server = Recorder::new(&[(200, &expiring), (200, ""), (500, ""), (200, ""), (400, &expired)]);
    let variables = [("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "/task")];
    let bucket = server.open(S3Credentials::Container, &variables).unwrap();

    for _ in 0..2 {
        bucket.put("a", vec![]).await.unwrap();
        assert!(server.last_header("authorization").contains("Credential=ROLE/"));
    }
    let error = bucket.put("a", vec![]).await.unwrap_err();
    assert!(
        error
            .message
            .contains("cannot be refreshed: the credentials service responded with 500"),
        "{error}"
    );

    // The next refresh gets no response, and the request goes ahead without it.
    tokio::time::advance(std::time::Duration::from_secs(5)).await;
    bucket.put("a", vec![]).await.unwrap_err();
    assert_eq!(server.has_header("x-amz-content-sha256")[5..], [false, true]);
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
        let message = RequestFailure::rejected(Service::Store(Provider::S3), status, &body).to_string();
        prop_assert!(message.len() < 250);
        prop_assert!(!message.contains('\n'));
    }
}
