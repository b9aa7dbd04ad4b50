//! Broker listeners for the TLS checks, both correct and misconfigured.
#![cfg(feature = "nightly")]

use std::fmt::Write;
use std::fs;
use std::path::Path;
use std::time::Duration;

use anyhow::Result;
use harness::certificates::CertificateAuthority;

/// Brokers among themselves, and clients with a certificate.
pub const SSL: u16 = 9092;
/// Clients without a certificate.
pub const NO_CLIENT_AUTH: u16 = 9094;
/// Presents a certificate that expires soon after startup, because a node does not start with an expired one.
pub const EXPIRED: u16 = 9095;
/// Presents a certificate for another host.
pub const WRONG_HOST: u16 = 9096;
/// Plain text.
pub const PLAINTEXT: u16 = 9097;

/// Long enough for a cluster to start.
const EXPIRES_AFTER: Duration = Duration::from_secs(60);

/// Returns a plaintext listener on the port that TLS otherwise uses.
pub fn plain() -> String {
    format!("listeners=PLAINTEXT://:{SSL}\n")
}

/// Returns the TLS listeners, plus those in `extra`.
pub fn tls(extra: &str) -> String {
    format!(
        "listeners=SSL://:{SSL},GUESTS://:{NO_CLIENT_AUTH}{extra}\nlistener.name.guests.ssl.client.auth=none\n\
         listener.security.protocol.map=CONTROLLER:SSL,SSL:SSL,PLAINTEXT:PLAINTEXT,GUESTS:SSL,EXPIRED:SSL,ELSEWHERE:SSL\n"
    )
}

/// Returns the TLS listeners and the misconfigured ones, whose certificates are written to `dir`.
pub fn misconfigured(dir: &Path, ca: &CertificateAuthority, host: &str) -> Result<String> {
    let mut text = tls(&format!(
        ",EXPIRED://:{EXPIRED},ELSEWHERE://:{WRONG_HOST},PLAINTEXT://:{PLAINTEXT}"
    ));
    let wrong = [
        ("expired", ca.issue_valid_for("a node", &[host], EXPIRES_AFTER)?),
        ("elsewhere", ca.issue("a node", &["elsewhere.millrace.test"])?),
    ];
    for (listener, pem) in wrong {
        let file = dir.join(format!("{listener}.pem"));
        fs::write(&file, pem)?;
        let location = file.display();
        writeln!(text, "listener.name.{listener}.ssl.keystore.location={location}")?;
        writeln!(text, "listener.name.{listener}.ssl.client.auth=none")?;
    }
    Ok(text)
}
