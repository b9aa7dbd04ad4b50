//! A lenient PEM parser. It accepts spaces in place of line breaks, which is what pasting PEM into a configuration
//! produces.

use config::Secret;
use pkcs8::{EncryptedPrivateKeyInfoRef, PrivateKeyInfoRef};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer};

use super::entries::{Contents, KeyEntry};
use super::pbes1::Pbes1Key;
use crate::error::{StoreConfigKey, StorePurpose, TlsError};

const BEGIN: &str = "-----BEGIN ";
const DASHES: &str = "-----";

/// A PEM block: its label and its body.
struct Block<'a> {
    label: &'a str,
    text: &'a str,
}

pub(super) fn is_pem(bytes: &[u8]) -> bool {
    decode_text(bytes).contains(BEGIN)
}

/// The text around the blocks may be anything, in any encoding.
fn decode_text(bytes: &[u8]) -> String {
    host::decode_text(bytes).unwrap_or_else(|_| String::from_utf8_lossy(bytes).into())
}

pub(super) fn read(
    store_key: &StoreConfigKey,
    bytes: &[u8],
    key_password: Option<&Secret>,
) -> Result<Contents, TlsError> {
    let text = decode_text(bytes);
    let mut certificates = Vec::new();
    let mut keys = Vec::new();
    for block in blocks(store_key, &text)? {
        if block.label.ends_with("CERTIFICATE") {
            certificates.push(certificate(store_key, &block)?);
        } else if block.label.ends_with("PRIVATE KEY") && store_key.purpose == StorePurpose::Key {
            keys.push(private_key(store_key, &block, key_password)?);
        }
    }
    if store_key.purpose == StorePurpose::Trust {
        return Ok(Contents {
            keys: Vec::new(),
            trusted: certificates,
        });
    }
    let entry = |key| KeyEntry {
        alias: String::new(),
        key,
        chain: certificates.clone(),
    };
    Ok(Contents {
        keys: keys.into_iter().map(entry).collect(),
        trusted: Vec::new(),
    })
}

fn blocks<'a>(store_key: &StoreConfigKey, text: &'a str) -> Result<Vec<Block<'a>>, TlsError> {
    let mut blocks = Vec::new();
    let mut rest = text;
    while let Some((_, block_start)) = rest.split_once(BEGIN) {
        // Anything other than a label could be key material, which must not appear in an error.
        let is_label = |text: &str| {
            text.len() <= 40
                && text
                    .bytes()
                    .all(|byte| byte == b' ' || byte.is_ascii_uppercase() || byte.is_ascii_digit())
        };
        let block_start = block_start
            .split_once(DASHES)
            .filter(|(label, _)| is_label(label));
        let (label, body) = block_start.ok_or_else(|| store_key.error("a PEM BEGIN line is incomplete"))?;
        let end = format!("-----END {label}-----");
        let (text, after) = body
            .split_once(&end)
            .ok_or_else(|| store_key.error(format_args!("the PEM block {label} has no END line")))?;
        blocks.push(Block { label, text });
        rest = after;
    }
    Ok(blocks)
}

fn certificate(store_key: &StoreConfigKey, block: &Block<'_>) -> Result<CertificateDer<'static>, TlsError> {
    let der = decode_block(store_key, block)?;
    // An OpenSSL "trusted certificate" has extra data after the certificate.
    let length = match x509_parser::parse_x509_certificate(&der) {
        Ok((rest, _)) => der.len() - rest.len(),
        Err(_) => return Err(store_key.error("cannot parse a certificate in the store")),
    };
    Ok(CertificateDer::from(der[..length].to_vec()))
}

fn private_key(
    store_key: &StoreConfigKey,
    block: &Block<'_>,
    password: Option<&Secret>,
) -> Result<PrivateKeyDer<'static>, TlsError> {
    if block.text.contains("Proc-Type:") {
        return Err(store_key.error(format_args!(
            "the private key uses legacy PEM encryption; convert it with `openssl pkcs8 -topk8 -in FILE`",
        )));
    }
    let der = decode_block(store_key, block)?;
    match block.label {
        "RSA PRIVATE KEY" => Ok(PrivateKeyDer::Pkcs1(der.into())),
        "EC PRIVATE KEY" => Ok(PrivateKeyDer::Sec1(der.into())),
        "PRIVATE KEY" => Ok(PrivateKeyDer::Pkcs8(der.into())),
        "ENCRYPTED PRIVATE KEY" => decrypt_key(store_key, &der, password),
        other => Err(store_key.error(format_args!("unsupported key format {other}; use PKCS #8"))),
    }
}

fn decrypt_key(
    store_key: &StoreConfigKey,
    der: &[u8],
    password: Option<&Secret>,
) -> Result<PrivateKeyDer<'static>, TlsError> {
    let key = store_key.key_password();
    let Some(password) = password else {
        return Err(store_key.error(format_args!("the private key is encrypted; set {key}")));
    };
    let plain = match (Pbes1Key::parse(der), EncryptedPrivateKeyInfoRef::try_from(der)) {
        (Some(encrypted), _) => encrypted.decrypt(password.reveal()),
        (None, Ok(info)) if info.encryption_algorithm.pbes2().is_some() => info
            .decrypt(password.reveal())
            .ok()
            .map(|plain| plain.as_bytes().to_vec()),
        (None, _) => {
            return Err(store_key.error(
                "the private key uses an unsupported encryption scheme; convert it with `openssl pkcs8 -topk8 \
                 -v2 aes256`",
            ));
        }
    };
    let plain = plain.filter(|plain| PrivateKeyInfoRef::try_from(&plain[..]).is_ok());
    let plain =
        plain.ok_or_else(|| store_key.error(format_args!("cannot decrypt the private key with {key}")))?;
    Ok(PrivatePkcs8KeyDer::from(plain).into())
}

/// The PEM library needs proper lines and knows fewer labels, so the block is normalized first.
fn decode_block(store_key: &StoreConfigKey, block: &Block<'_>) -> Result<Vec<u8>, TlsError> {
    let mut text = String::with_capacity(block.text.len() + 64);
    text.push_str("-----BEGIN PRIVATE KEY-----\n");
    text.extend(block.text.split_whitespace());
    text.push_str("\n-----END PRIVATE KEY-----\n");
    let key = PrivatePkcs8KeyDer::from_pem_slice(text.as_bytes())
        .map_err(|_| store_key.error(format_args!("the PEM block {} is not valid base64", block.label)))?;
    Ok(key.secret_pkcs8_der().to_vec())
}
