//! Converts stores to PEM text, for a process on another host that cannot read their files.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use config::{Secret, Store, StoreType, TlsSettings};
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

use crate::error::{StoreConfigKey, StorePurpose, TlsError};
use crate::key_store::{self, Passwords};
use crate::source::{ParseFn, StoreSource};

const PEM_LINE_BYTES: usize = 48;

/// Returns the `ssl.*` keys that hold the stores of these settings inline. The private key is not encrypted.
///
/// # Errors
/// A store cannot be read.
pub fn inline_stores(settings: &TlsSettings) -> Result<Vec<(&'static str, Secret)>, TlsError> {
    let mut keys = Vec::new();
    if let Some(store) = &settings.key_store {
        let (key, chain) = read(settings, StorePurpose::Key, store, key_and_chain)?;
        keys.extend([
            ("ssl.keystore.type", "PEM".to_owned()),
            ("ssl.keystore.key", key),
            ("ssl.keystore.certificate.chain", chain),
        ]);
    }
    if let Some(store) = &settings.trust_store {
        let trusted = read(settings, StorePurpose::Trust, store, key_store::load_trusted)?;
        keys.extend([
            ("ssl.truststore.type", "PEM".to_owned()),
            ("ssl.truststore.certificates", certificates(&trusted)),
        ]);
    }
    Ok(keys
        .into_iter()
        .map(|(key, value)| (key, Secret::new(value)))
        .collect())
}

fn read<T>(
    settings: &TlsSettings,
    purpose: StorePurpose,
    store: &Store,
    parse: ParseFn<T>,
) -> Result<T, TlsError> {
    Ok(StoreSource::open(settings, purpose, store, parse)?.1)
}

fn key_and_chain(
    store_key: &StoreConfigKey,
    kind: StoreType,
    bytes: &[u8],
    passwords: &Passwords,
) -> Result<(String, String), TlsError> {
    let (identity, key) = key_store::load_identity_key(store_key, kind, bytes, passwords)?;
    let label = match key {
        PrivateKeyDer::Pkcs1(_) => "RSA PRIVATE KEY",
        PrivateKeyDer::Sec1(_) => "EC PRIVATE KEY",
        _ => "PRIVATE KEY",
    };
    Ok((pem(label, key.secret_der()), certificates(&identity.cert)))
}

fn certificates(all: &[CertificateDer<'_>]) -> String {
    all.iter().map(|der| pem("CERTIFICATE", der)).collect()
}

fn pem(label: &str, der: &[u8]) -> String {
    let lines: String = der
        .chunks(PEM_LINE_BYTES)
        .map(|line| BASE64_STANDARD.encode(line) + "\n")
        .collect();
    format!("-----BEGIN {label}-----\n{lines}-----END {label}-----\n")
}
