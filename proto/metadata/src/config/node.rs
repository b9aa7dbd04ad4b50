//! The static configuration of a node, merged from the file, the environment and the command line, and validated.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use super::catalogue::{Key, KeyState, Scope, catalogue, env_var_name};
use super::error::{ConfigError, ConfigErrorKind, ConfigWarning};
use super::sasl::{ENABLED_MECHANISMS, JAAS, MAX_REAUTH_MS, SaslMechanism};
use super::typo_hints::{self, is_env_var_set};
use super::value::{Value, ValueType};
use ids::properties::{BAD_UNICODE_ESCAPE, parse_properties};

/// The origin of a value. A later variant overrides an earlier one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ValueOrigin {
    /// In `server.properties`.
    File,
    /// In a variable `MILLRACE_CONF_…`.
    Environment,
    /// With `--set`.
    CommandLine,
}

/// The role of a node. Brokers and controllers are separate programs, so a node has exactly one role.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[doc(alias = "ProcessRole")]
pub enum Role {
    /// Serves clients and stores partitions.
    Broker,
    /// Stores the metadata log.
    Controller,
}

/// The `node.id` of a broker or a controller.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct NodeId(pub i32);

impl fmt::Display for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

#[derive(Debug, Clone, PartialEq)]
struct ProvidedValue {
    text: String,
    value: Value,
    origin: ValueOrigin,
}

/// A lower-case listener name, the SASL mechanism if the key is specific to one, and the key.
type ListenerKey = (String, Option<SaslMechanism>, &'static str);

/// The validated configuration of a node: its role, its ID and every key that was set.
#[derive(Clone, PartialEq)]
pub struct NodeConfig {
    role: Role,
    node_id: NodeId,
    provided: BTreeMap<&'static str, ProvidedValue>,
    /// Values for a single listener, or for one SASL mechanism of a listener.
    listener_overrides: BTreeMap<ListenerKey, Value>,
    warnings: Vec<ConfigWarning>,
}

/// Shows only key names, because some values are secrets.
impl fmt::Debug for NodeConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("NodeConfig")
            .field("role", &self.role)
            .field("node_id", &self.node_id)
            .field("given", &self.provided.keys())
            .field("of_listeners", &self.listener_overrides.keys())
            .finish_non_exhaustive()
    }
}

const ENV_PREFIX: &str = "MILLRACE_CONF_";

/// Prefixes of keys that Kafka passes to plugins. Without the plugins they have no effect.
const PLUGIN_PREFIXES: [&str; 2] = ["rsm.config.", "rlmm.config."];

impl NodeConfig {
    /// Creates a configuration in which every key has its default.
    pub const fn with_defaults(role: Role, node_id: NodeId) -> Self {
        Self {
            role,
            node_id,
            provided: BTreeMap::new(),
            listener_overrides: BTreeMap::new(),
            warnings: Vec::new(),
        }
    }

    /// Merges a file's text, environment variables and `--set` pairs; a later source overrides an earlier one.
    /// Variables that are empty or do not start with `MILLRACE_CONF_` are ignored.
    ///
    /// # Errors
    /// Every error, in key order: unknown keys, values of the wrong type or out of range, unsupported features, and a
    /// missing `process.roles` or `node.id`.
    pub fn resolve(
        file_text: Option<&str>,
        env: &[(String, String)],
        sets: &[(String, String)],
    ) -> Result<Self, Vec<ConfigError>> {
        let mut errors = Vec::new();
        let mut properties: BTreeMap<String, (String, ValueOrigin)> = BTreeMap::new();
        match parse_properties(file_text.unwrap_or_default()) {
            Ok(pairs) => properties.extend(
                pairs
                    .into_iter()
                    .map(|(key, value)| (key, (value, ValueOrigin::File))),
            ),
            Err(error) => {
                let at = format!("line {}", error.line);
                errors.push(ConfigError::new(
                    &at,
                    None,
                    ConfigErrorKind::Syntax,
                    BAD_UNICODE_ESCAPE,
                ));
            }
        }
        for (name, value) in env
            .iter()
            .filter(|(name, value)| name.starts_with(ENV_PREFIX) && is_env_var_set(name, value))
        {
            properties.insert(env_var_to_key(name), (value.clone(), ValueOrigin::Environment));
        }
        properties.extend(
            sets.iter()
                .map(|(key, value)| (key.clone(), (value.clone(), ValueOrigin::CommandLine))),
        );

        let mut node = Self::with_defaults(Role::Broker, NodeId(0));
        for (key, (text, origin)) in properties {
            if let Err(error) = node.set(&key, text, origin) {
                errors.push(error);
            }
        }
        node.resolve_identity(&mut errors);
        if errors.is_empty() { Ok(node) } else { Err(errors) }
    }

    fn set(&mut self, name: &str, text: String, origin: ValueOrigin) -> Result<(), ConfigError> {
        let Some(key) = catalogue().find(Scope::Node, name) else {
            return self.set_unlisted(name, &text);
        };
        let value = key.parse(&text)?;
        match key.state {
            KeyState::Rejected if !is_safe_value(key, &value) => {
                return Err(unsupported_error(key, &text));
            }
            KeyState::Ignored => self.warnings.push(ConfigWarning::ignored(name)),
            // As in Kafka, nodes read this key only with a listener and mechanism prefix.
            KeyState::Supported if key.name == JAAS => self.warnings.push(ConfigWarning::ignored(name)),
            KeyState::Rejected | KeyState::Supported => {
                // Only a warning: Java reads the value the same way, and a directory of that name may hold data.
                let hint = typo_hints::quote_or_comment_hint(&text).filter(|_| !key.sensitive);
                self.warnings.extend(hint.map(|_| ConfigWarning {
                    key: name.to_owned(),
                    hint,
                }));
            }
        }
        self.provided
            .insert(key.name, ProvidedValue { text, value, origin });
        Ok(())
    }

    /// Handles a key that is not in the catalogue: a per-listener key, a plugin key or an unknown key.
    fn set_unlisted(&mut self, name: &str, text: &str) -> Result<(), ConfigError> {
        if let Some((listener, inner)) = split_listener_prefix(name) {
            let (mechanism, inner) = split_mechanism_prefix(inner);
            let key = catalogue().find(Scope::Node, inner);
            if let Some(key) = key.filter(|key| is_listener_scoped(key, mechanism)) {
                let value = key.parse(text).map_err(|error| ConfigError {
                    key: name.to_owned(),
                    ..error
                })?;
                if key.name == JAAS && mechanism.is_none() {
                    self.warnings.push(ConfigWarning::ignored(name));
                }
                let listener = listener.to_ascii_lowercase();
                self.listener_overrides
                    .insert((listener, mechanism, key.name), value);
                return Ok(());
            }
            if let Some(key) = key.filter(|key| key.state == KeyState::Rejected) {
                let allowed = unsupported_hint(key.name);
                return Err(ConfigError::new(
                    name,
                    None,
                    ConfigErrorKind::Unsupported,
                    allowed,
                ));
            }
            if inner.split('.').any(|part| part == "sasl") {
                return Err(misplaced_key_error(name, key));
            }
            if key.is_some() {
                self.warnings.push(ConfigWarning::ignored(name));
                return Ok(());
            }
        }
        if name == "delegation.token.master.key" {
            let allowed = unsupported_hint("delegation.token.secret.key");
            return Err(ConfigError::new(
                name,
                None,
                ConfigErrorKind::Unsupported,
                allowed,
            ));
        }
        if PLUGIN_PREFIXES.iter().any(|prefix| name.starts_with(prefix)) {
            self.warnings.push(ConfigWarning::ignored(name));
            return Ok(());
        }
        let allowed = catalogue().nearest(Scope::Node, name).map_or_else(
            || "neither Kafka nor Millrace has this key; `millrace keys` lists the valid keys".to_owned(),
            |suggestion| format!("did you mean {suggestion}?"),
        );
        let display_value = (!may_be_secret(name)).then_some(text);
        Err(ConfigError::new(
            name,
            display_value,
            ConfigErrorKind::UnknownKey,
            allowed,
        ))
    }

    /// Determines the role and the ID from `process.roles`, `node.id` and its older name `broker.id`.
    fn resolve_identity(&mut self, errors: &mut Vec<ConfigError>) {
        let has_error = |errors: &[ConfigError], key: &str| errors.iter().any(|error| error.key == key);
        match self
            .list("process.roles")
            .iter()
            .map(String::as_str)
            .collect::<Vec<_>>()[..]
        {
            ["broker"] => self.role = Role::Broker,
            ["controller"] => self.role = Role::Controller,
            [] if has_error(errors, "process.roles") => {
                let about = errors.iter_mut().filter(|error| error.key == "process.roles");
                for error in about {
                    let hint = error.value.as_deref().and_then(typo_hints::quote_or_comment_hint);
                    error.allowed = typo_hints::append_hint("must be broker or controller", hint);
                }
            }
            [] => errors.push(ConfigError::missing(
                "process.roles",
                "set it to broker or controller",
            )),
            _ => {
                let provided = self.raw_value("process.roles").unwrap_or_default();
                let one = "set only one role: broker and controller are separate programs and run as separate processes";
                errors.push(ConfigError::conflict("process.roles", provided, one));
            }
        }
        let id = self.value("node.id").integer();
        let broker_id = self
            .value("broker.id")
            .integer()
            .filter(|broker_id| 0 <= *broker_id);
        match (id, broker_id) {
            (Some(id), Some(broker_id)) if id != broker_id => {
                let text = self.raw_value("broker.id").unwrap_or_default();
                errors.push(ConfigError::conflict(
                    "broker.id",
                    text,
                    "must equal node.id, or be unset",
                ));
            }
            (Some(id), _) | (None, Some(id)) => self.set_node_id(id),
            (None, None) if has_error(errors, "node.id") => {}
            (None, None) => {
                errors.push(ConfigError::missing(
                    "node.id",
                    "set it to an integer of 0 or more",
                ));
            }
        }
    }

    /// As in Kafka, `node.id` and `broker.id` set each other, so that DescribeConfigs shows both.
    fn set_node_id(&mut self, id: i64) {
        self.node_id = NodeId(i32::try_from(id).expect("the key's value must be a 32-bit integer"));
        let known = ["node.id", "broker.id"]
            .iter()
            .find_map(|key| self.provided.get(key))
            .cloned();
        if let Some(provided) = known {
            self.provided.insert("node.id", provided.clone());
            self.provided.insert("broker.id", provided);
        }
    }

    /// Returns the node's role.
    pub const fn role(&self) -> Role {
        self.role
    }

    /// Returns the node's ID.
    pub const fn node_id(&self) -> NodeId {
        self.node_id
    }

    /// Returns one warning for each key that has no effect or whose value is probably a mistake.
    pub fn warnings(&self) -> &[ConfigWarning] {
        &self.warnings
    }

    /// Returns every key that was set with its unparsed value, sorted by key.
    pub fn provided(&self) -> impl Iterator<Item = (&'static str, &str)> {
        self.provided
            .iter()
            .map(|(name, provided)| (*name, provided.text.as_str()))
    }

    /// Returns the unparsed value of a key, if it was set.
    pub fn raw_value(&self, key: &str) -> Option<&str> {
        self.provided.get(key).map(|provided| provided.text.as_str())
    }

    /// Returns the origin of a key, if it was set.
    pub fn origin(&self, key: &str) -> Option<ValueOrigin> {
        self.provided.get(key).map(|provided| provided.origin)
    }

    /// Returns the parsed value of a key, if it was set.
    pub(super) fn provided_value(&self, key: &str) -> Option<&Value> {
        self.provided.get(key).map(|provided| &provided.value)
    }

    /// Returns the listener-specific value of a key, else its node-wide value.
    pub(super) fn listener_value(&self, listener: &str, key: &str) -> Option<Value> {
        self.scoped_value(listener, None, key).map(|(_, value)| value)
    }

    /// Returns the most specific value of a key for a listener and mechanism, with the full key under which it was set.
    pub(super) fn scoped_value(
        &self,
        listener: &str,
        mechanism: Option<SaslMechanism>,
        key: &str,
    ) -> Option<(String, Value)> {
        let definition = catalogue().find(Scope::Node, key)?;
        let scoped = |mechanism| {
            let scope = (listener.to_ascii_lowercase(), mechanism, definition.name);
            let value = self.listener_overrides.get(&scope)?;
            Some((
                format!("{}{key}", Self::scoped_prefix(listener, mechanism)),
                value.clone(),
            ))
        };
        let narrowest = mechanism.and_then(|_| scoped(mechanism));
        let for_all = || Some((key.to_owned(), self.provided_value(key)?.clone()));
        narrowest.or_else(|| scoped(None)).or_else(for_all)
    }

    /// Returns the key prefix for a listener, or for one SASL mechanism of a listener.
    pub(super) fn scoped_prefix(listener: &str, mechanism: Option<SaslMechanism>) -> String {
        let mechanism = mechanism.map(|mechanism| format!("{}.", mechanism.name()));
        let narrowed = format!("{listener}.{}", mechanism.unwrap_or_default());
        format!("{LISTENER_PREFIX}{}", narrowed.to_ascii_lowercase())
    }

    /// Returns the value that was set for this listener only.
    pub(super) fn listener_override(&self, listener: &str, key: &str) -> Option<&Value> {
        let definition = catalogue().find(Scope::Node, key)?;
        self.listener_overrides
            .get(&(listener.to_ascii_lowercase(), None, definition.name))
    }

    /// Returns the key prefix of a listener, or an empty string if the listener has no keys of its own.
    pub(super) fn listener_prefix(&self, listener: &str) -> String {
        let named = listener.to_ascii_lowercase();
        match self
            .listener_overrides
            .keys()
            .any(|(scoped, _, _)| *scoped == named)
        {
            true => Self::scoped_prefix(listener, None),
            false => String::new(),
        }
    }

    /// Returns the value of a key, or its default. Panics if the key is not in the catalogue.
    pub fn value(&self, key: &str) -> Value {
        let definition = catalogue().find(Scope::Node, key);
        let definition = definition.unwrap_or_else(|| panic!("the key is not in the catalogue: {key}"));
        self.provided_value(key)
            .cloned()
            .unwrap_or_else(|| definition.default_value())
    }

    /// Returns the value of an integer key. Panics if the key has another type or no value.
    pub fn integer(&self, key: &str) -> i64 {
        self.value(key)
            .integer()
            .unwrap_or_else(|| panic!("the key has no integer value: {key}"))
    }

    /// Returns `min.insync.replicas`.
    pub fn min_isr(&self) -> u32 {
        u32::try_from(self.integer("min.insync.replicas"))
            .expect("the config catalogue limits min.insync.replicas to a positive 32-bit integer")
    }

    /// Returns the value of a boolean key. Panics if the key has another type.
    pub fn boolean(&self, key: &str) -> bool {
        match self.value(key) {
            Value::Boolean(flag) => flag,
            other => panic!("the key is not a boolean: {key} is {other:?}"),
        }
    }

    /// Returns the value of a key as a string, unless it is unset or empty.
    pub fn text(&self, key: &str) -> Option<String> {
        self.value(key).text().filter(|text| !text.is_empty())
    }

    /// Returns the entries of a list key, or none if it is unset.
    pub fn list(&self, key: &str) -> Vec<String> {
        match self.value(key) {
            Value::List(items) => items,
            _ => Vec::new(),
        }
    }

    /// Returns the value of a key in milliseconds as a duration. A negative value gives zero.
    pub fn millis(&self, key: &str) -> Duration {
        Duration::from_millis(u64::try_from(self.integer(key)).unwrap_or(0))
    }
}

pub(super) const LISTENER_PREFIX: &str = "listener.name.";

/// Splits a per-listener key into the listener name and the rest.
pub(super) fn split_listener_prefix(name: &str) -> Option<(&str, &str)> {
    name.strip_prefix(LISTENER_PREFIX)?.split_once('.')
}

/// Splits off the SASL mechanism prefix of a per-listener key, if it has one.
pub(super) fn split_mechanism_prefix(inner: &str) -> (Option<SaslMechanism>, &str) {
    let split = inner.split_once('.').and_then(|(first, key)| {
        let mechanism = SaslMechanism::from_name(&first.to_ascii_uppercase())?;
        Some((Some(mechanism), key))
    });
    split.unwrap_or((None, inner))
}

/// Returns true if a key can be set per listener or, given a mechanism, per SASL mechanism.
pub(super) fn is_listener_scoped(key: &Key, mechanism: Option<SaslMechanism>) -> bool {
    const LISTENER_WIDE_KEYS: [&str; 2] = [ENABLED_MECHANISMS, "sasl.server.max.receive.size"];
    let is_sasl_key = key.name == MAX_REAUTH_MS
        || key.name.starts_with("sasl.") && !key.name.starts_with("sasl.mechanism.");
    key.state == KeyState::Supported
        && match mechanism {
            Some(_) => is_sasl_key && !LISTENER_WIDE_KEYS.contains(&key.name),
            None => {
                let may_differ = key.name.starts_with("ssl.") || key.name == "max.connection.creation.rate";
                is_sasl_key || may_differ
            }
        }
}

/// Builds the error for a per-listener SASL key that is unknown or cannot be set per listener.
fn misplaced_key_error(name: &str, key: Option<&Key>) -> ConfigError {
    let (problem, allowed) = match key {
        Some(key) => (
            ConfigErrorKind::Conflict,
            format!(
                "this key cannot be set per listener or mechanism: set it as {}",
                key.name
            ),
        ),
        None if name.contains(".gssapi.") => (ConfigErrorKind::Unsupported, KERBEROS_UNSUPPORTED.to_owned()),
        None => (
            ConfigErrorKind::UnknownKey,
            format!("per-listener SASL keys have the form {LISTENER_PREFIX}NAME.MECHANISM.{JAAS}"),
        ),
    };
    ConfigError::new(name, None, problem, allowed)
}

/// Maps an environment variable to its key. A per-listener variable is recognised by the key at its end.
fn env_var_to_key(variable: &str) -> String {
    let named = |name: &str| {
        let mut keys = catalogue().keys(Scope::Node);
        keys.find(|key| env_var_name(key.name) == name)
            .map(|key| key.name)
    };
    if let Some(key) = named(variable) {
        return key.to_owned();
    }
    let listener_key = variable.strip_prefix(&env_var_name(LISTENER_PREFIX));
    let split = listener_key.and_then(|rest| {
        let ends = rest.match_indices('_').map(|(at, _)| at);
        ends.filter_map(|at| Some((&rest[..at], named(&format!("{ENV_PREFIX}{}", &rest[at + 1..]))?)))
            .next()
    });
    match split {
        Some((scope, key)) => format!("{LISTENER_PREFIX}{}.{key}", env_var_scope(scope, key)),
        None => variable.to_owned(),
    }
}

/// Maps the middle part of a variable to a listener name, followed by the SASL mechanism if it has one.
fn env_var_scope(scope: &str, key: &str) -> String {
    let is_sasl_key = |mechanism: &SaslMechanism| {
        let key = catalogue().find(Scope::Node, key);
        key.is_some_and(|key| is_listener_scoped(key, Some(*mechanism)))
    };
    let ends_with = |mechanism: SaslMechanism| {
        let listener = scope.strip_suffix(&mechanism.name().replace('-', "_"))?;
        let listener = listener
            .strip_suffix('_')
            .filter(|listener| !listener.is_empty())?;
        Some(format!("{listener}.{}", mechanism.name()))
    };
    let mut supported = SaslMechanism::ALL.into_iter().filter(is_sasl_key);
    let narrowed = supported.find_map(ends_with);
    narrowed.unwrap_or_else(|| scope.to_owned()).to_ascii_lowercase()
}

/// Returns true if an unknown key may be a misspelt sensitive key, whose value must not be shown.
fn may_be_secret(name: &str) -> bool {
    const WORDS: [&str; 7] = ["pas", "secret", "jaas", "token", "credential", "ssl", "sasl"];
    let suggestion = catalogue().nearest(Scope::Node, name);
    let nearest_key = suggestion.and_then(|suggestion| catalogue().find(Scope::Node, suggestion));
    let name = name.to_ascii_lowercase();
    nearest_key.is_some_and(|key| key.sensitive) || WORDS.iter().any(|word| name.contains(word))
}

const KERBEROS_UNSUPPORTED: &str = "GSSAPI (Kerberos) is not supported; remove the key, and authenticate users with SCRAM-SHA-512, \
 OAUTHBEARER or PLAIN";

/// Explains why a key is rejected and what to do instead.
fn unsupported_hint(key: &str) -> &'static str {
    match key {
        "delegation.token.secret.key" => {
            "delegation tokens are not supported; remove the key, and give each client its own SCRAM user"
        }
        _ if key.starts_with("sasl.kerberos.") => KERBEROS_UNSUPPORTED,
        _ if key.starts_with("sasl.oauthbearer.assertion.") => {
            "requesting tokens with an assertion is not supported; remove the key, and set \
             sasl.oauthbearer.client.credentials.client.id"
        }
        _ => "Millrace does not support this feature yet and cannot safely ignore it; remove the key",
    }
}

/// Returns true if a rejected key has the value that leaves its feature off.
pub(super) fn is_safe_value(key: &Key, value: &Value) -> bool {
    key.safe_value
        .and_then(|text| key.value_type.parse(text))
        .as_ref()
        == Some(value)
}

pub(super) fn unsupported_error(key: &Key, text: &str) -> ConfigError {
    let or_empty = |text: &str| {
        if text.is_empty() {
            "empty".to_owned()
        } else {
            text.to_owned()
        }
    };
    let allowed = key.safe_value.map_or_else(
        || unsupported_hint(key.name).to_owned(),
        |safe_value| {
            format!(
                "Millrace does not support this feature yet and cannot safely ignore it; the value must be {}",
                or_empty(safe_value)
            )
        },
    );
    let display_value = if key.value_type == ValueType::Password {
        ""
    } else {
        text
    };
    key.error(display_value, ConfigErrorKind::Unsupported, allowed)
}
