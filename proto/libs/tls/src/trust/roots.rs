//! The certificates of a trust store: CAs, and certificates that are trusted directly.

use std::collections::HashSet;
use std::fmt;
use std::sync::Arc;

use rustls::crypto::{CryptoProvider, WebPkiSupportedAlgorithms};
use rustls::pki_types::CertificateDer;
use rustls::{DistinguishedName, RootCertStore};
use x509_parser::x509::X509Version;

/// The trust anchors.
pub(crate) struct TrustRoots {
    pub roots: Arc<RootCertStore>,
    /// The accepted issuer names that are sent to clients.
    pub subjects: Vec<DistinguishedName>,
    pub algorithms: WebPkiSupportedAlgorithms,
    /// All certificates of the store. Each is trusted directly for its own subject.
    pub certificates: HashSet<CertificateDer<'static>>,
}

impl TrustRoots {
    /// Builds the anchors from a trust store. A certificate that the library cannot parse is not used as a CA, but the
    /// others still are.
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

/// Returns true for a CA certificate. A trusted leaf certificate must not act as a CA. Before version 3, the only sign
/// of a CA is that it is self-issued.
pub(super) fn is_ca(certificate: &CertificateDer<'_>) -> bool {
    let parsed = x509_parser::parse_x509_certificate(certificate);
    parsed.is_ok_and(|(_, parsed)| match parsed.version() {
        X509Version::V3 => parsed.is_ca(),
        _ => parsed.subject().as_raw() == parsed.issuer().as_raw(),
    })
}
