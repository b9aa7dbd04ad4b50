//! Connections that must fail. Each is rejected with the reason in the node's log and with an error that the client's
//! user can understand.
#![cfg(feature = "nightly")]

use std::process::Output;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use harness::certificates::CertificateAuthority;
use harness::client_config::ConnectionConfig;
use harness::cluster::{NodeId, Role, broker, controller};
use harness::tools::{kafka, kcat};
use harness::wait;

use super::cluster::{self, NetworkedCluster, TRUSTSTORE};
use super::{lan, listeners};
use crate::report::Report;

/// Time for the log to show a rejection that the client has already seen.
const LOG_TIMEOUT: Duration = Duration::from_secs(10);
/// Time within which the short-lived certificate expires.
const EXPIRY_TIMEOUT: Duration = Duration::from_secs(70);
/// The clients' timeout, in seconds.
const CLIENT_TIMEOUT_S: &str = "10";
/// Number of output lines shown when the expected text is missing.
const LINES: usize = 12;

/// A connection that must be rejected, and the messages that it must cause.
struct Attempt {
    what: &'static str,
    node: NodeId,
    port: u16,
    client: fn(&NetworkedCluster<'_>) -> Result<ConnectionConfig>,
    /// Texts that one line of the node's log must contain.
    logged: &'static [&'static str],
    /// Text that Kafka's Java client must print.
    java: &'static str,
    /// Text that kcat must print.
    librdkafka: &'static str,
}

const ATTEMPTS: &[Attempt] = &[
    Attempt {
        what: "expired certificate of a node",
        node: broker(1),
        port: listeners::EXPIRED,
        client: |fleet| Ok(fleet.client_config.clone()),
        logged: &["EXPIRED", "rejected the local certificate"],
        java: "SslAuthenticationException",
        librdkafka: "certificate verify failed",
    },
    Attempt {
        what: "expired certificate of a client",
        node: broker(1),
        port: listeners::SSL,
        client: |fleet| with_certificate(fleet, &fleet.pki.ca()?.issue_expired("orders", &[])?),
        logged: &["SSL", "expired at 2021-01-01"],
        java: "SslAuthenticationException",
        librdkafka: "certificate expired",
    },
    Attempt {
        what: "no certificate where one is required",
        node: broker(1),
        port: listeners::SSL,
        client: without_certificate,
        logged: &["SSL", "presented no certificate"],
        java: "SslAuthenticationException",
        librdkafka: "certificate required",
    },
    Attempt {
        what: "certificate for another host",
        node: broker(1),
        port: listeners::WRONG_HOST,
        client: without_certificate,
        logged: &["ELSEWHERE", "rejected the local certificate"],
        java: "No subject alternative DNS name matching broker-1.millrace.test",
        librdkafka: "certificate verify failed",
    },
    Attempt {
        what: "node of an unknown authority",
        node: broker(1),
        port: listeners::NO_CLIENT_AUTH,
        client: |fleet| {
            let other = CertificateAuthority::new("Somebody else")?;
            let truststore = fleet.write_file("somebody-else.pem", &other.certificate)?;
            Ok(ConnectionConfig::tls("", &truststore))
        },
        logged: &["GUESTS", "does not trust the issuing CA"],
        java: "unable to find valid certification path",
        librdkafka: "certificate verify failed",
    },
    Attempt {
        what: "client of an unknown authority",
        node: broker(1),
        port: listeners::SSL,
        client: |fleet| {
            with_certificate(
                fleet,
                &CertificateAuthority::new("Somebody else")?.issue("orders", &[])?,
            )
        },
        logged: &["SSL", "not issued by a trusted CA"],
        java: "SslAuthenticationException",
        librdkafka: "unknown ca",
    },
    Attempt {
        what: "client's certificate at a controller",
        node: controller(1),
        port: cluster::CONTROLLER_PORT,
        client: |fleet| Ok(fleet.client_config.clone()),
        logged: &["CN=orders"],
        java: "SslAuthenticationException",
        librdkafka: "access denied",
    },
    Attempt {
        what: "plain text where TLS is spoken",
        node: broker(1),
        port: listeners::SSL,
        client: |_| Ok(ConnectionConfig::from("")),
        logged: &["SSL", "the client uses plaintext, but this listener uses TLS"],
        java: "UnsupportedVersionException",
        librdkafka: "not supported by broker",
    },
    Attempt {
        what: "TLS where plain text is spoken",
        node: broker(1),
        port: listeners::PLAINTEXT,
        client: |fleet| Ok(fleet.client_config.clone()),
        logged: &["PLAINTEXT", "TLS"],
        java: "SslAuthenticationException",
        librdkafka: "SSL handshake failed",
    },
];

/// A client that has no certificate.
fn without_certificate(cluster: &NetworkedCluster<'_>) -> Result<ConnectionConfig> {
    Ok(ConnectionConfig::tls("", &cluster.pki.client().join(TRUSTSTORE)))
}

/// A client that trusts the nodes and presents this certificate.
fn with_certificate(cluster: &NetworkedCluster<'_>, keystore: &str) -> Result<ConnectionConfig> {
    Ok(without_certificate(cluster)?.with_keystore(&cluster.write_file("shown.pem", keystore)?))
}

/// Runs one check per attempt.
pub fn checks(report: &mut Report, cluster: &NetworkedCluster<'_>) {
    for attempt in ATTEMPTS {
        report.check(&format!("refused: {}", attempt.what), || {
            expect_rejected(cluster, attempt)
        });
    }
}

fn expect_rejected(cluster: &NetworkedCluster<'_>, attempt: &Attempt) -> Result<String> {
    let address = format!("{}:{}", lan::fqdn(&cluster::hostname(attempt.node)), attempt.port);
    let client_config = (attempt.client)(cluster)?.with_bootstrap(&address);
    // The short-lived certificate is accepted until it expires.
    let (java, kcat) = wait::until("both clients are rejected", EXPIRY_TIMEOUT, || {
        Ok((java(&client_config, attempt.node)?, kcat(&client_config)?))
    })?;
    let logged = wait::until("the reason in the log", LOG_TIMEOUT, || {
        line_with(&cluster.log(attempt.node)?, attempt.logged)
    });
    // Show all three outputs if any is wrong.
    let lines = [
        ("log", logged),
        ("Java", line_with(&java, &[attempt.java])),
        ("kcat", line_with(&kcat, &[attempt.librdkafka])),
    ];
    let passed = lines.iter().all(|(_, line)| line.is_ok());
    let summary =
        lines.map(|(who, line)| format!("{who}: {}", line.unwrap_or_else(|error| error.to_string())));
    ensure!(passed, "{}", summary.join("\n"));
    Ok(summary.join("\n"))
}

/// Returns the last line that contains all of `expected`.
fn line_with(text: &str, expected: &[&str]) -> Result<String> {
    let matches = |line: &&str| expected.iter().all(|part| line.contains(part));
    let last: Vec<&str> = text.lines().rev().take(LINES).collect();
    let found = text.lines().rfind(matches).map(|line| line.trim().to_owned());
    found.with_context(|| {
        format!(
            "no {expected:?} in\n{}",
            last.into_iter().rev().collect::<Vec<_>>().join("\n")
        )
    })
}

/// Returns the error output of Kafka's tool when it lists topics or, on a controller, describes the quorum.
fn java(client_config: &ConnectionConfig, node: NodeId) -> Result<String> {
    let settings = tempfile::NamedTempFile::new()?;
    let limits = format!("default.api.timeout.ms={CLIENT_TIMEOUT_S}000\nrequest.timeout.ms=5000\n");
    std::fs::write(settings.path(), client_config.properties() + &limits)?;
    let mut command = match node.role() {
        Role::Broker => kafka::tool("kafka-topics")?,
        Role::Controller => kafka::tool("kafka-metadata-quorum")?,
    };
    command.arg("--command-config").arg(settings.path());
    match node.role() {
        Role::Broker => command.args(["--bootstrap-server", &client_config.bootstrap, "--list"]),
        Role::Controller => command.args([
            "--bootstrap-controller",
            &client_config.bootstrap,
            "describe",
            "--status",
        ]),
    };
    failure_output(command.output()?)
}

fn kcat(client_config: &ConnectionConfig) -> Result<String> {
    failure_output(
        kcat::command(client_config)
            .args(["-L", "-m", CLIENT_TIMEOUT_S])
            .output()?,
    )
}

/// Returns all output of a client, which must have failed.
fn failure_output(output: Output) -> Result<String> {
    let both = [output.stdout, output.stderr].concat();
    let text = String::from_utf8_lossy(&both).into_owned();
    ensure!(!output.status.success(), "a client was served:\n{text}");
    Ok(text)
}
