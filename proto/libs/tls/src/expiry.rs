//! Certificate expiry times and warnings.

use std::collections::BTreeMap;

use config::TlsSettings;
use rustls::pki_types::CertificateDer;

use crate::distinguished_name;
use crate::error::{StoreConfigKey, StorePurpose};
use crate::identity::{Identity, format_time};

/// A certificate in use, for expiry monitoring.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct CertificateInfo {
    /// The configuration key of its store, such as `ssl.keystore.location`.
    pub key: String,
    pub subject: String,
    /// The start of its validity, in milliseconds since 1970.
    pub not_before: i64,
    /// The expiry time, in milliseconds since 1970.
    pub not_after: i64,
}

const DAY: i64 = 24 * 60 * 60;
const WARN_BEFORE: i64 = 30 * DAY;

/// Lists the certificates of the configured stores. The system's trusted certificates are not included.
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
                    subject: distinguished_name::to_rfc2253(parsed.subject()),
                    not_before: parsed.validity().not_before.timestamp().saturating_mul(1000),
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

/// The time of the last expiry warning for each certificate.
#[derive(Debug, Default)]
pub(crate) struct ExpiryWarnings(BTreeMap<CertificateInfo, i64>);

impl ExpiryWarnings {
    /// Returns the warnings that are due: one a day for a certificate that expires soon, and one when it expires.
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
