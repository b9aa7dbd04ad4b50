//! Tokens as signed JSON (RFC 7519): whether one is good, by the keys of whoever signs them.
//!
//! What must never be in it: a clock, a fetch.

use host::WallMs;
use jsonwebtoken::{AlgorithmFamily, Header, Validation};
use metadata::config::JwtSettings;
use serde_json::{Map, Value};

use crate::key_set::KeySet;

/// Whom a good token stands for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Bearer {
    pub(crate) user: String,
    pub(crate) ends: WallMs,
}

/// Why a token is not good.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Bad {
    pub(crate) why: String,
    /// Whom it names, where the signature is right.
    pub(crate) user: Option<String>,
    /// The key that nobody knows, which may be a new one.
    pub(crate) unknown_key: bool,
}

impl Bad {
    pub(crate) fn because(why: impl Into<String>) -> Bad {
        Bad {
            why: why.into(),
            user: None,
            unknown_key: false,
        }
    }
}

type Claims = Map<String, Value>;

/// Judges a token.
///
/// # Errors
/// Why it is not good.
pub(crate) fn judge(token: &str, keys: &KeySet, settings: &JwtSettings, now: WallMs) -> Result<Bearer, Bad> {
    let header = jsonwebtoken::decode_header(token);
    let header = header.map_err(|error| {
        Bad::because(format!(
            "the token is no signed JSON by an algorithm that is taken: {error}"
        ))
    })?;
    let claims = verified(token, &header, keys)?;
    let user = text(&claims, &settings.subject_claim).filter(|user| !user.is_empty());
    let judged = of_time(&claims, settings, now).and_then(|ends| {
        of_purpose(&claims, settings)?;
        Ok(ends)
    });
    match (judged, user) {
        (Ok(ends), Some(user)) => Ok(Bearer {
            user: user.to_owned(),
            ends,
        }),
        (Ok(_), None) => Err(Bad::because(format!(
            "the token has no text in its claim {}",
            settings.subject_claim
        ))),
        (Err(why), user) => Err(Bad {
            user: user.map(str::to_owned),
            ..Bad::because(why)
        }),
    }
}

/// When a token of any signature says that it ends, for whoever holds it himself.
pub(crate) fn ends(token: &str) -> Option<WallMs> {
    let claims: Claims = jsonwebtoken::dangerous::insecure_decode_claims(token).ok()?;
    time(&claims, "exp")
}

/// What a token says, once its signature is found right.
fn verified(token: &str, header: &Header, keys: &KeySet) -> Result<Claims, Bad> {
    if header.alg.family() == AlgorithmFamily::Hmac {
        let why = format!(
            "the token is signed with a shared secret ({:?}), which anybody who checks it could do",
            header.alg
        );
        return Err(Bad::because(why));
    }
    if header.crit.is_some() {
        return Err(Bad::because("the token has a critical header, and none is known"));
    }
    // What is claimed is judged here, by the time that is handed in.
    let mut only_signed = Validation::new(header.alg);
    only_signed.required_spec_claims.clear();
    (only_signed.validate_exp, only_signed.validate_aud) = (false, false);

    let mut fitting = keys.fitting(header).peekable();
    if fitting.peek().is_none() {
        let id = header.kid.as_deref().unwrap_or_default().escape_debug();
        return Err(Bad {
            unknown_key: true,
            ..Bad::because(format!("no key {id:.80} for {:?} is known", header.alg))
        });
    }
    let mut verified = fitting.filter_map(|key| jsonwebtoken::decode(token, key, &only_signed).ok());
    let verified = verified.next().map(|token| token.claims);
    verified.ok_or_else(|| Bad::because("the signature of the token is wrong"))
}

/// Whether it is the token's time; gives when that ends.
fn of_time(claims: &Claims, settings: &JwtSettings, now: WallMs) -> Result<WallMs, String> {
    let skew = i64::try_from(settings.clock_skew.as_millis()).unwrap_or(i64::MAX);
    let ends = time(claims, "exp").ok_or("the token does not say when it ends (exp)")?;
    if ends.0.saturating_add(skew) <= now.0 {
        let since = now.0.saturating_sub(ends.0) / 1_000;
        return Err(format!("the token has ended {since} seconds ago"));
    }
    time(claims, "iat").ok_or("the token does not say when it was made (iat)")?;
    match time(claims, "nbf") {
        Some(begins) if now.0.saturating_add(skew) < begins.0 => {
            Err("the token is not good yet (nbf)".to_owned())
        }
        _ => Ok(ends),
    }
}

/// Whether the token is made by whom, for whom and for what it should be.
fn of_purpose(claims: &Claims, settings: &JwtSettings) -> Result<(), String> {
    if let Some(issuer) = &settings.issuer
        && text(claims, "iss") != Some(issuer)
    {
        let named = text(claims, "iss").unwrap_or("nobody").escape_debug();
        return Err(format!("the token is of {named:.80}, not of {issuer}"));
    }
    let audiences = texts(claims, "aud");
    if !settings.audiences.is_empty()
        && !settings
            .audiences
            .iter()
            .any(|one| audiences.contains(&one.as_str()))
    {
        return Err(format!(
            "the token is for another audience than {}",
            settings.audiences.join(", ")
        ));
    }
    // One text with spaces, as RFC 8693 has it, or a list.
    let scopes = texts(claims, &settings.scope_claim);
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

fn text<'a>(claims: &'a Claims, name: &str) -> Option<&'a str> {
    claims.get(name)?.as_str()
}

fn texts<'a>(claims: &'a Claims, name: &str) -> Vec<&'a str> {
    match claims.get(name) {
        Some(Value::String(text)) => vec![text],
        Some(Value::Array(several)) => several.iter().filter_map(Value::as_str).collect(),
        _ => Vec::new(),
    }
}

/// A time in seconds, which may have a fraction.
fn time(claims: &Claims, name: &str) -> Option<WallMs> {
    let value = claims.get(name)?;
    let whole = value.as_i64().map(|seconds| seconds.saturating_mul(1_000));
    // A number that is too large for the other type ends at its limit.
    let ms = whole.or_else(|| value.as_f64().map(|seconds| (seconds * 1_000.0) as i64));
    ms.map(WallMs)
}

#[cfg(test)]
mod tests;
