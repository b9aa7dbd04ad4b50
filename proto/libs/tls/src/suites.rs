//! TLS protocol versions, and cipher suites by their Java names.

use config::{TlsSettings, TlsVersion};
use rustls::crypto::ring::kx_group;
use rustls::crypto::{CryptoProvider, ring};
use rustls::{SupportedCipherSuite, SupportedProtocolVersion};

use crate::error::TlsError;

/// Returns the crypto provider with all supported cipher suites and key exchange groups.
#[expect(
    deprecated,
    reason = "ring has no post-quantum key exchange, but aws-lc would be a second cryptography library"
)]
pub fn crypto_provider() -> CryptoProvider {
    CryptoProvider {
        // A client sends a key share for the first group.
        kx_groups: vec![kx_group::X25519, kx_group::SECP256R1, kx_group::SECP384R1],
        ..ring::default_provider()
    }
}

/// Returns the crypto provider with the enabled cipher suites. Unsupported names are ignored, as long as one suite
/// remains.
pub(crate) fn provider(settings: &TlsSettings) -> Result<CryptoProvider, TlsError> {
    let mut provider = crypto_provider();
    let versions = versions(settings);
    let all = provider.cipher_suites.clone();
    provider.cipher_suites.retain(|suite| {
        let is_allowed = settings.cipher_suites.is_empty()
            || settings
                .cipher_suites
                .iter()
                .any(|allowed| *allowed == java_name(suite));
        is_allowed && versions.contains(&suite.version())
    });
    if provider.cipher_suites.is_empty() {
        let supported = all.iter().filter(|suite| versions.contains(&suite.version()));
        let supported: Vec<String> = supported.map(java_name).collect();
        return Err(TlsError(format!(
            "{}ssl.cipher.suites={}: none of these cipher suites is supported with the enabled TLS \
             versions; the supported suites are {}",
            settings.prefix,
            settings.cipher_suites.join(",").escape_debug(),
            supported.join(", "),
        )));
    }
    Ok(provider)
}

/// Returns the configured cipher suites that are not supported.
pub(crate) fn unsupported_suites(settings: &TlsSettings) -> Vec<&str> {
    let supported: Vec<String> = crypto_provider().cipher_suites.iter().map(java_name).collect();
    let allowed = settings.cipher_suites.iter().map(String::as_str);
    allowed
        .filter(|allowed| !supported.iter().any(|supported| supported == allowed))
        .collect()
}

/// Returns the enabled protocol versions.
pub(crate) fn versions(settings: &TlsSettings) -> Vec<&'static SupportedProtocolVersion> {
    let versions = settings.versions.iter().map(|version| match version {
        TlsVersion::V1_2 => &rustls::version::TLS12,
        TlsVersion::V1_3 => &rustls::version::TLS13,
    });
    versions.collect()
}

/// Java uses the standard names for TLS 1.3 suites, while rustls prefixes them with `TLS13_`.
fn java_name(suite: &SupportedCipherSuite) -> String {
    let name = suite.suite().as_str().unwrap_or_default();
    name.replacen("TLS13_", "TLS_", 1)
}
