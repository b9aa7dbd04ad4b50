//! Collects the certificates in use and their expiry dates: those that the nodes report or present, and those in this
//! command's configuration.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cli_client::connection_config::ConnectionConfig;
use cli_client::describe::BrokerView;
use cli_client::quorum_status::QuorumView;
use cli_io::address::Address;
use cli_io::terminal::times::format_time;
use host::{Clock as _, OsClock};
use net::Stream;
use rustls::pki_types::CertificateDer;
use serde::Serialize;
use tls::Tls;
use x509_parser::prelude::{FromDer as _, X509Certificate};

use super::nodes::{ReportingNode, Risk};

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
    /// The configuration keys of the nodes' stores that contain it.
    pub keys: BTreeSet<String>,
    /// The start of its validity in ms since 1970, while that is in the future.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub starts_ms: Option<i64>,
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

    /// Returns a message if the certificate is not valid yet, has expired or expires soon.
    pub fn problem(&self) -> Option<String> {
        self.risk().map(|Risk { text, fix }| format!("{text}: {fix}"))
    }

    /// Returns the parts of [`Self::problem`].
    pub fn risk(&self) -> Option<Risk> {
        let (state, mut fix) = match self.starts_ms {
            Some(start) => (
                format!("is not valid before {}", format_time(start)),
                "check the clocks, or replace it".to_owned(),
            ),
            None if self.days_left < EXPIRY_WARNING_DAYS => (self.expiry_text(), "replace it".to_owned()),
            None => return None,
        };
        if !self.keys.is_empty() {
            fix = format!("{fix} in {}", Vec::from_iter(self.keys.clone()).join(", "));
        }
        let owner = self.of.join(", ");
        let text = match &self.subject {
            Some(subject) => format!("the certificate of {subject} ({owner}) {state}"),
            None => format!("a certificate of {owner} {state}"),
        };
        Some(Risk { text, fix })
    }
}

/// The certificates found so far, by expiry time and subject.
#[derive(Debug, Default)]
pub struct CertificateInventory(BTreeMap<(i64, Option<String>), Usage>);

#[derive(Debug, Default)]
struct Usage {
    holders: Vec<String>,
    keys: BTreeSet<String>,
    starts_ms: Option<i64>,
}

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
    fn insert(&mut self, owner: &str, subject: Option<String>, ends_ms: i64) -> &mut Usage {
        let usage = self.0.entry((ends_ms, subject)).or_default();
        if !usage.holders.iter().any(|holder| holder == owner) {
            usage.holders.push(owner.to_owned());
        }
        usage
    }

    /// Adds the certificates that the nodes report for all their listeners.
    pub fn add_nodes(&mut self, nodes: &[ReportingNode<'_>]) {
        for node in nodes {
            for certificate in &node.report.certificates {
                let subject = Some(certificate.subject.clone());
                let usage = self.insert(&node.to_string(), subject, certificate.not_after_ms);
                usage.keys.insert(certificate.key.clone());
                usage.starts_ms = Some(certificate.not_before_ms);
            }
        }
    }

    /// Adds the earliest expiry time of each controller whose release reports nothing else.
    pub fn add_older_controllers(&mut self, quorum: &QuorumView) {
        for item in quorum.controllers.iter().filter(|item| item.node.is_none()) {
            if let (Some(id), Some(ends_ms)) = (item.id, item.certificate_ends_ms) {
                self.insert(&format!("controller {id}"), None, ends_ms);
            }
        }
    }

    /// Returns all certificates, soonest expiry first.
    pub fn into_views(self) -> Vec<CertificateView> {
        self.into_views_at(OsClock::new().wall().0)
    }

    /// Returns all certificates as they are at this time.
    pub fn into_views_at(self, now_ms: i64) -> Vec<CertificateView> {
        let view = |((ends_ms, subject), usage): ((i64, Option<String>), Usage)| CertificateView {
            subject,
            of: usage.holders,
            keys: usage.keys,
            starts_ms: usage.starts_ms.filter(|start| now_ms < *start),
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

    #[test]
    fn reported_certificate_is_named_with_its_key_until_it_is_valid() {
        let report = cli_client::node_report::NodeView {
            certificates: vec![grpc::v1::NodeCertificate {
                key: "listener.name.apps.ssl.keystore.location".to_owned(),
                subject: "CN=one".to_owned(),
                not_before_ms: DAY_MS,
                not_after_ms: 100 * DAY_MS,
            }],
            ..Default::default()
        };
        let problem_at = |now_ms| {
            let mut inventory = CertificateInventory::default();
            inventory.add_nodes(&[ReportingNode {
                role: "broker",
                id: 1,
                report: &report,
            }]);
            inventory.into_views_at(now_ms)[0].problem()
        };

        let early = problem_at(0).unwrap();
        assert!(
            early.starts_with("the certificate of CN=one (broker 1) is not valid before 1970-01-02"),
            "{early}"
        );
        assert!(
            early.ends_with("replace it in listener.name.apps.ssl.keystore.location"),
            "{early}"
        );
        assert_eq!(problem_at(DAY_MS), None);
    }
}
