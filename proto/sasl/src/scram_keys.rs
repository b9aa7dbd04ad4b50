//! What SCRAM makes of a password (RFC 5802), by the hash of each mechanism. A password is taken as its bytes, as Kafka does.
//!
//! What must never be in it: a message of the exchange, a source of randomness of its own.

use bytes::Bytes;
use hmac::{Hmac, KeyInit as _, Mac as _};
use host::Entropy;
use metadata::security::scram::ITERATIONS_MIN;
use metadata::security::{ScramCredential, ScramMechanism};
use sha2::{Digest as _, Sha256, Sha512};
use subtle::ConstantTimeEq as _;

/// Random bytes behind a text: two for each of its characters.
const TEXT_BYTES: usize = 50;
const TEXT_ALPHABET: &[u8; 36] = b"0123456789abcdefghijklmnopqrstuvwxyz";

/// What is kept of a password. An empty `salt` is taken; iterations below one count as one.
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

/// The stored key and the server key that belong to a salted password.
pub fn scram_keys(mechanism: ScramMechanism, salted_password: &[u8]) -> (Bytes, Bytes) {
    let client_key = hmac(mechanism, salted_password, b"Client Key");
    let server_key = hmac(mechanism, salted_password, b"Server Key");
    (hash(mechanism, &client_key).into(), server_key.into())
}

/// A new salt: 25 characters, as Kafka's tools make them, so that nobody can tell by whom a user was made.
pub fn generate_salt(entropy: &dyn Entropy) -> Bytes {
    random_string(entropy).into()
}

/// The client's key, which proves that one knows the password.
pub(crate) fn client_key(mechanism: ScramMechanism, salted_password: &[u8]) -> Vec<u8> {
    hmac(mechanism, salted_password, b"Client Key")
}

/// The password after all iterations.
pub(crate) fn salted_password(
    mechanism: ScramMechanism,
    password: &str,
    salt: &[u8],
    iterations: i32,
) -> Vec<u8> {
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

/// One text over the other, bit by bit; as long as the shorter one.
pub(crate) fn xor(one: &[u8], other: &[u8]) -> Vec<u8> {
    one.iter().zip(other).map(|(one, other)| one ^ other).collect()
}

/// Whether two secrets are the same. How long it takes tells nothing of either, not even how long it is.
pub(crate) fn constant_time_eq(one: &[u8], other: &[u8]) -> bool {
    let (one, other) = (Sha256::digest(one), Sha256::digest(other));
    bool::from(one.ct_eq(&other))
}

/// 129 random bits as digits and small letters.
pub(crate) fn random_string(entropy: &dyn Entropy) -> String {
    let mut random = [0; TEXT_BYTES];
    entropy.fill(&mut random);
    to_base36(&random)
}

/// What an unknown user is asked to log in with, so that he is not told apart from a known one: always the same for a name.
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
    let characters = random.chunks_exact(2).map(|pair| {
        let number = usize::from(u16::from_le_bytes([pair[0], pair[1]]));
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
