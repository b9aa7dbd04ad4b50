//! The secrets of delegation tokens. A token's SCRAM password is the Base64 form of its HMAC.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use config::Secret;
use host::OsEntropy;
use metadata::security::{ITERATIONS_MIN, ScramCredential, ScramMechanism};
use parking_lot::Mutex;

use crate::scram_keys::{derive_credential, generate_salt, hash, hmac};

const CACHE_CAPACITY: usize = 10_000;

/// Returns the HMAC of the token with this ID.
pub fn token_hmac(secret: &Secret, id: &str) -> Bytes {
    hmac(ScramMechanism::Sha512, secret.reveal().as_bytes(), id.as_bytes()).into()
}

/// Returns the hash of an HMAC, which identifies a token but does not authenticate.
pub fn token_fingerprint(hmac: &[u8]) -> Bytes {
    hash(ScramMechanism::Sha256, hmac).into()
}

/// The SCRAM credentials of the tokens in use, because deriving one takes milliseconds.
#[derive(Default)]
pub(crate) struct TokenCredentials(Mutex<BTreeMap<(Bytes, ScramMechanism), ScramCredential>>);

impl TokenCredentials {
    pub(crate) fn get(&self, hmac: Bytes, mechanism: ScramMechanism) -> ScramCredential {
        let password = BASE64_STANDARD.encode(&hmac);
        let key = (hmac, mechanism);
        if let Some(credential) = self.0.lock().get(&key) {
            return credential.clone();
        }
        let credential = derive_credential(&password, &generate_salt(&OsEntropy), ITERATIONS_MIN, mechanism);
        let mut cache = self.0.lock();
        if cache.len() >= CACHE_CAPACITY {
            cache.clear();
        }
        cache.insert(key, credential.clone());
        credential
    }
}
