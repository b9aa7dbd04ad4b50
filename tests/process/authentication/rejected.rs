//! A client that fails authentication promptly reports the reason, not a network error.
#![cfg(feature = "nightly")]

use std::process::{Command, Output};
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use harness::binaries::binary;
use harness::client_config::{ConnectionConfig, SaslCredentials};
use harness::oauth_server::OAuthServer;
use harness::tools::{kafka, kcat};

use super::clients::supports_oauth;
use super::sasl_cluster::SaslCluster;
use crate::report::Report;
use crate::tls::network::programs::ClientProgram;

/// The JVM alone takes seconds to start.
const REJECTION_TIMEOUT: Duration = Duration::from_secs(45);

/// Sends a basic request with one client and returns all of its output.
type ClientProbe = fn(&ConnectionConfig) -> Result<String>;

const CLIENTS: &[(&str, ClientProbe)] = &[
    ("Java", |access| {
        let (mut command, _settings) = kafka::tool_with(access, "kafka-topics")?;
        failure_output(command.arg("--list"))
    }),
    ("kcat", |access| {
        failure_output(kcat::command(access).args(["-L", "-m", "10"]))
    }),
    ("millrace", |access| {
        let settings = tempfile::NamedTempFile::new()?;
        std::fs::write(settings.path(), access.properties())?;
        let mut command = Command::new(binary("millrace")?);
        command.args(["topic", "list", "--bootstrap", &access.bootstrap]);
        failure_output(command.arg("--command-config").arg(settings.path()))
    }),
    ("kafka-python", |access| {
        run_program(ClientProgram::Python("with_kafka_python.py"), access)
    }),
    ("aiokafka", |access| {
        run_program(ClientProgram::Python("with_aiokafka.py"), access)
    }),
    ("franz-go", |access| run_program(ClientProgram::Franz, access)),
];

/// Runs two password checks and two token checks per client.
pub fn checks(report: &mut Report, sasl: &SaslCluster) {
    for (client, probe) in CLIENTS {
        let mut check_rejected = |reason: &str, credentials: Result<SaslCredentials>, expected: &str| {
            report.check(&format!("refused {client} {reason}"), || {
                let [_, over_tls] = sasl.cluster.sasl_configs(&credentials?);
                let started = Instant::now();
                let output = probe(&over_tls)?;
                let elapsed = started.elapsed();
                ensure!(
                    output.contains(expected),
                    "it does not say {expected:?}:\n{output}"
                );
                ensure!(
                    elapsed < REJECTION_TIMEOUT,
                    "it says so only after {} s",
                    elapsed.as_secs()
                );
                Ok(format!(
                    "it says {expected:?}{}",
                    known_client_bug(client, reason)
                ))
            });
        };
        let wrong = |mechanism| Ok(SaslCluster::password_credentials(mechanism, "wander"));
        let by_scram = "invalid credentials with SASL mechanism SCRAM-SHA-512";
        let [plain_error, scram_error, token_error] = match *client {
            "kafka-python" => ["Unable to bootstrap"; 3],
            "aiokafka" => ["Invalid username or password", by_scram, "AttributeError"],
            _ => ["Invalid username or password", by_scram, "invalid_token"],
        };
        check_rejected("wrong password", wrong("PLAIN"), plain_error);
        check_rejected("wrong password SCRAM", wrong("SCRAM-SHA-512"), scram_error);
        if !supports_oauth(client) {
            continue;
        }
        check_rejected(
            "expired token",
            sasl.token_credentials(OAuthServer::EXPIRED),
            token_error,
        );
        check_rejected(
            "token of others",
            sasl.token_credentials(OAuthServer::WRONG_AUDIENCE),
            token_error,
        );
    }
}

/// Describes a client bug that also occurs with Apache Kafka.
fn known_client_bug(client: &str, reason: &str) -> &'static str {
    match client {
        "kafka-python" => ": it drops an answer after which the connection ends, with Apache Kafka as well",
        "aiokafka" if reason.contains("token") => {
            ": it takes the reason for a welcome, with Apache Kafka as well"
        }
        _ => "",
    }
}

fn run_program(program: ClientProgram, client_config: &ConnectionConfig) -> Result<String> {
    failure_output(&mut program.command(client_config, "never-made", 1)?)
}

/// Runs a command that must fail and returns its output.
fn failure_output(command: &mut Command) -> Result<String> {
    let Output {
        status,
        stdout,
        stderr,
    } = command.output()?;
    ensure!(!status.success(), "it succeeds");
    Ok(String::from_utf8_lossy(&[stdout, stderr].concat()).into_owned())
}
