//! Key stores and trust stores, in every format that Kafka reads.
//!
//! This module must not decide which peers to trust.

mod entries;
mod jks;
mod pbes1;
mod pem;
mod pkcs12;

use config::StoreType;
use entries::Contents;
pub(crate) use entries::{IdentityKey, Passwords};
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

use crate::error::{StoreConfigKey, TlsError};

/// Loads the private key and certificate chain from a key store. Also returns the key as it was stored.
pub(crate) fn load_identity_key(
    store_key: &StoreConfigKey,
    kind: StoreType,
    bytes: &[u8],
    passwords: &Passwords,
) -> Result<(IdentityKey, PrivateKeyDer<'static>), TlsError> {
    let contents = parse_contents(store_key, kind, bytes, passwords)?;
    entries::first_usable_key(store_key, contents.keys)
}

/// Loads the certificates from a trust store.
pub(crate) fn load_trusted(
    store_key: &StoreConfigKey,
    kind: StoreType,
    bytes: &[u8],
    passwords: &Passwords,
) -> Result<Vec<CertificateDer<'static>>, TlsError> {
    let contents = parse_contents(store_key, kind, bytes, passwords)?;
    let mut trusted = contents.trusted;
    // As in Java, a key store that is used as a trust store trusts the certificates of its keys.
    let leaves = contents
        .keys
        .into_iter()
        .filter_map(|entry| entry.chain.into_iter().next());
    trusted.extend(leaves);
    if !trusted
        .iter()
        .any(|der| x509_parser::parse_x509_certificate(der).is_ok())
    {
        return Err(store_key.error("the store contains no readable certificate"));
    }
    Ok(trusted)
}

fn parse_contents(
    store_key: &StoreConfigKey,
    kind: StoreType,
    bytes: &[u8],
    passwords: &Passwords,
) -> Result<Contents, TlsError> {
    let found = detect_type(bytes)
        .ok_or_else(|| store_key.error("the store is not in PEM, PKCS12 or JKS format, or is truncated"))?;
    if (found == StoreType::Pem) != (kind == StoreType::Pem) {
        return Err(store_key.type_mismatch(found));
    }
    match found {
        StoreType::Pem => pem::read(store_key, bytes, passwords.key.as_ref()),
        StoreType::Pkcs12 => pkcs12::read(store_key, bytes, passwords),
        StoreType::Jks => jks::read(store_key, bytes, passwords),
    }
}

/// Detects the format from the content. Java also reads PKCS12 when JKS is configured, and the reverse.
fn detect_type(bytes: &[u8]) -> Option<StoreType> {
    if jks::is_jks(bytes) {
        Some(StoreType::Jks)
    } else if bytes.first() == Some(&0x30) {
        Some(StoreType::Pkcs12)
    } else {
        pem::is_pem(bytes).then_some(StoreType::Pem)
    }
}
