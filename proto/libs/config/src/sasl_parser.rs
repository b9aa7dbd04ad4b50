//! The parser for the `sasl.*` keys of listeners, nodes and clients.
//!
//! It checks only the text. Wrong passwords and unreachable URLs are detected during authentication.

use std::collections::BTreeMap;
use std::time::Duration;

use metadata::secret::Secret;

use crate::error::{ConfigError, ConfigErrorKind};
use crate::jaas::JaasConfig;
use crate::kerberos;
use crate::keys::{
    self, CONNECTION_FAILED_AUTHENTICATION_DELAY_MS, CONNECTIONS_MAX_REAUTH_MS, SASL_ENABLED_MECHANISMS,
    SASL_JAAS_CONFIG, SASL_SERVER_MAX_RECEIVE_SIZE,
};
use crate::node::NodeConfig;
use crate::oauthbearer::{parse_jwt_settings, parse_token_endpoint};
use crate::sasl::{SaslClientSettings, SaslCredentials, SaslMechanism, SaslServerSettings};
use crate::sasl_scope::{SaslScope, login_module, push_once};
use crate::typed_key::TextKey;
use crate::value::Value;

/// Parses the SASL settings of a listener.
pub(crate) fn parse_server_sasl(
    config: &NodeConfig,
    listener: &str,
    errors: &mut Vec<ConfigError>,
) -> SaslServerSettings {
    let mechanisms = enabled_mechanisms(config, listener, errors);
    let mut settings = SaslServerSettings {
        prefix: config.listener_prefix(listener),
        mechanisms: mechanisms.clone(),
        plain_users: BTreeMap::new(),
        oauth: None,
        kerberos: None,
        token_secret: config.get(keys::DELEGATION_TOKEN_SECRET_KEY).map(Secret::new),
        session_lifetimes: BTreeMap::new(),
        receive_bytes_max: max_receive_size(config, listener, errors),
        failure_delay: failure_delay(config, errors),
    };
    for mechanism in mechanisms {
        let provided = |key: &str| config.scoped_value(listener, Some(mechanism), key);
        let scope = SaslScope {
            lookup: &provided,
            prefix: NodeConfig::scoped_prefix(listener, Some(mechanism)),
            mechanism,
        };
        check_builtin_classes(&scope, errors);
        let before = errors.len();
        let jaas = scope.jaas(errors);
        match mechanism {
            SaslMechanism::Plain if errors.len() == before => {
                settings.plain_users = plain_users(&scope, jaas.as_ref(), errors);
            }
            SaslMechanism::Gssapi if errors.len() == before => {
                settings.kerberos = kerberos::parse_acceptor(&scope, jaas.as_ref(), errors);
            }
            SaslMechanism::Plain | SaslMechanism::Scram(_) | SaslMechanism::Gssapi => {}
            SaslMechanism::OauthBearer => settings.oauth = parse_jwt_settings(&scope, jaas.as_ref(), errors),
        }
        let session_ms = u64::try_from(scope.get(CONNECTIONS_MAX_REAUTH_MS)).ok();
        if let Some(millis) = session_ms.filter(|millis| *millis > 0) {
            settings
                .session_lifetimes
                .insert(mechanism, Duration::from_millis(millis));
        }
    }
    settings
}

/// Returns Kafka's default mechanism if Kerberos is configured. Otherwise the operator has forgotten to choose one.
fn default_mechanism(lookup: &dyn Fn(&str) -> Option<(String, Value)>) -> Option<&'static str> {
    let text = |key| lookup(key).and_then(|(_, value)| value.text());
    let is_configured = match text(SASL_JAAS_CONFIG.name) {
        Some(jaas) => jaas.contains(login_module(SaslMechanism::Gssapi)),
        None => text(keys::SASL_KERBEROS_SERVICE_NAME.name).is_some(),
    };
    is_configured.then_some(SaslMechanism::Gssapi.name())
}

fn default_of_listener(config: &NodeConfig, listener: &str) -> Option<&'static str> {
    default_mechanism(&|key| config.scoped_value(listener, Some(SaslMechanism::Gssapi), key))
}

/// Parses a listener's mechanisms.
fn enabled_mechanisms(
    config: &NodeConfig,
    listener: &str,
    errors: &mut Vec<ConfigError>,
) -> Vec<SaslMechanism> {
    let Some((name, Value::List(names))) = config.scoped_value(listener, None, SASL_ENABLED_MECHANISMS.name)
    else {
        if default_of_listener(config, listener).is_some() {
            return vec![SaslMechanism::Gssapi];
        }
        let allowed = format!("listener {listener} uses SASL; {}", supported_mechanisms_hint());
        push_once(errors, SASL_ENABLED_MECHANISMS.missing(allowed));
        return Vec::new();
    };
    let mut found = Vec::new();
    for provided in &names {
        found.extend(parse_mechanism(&name, provided, errors));
    }
    if names.is_empty() {
        push_once(errors, ConfigError::missing(&name, supported_mechanisms_hint()));
    }
    found
}

fn parse_mechanism(key: &str, name: &str, errors: &mut Vec<ConfigError>) -> Option<SaslMechanism> {
    let mechanism = SaslMechanism::from_name(name.trim());
    if mechanism.is_none() {
        let allowed = supported_mechanisms_hint();
        let error = ConfigError::new(key, Some(name), ConfigErrorKind::Unsupported, allowed);
        push_once(errors, error);
    }
    mechanism
}

fn supported_mechanisms_hint() -> String {
    let names = SaslMechanism::ALL.map(SaslMechanism::name).join(", ");
    format!("use one of {names}")
}

fn max_receive_size(config: &NodeConfig, listener: &str, errors: &mut Vec<ConfigError>) -> u32 {
    let (name, value) = config
        .scoped_value(listener, None, SASL_SERVER_MAX_RECEIVE_SIZE.name)
        .unzip();
    let name = name.unwrap_or_else(|| SASL_SERVER_MAX_RECEIVE_SIZE.to_string());
    let number = SASL_SERVER_MAX_RECEIVE_SIZE.value_or_default(value);
    match u32::try_from(number) {
        Ok(bytes) if bytes > 0 => bytes,
        _ => {
            let display_value = number.to_string();
            let allowed = "must be an integer of 1 or more";
            push_once(
                errors,
                ConfigError::new(&name, Some(&display_value), ConfigErrorKind::OutOfRange, allowed),
            );
            1
        }
    }
}

/// As in Kafka, the delay must be shorter than the idle timeout, so that the failure is sent before the connection
/// closes.
fn failure_delay(config: &NodeConfig, errors: &mut Vec<ConfigError>) -> Duration {
    let delay = config.get(CONNECTION_FAILED_AUTHENTICATION_DELAY_MS);
    let idle = config.get(keys::CONNECTIONS_MAX_IDLE_MS);
    if idle >= 0 && idle <= delay {
        let allowed = format!("must be less than connections.max.idle.ms, which is {idle}");
        push_once(
            errors,
            CONNECTION_FAILED_AUTHENTICATION_DELAY_MS.conflict(&delay.to_string(), allowed),
        );
    }
    config.millis(CONNECTION_FAILED_AUTHENTICATION_DELAY_MS)
}

/// Parses the `user_NAME="password"` options of the listener's `sasl.jaas.config`.
fn plain_users(
    scope: &SaslScope<'_>,
    jaas: Option<&JaasConfig>,
    errors: &mut Vec<ConfigError>,
) -> BTreeMap<String, Secret> {
    const USER_OPTION: &str = "user_NAME=\"PASSWORD\"";
    let Some(jaas) = jaas else {
        errors.push(scope.jaas_missing(USER_OPTION));
        return BTreeMap::new();
    };
    let user = |(name, password): (&String, &Secret)| {
        let name = name.strip_prefix("user_").filter(|name| !name.is_empty())?;
        Some((name.to_owned(), password.clone()))
    };
    let users: BTreeMap<String, Secret> = jaas.options.iter().filter_map(user).collect();
    if users.is_empty() {
        let allowed = format!("no user could authenticate: add {USER_OPTION} for each user");
        errors.push(scope.error(SASL_JAAS_CONFIG.name, ConfigErrorKind::Missing, allowed));
    }
    if users.values().any(|password| password.reveal().is_empty()) {
        errors.push(scope.error(
            SASL_JAAS_CONFIG.name,
            ConfigErrorKind::OutOfRange,
            "a user's password must not be empty",
        ));
    }
    users
}

/// Parses a node's SASL client settings: the mechanism from `key`, and the credentials from the listener's
/// `sasl.jaas.config`.
pub(crate) fn parse_node_sasl(
    config: &NodeConfig,
    listener: &str,
    key: &str,
    errors: &mut Vec<ConfigError>,
) -> Option<SaslClientSettings> {
    let Some(name) = config
        .raw_value(key)
        .or_else(|| default_of_listener(config, listener))
    else {
        let allowed = format!(
            "nodes authenticate with SASL on listener {listener}; {}",
            supported_mechanisms_hint()
        );
        errors.push(ConfigError::missing(key, allowed));
        return None;
    };
    let mechanism = parse_mechanism(key, name, errors)?;
    let provided = |key: &str| config.scoped_value(listener, Some(mechanism), key);
    let scope = SaslScope {
        lookup: &provided,
        prefix: NodeConfig::scoped_prefix(listener, Some(mechanism)),
        mechanism,
    };
    let mut found = Vec::new();
    let sasl_client = parse_sasl_credentials(&scope, &mut found);
    // The same errors may already have been reported for this node's listener.
    found.into_iter().for_each(|error| push_once(errors, error));
    sasl_client
}

/// Reports a conflict if nodes authenticate with a mechanism that the listener does not enable.
pub(crate) fn check_mechanism_enabled(
    sasl_client: Option<&SaslClientSettings>,
    server: Option<&SaslServerSettings>,
    key: &str,
    errors: &mut Vec<ConfigError>,
) {
    let (Some(sasl_client), Some(server)) = (sasl_client, server) else {
        return;
    };
    if !server.mechanisms.is_empty() && !server.mechanisms.contains(&sasl_client.mechanism) {
        let allowed = format!(
            "must be one of {}{SASL_ENABLED_MECHANISMS}, otherwise no node could authenticate",
            server.prefix
        );
        errors.push(ConfigError::conflict(key, sasl_client.mechanism.name(), allowed));
    }
}

/// Parses a client's SASL settings. `name` is its `sasl.mechanism`.
pub(crate) fn parse_client_sasl(
    name: Option<&str>,
    provided: &dyn Fn(&str) -> Option<(String, Value)>,
    errors: &mut Vec<ConfigError>,
) -> Option<SaslClientSettings> {
    const KEY: &str = "sasl.mechanism";
    let Some(name) = name.or_else(|| default_mechanism(provided)) else {
        errors.push(ConfigError::missing(KEY, supported_mechanisms_hint()));
        return None;
    };
    let mechanism = parse_mechanism(KEY, name, errors)?;
    let scope = SaslScope {
        lookup: provided,
        prefix: String::new(),
        mechanism,
    };
    parse_sasl_credentials(&scope, errors)
}

fn parse_sasl_credentials(
    scope: &SaslScope<'_>,
    errors: &mut Vec<ConfigError>,
) -> Option<SaslClientSettings> {
    check_builtin_classes(scope, errors);
    let before = errors.len();
    let jaas = scope.jaas(errors);
    if before < errors.len() {
        return None;
    }
    let credentials = match scope.mechanism {
        SaslMechanism::Gssapi => {
            SaslCredentials::Kerberos(kerberos::parse_initiator(scope, jaas.as_ref(), errors)?)
        }
        SaslMechanism::OauthBearer => {
            SaslCredentials::Token(parse_token_endpoint(scope, jaas.as_ref(), errors)?)
        }
        SaslMechanism::Plain | SaslMechanism::Scram(_) => {
            const CREDENTIAL_OPTIONS: &str = "username=\"NAME\" password=\"PASSWORD\"";
            let Some(jaas) = jaas else {
                errors.push(scope.jaas_missing(CREDENTIAL_OPTIONS));
                return None;
            };
            let (Some(user), Some(password)) = (jaas.option("username"), jaas.option("password")) else {
                let allowed = format!(
                    "add {CREDENTIAL_OPTIONS}, the credentials with which this process authenticates"
                );
                errors.push(scope.error(SASL_JAAS_CONFIG.name, ConfigErrorKind::Missing, allowed));
                return None;
            };
            if jaas
                .option("tokenauth")
                .is_some_and(|text| text.eq_ignore_ascii_case("true"))
            {
                SaslCredentials::DelegationToken {
                    id: user.to_owned(),
                    hmac: Secret::new(password),
                }
            } else {
                SaslCredentials::Password {
                    user: user.to_owned(),
                    password: Secret::new(password),
                }
            }
        }
    };
    Some(SaslClientSettings {
        mechanism: scope.mechanism,
        credentials,
    })
}

/// Keys that name a Java class, each with the Kafka classes whose behaviour is built in.
const CLASSES: [(TextKey, &[&str]); 6] = [
    (
        keys::SASL_SERVER_CALLBACK_HANDLER_CLASS,
        &[
            "oauthbearer.OAuthBearerValidatorCallbackHandler",
            "plain.internals.PlainServerCallbackHandler",
            "scram.internals.ScramServerCallbackHandler",
            "authenticator.SaslServerCallbackHandler",
        ],
    ),
    (
        keys::SASL_LOGIN_CALLBACK_HANDLER_CLASS,
        &[
            "oauthbearer.OAuthBearerLoginCallbackHandler",
            "authenticator.AbstractLogin$DefaultLoginCallbackHandler",
        ],
    ),
    (
        keys::SASL_LOGIN_CLASS,
        &[
            "authenticator.DefaultLogin",
            "kerberos.KerberosLogin",
            "oauthbearer.internals.OAuthBearerRefreshingLogin",
        ],
    ),
    (
        keys::SASL_CLIENT_CALLBACK_HANDLER_CLASS,
        &[
            "authenticator.SaslClientCallbackHandler",
            "kerberos.KerberosClientCallbackHandler",
            "oauthbearer.internals.OAuthBearerSaslClientCallbackHandler",
        ],
    ),
    (
        keys::SASL_OAUTHBEARER_JWT_RETRIEVER_CLASS,
        &[
            "oauthbearer.DefaultJwtRetriever",
            "oauthbearer.ClientCredentialsJwtRetriever",
            "oauthbearer.FileJwtRetriever",
        ],
    ),
    (
        keys::SASL_OAUTHBEARER_JWT_VALIDATOR_CLASS,
        &[
            "oauthbearer.DefaultJwtValidator",
            "oauthbearer.BrokerJwtValidator",
            "oauthbearer.ClientJwtValidator",
        ],
    ),
];

const PACKAGE: &str = "org.apache.kafka.common.security.";

/// Returns true if the key names a Java class whose behaviour is not built in.
pub(crate) fn is_custom_class(key: &str, class: &str) -> bool {
    let is_builtin = |names: &[&str]| {
        class
            .strip_prefix(PACKAGE)
            .is_some_and(|name| names.contains(&name))
    };
    CLASSES
        .iter()
        .any(|(known, names)| known.name == key && !is_builtin(names))
}

fn check_builtin_classes(scope: &SaslScope<'_>, errors: &mut Vec<ConfigError>) {
    for (key, names) in CLASSES {
        let Some(class) = scope.text(key) else { continue };
        if !is_custom_class(key.name, &class) {
            continue;
        }
        let allowed = if class.contains("Unsecured") {
            "unsigned tokens are not accepted, because anyone can forge them; remove the key, and \
                 set sasl.oauthbearer.jwks.endpoint.url to the issuer's JWKS"
                .to_owned()
        } else {
            format!(
                "custom Java classes are not supported; remove the key, or set it to {PACKAGE}{}",
                names[0]
            )
        };
        push_once(
            errors,
            scope.error(key.name, ConfigErrorKind::Unsupported, allowed),
        );
    }
}
