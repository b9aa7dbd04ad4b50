//! Collects the certificates that the brokers present, and those in this command's configuration.

use std::time::Duration;

use cli_client::connection_config::ConnectionConfig;
use cli_io::address::Address;
use findings::snapshot::{BrokerView, CertificateInventory};
use net::Stream;
use rustls::pki_types::CertificateDer;
use tls::Tls;
use x509_parser::prelude::{FromDer as _, X509Certificate};

/// Timeout for a broker's TLS handshake. All brokers are queried concurrently with the other checks.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(2);

/// Collects the certificates of the brokers and of this command; none with plaintext. Unreachable brokers are skipped,
/// because the log directory check reports them.
pub async fn collect(brokers: &[BrokerView], conn_config: &ConnectionConfig) -> CertificateInventory {
    let mut inventory = CertificateInventory::default();
    let Some(tls) = &conn_config.tls else {
        return inventory;
    };
    for own in tls.certificates() {
        inventory.add(&format!("{} here", own.key), Some(own.subject), own.not_after);
    }
    let present = brokers.iter().filter(|broker| !broker.fenced);
    let tasks: Vec<_> = present
        .filter_map(|broker| Some((broker.id, broker.endpoint.parse::<Address>().ok()?)))
        .map(|(broker, address)| {
            let conn_config = conn_config.clone();
            let presented = task::spawn(async move { conn_config.dial(&address, HANDSHAKE_TIMEOUT).await });
            (broker, presented)
        })
        .collect();
    for (broker, presented) in tasks {
        let stream = task::join(presented).await;
        for (subject, ends_ms) in stream.iter().flat_map(|stream| peer_certificates(stream, tls)) {
            inventory.add(&format!("broker {broker}"), Some(subject), ends_ms);
        }
    }
    inventory
}

/// Returns the subject and expiry time of each certificate that the peer presented.
fn peer_certificates(stream: &Stream, tls: &Tls) -> Vec<(String, i64)> {
    let Stream::Tls(stream) = stream else {
        return Vec::new();
    };
    let presented = stream.get_ref().1.peer_certificates().unwrap_or_default();
    let read = |der: &CertificateDer<'_>| {
        let (_, certificate) = X509Certificate::from_der(der).ok()?;
        let ends_ms = certificate.validity().not_after.timestamp().saturating_mul(1000);
        // Use the same subject format as for this command's own certificates.
        let subject = tls.peer(Some(std::slice::from_ref(der))).ok()?.principal.name;
        Some((subject, ends_ms))
    };
    presented.iter().filter_map(read).collect()
}
