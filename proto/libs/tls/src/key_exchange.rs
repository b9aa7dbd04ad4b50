//! The choice of the key exchange group.
//!
//! A rustls server takes P-384 whenever both sides support it. Java, OpenSSL and Go list it, but send no key share for it, so
//! every connection would take another round trip and a much slower key exchange. A listener therefore supports P-384 only for
//! clients that prefer it.

use rustls::NamedGroup;
use rustls::crypto::CryptoProvider;
use rustls::server::ClientHello;

/// Returns true if P-384 is the client's first choice among the supported groups.
pub(crate) fn prefers_p384(hello: &ClientHello<'_>) -> bool {
    let supported = [NamedGroup::X25519, NamedGroup::secp256r1, NamedGroup::secp384r1];
    let offered = hello.named_groups().unwrap_or_default();
    offered.iter().find(|group| supported.contains(group)) == Some(&NamedGroup::secp384r1)
}

/// Returns the provider for all other clients.
pub(crate) fn without_p384(provider: &CryptoProvider) -> CryptoProvider {
    let mut provider = provider.clone();
    provider
        .kx_groups
        .retain(|group| group.name() != NamedGroup::secp384r1);
    provider
}
