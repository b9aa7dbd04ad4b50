//! Collects the certificates in use and their expiry dates: those that the brokers present, and those in this command's
//! configuration.

use std::collections::BTreeMap;
use std::time::Duration;

use cli_client::connection_config::ConnectionConfig;
use cli_client::describe::BrokerView;
use cli_client::quorum_status::QuorumView;
use cli_io::address::Address;
use host::{Clock as _, OsClock};
use net::Stream;
use rustls::pki_types::CertificateDer;
use serde::Serialize;
use tls::Tls;
use x509_parser::prelude::{FromDer as _, X509Certificate};

/// Timeout for a broker's TLS handshake. All brokers are queried concurrently with the other checks.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(2);

/// Leaves the operator enough time to replace a certificate.
const EXPIRY_WARNING_DAYS: i64 = 30;

const DAY_MS: i64 = 24 * 60 * 60 * 1000;

/// A certificate in the status output.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct CertificateView {
    /// `None` if only the expiry time is known.
    pub subject: Option<String>,
    /// The parties that present or trust it, such as `broker 1` or `ssl.truststore.location here`.
    pub of: Vec<String>,
    /// The expiry time in ms since 1970.
    pub ends_ms: i64,
    /// Whole days until expiry; negative once expired.
    pub days_left: i64,
}

impl CertificateView {
    /// Describes the expiry time in words.
    pub fn expiry_text(&self) -> String {
        match self.days_left {
            ..=-2 => format!("expired {} days ago", -self.days_left),
            -1 => "has expired".to_owned(),
            0 => "expires today".to_owned(),
            1 => "expires in 1 day".to_owned(),
            days => format!("expires in {days} days"),
        }
    }

    /// Returns a message if the certificate has expired or expires soon.
    pub fn problem(&self) -> Option<String> {
        let owner = self.of.join(", ");
        let end = self.expiry_text();
        (self.days_left < EXPIRY_WARNING_DAYS).then(|| match &self.subject {
            Some(subject) => format!("the certificate of {subject} ({owner}) {end}: replace it"),
            None => format!("a certificate of {owner} {end}: replace it"),
        })
    }
}

/// The certificates found so far, each with its holders.
#[derive(Debug, Default)]
pub struct CertificateInventory(BTreeMap<(i64, Option<String>), Vec<String>>);

impl CertificateInventory {
    /// Collects the certificates in this command's configuration.
    pub fn from_client_config(conn_config: &ConnectionConfig) -> Self {
        let mut inventory = Self::default();
        for own in conn_config.tls.iter().flat_map(|tls| tls.certificates()) {
            inventory.insert(&format!("{} here", own.key), Some(own.subject), own.not_after);
        }
        inventory
    }

    /// Adds a certificate. Several holders can share one.
    fn insert(&mut self, owner: &str, subject: Option<String>, ends_ms: i64) {
        let known = self.0.entry((ends_ms, subject)).or_default();
        if !known.iter().any(|item| item == owner) {
            known.push(owner.to_owned());
        }
    }

    /// Adds the certificate expiry times that the controllers reported.
    pub fn add_controllers(&mut self, quorum: &QuorumView) {
        for item in &quorum.controllers {
            if let (Some(id), Some(ends_ms)) = (item.id, item.certificate_ends_ms) {
                self.insert(&format!("controller {id}"), None, ends_ms);
            }
        }
    }

    /// Returns all certificates, soonest expiry first.
    pub fn into_views(self) -> Vec<CertificateView> {
        self.into_views_at(OsClock::new().wall().0)
    }

    fn into_views_at(self, now_ms: i64) -> Vec<CertificateView> {
        let view = |((ends_ms, subject), owner): ((i64, Option<String>), Vec<String>)| CertificateView {
            subject,
            of: owner,
            ends_ms,
            days_left: ends_ms.saturating_sub(now_ms).div_euclid(DAY_MS),
        };
        self.0.into_iter().map(view).collect()
    }
}

/// Collects the certificates of the brokers and of this command; none with plaintext. Unreachable brokers are skipped,
/// because the log directory check reports them.
pub async fn collect(brokers: &[BrokerView], conn_config: &ConnectionConfig) -> CertificateInventory {
    let mut inventory = CertificateInventory::from_client_config(conn_config);
    let Some(tls) = &conn_config.tls else {
        return inventory;
    };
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
            inventory.insert(&format!("broker {broker}"), Some(subject), ends_ms);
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shared_certificates_are_merged_and_sorted_by_expiry() {
        let named = |subject: &str| Some(subject.to_owned());
        let mut inventory = CertificateInventory::default();
        inventory.insert("broker 1", named("CN=ca"), 100 * DAY_MS);
        inventory.insert("broker 2", named("CN=ca"), 100 * DAY_MS);
        inventory.insert("broker 2", named("CN=ca"), 100 * DAY_MS);
        inventory.insert("broker 2", named("CN=two"), 41 * DAY_MS - 1);
        inventory.insert("broker 1", named("CN=one"), 11 * DAY_MS - 1);
        let views = inventory.into_views_at(11 * DAY_MS);
        let presented: Vec<_> = views
            .iter()
            .map(|item| (item.subject.as_deref(), item.expiry_text()))
            .collect();
        assert_eq!(
            presented,
            [
                (Some("CN=one"), "has expired".to_owned()),
                (Some("CN=two"), "expires in 29 days".to_owned()),
                (Some("CN=ca"), "expires in 89 days".to_owned()),
            ]
        );
        assert_eq!(views[2].of, ["broker 1", "broker 2"]);
        let problems: Vec<_> = views.iter().filter_map(CertificateView::problem).collect();
        assert_eq!(
            problems,
            [
                "the certificate of CN=one (broker 1) has expired: replace it",
                "the certificate of CN=two (broker 2) expires in 29 days: replace it",
            ]
        );
    }
}
