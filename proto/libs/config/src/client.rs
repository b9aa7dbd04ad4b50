//! The connection settings in a `client.properties` file, as Kafka's tools read it with `--command-config`.
//!
//! Keys of producers, consumers and other tools are ignored. Unknown security keys are errors, because a misspelt key,
//! or one of another tool, would silently leave the connection less secure.

use std::collections::BTreeMap;

use metadata::record::SecurityProtocol;

use crate::catalogue::{KeyState, Scope, catalogue};
use crate::error::{ConfigError, ConfigErrorKind};
use crate::foreign_client_keys;
use crate::host_port::{is_valid_host, split_host_port};
use crate::key_errors::{is_safe_value, unsupported_error};
use crate::librdkafka_keys;
use crate::properties::Properties;
use crate::providers::{ConfigSources, PROVIDERS, Providers};
use crate::sasl::{KerberosKeys, SaslClientSettings, SaslCredentials};
use crate::sasl_parser::parse_client_sasl;
use crate::tls::{Store, TlsConfigReader, TlsSettings};
use crate::value::{Value, ValueType};

const BOOTSTRAP: &str = "bootstrap.servers";
const PROTOCOL: &str = "security.protocol";

/// The settings with which a client connects to brokers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClientSettings {
    /// The hosts and ports in `bootstrap.servers`. Empty if the key is unset.
    pub bootstrap: Vec<(String, u16)>,
    /// `None` means plaintext.
    pub tls: Option<TlsSettings>,
    /// `None` if the client does not use SASL.
    pub sasl: Option<SaslClientSettings>,
}

impl ClientSettings {
    /// Like [`Self::load`], for a file without placeholders.
    ///
    /// # Errors
    /// Same as [`Self::load`].
    pub fn parse(text: &str) -> Result<ClientSettings, Vec<ConfigError>> {
        Self::load(text, ConfigSources::without_files(&[]))
    }

    /// Parses the text of the file, and resolves the placeholders of config providers.
    ///
    /// # Errors
    /// Every error in the file. The value of an unknown key is omitted, because it may be a secret.
    pub fn load(text: &str, sources: ConfigSources<'_>) -> Result<ClientSettings, Vec<ConfigError>> {
        Self::from_properties(&Self::properties(text, sources)?)
    }

    /// Returns the keys of the file that concern the connection, with their placeholders resolved.
    ///
    /// # Errors
    /// Every syntax error and unresolved placeholder.
    pub fn properties(
        text: &str,
        sources: ConfigSources<'_>,
    ) -> Result<BTreeMap<String, String>, Vec<ConfigError>> {
        let mut errors = Vec::new();
        let properties = connection_properties(text, sources, &mut errors);
        if errors.is_empty() {
            Ok(properties)
        } else {
            Err(errors)
        }
    }

    /// Parses the result of [`Self::properties`].
    ///
    /// # Errors
    /// Every invalid key.
    pub fn from_properties(
        properties: &BTreeMap<String, String>,
    ) -> Result<ClientSettings, Vec<ConfigError>> {
        let mut errors = Vec::new();
        errors.extend(
            properties
                .keys()
                .filter_map(|key| check_unknown_security_key(key)),
        );
        let bootstrap = parse_bootstrap(properties, &mut errors);
        let protocol = parse_protocol(properties, &mut errors);
        let tls = match protocol {
            SecurityProtocol::Ssl | SecurityProtocol::SaslSsl => Some(parse_tls(properties, &mut errors)),
            SecurityProtocol::Plaintext | SecurityProtocol::SaslPlaintext => None,
        };
        let sasl = match protocol {
            SecurityProtocol::SaslPlaintext | SecurityProtocol::SaslSsl => {
                parse_sasl(properties, &mut errors)
            }
            SecurityProtocol::Plaintext | SecurityProtocol::Ssl => None,
        };
        if errors.is_empty() {
            Ok(ClientSettings { bootstrap, tls, sasl })
        } else {
            Err(errors)
        }
    }

    /// Returns the keys of a client that uses GSSAPI.
    pub fn kerberos_keys(&self) -> Option<&KerberosKeys> {
        match &self.sasl.as_ref()?.credentials {
            SaslCredentials::Kerberos(kerberos) => Some(&kerberos.keys),
            _ => None,
        }
    }

    /// Returns true if a client with these settings reads a store, a token or Kerberos keys from a file.
    pub fn reads_files(&self) -> bool {
        if self
            .kerberos_keys()
            .is_some_and(|keys| !matches!(keys, KerberosKeys::EmbeddedKeytab(_)))
        {
            return true;
        }
        let token = self.sasl.as_ref().and_then(|sasl| match &sasl.credentials {
            SaslCredentials::Token(endpoint) => Some(endpoint),
            _ => None,
        });
        let all_tls = self.tls.iter().chain(token.and_then(|token| token.tls.as_ref()));
        let mut stores = all_tls.flat_map(|tls| tls.key_store.iter().chain(&tls.trust_store));
        stores.any(|store| matches!(store, Store::File { .. }))
            || token.is_some_and(|token| !token.url.to_ascii_lowercase().starts_with("http"))
    }
}

fn connection_properties(
    text: &str,
    sources: ConfigSources<'_>,
    errors: &mut Vec<ConfigError>,
) -> BTreeMap<String, String> {
    let (mut properties, _) = Properties::parse_lenient(text, errors);
    errors.extend(foreign_client_keys::check(text));
    let prefixes = [
        BOOTSTRAP,
        librdkafka_keys::BROKER_LIST,
        PROVIDERS,
        "security.",
        "ssl",
        "sasl.",
    ];
    properties
        .0
        .retain(|key, _| prefixes.iter().any(|prefix| key.starts_with(prefix)));
    Providers::take(&mut properties, sources, errors).substitute_all(&mut properties, errors);
    properties.reject_misplaced_secrets(errors);
    let mut texts = properties
        .0
        .into_iter()
        .map(|(key, value)| (key, value.text))
        .collect();
    librdkafka_keys::translate(&mut texts, sources, errors);
    texts
}

/// Returns an error if `key` looks like a security key but does not exist.
fn check_unknown_security_key(key: &str) -> Option<ConfigError> {
    let is_security_key = ["ssl", "security."].iter().any(|start| key.starts_with(start));
    let is_known = key == PROTOCOL || catalogue().find(Scope::Node, key).is_some();
    if !is_security_key || is_known {
        return None;
    }
    let suggestion = if key.starts_with("security.") {
        Some(PROTOCOL)
    } else {
        catalogue().nearest(Scope::Node, key)
    };
    let allowed = suggestion.map_or_else(
        || {
            "Kafka clients have no such key; certificate keys start with ssl.keystore. or ssl.truststore."
                .to_owned()
        },
        |suggestion| format!("did you mean {suggestion}?"),
    );
    Some(ConfigError::new(key, None, ConfigErrorKind::UnknownKey, allowed))
}

/// Parses `bootstrap.servers` as Kafka's clients do: a protocol prefix is allowed, and an IPv6 address needs no
/// brackets.
fn parse_bootstrap(
    properties: &BTreeMap<String, String>,
    errors: &mut Vec<ConfigError>,
) -> Vec<(String, u16)> {
    let Some(Value::List(entries)) = properties
        .get(BOOTSTRAP)
        .and_then(|text| ValueType::List.parse(text))
    else {
        return Vec::new();
    };
    let mut found = Vec::new();
    for entry in entries.iter().filter(|entry| !entry.is_empty()) {
        let address = entry
            .split_once("://")
            .map_or(entry.as_str(), |(_, address)| address);
        let parsed = split_host_port(address)
            .filter(|(host, port)| !host.is_empty() && is_valid_host(host) && *port != 0);
        match parsed {
            Some((host, port)) => found.push((host.to_owned(), port)),
            None => errors.push(ConfigError::new(
                BOOTSTRAP,
                Some(entry),
                ConfigErrorKind::WrongType,
                "must be HOST:PORT entries separated by commas, with ports up to 65535",
            )),
        }
    }
    found
}

fn parse_protocol(properties: &BTreeMap<String, String>, errors: &mut Vec<ConfigError>) -> SecurityProtocol {
    let Some(text) = properties.get(PROTOCOL) else {
        return SecurityProtocol::Plaintext;
    };
    text.trim().parse().unwrap_or_else(|()| {
        let allowed = SecurityProtocol::ALL.map(SecurityProtocol::name).join(", ");
        errors.push(ConfigError::new(
            PROTOCOL,
            Some(text),
            ConfigErrorKind::OutOfRange,
            format!("must be one of {allowed}"),
        ));
        SecurityProtocol::Plaintext
    })
}

/// Parses `sasl.*` with the definitions of the node keys. Called only if the protocol uses SASL.
fn parse_sasl(
    properties: &BTreeMap<String, String>,
    errors: &mut Vec<ConfigError>,
) -> Option<SaslClientSettings> {
    const MECHANISM: &str = "sasl.mechanism";
    let mut provided: BTreeMap<&str, Value> = BTreeMap::new();
    for (name, text) in properties.iter().filter(|(name, _)| name.starts_with("sasl.")) {
        match catalogue().find(Scope::Node, name) {
            Some(key) if key.state == KeyState::Rejected => {
                let uses_tokens = properties
                    .get(MECHANISM)
                    .is_some_and(|name| name.trim() == "OAUTHBEARER");
                if uses_tokens && name.starts_with("sasl.oauthbearer.") && is_assertion_source(name, text) {
                    errors.push(unsupported_error(key, text));
                }
            }
            Some(key) => match key.parse(text) {
                Ok(value) => {
                    provided.insert(key.name, value);
                }
                Err(error) => errors.push(error),
            },
            None if name == MECHANISM => {}
            None => {
                let allowed = "Kafka clients have no such key; set the mechanism in sasl.mechanism and the \
                 credentials in sasl.jaas.config";
                errors.push(ConfigError::new(name, None, ConfigErrorKind::UnknownKey, allowed));
            }
        }
    }
    let provided = |key: &str| Some((key.to_owned(), provided.get(key)?.clone()));
    parse_client_sasl(properties.get(MECHANISM).map(String::as_str), &provided, errors)
}

/// Returns true if the key makes Kafka's clients request a token with an assertion. The other assertion keys only tune
/// that request.
fn is_assertion_source(name: &str, text: &str) -> bool {
    name.ends_with(".file") && !text.trim().is_empty()
}

/// Returns true if a value names what Kafka's clients use by default.
fn is_builtin_tls_plugin(text: &str) -> bool {
    [
        "",
        "SunJSSE",
        "org.apache.kafka.common.security.ssl.DefaultSslEngineFactory",
    ]
    .contains(&text.trim())
}

/// Parses `ssl.*` with the definitions of the node keys.
fn parse_tls(properties: &BTreeMap<String, String>, errors: &mut Vec<ConfigError>) -> TlsSettings {
    let mut provided: BTreeMap<&str, Value> = BTreeMap::new();
    for (name, text) in properties {
        let key = catalogue().find(Scope::Node, name);
        let Some(key) = key.filter(|key| key.name.starts_with("ssl.") || key.name == "security.providers")
        else {
            continue;
        };
        match key.parse(text) {
            Ok(value)
                if key.state == KeyState::Rejected
                    && !is_safe_value(key, &value)
                    && !is_builtin_tls_plugin(text) =>
            {
                errors.push(unsupported_error(key, text));
            }
            Ok(value) => {
                provided.insert(key.name, value);
            }
            Err(error) => errors.push(error),
        }
    }
    let reader = TlsConfigReader {
        prefix: String::new(),
        lookup: &|key| provided.get(key).cloned(),
    };
    reader.settings(errors)
}
