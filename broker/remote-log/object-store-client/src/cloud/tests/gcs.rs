//! Google Cloud Storage.

use config::{GcsCredentials, GcsLocation, Secret};

use super::{Recorder, batch_body, error_body, only};
use crate::StoreError;
use crate::StoreErrorKind::{AlreadyExists, Denied, Throttled, Unavailable};
use crate::cloud::{Bucket, gcs};

fn open(
    server: &Recorder,
    credentials: GcsCredentials,
    variables: &[(&str, &str)],
) -> Result<Bucket, StoreError> {
    let location = GcsLocation {
        bucket: "records".into(),
        prefix: String::new(),
        endpoint: None,
        credentials,
    };
    gcs::open(&location, &server.host(variables))
}

#[tokio::test]
async fn a_conditional_write_has_the_token_of_the_instance_and_the_precondition() {
    let token = r#"{"access_token":"role","expires_in":3600}"#;
    let server = Recorder::new(&[(200, token), (412, &error_body("PreconditionFailed", ""))]);
    let bucket = open(&server, GcsCredentials::Instance, &[]).unwrap();

    assert_eq!(
        bucket.create("a", "x".into()).await.unwrap_err().kind,
        AlreadyExists
    );

    assert!(server.urls()[0].contains("/service-accounts/default/token"));
    assert_eq!(server.urls()[1], "https://storage.googleapis.com/records/a");
    assert_eq!(server.last_header("authorization"), "Bearer role");
    assert_eq!(server.last_header("x-goog-if-generation-match"), "0");
}

#[test]
fn the_credentials_of_gcloud_never_replace_those_of_the_instance() {
    let home = tempfile::tempdir().unwrap();
    let folder = home.path().join(".config/gcloud");
    std::fs::create_dir_all(&folder).unwrap();
    std::fs::write(folder.join("application_default_credentials.json"), "{}").unwrap();
    let variables = [("HOME", home.path().to_str().unwrap())];

    let error = open(&Recorder::new(&[]), GcsCredentials::Instance, &variables)
        .err()
        .unwrap();

    assert!(error.message.contains("would be used instead"), "{error}");
}

#[test]
fn an_invalid_key_fails_without_showing_it() {
    for key in [r#"{"private_key": ["hunter2"]}"#, "/missing/hunter2.json"] {
        let credentials = GcsCredentials::ServiceAccountKey(Secret::new(key));
        let error = open(&Recorder::new(&[]), credentials, &[]).err().unwrap();
        assert!(
            error.message.contains("service account") && !error.message.contains("hunter2"),
            "{error}"
        );
    }
}

#[tokio::test]
async fn a_batch_names_the_object_that_stays_and_the_reason() {
    for (status, message, kind, advice) in [
        (
            "403 Forbidden",
            "b is under a hold and cannot be deleted",
            Denied,
            "hold",
        ),
        (
            "403 Forbidden",
            "b has a retention policy",
            Denied,
            "retention policy",
        ),
        ("403 Forbidden", "no access", Denied, "Storage Object User"),
        ("429 Too Many Requests", "", Throttled, "load"),
        ("408 Request Timeout", "", Unavailable, "network"),
    ] {
        let body = format!(r#"{{"error":{{"message":"{message}"}}}}"#);
        let parts = [
            ("<response-x+0>", "404 Not Found", ""),
            ("<response-x+1>", status, &body),
        ];
        let token = r#"{"access_token":"role","expires_in":3600}"#;
        let server = Recorder::new(&[(200, token), (200, &batch_body(&parts))]);
        let bucket = open(&server, GcsCredentials::Instance, &[]).unwrap();

        let (key, error) = only(bucket.delete(&["a".into(), "b".into()]).await);

        assert_eq!((key.as_str(), error.kind), ("b", kind), "{status}");
        assert!(error.message.contains(advice), "{error}");
    }
}
