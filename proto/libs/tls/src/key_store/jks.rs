//! JKS, Java's key store format.
//!
//! The `jks` crate trusts every length in the file, so this module validates the structure first.

use config::Secret;
use jks::common::password_bytes;
use pkcs8::der::asn1::OctetStringRef;
use pkcs8::der::{Reader, SliceReader};
use pkcs8::spki::AlgorithmIdentifierRef;
use rustls::pki_types::{CertificateDer, PrivatePkcs8KeyDer};

use super::entries::{Contents, KeyEntry, Passwords};
use crate::error::{StoreConfigKey, StorePurpose, TlsError};

const MAGIC: &[u8] = &[0xfe, 0xed, 0xfe, 0xed];
const DIGEST_BYTES: usize = 20;

/// The latest timestamp that the `jks` crate can represent, in milliseconds since 1970. It is far beyond any real one.
const TIME_MAX: u64 = 1 << 52;

/// A store entry whose key is still encrypted.
enum Entry<'a> {
    Key {
        alias: String,
        encrypted: &'a [u8],
        chain: Vec<&'a [u8]>,
    },
    Trusted(&'a [u8]),
}

pub(super) fn is_jks(bytes: &[u8]) -> bool {
    bytes.starts_with(MAGIC)
}

pub(super) fn read(
    store_key: &StoreConfigKey,
    bytes: &[u8],
    passwords: &Passwords,
) -> Result<Contents, TlsError> {
    let entries = JksReader::new(bytes)
        .and_then(JksReader::entries)
        .ok_or_else(|| store_key.error("the JKS file is truncated or corrupt"))?;
    // Without a password, Java reads the certificates and skips the integrity check.
    if let Some(password) = &passwords.store {
        let mut store = jks::KeyStore::new();
        store.load(bytes, &to_latin1(store_key, password)?).map_err(|_| {
            let key = store_key.sibling_key("password");
            store_key.error(format_args!("cannot open the store with {key}"))
        })?;
    }
    let mut contents = Contents::default();
    for entry in entries {
        match entry {
            Entry::Trusted(der) => contents.trusted.push(certificate(der)),
            // A trust store uses only the certificates of a key entry.
            Entry::Key {
                alias,
                encrypted,
                chain,
            } => contents.keys.push(KeyEntry {
                alias,
                key: match store_key.purpose {
                    StorePurpose::Key => private_key(store_key, encrypted, passwords)?,
                    StorePurpose::Trust => PrivatePkcs8KeyDer::from(Vec::new()),
                }
                .into(),
                chain: chain.into_iter().map(certificate).collect(),
            }),
        }
    }
    Ok(contents)
}

fn certificate(der: &[u8]) -> CertificateDer<'static> {
    CertificateDer::from(der.to_vec())
}

fn private_key(
    store_key: &StoreConfigKey,
    encrypted: &[u8],
    passwords: &Passwords,
) -> Result<PrivatePkcs8KeyDer<'static>, TlsError> {
    let (key, password) = match (&passwords.key, &passwords.store) {
        (Some(password), _) => (store_key.key_password(), password),
        (None, Some(password)) => (store_key.sibling_key("password"), password),
        (None, None) => {
            let key = store_key.sibling_key("password");
            return Err(store_key.error(format_args!("the store is password-protected; set {key}")));
        }
    };
    if !is_encrypted_key(encrypted) {
        return Err(store_key.error("cannot parse the private key"));
    }
    let plain = jks::keyprotector::decrypt(encrypted, &to_latin1(store_key, password)?, password_bytes);
    let plain = plain.map_err(|_| {
        let hint = match &passwords.key {
            Some(_) => String::new(),
            None => format!(
                "; if the key has its own password, set {}",
                store_key.key_password()
            ),
        };
        store_key.error(format_args!("cannot decrypt the private key with {key}{hint}"))
    })?;
    Ok(plain.into())
}

/// The format has 16-bit characters, but the `jks` crate takes one byte per character.
fn to_latin1(store_key: &StoreConfigKey, password: &Secret) -> Result<Vec<u8>, TlsError> {
    let bytes = password.reveal().chars().map(u8::try_from);
    bytes.collect::<Result<_, _>>().map_err(|_| {
        store_key.error(
            "the password contains characters that are not supported for JKS; convert the file with \
         `keytool -importkeystore -deststoretype PKCS12`",
        )
    })
}

/// Checks the structure that the `jks` crate assumes: an algorithm identifier, then an octet string.
fn is_encrypted_key(encrypted: &[u8]) -> bool {
    let parse = |reader: &mut SliceReader<'_>| {
        reader.sequence(|reader| {
            let _: AlgorithmIdentifierRef<'_> = reader.decode()?;
            let _: &OctetStringRef = reader.decode()?;
            pkcs8::der::Result::Ok(())
        })
    };
    let reader = SliceReader::new(encrypted);
    reader.is_ok_and(|mut reader| parse(&mut reader).is_ok() && reader.is_finished())
}

/// A validating JKS reader. Its methods return `None` on any inconsistency.
struct JksReader<'a> {
    rest: &'a [u8],
    version: u32,
}

impl<'a> JksReader<'a> {
    fn new(bytes: &'a [u8]) -> Option<JksReader<'a>> {
        let content = bytes.len().checked_sub(DIGEST_BYTES)?;
        let mut reader = JksReader {
            rest: bytes[..content].strip_prefix(MAGIC)?,
            version: 0,
        };
        reader.version = reader.read_u32()?;
        Some(reader)
    }

    fn entries(mut self) -> Option<Vec<Entry<'a>>> {
        let count = self.read_u32()?;
        let mut entries = Vec::new();
        for _ in 0..count {
            entries.push(self.entry()?);
        }
        self.rest.is_empty().then_some(entries)
    }

    fn entry(&mut self) -> Option<Entry<'a>> {
        let tag = self.read_u32()?;
        let alias = String::from_utf8(self.read_short_bytes()?.to_vec()).ok()?;
        let time = u64::from_be_bytes(self.take(8)?.try_into().ok()?);
        if time > TIME_MAX {
            return None;
        }
        match tag {
            1 => {
                let encrypted = self.read_long_bytes()?;
                let count = self.read_u32()?;
                // The `jks` crate preallocates for the declared count. Each certificate takes at least four bytes.
                if self.rest.len() / 4 < usize::try_from(count).ok()? {
                    return None;
                }
                let chain = (0..count).map(|_| self.certificate()).collect::<Option<_>>()?;
                Some(Entry::Key {
                    alias,
                    encrypted,
                    chain,
                })
            }
            2 => Some(Entry::Trusted(self.certificate()?)),
            _ => None,
        }
    }

    fn certificate(&mut self) -> Option<&'a [u8]> {
        match self.version {
            1 => self.read_long_bytes(),
            2 => {
                std::str::from_utf8(self.read_short_bytes()?).ok()?;
                self.read_long_bytes()
            }
            _ => None,
        }
    }

    fn read_u32(&mut self) -> Option<u32> {
        Some(u32::from_be_bytes(self.take(4)?.try_into().ok()?))
    }

    fn read_short_bytes(&mut self) -> Option<&'a [u8]> {
        let length = u16::from_be_bytes(self.take(2)?.try_into().ok()?);
        self.take(length.into())
    }

    fn read_long_bytes(&mut self) -> Option<&'a [u8]> {
        let length = self.read_u32()?;
        self.take(usize::try_from(length).ok()?)
    }

    fn take(&mut self, length: usize) -> Option<&'a [u8]> {
        let (taken, rest) = self.rest.split_at_checked(length)?;
        self.rest = rest;
        Some(taken)
    }
}
