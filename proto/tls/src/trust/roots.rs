//! The certificates of a trust store: who may issue others, and who is trusted by himself.

use std::collections::HashSet;
use std::fmt;
use std::sync::Arc;

use rustls::crypto::{CryptoProvider, WebPkiSupportedAlgorithms};
use rustls::pki_types::CertificateDer;
use rustls::{DistinguishedName, RootCertStore};
use x509_parser::x509::X509Version;

/// Who is trusted.
pub(crate) struct TrustRoots {
    pub roots: Arc<RootCertStore>,
    /// What clients are told: whose certificates are taken.
    pub subjects: Vec<DistinguishedName>,
    pub algorithms: WebPkiSupportedAlgorithms,
    /// Each certificate of the store is good for the one whose it is.
    pub certificates: HashSet<CertificateDer<'static>>,
}

impl TrustRoots {
    /// Takes the certificates of a trust store. One that the library cannot read is no authority, and the others still are.
    pub fn new(certificates: &[CertificateDer<'static>], provider: &CryptoProvider) -> TrustRoots {
        let mut all = RootCertStore::empty();
        all.add_parsable_certificates(certificates.iter().cloned());
        let mut roots = RootCertStore::empty();
        let issuers = certificates.iter().filter(|certificate| is_ca(certificate));
        roots.add_parsable_certificates(issuers.cloned());
        TrustRoots {
            roots: Arc::new(roots),
            subjects: all.subjects(),
            algorithms: provider.signature_verification_algorithms,
            certificates: certificates.iter().cloned().collect(),
        }
    }
}

impl fmt::Debug for TrustRoots {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Trust({} certificates)", self.certificates.len())
    }
}

/// The end certificate of somebody must not make him an authority only because it is trusted. Before version 3 nothing tells
/// the two apart but that an authority issues its own.
pub(super) fn is_ca(certificate: &CertificateDer<'_>) -> bool {
    let parsed = x509_parser::parse_x509_certificate(certificate);
    parsed.is_ok_and(|(_, parsed)| match parsed.version() {
        X509Version::V3 => parsed.is_ca(),
        _ => parsed.subject().as_raw() == parsed.issuer().as_raw(),
    })
}
