//! The parser for `sasl.oauthbearer.*`: token validation and token retrieval.

use std::time::Duration;

use metadata::secret::Secret;

use crate::catalogue::{Scope, catalogue};
use crate::error::{ConfigError, ConfigErrorKind};
use crate::jaas::JaasConfig;
use crate::sasl::{JAAS, JwtSettings, REQUIRED_SCOPES, TokenEndpoint};
use crate::sasl_scope::{SaslScope, push_once};
use crate::tls::{TlsConfigReader, TlsSettings};
use crate::value::Value;

const JWKS_URL: &str = "sasl.oauthbearer.jwks.endpoint.url";
const TOKEN_URL: &str = "sasl.oauthbearer.token.endpoint.url";
const AUDIENCE: &str = "sasl.oauthbearer.expected.audience";
const ANY_AUDIENCE: &str = "sasl.oauthbearer.allow.unverified.audience";
const ISSUER: &str = "sasl.oauthbearer.expected.issuer";
const ANY_ISSUER: &str = "sasl.oauthbearer.allow.unverified.issuer";
const SCOPE: &str = "sasl.oauthbearer.scope";
const CLIENT: &str = "sasl.oauthbearer.client.credentials.client.id";
const CLIENT_SECRET: &str = "sasl.oauthbearer.client.credentials.client.secret";

/// Parses a listener's token validation settings. As in Kafka 4.4, the audience and the issuer must be set or
/// explicitly waived.
pub(crate) fn parse_jwt_settings(
    scope: &SaslScope<'_>,
    jaas: Option<&JaasConfig>,
    errors: &mut Vec<ConfigError>,
) -> Option<JwtSettings> {
    let jwks_url = parse_url(scope, JWKS_URL, "the URL of the token issuer's JWKS", errors);
    let audiences = match value(scope, AUDIENCE) {
        Value::List(names) => names,
        _ => Vec::new(),
    };
    let issuer = scope.text(ISSUER);
    for (is_given, key, any, what) in [
        (
            !audiences.is_empty(),
            AUDIENCE,
            ANY_AUDIENCE,
            "the expected token audience",
        ),
        (issuer.is_some(), ISSUER, ANY_ISSUER, "the expected token issuer"),
    ] {
        if !is_given && value(scope, any) != Value::Boolean(true) {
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
        scope_claim: claim_name(scope, "sasl.oauthbearer.scope.claim.name", errors),
        scopes: split_scopes(scope.text(REQUIRED_SCOPES)),
        subject_claim: claim_name(scope, "sasl.oauthbearer.sub.claim.name", errors),
        clock_skew: Duration::from_secs(number(scope, "sasl.oauthbearer.clock.skew.seconds", 0, errors)),
        refresh: millis(scope, "sasl.oauthbearer.jwks.endpoint.refresh.ms", errors),
        retry_backoff: (
            millis(scope, "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms", errors),
            millis(
                scope,
                "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms",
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
        errors.push(scope.error(JAAS, ConfigErrorKind::Unsupported, allowed));
        return None;
    }
    let url = parse_url(scope, TOKEN_URL, "the URL of the token endpoint", errors)?;
    let either = |key: &str, option: &str| {
        let in_jaas = || jaas.and_then(|jaas| jaas.option(option)).map(str::to_owned);
        scope.text(key).or_else(in_jaas)
    };
    let client = either(CLIENT, "clientId").zip(either(CLIENT_SECRET, "clientSecret"));
    if client.is_none() && !url.starts_with("file:") {
        let allowed = format!("set this key and {CLIENT_SECRET}; both are needed to request a token");
        errors.push(scope.error(CLIENT, ConfigErrorKind::Missing, allowed));
    }
    Some(TokenEndpoint {
        tls: tls(scope, &url, jaas, errors),
        url,
        client_credentials: client.map(|(id, secret)| (id, Secret::new(secret))),
        encodes_credentials: value(scope, "sasl.oauthbearer.header.urlencode") == Value::Boolean(true),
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
            errors.push(scope.error(JAAS, ConfigErrorKind::Unsupported, allowed.to_owned()));
        }
        extensions.push((name.to_owned(), value.to_owned()));
    }
    extensions
}

fn value(scope: &SaslScope<'_>, key: &str) -> Value {
    let default = || {
        let key = catalogue().find(Scope::Node, key);
        key.expect("the key must be in the catalogue").default_value()
    };
    (scope.lookup)(key).map_or_else(default, |(_, value)| value)
}

fn parse_url(scope: &SaslScope<'_>, key: &str, what: &str, errors: &mut Vec<ConfigError>) -> Option<String> {
    const EXPECTED_FORMAT: &str = "starting with file:///, https:// or http://";
    let Some(url) = scope.text(key) else {
        push_once(
            errors,
            scope.error(
                key,
                ConfigErrorKind::Missing,
                format!("set it to {what}, {EXPECTED_FORMAT}"),
            ),
        );
        return None;
    };
    let is_known = url.starts_with("file:/")
        || ["https://", "http://"].iter().any(|scheme| {
            let rest = url.strip_prefix(scheme);
            rest.is_some_and(|rest| !rest.is_empty() && !rest.starts_with('/'))
        });
    if !is_known {
        push_once(
            errors,
            scope.error(
                key,
                ConfigErrorKind::WrongType,
                format!("must be {what}, {EXPECTED_FORMAT}"),
            ),
        );
    }
    is_known.then_some(url)
}

/// Reads a claim name, which must not be empty.
fn claim_name(scope: &SaslScope<'_>, key: &str, errors: &mut Vec<ConfigError>) -> String {
    let name = value(scope, key).text().unwrap_or_default();
    if name.is_empty() {
        push_once(
            errors,
            scope.error(key, ConfigErrorKind::OutOfRange, "must be the name of a claim"),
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

fn number(scope: &SaslScope<'_>, key: &str, min: u64, errors: &mut Vec<ConfigError>) -> u64 {
    let number = value(scope, key).integer().unwrap_or_default();
    let valid = u64::try_from(number).ok().filter(|number| *number >= min);
    valid.unwrap_or_else(|| {
        let allowed = format!("must be an integer of {min} or more");
        push_once(errors, scope.error(key, ConfigErrorKind::OutOfRange, allowed));
        min
    })
}

fn millis(scope: &SaslScope<'_>, key: &str, errors: &mut Vec<ConfigError>) -> Duration {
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
        push_once(errors, scope.error(JAAS, error.kind, allowed));
    }
    Some(settings)
}
