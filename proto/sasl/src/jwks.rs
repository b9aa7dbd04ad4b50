//! A JSON Web Key Set (RFC 7517): the public keys of a token issuer.
//!
//! This module must not know where the keys come from.

use std::fmt;

use jsonwebtoken::jwk::{Jwk, KeyAlgorithm, PublicKeyUse};
use jsonwebtoken::{AlgorithmFamily, DecodingKey, Header};
use serde_json::Value;

/// A set of public verification keys.
#[derive(Clone, Default)]
pub(crate) struct Jwks(Vec<VerificationKey>);

#[derive(Clone)]
struct VerificationKey {
    id: Option<String>,
    /// The only algorithm for which the key may be used, if it names one.
    algorithm: Option<KeyAlgorithm>,
    key: DecodingKey,
}

impl fmt::Debug for Jwks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.0.iter().map(|key| &key.id)).finish()
    }
}

impl Jwks {
    /// Parses a JWKS. Symmetric keys and keys of unknown types are skipped, because other consumers of the set may need
    /// them.
    ///
    /// # Errors
    /// The input is not a JWKS, or has no key that can verify a signature.
    pub(crate) fn parse(json: &[u8]) -> Result<Jwks, String> {
        let set: Value =
            serde_json::from_slice(json).map_err(|error| format!("the JWKS is not valid JSON: {error}"))?;
        let listed = set.get("keys").and_then(Value::as_array);
        let listed = listed.ok_or("the JWKS has no list of keys")?;
        let keys: Vec<VerificationKey> = listed.iter().filter_map(parse_key).collect();
        match keys.is_empty() {
            true => Err("the JWKS has no key that can verify a signature".to_owned()),
            false => Ok(Jwks(keys)),
        }
    }

    /// Returns the keys that may have signed a token. If the token names no key ID, these are all keys for its
    /// algorithm.
    pub(crate) fn candidate_keys(&self, header: &Header) -> impl Iterator<Item = &DecodingKey> {
        let algorithm = KeyAlgorithm::from(header.alg);
        let candidates = self.0.iter().filter(move |key| {
            key.key.family() == header.alg.family()
                && (header.kid.is_none() || key.id == header.kid)
                && key.algorithm.is_none_or(|only| only == algorithm)
        });
        candidates.map(|key| &key.key)
    }
}

fn parse_key(json: &Value) -> Option<VerificationKey> {
    let jwk: Jwk = serde_json::from_value(json.clone()).ok()?;
    let key = DecodingKey::from_jwk(&jwk).ok()?;
    let is_for_signatures = !matches!(jwk.common.public_key_use, Some(PublicKeyUse::Encryption));
    let is_public = key.family() != AlgorithmFamily::Hmac;
    (is_for_signatures && is_public).then_some(VerificationKey {
        id: jwk.common.key_id,
        algorithm: jwk.common.key_algorithm,
        key,
    })
}
