//! SCRAM key derivation (RFC 5802) with each mechanism's hash. As in Kafka, a password is used as raw bytes.
//!
//! This module must not contain SCRAM messages, or have its own source of randomness.

use bytes::Bytes;
use hmac::{Hmac, KeyInit as _, Mac as _};
use host::Entropy;
use metadata::security::scram::ITERATIONS_MIN;
use metadata::security::{ScramCredential, ScramMechanism};
use sha2::{Digest as _, Sha256, Sha512};
use subtle::ConstantTimeEq as _;

/// The number of random bytes for a random string: two per character.
const TEXT_BYTES: usize = 50;
const TEXT_ALPHABET: &[u8; 36] = b"0123456789abcdefghijklmnopqrstuvwxyz";

/// Derives the stored credential from a password. An empty `salt` is accepted, and fewer than one iteration counts as
/// one.
pub fn derive_credential(
    password: &str,
    salt: &[u8],
    iterations: i32,
    mechanism: ScramMechanism,
) -> ScramCredential {
    let salted = salted_password(mechanism, password, salt, iterations);
    let (stored_key, server_key) = scram_keys(mechanism, &salted);
    ScramCredential {
        salt: Bytes::copy_from_slice(salt),
        stored_key,
        server_key,
        iterations,
    }
}

/// Returns the stored key and the server key for a salted password.
pub fn scram_keys(mechanism: ScramMechanism, salted_password: &[u8]) -> (Bytes, Bytes) {
    let client_key = hmac(mechanism, salted_password, b"Client Key");
    let server_key = hmac(mechanism, salted_password, b"Server Key");
    (hash(mechanism, &client_key).into(), server_key.into())
}

/// Generates a salt of 25 characters, like Kafka's tools, so that a salt does not reveal which tool created the user.
pub fn generate_salt(entropy: &dyn Entropy) -> Bytes {
    random_string(entropy).into()
}

/// Returns the client key, which proves knowledge of the password.
pub(crate) fn client_key(mechanism: ScramMechanism, salted_password: &[u8]) -> Vec<u8> {
    hmac(mechanism, salted_password, b"Client Key")
}

/// Computes the salted password with PBKDF2.
pub fn salted_password(mechanism: ScramMechanism, password: &str, salt: &[u8], iterations: i32) -> Vec<u8> {
    let rounds = u32::try_from(iterations).unwrap_or_default().max(1);
    let mut salted = vec![0; digest_len(mechanism)];
    match mechanism {
        ScramMechanism::Sha256 => {
            pbkdf2::pbkdf2_hmac::<Sha256>(password.as_bytes(), salt, rounds, &mut salted);
        }
        ScramMechanism::Sha512 => {
            pbkdf2::pbkdf2_hmac::<Sha512>(password.as_bytes(), salt, rounds, &mut salted);
        }
    }
    salted
}

pub(crate) fn hash(mechanism: ScramMechanism, data: &[u8]) -> Vec<u8> {
    match mechanism {
        ScramMechanism::Sha256 => Sha256::digest(data).to_vec(),
        ScramMechanism::Sha512 => Sha512::digest(data).to_vec(),
    }
}

pub(crate) fn hmac(mechanism: ScramMechanism, key: &[u8], message: &[u8]) -> Vec<u8> {
    const ANY: &str = "HMAC accepts keys of any length";
    match mechanism {
        ScramMechanism::Sha256 => {
            let mac = Hmac::<Sha256>::new_from_slice(key).expect(ANY);
            mac.chain_update(message).finalize().into_bytes().to_vec()
        }
        ScramMechanism::Sha512 => {
            let mac = Hmac::<Sha512>::new_from_slice(key).expect(ANY);
            mac.chain_update(message).finalize().into_bytes().to_vec()
        }
    }
}

/// XORs two byte strings. The result is as long as the shorter one.
pub(crate) fn xor(one: &[u8], other: &[u8]) -> Vec<u8> {
    one.iter().zip(other).map(|(one, other)| one ^ other).collect()
}

/// Compares two secrets. The timing reveals nothing about either, not even the length.
pub(crate) fn constant_time_eq(one: &[u8], other: &[u8]) -> bool {
    let one = Sha256::digest(one);
    let other = Sha256::digest(other);
    bool::from(one.ct_eq(&other))
}

/// Returns 129 random bits as digits and lower-case letters.
pub(crate) fn random_string(entropy: &dyn Entropy) -> String {
    let mut random = [0; TEXT_BYTES];
    entropy.fill(&mut random);
    to_base36(&random)
}

/// Returns a fake credential that makes an unknown user indistinguishable from a known one. It is stable for each name.
pub(crate) fn decoy_credential(mechanism: ScramMechanism, secret: &[u8], user: &str) -> ScramCredential {
    let random = hmac(ScramMechanism::Sha512, secret, user.as_bytes());
    ScramCredential {
        salt: to_base36(&random[..TEXT_BYTES]).into(),
        stored_key: hash(mechanism, &random).into(),
        server_key: hash(mechanism, secret).into(),
        iterations: ITERATIONS_MIN,
    }
}

fn to_base36(random: &[u8]) -> String {
    let characters = random.as_chunks().0.iter().map(|pair| {
        let number = usize::from(u16::from_le_bytes(*pair));
        char::from(TEXT_ALPHABET[number % TEXT_ALPHABET.len()])
    });
    characters.collect()
}

const fn digest_len(mechanism: ScramMechanism) -> usize {
    match mechanism {
        ScramMechanism::Sha256 => 32,
        ScramMechanism::Sha512 => 64,
    }
}
