//! The entries of a store, the choice of a private key, and the ordering of its certificate chain.

use std::sync::Arc;

use config::Secret;
use pkcs8::PrivateKeyInfoRef;
use pkcs8::der::asn1::{AnyRef, BitString, ContextSpecific, OctetStringRef};
use pkcs8::der::{Any, Encode, Reader, SliceReader, TagMode, TagNumber};
use rustls::crypto::ring;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer};
use rustls::sign::{CertifiedKey, SigningKey};
use x509_parser::prelude::{FromDer, SubjectPublicKeyInfo, X509Certificate};

use crate::error::{StoreConfigKey, TlsError};

/// The passwords of a store.
pub(crate) struct Passwords {
    pub store: Option<Secret>,
    /// The private key's password, if it differs from the store's.
    pub key: Option<Secret>,
}

/// The entries of a store.
#[derive(Default)]
pub(super) struct Contents {
    pub keys: Vec<KeyEntry>,
    pub trusted: Vec<CertificateDer<'static>>,
}

/// A private key entry.
pub(super) struct KeyEntry {
    /// Empty for PEM.
    pub alias: String,
    pub key: PrivateKeyDer<'static>,
    /// The key's certificate and candidates for its chain, in any order.
    pub chain: Vec<CertificateDer<'static>>,
}

/// The local private key and its certificate chain, leaf first.
pub(crate) type IdentityKey = Arc<CertifiedKey>;

/// Picks the first usable key in the order of Java's hash table of aliases, as Java does.
pub(super) fn first_usable_key(
    store_key: &StoreConfigKey,
    mut keys: Vec<KeyEntry>,
) -> Result<(IdentityKey, PrivateKeyDer<'static>), TlsError> {
    let buckets = (keys.len() * 4).div_ceil(3).next_power_of_two().max(16);
    keys.sort_by_key(|entry| java_bucket(&entry.alias, buckets));
    let mut first_error = None;
    for entry in keys {
        match to_certified_key(store_key, &entry) {
            Ok(key) => return Ok((key, entry.key)),
            Err(error) => first_error = first_error.or(Some(error)),
        }
    }
    Err(first_error.unwrap_or_else(|| store_key.error("the store contains no private key")))
}

fn java_bucket(alias: &str, buckets: usize) -> u32 {
    let characters = alias.to_lowercase();
    let hash = characters.encode_utf16().fold(0u32, |hash, unit| {
        hash.wrapping_mul(31).wrapping_add(u32::from(unit))
    });
    (hash ^ (hash >> 16)) & (u32::try_from(buckets).unwrap_or(u32::MAX) - 1)
}

fn to_certified_key(store_key: &StoreConfigKey, entry: &KeyEntry) -> Result<IdentityKey, TlsError> {
    if entry.chain.is_empty() {
        return Err(store_key.error("the store contains a private key, but no certificate"));
    }
    let key = signing_key(store_key, entry)?;
    let public = key.public_key().map(|key| key.to_vec()).unwrap_or_default();
    let public = SubjectPublicKeyInfo::from_der(&public).map(|(_, key)| key.subject_public_key.data);
    let public = public.map_err(|_| store_key.error("the private key has an unsupported type"))?;
    let chain = build_chain(&entry.chain, &public)
        .ok_or_else(|| store_key.error("the private key does not match the certificate"))?;
    Ok(Arc::new(CertifiedKey::new(chain, key)))
}

/// Returns the key's certificate, followed by its issuers as far as the store has them.
fn build_chain(given: &[CertificateDer<'static>], key: &[u8]) -> Option<Vec<CertificateDer<'static>>> {
    let mut rest: Vec<(&CertificateDer<'static>, X509Certificate<'_>)> = given
        .iter()
        .filter_map(|der| Some((der, x509_parser::parse_x509_certificate(der).ok()?.1)))
        .collect();
    let first = rest
        .iter()
        .position(|(_, parsed)| *parsed.public_key().subject_public_key.data == *key)?;
    let (der, mut last) = rest.remove(first);
    let mut chain = vec![der.clone()];
    while last.issuer() != last.subject() {
        let issuer = |(_, parsed): &(_, X509Certificate<'_>)| parsed.subject() == last.issuer();
        let Some(next) = rest.iter().position(issuer) else {
            break;
        };
        let (der, parsed) = rest.remove(next);
        chain.push(der.clone());
        last = parsed;
    }
    Some(chain)
}

fn signing_key(store_key: &StoreConfigKey, entry: &KeyEntry) -> Result<Arc<dyn SigningKey>, TlsError> {
    let load = |key| ring::sign::any_supported_type(&key);
    if let Ok(key) = load(entry.key.clone_key()) {
        return Ok(key);
    }
    let completed = entry.chain.iter().filter_map(|certificate| {
        let (_, parsed) = x509_parser::parse_x509_certificate(certificate).ok()?;
        with_public_key(&entry.key, &parsed.public_key().subject_public_key.data)
    });
    let found = completed.filter_map(|key| load(key).ok()).next();
    found.ok_or_else(|| {
        store_key.error(
            "the private key is not supported; use RSA with 2048 to 4096 bits, EC P-256, EC P-384 or \
         Ed25519, not P-521, DSA or a key that is restricted to RSA-PSS",
        )
    })
}

/// Adds the public key to an EC private key. Java omits it, but the signing library requires it.
fn with_public_key(key: &PrivateKeyDer<'_>, public: &[u8]) -> Option<PrivateKeyDer<'static>> {
    let PrivateKeyDer::Pkcs8(key) = key else {
        return None;
    };
    let info = PrivateKeyInfoRef::try_from(key.secret_pkcs8_der()).ok()?;
    let mut reader = SliceReader::new(info.private_key.as_bytes()).ok()?;
    let secret = reader.sequence(|reader| {
        let _version: u8 = reader.decode()?;
        let secret: &OctetStringRef = reader.decode()?;
        while !reader.is_finished() {
            let _: AnyRef<'_> = reader.decode()?;
        }
        pkcs8::der::Result::Ok(secret)
    });
    let public = ContextSpecific {
        tag_number: TagNumber(1),
        tag_mode: TagMode::Explicit,
        value: BitString::from_bytes(public).ok()?,
    };
    let parts = [
        Any::encode_from(&1u8),
        Any::encode_from(&secret.ok()?),
        Any::encode_from(&public),
    ];
    let parts: Vec<Any> = parts.into_iter().collect::<Result<_, _>>().ok()?;
    let private_key = parts.to_der().ok()?;
    let complete = PrivateKeyInfoRef::new(info.algorithm, OctetStringRef::new(&private_key).ok()?);
    Some(PrivatePkcs8KeyDer::from(complete.to_der().ok()?).into())
}
