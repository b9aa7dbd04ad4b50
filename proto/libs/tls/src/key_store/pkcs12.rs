//! PKCS #12, as `keytool` and `openssl pkcs12` write it.

use p12_keystore::error::Error;
use p12_keystore::{CertificateBag, Pkcs12Archive, PrivateKeyBag};
use rustls::pki_types::{CertificateDer, PrivatePkcs8KeyDer};

use super::entries::{Contents, KeyEntry, Passwords};
use crate::error::{StoreConfigKey, TlsError};

pub(super) fn read(
    store_key: &StoreConfigKey,
    bytes: &[u8],
    passwords: &Passwords,
) -> Result<Contents, TlsError> {
    let password = passwords.store.as_ref().map(|secret| secret.reveal());
    let archive = Pkcs12Archive::from_pkcs12(bytes, password.unwrap_or_default())
        .map_err(|error| parse_error(store_key, bytes, password.is_some(), &error))?;
    let trusted = load_trusted(&archive.certs, archive.keys.is_empty());
    let keys = archive.keys.into_iter().map(|key| entry(key, &archive.certs));
    Ok(Contents {
        keys: keys.collect(),
        trusted,
    })
}

/// Java trusts only certificates that `keytool` marked as trusted. A store with no keys and no marks comes from OpenSSL
/// and can only be a trust store, so all its certificates are trusted.
fn load_trusted(certificates: &[CertificateBag], is_without_keys: bool) -> Vec<CertificateDer<'static>> {
    let is_marked = certificates.iter().any(|bag| bag.trusted);
    let taken = certificates
        .iter()
        .filter(|bag| bag.trusted || (is_without_keys && !is_marked));
    taken.map(der).collect()
}

/// Builds a key entry with its own certificate first, followed by all others as chain candidates.
fn entry(key: PrivateKeyBag, certificates: &[CertificateBag]) -> KeyEntry {
    let id = key.local_key_id.as_ref().map(AsRef::as_ref);
    let is_matching = |bag: &&CertificateBag| id.is_some() && bag.local_key_id.as_deref() == id;
    let matching = certificates.iter().filter(is_matching);
    let others = certificates.iter().filter(|bag| !is_matching(bag));
    KeyEntry {
        alias: key.friendly_name.unwrap_or_default(),
        key: PrivatePkcs8KeyDer::from(key.key.as_der().to_vec()).into(),
        chain: matching.chain(others).map(der).collect(),
    }
}

fn der(bag: &CertificateBag) -> CertificateDer<'static> {
    CertificateDer::from(bag.cert.as_der().to_vec())
}

fn parse_error(store_key: &StoreConfigKey, bytes: &[u8], has_password: bool, error: &Error) -> TlsError {
    let key = store_key.sibling_key("password");
    match error {
        Error::MacError(_) | Error::UnpadError | Error::Pkcs5Error(_) if has_password => {
            store_key.error(format_args!("cannot open the store with {key}"))
        }
        Error::MacError(_) | Error::UnpadError | Error::Pkcs5Error(_) => {
            store_key.error(format_args!("the store is password-protected; set {key}"))
        }
        Error::UnsupportedEncryptionScheme | Error::UnsupportedMacAlgorithm | Error::InvalidParameters => {
            store_key.error(
                "the store uses an unsupported encryption scheme; convert it with `keytool -importkeystore`",
            )
        }
        _ if x509_parser::parse_x509_certificate(bytes).is_ok() => store_key.error(
            "the file is a single DER certificate, not a store; convert it to PEM with `openssl x509 \
             -inform DER -in FILE`",
        ),
        _ => store_key.error(
            "the file is truncated or not a readable PKCS12 store; rewrite it with `keytool -importkeystore`",
        ),
    }
}
