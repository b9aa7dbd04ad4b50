//! Azure Blob Storage.

use config::{AzureCredentials, AzureLocation, Secret};

use super::{Recorder, batch_body, error_body, only};
use crate::StoreError;
use crate::StoreErrorKind::{AlreadyExists, Denied, NotFound, Throttled, Unavailable};
use crate::cloud::{Bucket, azure};

fn open(
    server: &Recorder,
    credentials: AzureCredentials,
    variables: &[(&str, &str)],
) -> Result<Bucket, StoreError> {
    let location = AzureLocation {
        account: "shop".into(),
        container: "records".into(),
        prefix: "p".into(),
        endpoint: None,
        credentials,
    };
    azure::open(&location, &server.host(variables))
}

fn account_key(text: &str) -> AzureCredentials {
    AzureCredentials::AccountKey(Secret::new(text))
}

#[tokio::test]
async fn a_conditional_write_is_signed_and_its_failures_are_classified() {
    for (status, code, kind) in [
        (409, "BlobAlreadyExists", AlreadyExists),
        (412, "ConditionNotMet", AlreadyExists),
        (404, "BlobNotFound", NotFound),
        (404, "ContainerNotFound", Unavailable),
        (409, "BlobArchived", Denied),
        (412, "LeaseIdMissing", AlreadyExists),
        (400, "Md5Mismatch", Unavailable),
        (403, "AuthorizationPermissionMismatch", Denied),
        (503, "ServerBusy", Throttled),
    ] {
        let server = Recorder::new(&[(status, &error_body(code, ""))]);
        let bucket = open(&server, account_key("a2V5"), &[]).unwrap();

        assert_eq!(
            bucket.create("a", "x".into()).await.unwrap_err().kind,
            kind,
            "{code}"
        );
        assert_eq!(server.urls(), ["https://shop.blob.core.windows.net/records/p/a"]);
        assert_eq!(server.last_header("if-none-match"), "*");
        assert!(server.last_header("authorization").starts_with("SharedKey shop:"));
    }
}

#[tokio::test]
async fn a_sas_token_is_sent_in_the_query_and_stays_out_of_errors() {
    for token in [
        "sp=rwdl&sig=hunter2",
        "?sp=rwdl&sig=hunter2",
        "https://shop.invalid/records?sp=rwdl&sig=hunter2",
    ] {
        let server = Recorder::new(&[(403, "sig=hunter2")]);
        let bucket = open(&server, AzureCredentials::SasToken(Secret::new(token)), &[]).unwrap();

        let error = bucket.put("a", vec![]).await.unwrap_err();

        assert!(server.urls()[0].ends_with("/p/a?sp=rwdl&sig=hunter2"));
        assert!(!error.message.contains("hunter2"), "{error}");
    }
}

#[tokio::test]
async fn each_role_gets_its_token_from_its_own_source() {
    let token_file = tempfile::NamedTempFile::new().unwrap();
    let variables = [
        ("AZURE_CLIENT_ID", "client"),
        ("AZURE_TENANT_ID", "tenant"),
        ("AZURE_FEDERATED_TOKEN_FILE", token_file.path().to_str().unwrap()),
        ("AZURE_AUTHORITY_HOST", "https://login.invalid/"),
    ];
    let token = r#"{"access_token":"role","expires_in":3600,"expires_on":"7000000000"}"#;
    for (mode, source) in [
        (
            AzureCredentials::WebIdentity,
            "https://login.invalid/tenant/oauth2/",
        ),
        (AzureCredentials::Instance, "client_id=client"),
    ] {
        let server = Recorder::new(&[(200, token), (201, "")]);
        open(&server, mode, &variables)
            .unwrap()
            .put("a", vec![])
            .await
            .unwrap();

        assert!(server.urls()[0].contains(source), "{:?}", server.urls());
        assert_eq!(server.last_header("authorization"), "Bearer role");
    }
}

#[test]
fn incomplete_credentials_fail_without_showing_them() {
    for credentials in [
        AzureCredentials::WebIdentity,
        account_key("AccountName=shop;AccountKey=hunter2"),
        AzureCredentials::SasToken(Secret::new("hunter2")),
    ] {
        let error = open(&Recorder::new(&[]), credentials, &[("AZURE_CLIENT_ID", "client")])
            .err()
            .unwrap();
        assert_eq!(error.kind, Denied);
        assert!(!error.message.contains("hunter2"), "{error}");
    }
}

#[tokio::test]
async fn a_batch_names_the_blob_that_stays_and_the_reason() {
    for (status, kind, advice) in [
        ("409 The blob has snapshots", Denied, "snapshots"),
        ("409 The blob is immutable", Denied, "retention policy"),
        ("409 Conflict", Denied, "snapshots"),
        ("412 Precondition Failed", Denied, "lease"),
        ("500 Internal Server Error", Unavailable, "health"),
    ] {
        let parts = [
            ("0", "404 Not Found", ""),
            ("1", status, ""),
            ("2", "202 Accepted", ""),
        ];
        let server = Recorder::new(&[(202, &batch_body(&parts))]);
        let bucket = open(&server, account_key("a2V5"), &[]).unwrap();

        let (key, error) = only(bucket.delete(&["a".into(), "b".into(), "c".into()]).await);

        assert_eq!((key.as_str(), error.kind), ("b", kind), "{status}");
        assert!(error.message.contains(advice), "{error}");
    }
}
