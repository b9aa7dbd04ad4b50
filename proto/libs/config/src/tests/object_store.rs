//! Tests for the settings of the object store.

use std::time::Duration;

use proptest::prelude::*;

use super::{controller, load_broker};
use crate::object_store::url::{parse_endpoint, parse_store_url};
use crate::{
    AzureCredentials, AzureLocation, BrokerSettings, ConfigSources, ControllerSettings, GcsCredentials,
    GcsLocation, ImportStatus, ObjectStoreSettings, S3Addressing, S3Checksum, S3Credentials, S3Encryption,
    S3Location, S3Options, Secret, StoreLocation, describe_broker, import_kafka_config, startup_warnings,
};

const ENABLED: &str = "remote.log.storage.system.enable=true\n";
const AMAZON: &str = "url=s3://records region=eu-west-1";
const AZURE: &str = "url=az://records azure.account=shop";
const KEYS: &str = "credentials=static access.key.id=id secret.access.key=hunter2";

/// Expands space-separated pairs to the lines of a file.
fn lines(keys: &str) -> String {
    let lines: Vec<String> = keys
        .split_whitespace()
        .map(|pair| format!("object.store.{pair}\n"))
        .collect();
    lines.concat()
}

fn settings(file: &str) -> Result<BrokerSettings, String> {
    BrokerSettings::from_config(&load_broker(file, &[])?).map_err(|errors| {
        errors
            .iter()
            .map(ToString::to_string)
            .collect::<Vec<_>>()
            .join("\n")
    })
}

fn store(keys: &str) -> Result<ObjectStoreSettings, String> {
    Ok(settings(&format!("{ENABLED}{}", lines(keys)))?
        .object_store
        .unwrap())
}

fn s3(keys: &str) -> S3Location {
    match store(keys).unwrap().location {
        StoreLocation::S3(location) => location,
        other => panic!("not a bucket: {other}"),
    }
}

#[test]
fn every_key_reaches_the_settings() {
    let keys = format!(
        "url=S3://records//a/b/ endpoint=HTTP://[::1]:9000/ {KEYS} session.token=token \
         cache.bytes=2000000 delete.delay.ms=5 sweep.interval.ms=6"
    );
    let location = S3Location {
        bucket: "records".to_owned(),
        prefix: "a/b".to_owned(),
        endpoint: Some("http://[::1]:9000".to_owned()),
        region: "us-east-1".to_owned(),
        credentials: S3Credentials::Static {
            access_key_id: "id".to_owned(),
            secret_access_key: Secret::new("hunter2"),
            session_token: Some(Secret::new("token")),
        },
        options: S3Options::default(),
    };
    let expected = ObjectStoreSettings {
        location: StoreLocation::S3(location),
        cache_bytes: 2_000_000,
        delete_delay: Duration::from_millis(5),
        sweep_interval: Duration::from_millis(6),
    };
    assert_eq!(store(&keys), Ok(expected));
}

#[test]
fn the_options_of_s3_reach_the_settings() {
    let options =
        "s3.addressing=virtual-hosted s3.checksum=SHA256 s3.encryption=aws:kms s3.kms.key.id=alias/shop";
    let expected = S3Options {
        addressing: Some(S3Addressing::VirtualHosted),
        checksum: Some(S3Checksum::Sha256),
        encryption: Some(S3Encryption::Kms),
        kms_key_id: Some("alias/shop".to_owned()),
    };
    assert_eq!(s3(&format!("{AMAZON} {KEYS} {options}")).options, expected);
}

#[test]
fn the_keys_of_azure_and_google_reach_the_settings() {
    let location = |keys: &str| store(keys).unwrap().location;
    for (keys, credentials) in [
        (
            "static azure.account.key=a2V5",
            AzureCredentials::AccountKey(Secret::new("a2V5")),
        ),
        (
            "static azure.sas.token=sig=a",
            AzureCredentials::SasToken(Secret::new("sig=a")),
        ),
        ("web-identity", AzureCredentials::WebIdentity),
        ("instance", AzureCredentials::Instance),
    ] {
        let expected = AzureLocation {
            account: "shop".to_owned(),
            container: "records".to_owned(),
            prefix: String::new(),
            endpoint: None,
            credentials,
        };
        assert_eq!(
            location(&format!("{AZURE} credentials={keys}")),
            StoreLocation::Azure(expected)
        );
    }
    let google = location(
        "url=gcs://records/a/ endpoint=http://gcs credentials=static gcs.service.account.key=/key.json",
    );
    assert_eq!(google.to_string(), "gs://records/a");
    let expected = GcsLocation {
        bucket: "records".to_owned(),
        prefix: "a".to_owned(),
        endpoint: Some("http://gcs".to_owned()),
        credentials: GcsCredentials::ServiceAccountKey(Secret::new("/key.json")),
    };
    assert_eq!(google, StoreLocation::Gcs(expected));
}

#[test]
fn credentials_without_keys_are_chosen_by_name() {
    for (name, expected) in [
        ("web-identity", S3Credentials::WebIdentity),
        ("container", S3Credentials::Container),
        ("Instance", S3Credentials::Instance),
    ] {
        let location = s3(&format!("{AMAZON} credentials={name} access.key.id="));
        assert_eq!(
            (location.credentials, location.region.as_str()),
            (expected, "eu-west-1")
        );
    }
}

#[test]
fn a_directory_can_be_written_in_several_ways() {
    for url in [
        "/a/b",
        "/a//b/",
        "file:/a/b",
        "FILE:///a/b/",
        "file://localhost/a/b",
        "file:///a/%62",
    ] {
        assert_eq!(
            store(&format!("url={url}")).unwrap().location.to_string(),
            "file:///a/b"
        );
    }
}

#[test]
fn an_invalid_url_is_rejected_with_the_next_step() {
    for (url, expected) in [
        ("store", "must be s3://BUCKET"),
        ("hdfs://records", "must be s3://BUCKET"),
        ("abfss://records@shop.dfs.core.windows.net", "az://CONTAINER"),
        ("https://shop.blob.core.windows.net/records", "az://CONTAINER"),
        ("file://var/store", "absolute path"),
        ("file:///", "a directory of its own"),
        ("file:///100%", "%25"),
        ("https://example.test/records", "object.store.endpoint"),
        ("s3://minio:9000/records", "object.store.endpoint"),
        ("s3:///prefix", "bucket name"),
        ("s3://records/a/../b", "the prefix"),
    ] {
        let error = store(&format!("url={url}")).unwrap_err();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn an_endpoint_needs_a_scheme_a_host_and_a_valid_port() {
    for endpoint in [
        "minio:9000",
        "s3://minio",
        "http://",
        "http://minio:x",
        "http://minio:70000",
        "http://::1",
    ] {
        let error = store(&format!("{AMAZON} {KEYS} endpoint={endpoint}")).unwrap_err();
        assert!(error.contains("must be https://HOST"), "{error}");
    }
}

#[test]
fn incomplete_or_contradictory_settings_name_the_key() {
    for (keys, more, expected) in [
        ("", "", "url: missing"),
        (AMAZON, "", "credentials: missing"),
        (KEYS, "url=s3://records", "region: missing"),
        (KEYS, "url=s3://records region=a/b", "region=a/b: not allowed"),
        (KEYS, "url=/store", "credentials: conflict"),
        (AMAZON, "credentials=static", "access.key.id: missing"),
        (
            AMAZON,
            "credentials=static access.key.id=a\\nb",
            "access.key.id: not allowed",
        ),
        (
            AMAZON,
            "credentials=static access.key.id=id",
            "secret.access.key: missing",
        ),
        (
            AMAZON,
            "credentials=container session.token=token",
            "session.token: conflict",
        ),
    ] {
        let error = store(&format!("{keys} {more}")).unwrap_err();
        assert!(error.starts_with(&format!("object.store.{expected}")), "{error}");
    }
}

#[test]
fn the_keys_of_one_provider_are_checked_and_rejected_for_the_others() {
    for (keys, more, expected) in [
        (
            AMAZON,
            "credentials=instance azure.account=shop",
            "azure.account: conflict",
        ),
        (
            AMAZON,
            "credentials=instance s3.kms.key.id=key",
            "s3.kms.key.id: conflict",
        ),
        (
            AMAZON,
            "credentials=instance s3.encryption=yes",
            "s3.encryption=yes: not allowed",
        ),
        (
            KEYS,
            "url=s3://records endpoint=http://[::1] s3.addressing=virtual-hosted",
            "s3.addressing=virtual-hosted: conflict",
        ),
        ("url=/store", "s3.encryption=AES256", "s3.encryption: conflict"),
        (
            "url=az://records",
            "credentials=instance",
            "azure.account: missing",
        ),
        (AZURE, "credentials=container", "credentials: not allowed"),
        (AZURE, "credentials=static", "azure.account.key: missing"),
        (
            AZURE,
            "credentials=instance azure.sas.token=a",
            "azure.sas.token: conflict",
        ),
        (
            AZURE,
            "credentials=static azure.sas.token=a azure.account.key=b",
            "azure.account.key: conflict",
        ),
        (
            AZURE,
            "credentials=instance s3.encryption=AES256",
            "s3.encryption: conflict",
        ),
        (
            "url=gs://records",
            "credentials=static",
            "gcs.service.account.key: missing",
        ),
        (
            "url=gs://records",
            "credentials=web-identity",
            "credentials: not allowed",
        ),
    ] {
        let error = store(&format!("{keys} {more}")).unwrap_err();
        assert!(error.starts_with(&format!("object.store.{expected}")), "{error}");
    }
}

#[test]
fn a_misplaced_secret_is_rejected_and_not_repeated() {
    for keys in [
        "url=s3://id:hunter2@records",
        "url=s3://id:hunter2/x@records",
        "url=s3://records?secret=hunter2",
        "url=s3://records endpoint=http://id:hunter2@minio",
        "url=s3://records credentials=hunter2",
        "url=az://records azure.account=AccountName=shop;AccountKey=hunter2",
        "url=az://records?sig=hunter2",
        "url=az://records endpoint=https://shop.example/?sig=hunter2",
        "url=/store secret.acess.key=hunter2",
    ] {
        let error = store(keys).unwrap_err();
        assert!(!error.contains("hunter2"), "{error}");
    }
}

#[test]
fn secrets_and_plugin_values_are_never_shown() {
    let keys = lines(&format!("{AMAZON} {KEYS} session.token=hunter2"));
    let file = format!("{ENABLED}{keys}rsm.config.key=hunter2\nrlmm.config.key=hunter2");
    let node = load_broker(&file, &[]).unwrap();

    let shown = (
        settings(&file).unwrap(),
        describe_broker(&node, &(), &()),
        startup_warnings(&node),
    );

    assert!(!format!("{shown:?}").contains("hunter2"));
}

#[test]
fn a_store_without_the_system_key_is_unused_and_reported() {
    let file = lines("url=/store");

    assert_eq!(settings(&file).unwrap().object_store, None);
    assert!(startup_warnings(&load_broker(&file, &[]).unwrap())[0].contains(ENABLED.trim()));
}

#[test]
fn an_unused_url_must_not_contain_credentials() {
    let error = settings(&lines("url=s3://id:hunter2@records")).unwrap_err();
    assert!(error.contains("must not contain credentials"), "{error}");
}

#[test]
fn a_controller_ignores_incomplete_store_settings() {
    let node = controller(&[
        ("remote.log.storage.system.enable", "true"),
        ("object.store.url", "s3://records"),
    ]);
    assert!(ControllerSettings::from_config(&node.unwrap()).is_ok());
}

#[test]
fn import_drops_plugin_keys_and_requires_a_store() {
    let imported = import_kafka_config(
        &format!("{ENABLED}rsm.config.key=hunter2"),
        ConfigSources::without_files(&[]),
        None,
    )
    .unwrap();

    let statuses: Vec<_> = imported.keys.iter().map(|key| key.status).collect();
    assert_eq!(statuses, [ImportStatus::Unsupported, ImportStatus::WithoutEffect]);
    assert!(imported.keys[0].note.contains("object.store.url"));
    assert!(!format!("{:?}", (imported.files, imported.keys, imported.notes)).contains("hunter2"));
}

#[test]
fn import_serves_tiered_storage_that_has_a_store() {
    let imported = import_kafka_config(
        &format!("{ENABLED}object.store.url=/store"),
        ConfigSources::without_files(&[]),
        None,
    )
    .unwrap();
    assert!(imported.keys.iter().all(|key| key.status == ImportStatus::Served));
}

proptest! {
    #[test]
    fn a_displayed_location_parses_to_itself(url in "(s3://abc|file:/{1,3}|/)([ab/.]{1,3}|%25|[%é@:?=]){0,6}") {
        let rest = if url.starts_with("s3") { "region=r credentials=container" } else { "" };
        if let Ok(settings) = store(&format!("url={url} {rest}")) {
            prop_assert_eq!(parse_store_url(&settings.location.to_string()), parse_store_url(&url));
        }
    }

    #[test]
    fn an_accepted_endpoint_is_normalized_and_has_no_userinfo(text in "(http|HTTPS)://([a1]{1,3}|[/:@?é\\[\\]]){0,5}") {
        if let Ok(endpoint) = parse_endpoint(&text) {
            prop_assert!(!endpoint.contains('@'));
            prop_assert_eq!(parse_endpoint(&endpoint), Ok(endpoint));
        }
    }
}
