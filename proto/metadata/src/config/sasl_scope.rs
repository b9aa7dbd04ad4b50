//! One way to log in at one place, as the configuration has it: a listener, what a node dials, or a client.

use super::error::{ConfigError, ConfigErrorKind};
use super::jaas::JaasConfig;
use super::sasl::{JAAS, SaslMechanism};
use super::value::Value;

/// What is said of one way to log in, at the place where it holds.
pub(super) struct SaslScope<'a> {
    /// The value that holds for a key there, and the whole key by which it was given.
    pub lookup: &'a dyn Fn(&str) -> Option<(String, Value)>,
    /// What stands before a key that holds there alone.
    pub prefix: String,
    /// Which way.
    pub mechanism: SaslMechanism,
}

impl SaslScope<'_> {
    /// The text that was given for a key.
    pub fn text(&self, key: &str) -> Option<String> {
        let (_, value) = (self.lookup)(key)?;
        value.text().filter(|text| !text.is_empty())
    }

    /// An error about a key, by the name under which it was given.
    pub fn error(&self, key: &str, problem: ConfigErrorKind, allowed: impl Into<String>) -> ConfigError {
        let name = (self.lookup)(key).map_or_else(|| key.to_owned(), |(name, _)| name);
        ConfigError::new(&name, None, problem, allowed)
    }

    /// The text of `sasl.jaas.config`, which holds for nothing but the place itself.
    pub fn jaas(&self, errors: &mut Vec<ConfigError>) -> Option<JaasConfig> {
        let (name, value) = (self.lookup)(JAAS)?;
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
            Ok(jaas)
                if jaas
                    .option("tokenauth")
                    .is_some_and(|text| text.eq_ignore_ascii_case("true")) =>
            {
                let allowed =
                    "tokenauth is for delegation tokens, which are not supported: authenticate as a user";
                errors.push(reject(ConfigErrorKind::Unsupported, allowed.to_owned()));
            }
            Ok(jaas) => return Some(jaas),
        }
        None
    }

    /// An error that shows how the text would look.
    pub fn jaas_missing(&self, options: &str) -> ConfigError {
        let line = format!("{} required {options};", login_module(self.mechanism));
        ConfigError::missing(&format!("{}{JAAS}", self.prefix), format!("for example: {line}"))
    }
}

const fn login_module(mechanism: SaslMechanism) -> &'static str {
    match mechanism {
        SaslMechanism::Plain => "org.apache.kafka.common.security.plain.PlainLoginModule",
        SaslMechanism::Scram(_) => "org.apache.kafka.common.security.scram.ScramLoginModule",
        SaslMechanism::OauthBearer => "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule",
    }
}

/// Several listeners may share what is wrong.
pub(super) fn push_once(errors: &mut Vec<ConfigError>, error: ConfigError) {
    if !errors.contains(&error) {
        errors.push(error);
    }
}
