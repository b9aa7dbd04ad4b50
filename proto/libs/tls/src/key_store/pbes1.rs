//! Decrypts PKCS #8 keys with the password-based schemes of `openssl pkcs8 -v1`, which are the ones that Kafka reads on
//! Java 17.

use cbc::cipher::block_padding::Pkcs7;
use cbc::cipher::{BlockCipherDecrypt, BlockModeDecrypt as _, InnerIvInit as _, KeyInit, StreamCipher as _};
use des::{Des, TdesEde2, TdesEde3};
use md5::{Digest, Md5};
use pkcs8::AlgorithmIdentifierRef;
use pkcs8::der::asn1::{AnyRef, OctetStringRef};
use pkcs8::der::{self, Decode as _, Reader as _};
use pkcs12::kdf::{Pkcs12KeyType, derive_key_utf8};
use rc2::Rc2;
use rc4::Rc4;
use sha1::Sha1;

/// Far above the 2,048 that OpenSSL uses, and low enough that startup does not hang.
const ITERATIONS_MAX: i32 = 10_000_000;
const BLOCK_BYTES: usize = 8;

#[derive(Clone, Copy)]
enum Scheme {
    Md5Des,
    Sha1Des,
    /// The schemes of PKCS #12, with the length of the key in bytes.
    Rc2(usize),
    Rc4(usize),
    TripleDes2,
    TripleDes3,
}

/// An encrypted private key.
pub(super) struct Pbes1Key<'a> {
    scheme: Scheme,
    salt: &'a [u8],
    iterations: i32,
    data: &'a [u8],
}

impl<'a> Pbes1Key<'a> {
    /// Parses an `EncryptedPrivateKeyInfo`. Returns `None` if it uses another scheme.
    pub fn parse(bytes: &'a [u8]) -> Option<Self> {
        let (algorithm, data) = AnyRef::from_der(bytes)
            .ok()?
            .sequence(|reader| {
                der::Result::Ok((
                    reader.decode::<AlgorithmIdentifierRef<'a>>()?,
                    reader.decode::<&OctetStringRef>()?,
                ))
            })
            .ok()?;
        let scheme = match algorithm.oid.to_string().strip_prefix("1.2.840.113549.1.")? {
            "5.3" => Scheme::Md5Des,
            "5.10" => Scheme::Sha1Des,
            "12.1.1" => Scheme::Rc4(16),
            "12.1.2" => Scheme::Rc4(5),
            "12.1.3" => Scheme::TripleDes3,
            "12.1.4" => Scheme::TripleDes2,
            "12.1.5" => Scheme::Rc2(16),
            "12.1.6" => Scheme::Rc2(5),
            _ => return None,
        };
        let (salt, iterations) = algorithm
            .parameters?
            .sequence(|reader| {
                der::Result::Ok((reader.decode::<&OctetStringRef>()?, reader.decode::<i32>()?))
            })
            .ok()?;
        (1..=ITERATIONS_MAX).contains(&iterations).then_some(Self {
            scheme,
            salt: salt.as_bytes(),
            iterations,
            data: data.as_bytes(),
        })
    }

    /// Returns the decrypted bytes. A wrong password gives `None` or bytes that are not a key.
    pub fn decrypt(&self, password: &str) -> Option<Vec<u8>> {
        let derive = |purpose, length| {
            derive_key_utf8::<Sha1>(password, self.salt, purpose, self.iterations, length).ok()
        };
        let key = |length| derive(Pkcs12KeyType::EncryptionKey, length);
        let iv = || derive(Pkcs12KeyType::Iv, BLOCK_BYTES);
        match self.scheme {
            Scheme::Md5Des => self.decrypt_des::<Md5>(password),
            Scheme::Sha1Des => self.decrypt_des::<Sha1>(password),
            Scheme::Rc2(length) => self.decrypt_cbc::<Rc2>(&key(length)?, &iv()?),
            Scheme::TripleDes2 => self.decrypt_cbc::<TdesEde2>(&key(16)?, &iv()?),
            Scheme::TripleDes3 => self.decrypt_cbc::<TdesEde3>(&key(24)?, &iv()?),
            Scheme::Rc4(length) => {
                let mut plain = self.data.to_vec();
                Rc4::new_from_slice(&key(length)?)
                    .ok()?
                    .apply_keystream(&mut plain);
                Some(plain)
            }
        }
    }

    /// The key and the IV are the repeated hash of the password and the salt (RFC 8018, section 6.1).
    fn decrypt_des<D: Digest>(&self, password: &str) -> Option<Vec<u8>> {
        let first = D::new().chain_update(password).chain_update(self.salt).finalize();
        let hash = (1..self.iterations).fold(first, |hash, _| D::digest(hash));
        self.decrypt_cbc::<Des>(&hash[..BLOCK_BYTES], &hash[BLOCK_BYTES..2 * BLOCK_BYTES])
    }

    fn decrypt_cbc<C: KeyInit + BlockCipherDecrypt>(&self, key: &[u8], iv: &[u8]) -> Option<Vec<u8>> {
        let decryptor = cbc::Decryptor::inner_iv_slice_init(C::new_from_slice(key).ok()?, iv).ok()?;
        decryptor.decrypt_padded_vec::<Pkcs7>(self.data).ok()
    }
}
