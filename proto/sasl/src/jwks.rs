//! The keys of whoever signs tokens (RFC 7517).
//!
//! What must never be in it: where they come from.

use std::fmt;

use jsonwebtoken::jwk::{Jwk, KeyAlgorithm, PublicKeyUse};
use jsonwebtoken::{AlgorithmFamily, DecodingKey, Header};
use serde_json::Value;

/// Public keys.
#[derive(Clone, Default)]
pub(crate) struct Jwks(Vec<VerificationKey>);

#[derive(Clone)]
struct VerificationKey {
    id: Option<String>,
    /// The only algorithm that it is for, where it has one.
    algorithm: Option<KeyAlgorithm>,
    key: DecodingKey,
}

impl fmt::Debug for Jwks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.0.iter().map(|key| &key.id)).finish()
    }
}

impl Jwks {
    /// Reads a set. Keys of kinds that are not known are left out, and so are secrets: others may use them.
    ///
    /// # Errors
    /// When it is none, or has no key that can check a signature.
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

    /// The keys that may have signed a token; all of a kind where it does not name one.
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
