//! Stock clients authenticate with each mechanism that they support, over plaintext and TLS. Each creates a topic,
//! produces to it, and reads the same records back in a group.
#![cfg(feature = "nightly")]

use std::process::Command;

use anyhow::{Context as _, anyhow};

use super::sasl_cluster::{PASSWORD, SaslCluster, USER};
use crate::report::Report;
use crate::tls::network::clients::CLIENTS;

const MECHANISMS: [&str; 4] = ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER"];

/// Runs one check per client and mechanism.
pub fn checks(report: &mut Report, sasl: &SaslCluster) {
    for (client, round_trip) in CLIENTS {
        for mechanism in MECHANISMS {
            if mechanism == "OAUTHBEARER" && !supports_oauth(client) {
                continue;
            }
            report.check(&format!("client {client} {mechanism}"), || {
                let credentials = match mechanism {
                    "OAUTHBEARER" => sasl.token_credentials(USER)?,
                    _ => SaslCluster::password_credentials(mechanism, PASSWORD),
                };
                let [plain, over_tls] = sasl.cluster.sasl_configs(&credentials);
                let topic = format!("of-{client}-by-{mechanism}");
                // A round trip is mostly waiting, so run both at once.
                let output = std::thread::scope(|scope| {
                    let tls_run = scope.spawn(|| round_trip(&over_tls, &format!("{topic}-and-tls")));
                    let output = round_trip(&plain, &topic).context("in plain text")?;
                    let tls_run = tls_run.join().map_err(|_| anyhow!("a panic"))?;
                    tls_run.context("by TLS").map(|_| output)
                })?;
                Ok(format!("{output}, in plain text and by TLS"))
            });
        }
    }
}

/// Returns true if the client can fetch tokens. librdkafka does so only when built with libcurl; otherwise the
/// application must.
pub fn supports_oauth(client: &str) -> bool {
    let output = Command::new("kcat").arg("-V").output();
    match client {
        "rdkafka" => false,
        "kcat" => output.is_ok_and(|output| String::from_utf8_lossy(&output.stdout).contains("oidc")),
        _ => true,
    }
}
