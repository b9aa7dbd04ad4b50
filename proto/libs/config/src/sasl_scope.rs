//! Key lookup for one SASL mechanism of a listener, a node's outbound connections or a client.

use crate::error::{ConfigError, ConfigErrorKind};
use crate::jaas::JaasConfig;
use crate::keys::SASL_JAAS_CONFIG;
use crate::sasl::SaslMechanism;
use crate::typed_key::{NodeKey, TextKey};
use crate::value::{FromValue, Value};

/// The configuration of one SASL mechanism in one scope.
pub(crate) struct SaslScope<'a> {
    /// Returns the effective value of a key, with the full key under which it was set.
    pub lookup: &'a dyn Fn(&str) -> Option<(String, Value)>,
    /// The prefix of keys that apply only to this scope.
    pub prefix: String,
    pub mechanism: SaslMechanism,
}

impl SaslScope<'_> {
    /// Returns the value of a key as a string, unless it is unset or empty.
    pub fn text(&self, key: TextKey) -> Option<String> {
        FromValue::from_value((self.lookup)(key.name)?.1)
    }

    /// Returns the value of a key, or its default.
    pub fn get<T: FromValue>(&self, key: NodeKey<T>) -> T {
        key.value_or_default((self.lookup)(key.name).map(|(_, value)| value))
    }

    /// Builds an error that names the key as it was set.
    pub fn error(&self, key: &str, problem: ConfigErrorKind, allowed: impl Into<String>) -> ConfigError {
        let name = (self.lookup)(key).map_or_else(|| key.to_owned(), |(name, _)| name);
        ConfigError::new(&name, None, problem, allowed)
    }

    /// Parses `sasl.jaas.config`, which applies only if it has this scope's exact prefix.
    pub fn jaas(&self, errors: &mut Vec<ConfigError>) -> Option<JaasConfig> {
        let (name, value) = (self.lookup)(SASL_JAAS_CONFIG.name)?;
        let is_scoped = name.starts_with(&self.prefix);
        let text = value.text().filter(|text| is_scoped && !text.is_empty())?;
        let reject = |problem, allowed| ConfigError::new(&name, None, problem, allowed);
        let module = login_module(self.mechanism);
        match JaasConfig::parse(&text) {
            Err(error) => errors.push(reject(ConfigErrorKind::Syntax, error)),
            Ok(jaas) if jaas.module != module => {
                let allowed = format!("the login module for {} must be {module}", self.mechanism.name());
                errors.push(reject(ConfigErrorKind::OutOfRange, allowed));
            }
            Ok(jaas) => return Some(jaas),
        }
        None
    }

    /// Builds the error for a missing `sasl.jaas.config`, with an example value.
    pub fn jaas_missing(&self, options: &str) -> ConfigError {
        let line = format!("{} required {options};", login_module(self.mechanism));
        ConfigError::missing(
            &format!("{}{SASL_JAAS_CONFIG}", self.prefix),
            format!("for example: {line}"),
        )
    }
}

pub(crate) const fn login_module(mechanism: SaslMechanism) -> &'static str {
    match mechanism {
        SaslMechanism::Gssapi => "com.sun.security.auth.module.Krb5LoginModule",
        SaslMechanism::Plain => "org.apache.kafka.common.security.plain.PlainLoginModule",
        SaslMechanism::Scram(_) => "org.apache.kafka.common.security.scram.ScramLoginModule",
        SaslMechanism::OauthBearer => "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule",
    }
}

/// Adds an error unless it is a duplicate, because several listeners may share a key.
pub(crate) fn push_once(errors: &mut Vec<ConfigError>, error: ConfigError) {
    if !errors.contains(&error) {
        errors.push(error);
    }
}
