//! A JSON Web Key Set (RFC 7517): the public keys of a token issuer.
//!
//! This module must not know where the keys come from.

use std::fmt;

use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use jsonwebtoken::jwk::{Jwk, KeyAlgorithm};
use jsonwebtoken::{DecodingKey, Header};
use serde_json::Value;

/// Shorter RSA keys can be factored.
const RSA_BITS_MIN: usize = 2048;
const RSA_BITS_MAX: usize = 4096;

/// A set of public verification keys.
#[derive(Clone, Default)]
pub(crate) struct Jwks {
    keys: Vec<VerificationKey>,
    /// For each signing key that cannot be used, its ID and the reason.
    pub(crate) rejected: Vec<String>,
}

#[derive(Clone)]
struct VerificationKey {
    id: Option<String>,
    /// The only algorithm for which the key may be used, if it names one.
    algorithm: Option<KeyAlgorithm>,
    key: DecodingKey,
}

impl fmt::Debug for Jwks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list()
            .entries(self.keys.iter().map(|key| &key.id))
            .finish()
    }
}

impl Jwks {
    /// Parses a JWKS. A key that cannot be used is skipped, because other consumers of the set may need it.
    ///
    /// # Errors
    /// The input is not a JWKS, or has no key that can verify a signature.
    pub(crate) fn parse(json: &[u8]) -> Result<Jwks, String> {
        let set: Value =
            serde_json::from_slice(json).map_err(|error| format!("the JWKS is not valid JSON: {error}"))?;
        let listed = set.get("keys").and_then(Value::as_array);
        let listed = listed.ok_or("the JWKS has no list of keys")?;
        let mut set = Jwks::default();
        for json in listed.iter().filter(|json| json["use"] != "enc") {
            match parse_key(json) {
                Ok(key) => set.keys.push(key),
                Err(reason) => {
                    let id = json["kid"].as_str().unwrap_or("without an ID").escape_debug();
                    set.rejected.push(format!("key {id:.80} {reason}"));
                }
            }
        }
        if set.keys.is_empty() {
            let reasons: String = set
                .rejected
                .iter()
                .take(3)
                .map(|reason| format!("; {reason}"))
                .collect();
            return Err(format!(
                "the JWKS has no key that can verify a signature{reasons}"
            ));
        }
        Ok(set)
    }

    /// Returns the keys that may have signed a token. If the token names no key ID, these are all keys for its
    /// algorithm.
    pub(crate) fn candidate_keys(&self, header: &Header) -> impl Iterator<Item = &DecodingKey> {
        let algorithm = KeyAlgorithm::from(header.alg);
        let candidates = self.keys.iter().filter(move |key| {
            key.key.family() == header.alg.family()
                && (header.kid.is_none() || key.id == header.kid)
                && key.algorithm.is_none_or(|only| only == algorithm)
        });
        candidates.map(|key| &key.key)
    }
}

fn parse_key(json: &Value) -> Result<VerificationKey, String> {
    if json["kty"] == "oct" {
        return Err("is a shared secret, with which any verifier could forge tokens".to_owned());
    }
    if json["crv"] == "P-521" {
        return Err("uses P-521 (ES512), which is not supported".to_owned());
    }
    let mut json = json.clone();
    for name in ["n", "e", "x", "y"] {
        // Some issuers pad these numbers or use the standard alphabet, and Kafka accepts both.
        if let Some(Value::String(text)) = json.get_mut(name) {
            *text = text.trim_end_matches('=').replace('+', "-").replace('/', "_");
        }
    }
    if let Some(bits) = json["n"].as_str().and_then(modulus_bits)
        && !(RSA_BITS_MIN..=RSA_BITS_MAX).contains(&bits)
    {
        return Err(format!(
            "has {bits} bits, but RSA keys need {RSA_BITS_MIN} to {RSA_BITS_MAX}"
        ));
    }
    let invalid = |error: &dyn fmt::Display| format!("cannot be read: {}", error.to_string().escape_debug());
    let jwk: Jwk = serde_json::from_value(json).map_err(|error| invalid(&error))?;
    Ok(VerificationKey {
        key: DecodingKey::from_jwk(&jwk).map_err(|error| invalid(&error))?,
        id: jwk.common.key_id,
        algorithm: jwk.common.key_algorithm,
    })
}

fn modulus_bits(text: &str) -> Option<usize> {
    let bytes = BASE64_URL_SAFE_NO_PAD.decode(text).ok()?;
    let first = bytes.iter().position(|byte| *byte != 0)?;
    Some((bytes.len() - first) * 8 - bytes[first].leading_zeros() as usize)
}

#[cfg(test)]
mod tests {
    use base64::prelude::{BASE64_STANDARD, BASE64_URL_SAFE};
    use serde_json::json;

    use super::*;

    fn rsa(id: &str, modulus: String) -> Value {
        json!({"kty": "RSA", "kid": id, "n": modulus, "e": "AQAB"})
    }

    fn parse(keys: &[Value]) -> Result<Jwks, String> {
        Jwks::parse(json!({ "keys": keys }).to_string().as_bytes())
    }

    #[test]
    fn padding_and_the_standard_alphabet_are_accepted() {
        let modulus = [0xfb; 256];
        let set = parse(&[
            rsa("a", BASE64_URL_SAFE.encode(modulus)),
            rsa("b", BASE64_STANDARD.encode(modulus)),
        ])
        .unwrap();
        assert_eq!((set.keys.len(), set.rejected.len()), (2, 0));
    }

    #[test]
    fn each_unusable_signing_key_has_a_reason() {
        // Leading zeros must not make a short key look long.
        let short = BASE64_URL_SAFE.encode([[0; 128], [0xff; 128]].concat());
        let mut keys = vec![
            rsa("short", short),
            json!({"kty": "EC", "kid": "big", "crv": "P-521", "x": "AA", "y": "AA"}),
            json!({"kty": "RSA", "use": "enc"}),
        ];
        assert!(parse(&keys).unwrap_err().contains("key short has 1024 bits"));
        keys.push(rsa("good", BASE64_URL_SAFE.encode([0xff; 256])));
        assert_eq!(
            parse(&keys).unwrap().rejected,
            [
                "key short has 1024 bits, but RSA keys need 2048 to 4096",
                "key big uses P-521 (ES512), which is not supported"
            ]
        );
    }
}
