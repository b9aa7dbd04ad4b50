//! The parser for `sasl.oauthbearer.*`: token validation and token retrieval.

use std::time::Duration;

use metadata::secret::Secret;

use crate::catalogue::{Scope, catalogue};
use crate::error::{ConfigError, ConfigErrorKind};
use crate::jaas::JaasConfig;
use crate::keys::{
    self, SASL_JAAS_CONFIG as JAAS, SASL_OAUTHBEARER_ALLOW_UNVERIFIED_AUDIENCE as ANY_AUDIENCE,
    SASL_OAUTHBEARER_ALLOW_UNVERIFIED_ISSUER as ANY_ISSUER,
    SASL_OAUTHBEARER_CLIENT_CREDENTIALS_CLIENT_ID as CLIENT,
    SASL_OAUTHBEARER_CLIENT_CREDENTIALS_CLIENT_SECRET as CLIENT_SECRET,
    SASL_OAUTHBEARER_EXPECTED_AUDIENCE as AUDIENCE, SASL_OAUTHBEARER_EXPECTED_ISSUER as ISSUER,
    SASL_OAUTHBEARER_JWKS_ENDPOINT_URL as JWKS_URL, SASL_OAUTHBEARER_REQUIRED_SCOPES as REQUIRED_SCOPES,
    SASL_OAUTHBEARER_SCOPE as SCOPE, SASL_OAUTHBEARER_TOKEN_ENDPOINT_URL as TOKEN_URL,
};
use crate::sasl::{JwtSettings, TokenEndpoint};
use crate::sasl_scope::{SaslScope, push_once};
use crate::tls::{TlsConfigReader, TlsSettings};
use crate::typed_key::{NodeKey, TextKey};

/// Parses a listener's token validation settings. As in Kafka 4.4, the audience and the issuer must be set or
/// explicitly waived.
pub(crate) fn parse_jwt_settings(
    scope: &SaslScope<'_>,
    jaas: Option<&JaasConfig>,
    errors: &mut Vec<ConfigError>,
) -> Option<JwtSettings> {
    let jwks_url = parse_url(scope, JWKS_URL, "the URL of the token issuer's JWKS", errors);
    let audiences = scope.get(AUDIENCE);
    let issuer = scope.text(ISSUER);
    for (is_given, key, any, what) in [
        (
            !audiences.is_empty(),
            AUDIENCE.name,
            ANY_AUDIENCE,
            "the expected token audience",
        ),
        (
            issuer.is_some(),
            ISSUER.name,
            ANY_ISSUER,
            "the expected token issuer",
        ),
    ] {
        if !is_given && !scope.get(any) {
            let allowed = format!("set it to {what}, or set {any}=true");
            push_once(errors, scope.error(key, ConfigErrorKind::Missing, allowed));
        }
    }
    let jwks_url = jwks_url?;
    Some(JwtSettings {
        tls: tls(scope, &jwks_url, jaas, errors),
        jwks_url,
        audiences,
        issuer,
        scope_claim: claim_name(scope, keys::SASL_OAUTHBEARER_SCOPE_CLAIM_NAME, errors),
        scopes: split_scopes(scope.text(REQUIRED_SCOPES)),
        subject_claim: claim_name(scope, keys::SASL_OAUTHBEARER_SUB_CLAIM_NAME, errors),
        clock_skew: Duration::from_secs(number(
            scope,
            keys::SASL_OAUTHBEARER_CLOCK_SKEW_SECONDS,
            0,
            errors,
        )),
        refresh: millis(scope, keys::SASL_OAUTHBEARER_JWKS_ENDPOINT_REFRESH_MS, errors),
        retry_backoff: (
            millis(
                scope,
                keys::SASL_OAUTHBEARER_JWKS_ENDPOINT_RETRY_BACKOFF_MS,
                errors,
            ),
            millis(
                scope,
                keys::SASL_OAUTHBEARER_JWKS_ENDPOINT_RETRY_BACKOFF_MAX_MS,
                errors,
            ),
        ),
    })
}

/// Parses the token endpoint of a SASL client. The client ID and secret may also be options in `sasl.jaas.config`.
pub(crate) fn parse_token_endpoint(
    scope: &SaslScope<'_>,
    jaas: Option<&JaasConfig>,
    errors: &mut Vec<ConfigError>,
) -> Option<TokenEndpoint> {
    let is_unsigned =
        |jaas: &JaasConfig| (jaas.options.keys()).any(|name| name.starts_with("unsecuredLogin"));
    if jaas.is_some_and(is_unsigned) {
        let allowed = format!(
            "unsigned tokens are not accepted; set {TOKEN_URL} to an endpoint that issues signed tokens"
        );
        errors.push(scope.error(JAAS.name, ConfigErrorKind::Unsupported, allowed));
        return None;
    }
    let url = parse_url(scope, TOKEN_URL, "the URL of the token endpoint", errors)?;
    let either = |key: TextKey, option: &str| {
        let in_jaas = || jaas.and_then(|jaas| jaas.option(option)).map(str::to_owned);
        scope.text(key).or_else(in_jaas)
    };
    let client = either(CLIENT, "clientId").zip(either(CLIENT_SECRET, "clientSecret"));
    if client.is_none() && !url.starts_with("file:") {
        let allowed = format!("set this key and {CLIENT_SECRET}; both are needed to request a token");
        errors.push(scope.error(CLIENT.name, ConfigErrorKind::Missing, allowed));
    }
    Some(TokenEndpoint {
        tls: tls(scope, &url, jaas, errors),
        url,
        client_credentials: client.map(|(id, secret)| (id, Secret::new(secret))),
        encodes_credentials: scope.get(keys::SASL_OAUTHBEARER_HEADER_URLENCODE),
        scope: either(SCOPE, "scope"),
        extensions: jaas.map_or_else(Vec::new, |jaas| parse_extensions(scope, jaas, errors)),
    })
}

/// Parses the options `extension_NAME`, with the characters that RFC 7628 allows.
fn parse_extensions(
    scope: &SaslScope<'_>,
    jaas: &JaasConfig,
    errors: &mut Vec<ConfigError>,
) -> Vec<(String, String)> {
    let mut extensions = Vec::new();
    for (option, value) in &jaas.options {
        let Some(name) = option.strip_prefix("extension_") else {
            continue;
        };
        let value = value.reveal();
        let is_valid_name =
            !["", "auth"].contains(&name) && name.bytes().all(|byte| byte.is_ascii_alphabetic());
        if !is_valid_name
            || !value
                .bytes()
                .all(|byte| byte.is_ascii_graphic() || b" \t\r\n".contains(&byte))
        {
            let allowed =
                "a SASL extension needs a name of letters other than auth, and a value in printable ASCII";
            errors.push(scope.error(JAAS.name, ConfigErrorKind::Unsupported, allowed.to_owned()));
        }
        extensions.push((name.to_owned(), value.to_owned()));
    }
    extensions
}

fn parse_url(
    scope: &SaslScope<'_>,
    key: TextKey,
    what: &str,
    errors: &mut Vec<ConfigError>,
) -> Option<String> {
    const EXPECTED_FORMAT: &str = "starting with file:///, https:// or http://";
    let Some(url) = scope.text(key) else {
        let allowed = format!("set it to {what}, {EXPECTED_FORMAT}");
        push_once(errors, scope.error(key.name, ConfigErrorKind::Missing, allowed));
        return None;
    };
    let is_known = url.starts_with("file:/")
        || ["https://", "http://"].iter().any(|scheme| {
            let rest = url.strip_prefix(scheme);
            rest.is_some_and(|rest| !rest.is_empty() && !rest.starts_with('/'))
        });
    if !is_known {
        let allowed = format!("must be {what}, {EXPECTED_FORMAT}");
        push_once(errors, scope.error(key.name, ConfigErrorKind::WrongType, allowed));
    }
    is_known.then_some(url)
}

/// Reads a claim name, which must not be empty.
fn claim_name(scope: &SaslScope<'_>, key: TextKey, errors: &mut Vec<ConfigError>) -> String {
    let name = scope.get(key).unwrap_or_default();
    if name.is_empty() {
        let allowed = "must be the name of a claim";
        push_once(
            errors,
            scope.error(key.name, ConfigErrorKind::OutOfRange, allowed),
        );
    }
    name
}

/// Splits a list that is separated by commas or whitespace.
fn split_scopes(text: Option<String>) -> Vec<String> {
    let text = text.unwrap_or_default();
    text.replace(',', " ")
        .split_whitespace()
        .map(str::to_owned)
        .collect()
}

fn number(scope: &SaslScope<'_>, key: NodeKey<i64>, min: u64, errors: &mut Vec<ConfigError>) -> u64 {
    let number = scope.get(key);
    let valid = u64::try_from(number).ok().filter(|number| *number >= min);
    valid.unwrap_or_else(|| {
        let allowed = format!("must be an integer of {min} or more");
        push_once(
            errors,
            scope.error(key.name, ConfigErrorKind::OutOfRange, allowed),
        );
        min
    })
}

fn millis(scope: &SaslScope<'_>, key: NodeKey<i64>, errors: &mut Vec<ConfigError>) -> Duration {
    Duration::from_millis(number(scope, key, 1, errors))
}

/// Returns the TLS settings for an `https:` URL. As in Kafka, they are the `ssl.*` options in `sasl.jaas.config`; the
/// default is the system's trust store.
fn tls(
    scope: &SaslScope<'_>,
    url: &str,
    jaas: Option<&JaasConfig>,
    errors: &mut Vec<ConfigError>,
) -> Option<TlsSettings> {
    if !url.starts_with("https:") {
        return None;
    }
    let mut found = Vec::new();
    let provided = |name: &str| {
        let text = jaas?.option(name)?;
        catalogue().find(Scope::Node, name)?.parse(text).ok()
    };
    let reader = TlsConfigReader {
        prefix: String::new(),
        lookup: &provided,
    };
    let settings = reader.settings(&mut found);
    for error in found {
        let allowed = format!("option {}: {}", error.key, error.allowed);
        push_once(errors, scope.error(JAAS.name, error.kind, allowed));
    }
    Some(settings)
}
