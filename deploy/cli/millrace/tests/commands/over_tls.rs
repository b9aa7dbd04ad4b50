//! Runs the CLI against TLS brokers: the supported `client.properties` settings, and the errors when they do not match.

use std::path::Path;
use std::process::Output;
use std::sync::Arc;
use std::time::Duration;

use certificates::{IssuedCertificate, TestCa, cert_params, valid_for};
use config::{ClientAuth, Secret, Store, TlsSettings, TlsVersion};
use tempfile::TempDir;
use tls::Tls;
use tokio::process::Command;
use wire::ApiKey;

use crate::fake_broker::FakeBroker;
use crate::{err, json, out};

const APIS: &[ApiKey] = &[
    ApiKey::ApiVersions,
    ApiKey::Metadata,
    ApiKey::DescribeCluster,
    ApiKey::FindCoordinator,
    ApiKey::DescribeGroups,
];

/// Issues a certificate for `address` that is valid for `days` from now.
fn issue(ca: &TestCa, name: &str, address: &str, days: u64) -> IssuedCertificate {
    let time = Duration::from_hours(days * 24);
    ca.issue(&valid_for(cert_params(name, &[address]), time))
}

fn server(identity: &IssuedCertificate, trusted: Option<&TestCa>) -> Arc<Tls> {
    let settings = TlsSettings {
        prefix: String::new(),
        key_store: Some(Store::Inline(Secret::new(identity.key_and_certificate()))),
        key_password: None,
        trust_store: trusted.map(|ca| Store::Inline(Secret::new(ca.pem()))),
        client_auth: trusted.map_or(ClientAuth::None, |_| ClientAuth::Required),
        versions: vec![TlsVersion::V1_2, TlsVersion::V1_3],
        cipher_suites: Vec::new(),
        verify_hostname: true,
        principal_mapping_rules: "DEFAULT".to_owned(),
        allow_dn_changes: false,
        allow_san_changes: false,
    };
    Tls::open(&settings).unwrap()
}

/// The command's working directory, with its `client.properties`.
struct Client(TempDir);

impl Client {
    fn with_files(files: &[(&str, &str)]) -> Self {
        let dir = tempfile::tempdir().unwrap();
        for (name, text) in files {
            std::fs::write(dir.path().join(name), text).unwrap();
        }
        Self(dir)
    }

    fn dir(&self) -> &Path {
        self.0.path()
    }

    /// Runs a command with `--command-config client.properties`.
    async fn command(&self, line: &[&str]) -> Output {
        let mut command = Command::new(env!("CARGO_BIN_EXE_millrace"));
        command
            .args(line)
            .args(["--command-config", "client.properties"])
            .current_dir(self.dir())
            .env_clear();
        command.output().await.unwrap()
    }

    /// Returns the exit code and standard error of a command.
    async fn run_failing(&self, line: &[&str]) -> (Option<i32>, String) {
        let refused = self.command(line).await;
        (refused.status.code(), err(&refused))
    }
}

/// Escapes a PEM text as one value of a properties file.
fn property_value(pem: &str) -> String {
    pem.trim().replace('\n', "\\n")
}

fn tls_properties(text: &str) -> String {
    format!("security.protocol=SSL\n{text}")
}

#[tokio::test]
async fn truststore_can_be_a_file_or_inline() {
    let ca = TestCa::new("ca");
    let broker = FakeBroker::serving_tls(APIS, server(&issue(&ca, "broker", "127.0.0.1", 4000), None)).await;
    let by_file = tls_properties("ssl.truststore.type=PEM\nssl.truststore.location=ca.pem\n");
    let inline = format!(
        "ssl.truststore.type=PEM\nssl.truststore.certificates={}\n",
        property_value(&ca.pem())
    );
    for text in [by_file, tls_properties(&inline)] {
        let client = Client::with_files(&[("ca.pem", &ca.pem()), ("client.properties", &text)]);
        let listed = client
            .command(&["topic", "list", "--bootstrap", &broker.address])
            .await;
        assert_eq!(listed.status.code(), Some(0), "{}", err(&listed));
        assert!(out(&listed).contains("orders"), "{}", out(&listed));
    }
}

/// The file's `bootstrap.servers` applies, and every connection uses its settings, including the one to the group
/// coordinator.
#[tokio::test]
async fn bootstrap_servers_and_tls_from_the_file_apply_to_every_connection() {
    let ca = TestCa::new("ca");
    let identity = issue(&ca, "alice", "localhost", 4000);
    let broker =
        FakeBroker::serving_tls(APIS, server(&issue(&ca, "broker", "127.0.0.1", 4000), Some(&ca))).await;
    let text = tls_properties(&format!(
        "bootstrap.servers={}\nssl.truststore.type=PEM\nssl.truststore.location=ca.pem\nssl.keystore.type=PEM\n\
         ssl.keystore.key={}\nssl.keystore.certificate.chain={}\n",
        broker.address,
        property_value(&identity.key),
        property_value(&identity.certificate)
    ));
    let client = Client::with_files(&[("ca.pem", &ca.pem()), ("client.properties", &text)]);
    let (code, reason) = client.run_failing(&["group", "describe", "g"]).await;
    assert_eq!(code, Some(1));
    assert!(reason.contains("there is no such group"), "{reason}");
}

#[tokio::test]
async fn missing_client_certificate_is_reported() {
    let ca = TestCa::new("ca");
    let broker =
        FakeBroker::serving_tls(APIS, server(&issue(&ca, "broker", "127.0.0.1", 4000), Some(&ca))).await;
    let text = tls_properties("ssl.truststore.type=PEM\nssl.truststore.location=ca.pem\n");
    let client = Client::with_files(&[("ca.pem", &ca.pem()), ("client.properties", &text)]);
    let (code, reason) = client
        .run_failing(&["topic", "list", "--bootstrap", &broker.address])
        .await;
    assert_eq!(code, Some(1));
    assert!(reason.contains("ssl.keystore"), "{reason}");
}

#[tokio::test]
async fn untrusted_or_mismatched_broker_certificate_is_rejected() {
    let (ca, other) = (TestCa::new("ca"), TestCa::new("other"));
    let text = tls_properties("ssl.truststore.type=PEM\nssl.truststore.location=ca.pem\n");
    let unchecked = format!("{text}ssl.endpoint.identification.algorithm=\n");
    let client = Client::with_files(&[("ca.pem", &ca.pem()), ("client.properties", &text)]);
    for (pair, part) in [
        (issue(&other, "broker", "127.0.0.1", 4000), "ssl.truststore"),
        (
            issue(&ca, "broker", "10.0.0.1", 4000),
            "ssl.endpoint.identification.algorithm",
        ),
    ] {
        let broker = FakeBroker::serving_tls(APIS, server(&pair, None)).await;
        let (code, reason) = client
            .run_failing(&["topic", "list", "--bootstrap", &broker.address])
            .await;
        assert_eq!(code, Some(1));
        assert!(
            reason.contains("TLS handshake failed: ") && reason.contains(part),
            "{reason}"
        );
    }
    let elsewhere =
        FakeBroker::serving_tls(APIS, server(&issue(&ca, "broker", "10.0.0.1", 4000), None)).await;
    let client = Client::with_files(&[("ca.pem", &ca.pem()), ("client.properties", &unchecked)]);
    let listed = client
        .command(&["topic", "list", "--bootstrap", &elsewhere.address])
        .await;
    assert_eq!(listed.status.code(), Some(0), "{}", err(&listed));
}

#[tokio::test]
async fn security_protocol_mismatch_suggests_the_fix() {
    let ca = TestCa::new("ca");
    let protected =
        FakeBroker::serving_tls(APIS, server(&issue(&ca, "broker", "127.0.0.1", 4000), None)).await;
    let refused = protected.command(&["topic", "list"]).await;
    assert_eq!(refused.status.code(), Some(1));
    assert!(
        err(&refused).contains("security.protocol=SSL"),
        "{}",
        err(&refused)
    );

    let plain = FakeBroker::serving(APIS).await;
    let text = tls_properties("ssl.truststore.type=PEM\nssl.truststore.location=ca.pem\n");
    let client = Client::with_files(&[("ca.pem", &ca.pem()), ("client.properties", &text)]);
    let (code, reason) = client
        .run_failing(&["topic", "list", "--bootstrap", &plain.address])
        .await;
    assert_eq!(code, Some(1));
    assert!(reason.contains("security.protocol=PLAINTEXT"), "{reason}");
}

#[tokio::test]
async fn invalid_client_properties_exit_with_2_and_name_the_key() {
    for (text, part) in [
        ("security.protocol=SASL_SSL\n", "sasl.mechanism"),
        (
            "ssl.trustore.location=x\n",
            "did you mean ssl.truststore.location?",
        ),
        (
            "security.protocol=SSL\nssl.truststore.type=PEM\nssl.truststore.location=gone.pem\n",
            "gone.pem",
        ),
        (
            "security.protocol=SSL\nssl.keystore.type=PEM\nssl.keystore.key=geheim\n",
            "ssl.keystore.certificate.chain: ",
        ),
    ] {
        let client = Client::with_files(&[("client.properties", text)]);
        let (code, reason) = client
            .run_failing(&["topic", "list", "--bootstrap", "127.0.0.1:1"])
            .await;
        assert_eq!(code, Some(2), "{reason}");
        assert!(
            reason.starts_with("millrace: client.properties: ") && reason.contains(part),
            "{reason}"
        );
        assert!(!reason.contains("geheim"), "{reason}");
    }
    let (code, reason) = Client::with_files(&[]).run_failing(&["topic", "list"]).await;
    assert_eq!(code, Some(2), "{reason}");
    assert!(reason.starts_with("millrace: client.properties: "), "{reason}");
}

#[tokio::test]
async fn status_shows_certificate_expiry_and_check_warns_early() {
    let ca = TestCa::new("ca");
    let text = tls_properties("ssl.truststore.type=PEM\nssl.truststore.location=ca.pem\n");
    let client = Client::with_files(&[("ca.pem", &ca.pem()), ("client.properties", &text)]);
    let broker = FakeBroker::serving_tls(APIS, server(&issue(&ca, "broker", "127.0.0.1", 4000), None)).await;
    let checked = client
        .command(&["status", "--check", "--json", "--bootstrap", &broker.address])
        .await;
    let certificates = json(&checked)["certificates"].clone();
    let broker_certs = certificates.as_array().unwrap().iter();
    let broker_certs = broker_certs
        .filter(|one| one["of"][0] == "broker 1")
        .collect::<Vec<_>>();
    assert_eq!(broker_certs.len(), 1, "{certificates}");
    assert_eq!(broker_certs[0]["subject"], "CN=broker");
    assert_eq!(broker_certs[0]["days_left"], 3_999, "a moment has passed");
    assert!(!err(&checked).contains("certificate"), "{}", err(&checked));

    let late = FakeBroker::serving_tls(APIS, server(&issue(&ca, "late", "127.0.0.1", 12), None)).await;
    let line = ["status", "--check", "--bootstrap", &late.address];
    let (code, reason) = client.run_failing(&line).await;
    assert_eq!(code, Some(1));
    let expected = "the certificate of CN=late (broker 1) expires in 11 days; next: replace it";
    assert!(reason.contains(expected), "{reason}");
}
