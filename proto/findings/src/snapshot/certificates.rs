//! The certificates in use, each with the nodes and stores that have it.

use std::collections::{BTreeMap, BTreeSet};

use super::node::CertificateView;
use super::reports::Reports;

const DAY_MS: i64 = 24 * 60 * 60 * 1000;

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
    /// Adds a certificate. Several holders can share one.
    pub fn add(&mut self, holder: &str, subject: Option<String>, ends_ms: i64) {
        self.usage(holder, subject, ends_ms);
    }

    fn usage(&mut self, holder: &str, subject: Option<String>, ends_ms: i64) -> &mut Usage {
        let usage = self.0.entry((ends_ms, subject)).or_default();
        if !usage.holders.iter().any(|known| known == holder) {
            usage.holders.push(holder.to_owned());
        }
        usage
    }

    /// Adds what the nodes report, and returns all certificates as they are at this time, soonest expiry first.
    pub fn into_views(mut self, reports: &Reports, now_ms: i64) -> Vec<CertificateView> {
        for node in reports.nodes() {
            for certificate in &node.report.certificates {
                let subject = Some(certificate.subject.clone());
                let usage = self.usage(&node.to_string(), subject, certificate.not_after_ms);
                usage.keys.insert(certificate.key.clone());
                usage.starts_ms = Some(certificate.not_before_ms);
            }
        }
        // An older release reports only its earliest expiry time.
        for controller in reports.voters().filter(|controller| controller.node.is_none()) {
            if let (Some(id), Some(ends_ms)) = (controller.id, controller.certificate_ends_ms) {
                self.add(&format!("controller {id}"), None, ends_ms);
            }
        }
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
