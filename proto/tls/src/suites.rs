//! What is spoken: versions of the protocol, and suites by the names that Java gives them.

use metadata::config::{TlsSettings, TlsVersion};
use rustls::crypto::{CryptoProvider, ring};
use rustls::{SupportedCipherSuite, SupportedProtocolVersion};

use crate::error::TlsError;

/// The cryptography, with the suites that the settings allow. Names that are not served are left out, as long as others remain.
pub(crate) fn provider(settings: &TlsSettings) -> Result<CryptoProvider, TlsError> {
    let mut provider = ring::default_provider();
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

/// The allowed suites that are left out because they are not served.
pub(crate) fn unsupported_suites(settings: &TlsSettings) -> Vec<&str> {
    let supported: Vec<String> = ring::default_provider()
        .cipher_suites
        .iter()
        .map(java_name)
        .collect();
    let allowed = settings.cipher_suites.iter().map(String::as_str);
    allowed
        .filter(|allowed| !supported.iter().any(|supported| supported == allowed))
        .collect()
}

/// The versions that the settings allow.
pub(crate) fn versions(settings: &TlsSettings) -> Vec<&'static SupportedProtocolVersion> {
    let versions = settings.versions.iter().map(|version| match version {
        TlsVersion::V1_2 => &rustls::version::TLS12,
        TlsVersion::V1_3 => &rustls::version::TLS13,
    });
    versions.collect()
}

/// Java names the suites of TLS 1.3 as the standard does, the library names their version as well.
fn java_name(suite: &SupportedCipherSuite) -> String {
    let name = suite.suite().as_str().unwrap_or_default();
    name.replacen("TLS13_", "TLS_", 1)
}
