//! Validation of JSON Web Tokens (RFC 7519) against the issuer's keys.
//!
//! This module must not read a clock, or fetch anything.

mod signature;

use config::JwtSettings;
use host::WallMs;
use jsonwebtoken::{AlgorithmFamily, Header};
use serde_json::{Map, Value};

use crate::jwks::Jwks;

/// The user and the expiry time of a valid token.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ValidatedToken {
    pub(crate) user: String,
    pub(crate) expires_at: WallMs,
}

/// The reason why a token is invalid.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct TokenError {
    pub(crate) reason: String,
    /// The token's user, if its signature is valid.
    pub(crate) user: Option<String>,
    /// True if the signing key is not in the JWKS. It may be a new key.
    pub(crate) unknown_key: bool,
}

impl TokenError {
    pub(crate) fn new(reason: impl Into<String>) -> TokenError {
        TokenError {
            reason: reason.into(),
            user: None,
            unknown_key: false,
        }
    }
}

type Claims = Map<String, Value>;

/// Validates a token's signature and claims.
///
/// # Errors
/// The reason why the token is invalid.
pub(crate) fn validate(
    token: &str,
    keys: &Jwks,
    settings: &JwtSettings,
    now: WallMs,
) -> Result<ValidatedToken, TokenError> {
    let header = jsonwebtoken::decode_header(token);
    let header = header.map_err(|error| {
        TokenError::new(format!(
            "the token is not a JWT signed with a supported algorithm: {error}"
        ))
    })?;
    let claims = verify_signature(token, &header, keys)?;
    let user = string_claim(&claims, &settings.subject_claim).filter(|user| !user.is_empty());
    let result = check_validity_period(&claims, settings, now).and_then(|expires_at| {
        check_claims(&claims, settings)?;
        Ok(expires_at)
    });
    match (result, user) {
        (Ok(expires_at), Some(user)) => Ok(ValidatedToken {
            user: user.to_owned(),
            expires_at,
        }),
        (Ok(_), None) => Err(TokenError::new(format!(
            "the token's {} claim is missing, empty or not a string",
            settings.subject_claim
        ))),
        (Err(reason), user) => Err(TokenError {
            user: user.map(str::to_owned),
            ..TokenError::new(reason)
        }),
    }
}

/// Returns a token's expiry time without verifying the signature. Only for the token's holder.
pub(crate) fn unverified_expiry(token: &str) -> Option<WallMs> {
    let claims: Claims = jsonwebtoken::dangerous::insecure_decode_claims(token).ok()?;
    time_claim(&claims, "exp")
}

/// Verifies the signature, and returns the claims.
fn verify_signature(token: &str, header: &Header, keys: &Jwks) -> Result<Claims, TokenError> {
    if header.alg.family() == AlgorithmFamily::Hmac {
        let reason = format!(
            "the token is signed with a shared secret ({:?}), which is not accepted because any \
             verifier could forge it",
            header.alg
        );
        return Err(TokenError::new(reason));
    }
    if header.crit.is_some() {
        return Err(TokenError::new(
            "the token has a critical header (crit), which is not supported",
        ));
    }
    let mut candidates = keys.candidate_keys(header).peekable();
    if candidates.peek().is_none() {
        let id = header.kid.as_deref().unwrap_or_default().escape_debug();
        return Err(TokenError {
            unknown_key: true,
            ..TokenError::new(format!("the JWKS has no key {id:.80} for {:?}", header.alg))
        });
    }
    if !candidates.any(|key| signature::is_signed_by(token, header.alg, key)) {
        return Err(TokenError::new("the token's signature is invalid"));
    }
    jsonwebtoken::dangerous::insecure_decode_claims(token)
        .map_err(|_| TokenError::new("the token's claims are not a JSON object"))
}

/// Checks that the token is valid at `now`, and returns its expiry time.
fn check_validity_period(claims: &Claims, settings: &JwtSettings, now: WallMs) -> Result<WallMs, String> {
    let skew = i64::try_from(settings.clock_skew.as_millis()).unwrap_or(i64::MAX);
    let expires_at = time_claim(claims, "exp").ok_or("the token has no expiry time (exp)")?;
    if expires_at.0.saturating_add(skew) <= now.0 {
        let since = now.0.saturating_sub(expires_at.0) / 1_000;
        return Err(format!("the token expired {since} seconds ago"));
    }
    time_claim(claims, "iat").ok_or("the token has no issue time (iat)")?;
    match time_claim(claims, "nbf") {
        Some(not_before) if now.0.saturating_add(skew) < not_before.0 => {
            Err("the token is not valid yet (nbf)".to_owned())
        }
        _ => Ok(expires_at),
    }
}

/// Checks the issuer, the audience and the scopes.
fn check_claims(claims: &Claims, settings: &JwtSettings) -> Result<(), String> {
    if let Some(issuer) = &settings.issuer
        && string_claim(claims, "iss") != Some(issuer)
    {
        let actual = string_claim(claims, "iss").unwrap_or("(none)").escape_debug();
        return Err(format!("the token's issuer is {actual:.80}, expected {issuer}"));
    }
    let audiences = string_list_claim(claims, "aud");
    if !settings.audiences.is_empty()
        && !settings
            .audiences
            .iter()
            .any(|one| audiences.contains(&one.as_str()))
    {
        return Err(format!(
            "the token's audience matches none of {}",
            settings.audiences.join(", ")
        ));
    }
    // Either a space-separated string, as in RFC 8693, or a list.
    let scopes = string_list_claim(claims, &settings.scope_claim);
    let scopes: Vec<&str> = scopes.into_iter().flat_map(str::split_whitespace).collect();
    match settings
        .scopes
        .iter()
        .find(|scope| !scopes.contains(&scope.as_str()))
    {
        Some(missing) => Err(format!("the token does not have the scope {missing}")),
        None => Ok(()),
    }
}

fn string_claim<'a>(claims: &'a Claims, name: &str) -> Option<&'a str> {
    claims.get(name)?.as_str()
}

fn string_list_claim<'a>(claims: &'a Claims, name: &str) -> Vec<&'a str> {
    match claims.get(name) {
        Some(Value::String(text)) => vec![text],
        Some(Value::Array(several)) => several.iter().filter_map(Value::as_str).collect(),
        _ => Vec::new(),
    }
}

/// Reads a time in seconds, which may be fractional.
fn time_claim(claims: &Claims, name: &str) -> Option<WallMs> {
    let value = claims.get(name)?;
    let whole = value.as_i64().map(|seconds| seconds.saturating_mul(1_000));
    // The cast saturates if the number is too large.
    let ms = whole.or_else(|| value.as_f64().map(|seconds| (seconds * 1_000.0) as i64));
    ms.map(WallMs)
}

#[cfg(test)]
mod tests;
