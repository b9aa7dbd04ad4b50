//! When certificates end, and whom to remind of it.

use std::collections::BTreeMap;

use metadata::config::TlsSettings;
use rustls::pki_types::CertificateDer;

use crate::error::{StoreConfigKey, StorePurpose};
use crate::identity::{Identity, format_time};
use crate::subject;

/// A certificate that is in use, for those who watch when it expires.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct CertificateInfo {
    /// The key that names where it is from, such as `ssl.keystore.location`.
    pub key: String,
    /// Its subject.
    pub subject: String,
    /// When it ends, in milliseconds since 1970.
    pub not_after: i64,
}

const DAY: i64 = 24 * 60 * 60;
const WARN_BEFORE: i64 = 30 * DAY;

/// The certificates of the stores. Those that the system trusts are its own affair.
pub(crate) fn certificates_in_use(
    settings: &TlsSettings,
    identity: Option<&Identity>,
    trusted: &[CertificateDer<'_>],
) -> Vec<CertificateInfo> {
    let mut found = Vec::new();
    let mut list = |key: String, ders: &mut dyn Iterator<Item = &[u8]>| {
        for der in ders {
            if let Ok((_, parsed)) = x509_parser::parse_x509_certificate(der) {
                found.push(CertificateInfo {
                    key: key.clone(),
                    subject: subject::to_rfc2253(parsed.subject()),
                    not_after: parsed.validity().not_after.timestamp().saturating_mul(1000),
                });
            }
        }
    };
    if let (Some(store), Some(identity)) = (&settings.key_store, identity) {
        let key = StoreConfigKey::new(&settings.prefix, StorePurpose::Key, store).key();
        list(key, &mut identity.key.cert.iter().map(AsRef::as_ref));
    }
    if let Some(store) = &settings.trust_store {
        let key = StoreConfigKey::new(&settings.prefix, StorePurpose::Trust, store).key();
        list(key, &mut trusted.iter().map(AsRef::as_ref));
    }
    found
}

/// Which certificates were spoken of, and when last.
#[derive(Debug, Default)]
pub(crate) struct ExpiryWarnings(BTreeMap<CertificateInfo, i64>);

impl ExpiryWarnings {
    /// Reminds of each certificate that ends soon: once a day, and when it has ended.
    pub fn due(&mut self, certificates: &[CertificateInfo], now: i64) -> Vec<String> {
        self.0.retain(|known, _| certificates.contains(known));
        let mut warnings = Vec::new();
        for certificate in certificates {
            let not_after = certificate.not_after.div_euclid(1000);
            let is_reported = self.0.get(certificate).is_some_and(|reported| {
                let expired_since = *reported <= not_after && not_after < now;
                now < reported + DAY && !expired_since
            });
            if not_after - WARN_BEFORE < now && !is_reported {
                self.0.insert(certificate.clone(), now);
                let CertificateInfo { key, subject, .. } = certificate;
                let expires = if not_after < now { "expired" } else { "expires" };
                let not_after = format_time(not_after);
                warnings.push(format!(
                    "{key}: the certificate of {subject} {expires} at {not_after}; renew it"
                ));
            }
        }
        warnings
    }
}
