//! Verifies the local certificate as a peer with the same settings would. Otherwise the only sign of a certificate that
//! peers reject is an alert without a reason.

use rustls::client::danger::ServerCertVerifier as _;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::danger::ClientCertVerifier as _;
use rustls::{CertificateError, Error};
use x509_parser::parse_x509_certificate;

use crate::configs::TlsConfigs;
use crate::distinguished_name::to_rfc2253;
use crate::handshake_error::certificate_defect;
use crate::trust::ServerVerifier;

/// The reason why peers would reject the local certificate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CertificateProblem {
    pub message: String,
    /// True if no trust store could make a peer accept the issuer's signature.
    pub is_unsupported: bool,
}

/// Verifies the local certificate as a server's and, if client certificates are requested, as a client's.
pub(crate) fn check_own_certificate(
    configs: &TlsConfigs,
    prefix: &str,
    now: UnixTime,
) -> Option<CertificateProblem> {
    let identity = configs.identity.as_ref()?;
    let (leaf, issuers) = identity.key.cert.split_first()?;
    let any_name = ServerName::try_from("localhost").ok()?;
    let verifier = ServerVerifier {
        trust: configs.trust.clone(),
        verify_hostname: false,
    };
    let as_server = verifier
        .verify_server_cert(leaf, issuers, &any_name, &[], now)
        .err();
    let as_client = || {
        configs
            .client_verifier
            .as_ref()?
            .verify_client_cert(leaf, issuers, now)
            .err()
    };
    let Error::InvalidCertificate(error) = as_server.or_else(as_client)? else {
        return None;
    };
    let is_unsupported = matches!(
        error,
        CertificateError::UnsupportedSignatureAlgorithmContext { .. }
            | CertificateError::UnsupportedSignatureAlgorithmForPublicKeyContext { .. }
    );
    // Nodes with self-signed certificates need to trust only those of the others.
    (!is_self_issued(leaf)).then(|| CertificateProblem {
        message: format!(
            "other nodes cannot verify this node's certificate ({prefix}ssl.keystore.*): the certificate of {} {}",
            identity.subject,
            certificate_defect(&error)
        ),
        is_unsupported,
    })
}

/// Returns the subjects of the trusted certificates with whose keys no signature can be verified.
pub(crate) fn unusable_issuers(configs: &TlsConfigs) -> Vec<String> {
    let parsed = configs
        .trusted
        .iter()
        .filter_map(|der| Some(parse_x509_certificate(der).ok()?.1));
    let is_supported = |key: &[u8]| {
        let mut ids = configs
            .trust
            .algorithms
            .all
            .iter()
            .map(|algorithm| algorithm.public_key_alg_id());
        ids.any(|id| key.windows(id.len()).any(|window| window == &*id))
    };
    let unusable = parsed.filter(|certificate| !is_supported(certificate.public_key().raw));
    unusable
        .map(|certificate| to_rfc2253(certificate.subject()))
        .collect()
}

fn is_self_issued(certificate: &CertificateDer<'_>) -> bool {
    parse_x509_certificate(certificate)
        .is_ok_and(|(_, parsed)| parsed.subject().as_raw() == parsed.issuer().as_raw())
}
