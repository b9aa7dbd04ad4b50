//! The static configuration of a node, with every key and value validated.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use crate::catalogue::{KeyState, Scope, catalogue};
use crate::error::{ConfigError, ConfigErrorKind, ConfigWarning};
use crate::key_errors::{
    is_safe_value, misplaced_key_error, unknown_key_error, unsupported_error, unsupported_hint,
};
use crate::keys::{self, SASL_JAAS_CONFIG};
use crate::listener_keys::{
    LISTENER_PREFIX, is_listener_scoped, split_listener_prefix, split_mechanism_prefix,
};
use crate::properties::{Properties, Property, ValueOrigin};
use crate::sasl::SaslMechanism;
use crate::typed_key::NodeKey;
use crate::typo_hints;
use crate::value::{FromValue, Value};

/// The role of a node. Brokers and controllers are separate programs, so a node has exactly one role.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[doc(alias = "ProcessRole")]
pub enum Role {
    /// Serves clients and stores partitions.
    Broker,
    /// Stores the metadata log.
    Controller,
}

impl Role {
    /// Returns the value of `process.roles`.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Broker => "broker",
            Self::Controller => "controller",
        }
    }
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

/// Reads a node's configuration again, or returns one message for each problem.
pub type ReadConfig = Box<dyn Fn() -> Result<NodeConfig, Vec<String>> + Send>;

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

    /// Validates each property. `warnings` and `errors` are those that loading has found so far.
    pub(crate) fn from_properties(
        properties: Properties,
        warnings: Vec<ConfigWarning>,
        mut errors: Vec<ConfigError>,
    ) -> Result<Self, Vec<ConfigError>> {
        let mut node = Self::with_defaults(Role::Broker, NodeId(0));
        node.warnings = warnings;
        for (key, Property { text, origin }) in properties.0 {
            errors.extend(node.set(&key, text, origin).err());
        }
        node.resolve_identity(&mut errors);
        if errors.is_empty() { Ok(node) } else { Err(errors) }
    }

    /// Returns the keys that this node sets and that are defaults of topic configs.
    pub fn topic_defaults(&self) -> impl Iterator<Item = (&'static str, &str)> {
        let synonyms = catalogue().keys(Scope::Topic).flat_map(|key| &key.synonyms);
        synonyms.filter_map(|(name, _)| Some((*name, self.raw_value(name)?)))
    }

    /// Builds a configuration from the [`Self::topic_defaults`] of a broker.
    pub fn from_topic_defaults(defaults: &[(String, String)]) -> Self {
        let mut config = Self::with_defaults(Role::Broker, NodeId(0));
        for (key, value) in defaults {
            // A broker of a later release may have keys that are unknown here.
            let _ = config.set(key, value.clone(), ValueOrigin::File);
        }
        config
    }

    /// Validates and stores one key.
    pub(crate) fn set(&mut self, name: &str, text: String, origin: ValueOrigin) -> Result<(), ConfigError> {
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
            KeyState::Supported if key.name == SASL_JAAS_CONFIG.name => {
                self.warnings.push(ConfigWarning::ignored(name))
            }
            KeyState::Rejected | KeyState::Supported => {
                // Only a warning: Java reads the value the same way, and a directory of that name may hold data.
                let hint = typo_hints::quote_or_comment_hint(&text);
                if hint.is_some() && !key.sensitive {
                    self.warnings.push(ConfigWarning {
                        key: name.to_owned(),
                        hint,
                    });
                }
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
                if key.name == SASL_JAAS_CONFIG.name && mechanism.is_none() {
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
            let is_ticket_renewal = key.is_some_and(|key| key.name.starts_with("sasl.kerberos."));
            if inner.split('.').any(|part| part == "sasl") && !is_ticket_renewal {
                return Err(misplaced_key_error(name, key));
            }
            if key.is_some() {
                self.warnings.push(ConfigWarning::ignored(name));
                return Ok(());
            }
        }
        if name == "delegation.token.master.key" {
            let allowed = "this is the former name of delegation.token.secret.key; rename it";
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
        Err(unknown_key_error(name, text))
    }

    /// Determines the role and the ID from `process.roles`, `node.id` and its older name `broker.id`.
    fn resolve_identity(&mut self, errors: &mut Vec<ConfigError>) {
        let has_error = |errors: &[ConfigError], key: &str| errors.iter().any(|error| error.key == key);
        let roles = self.get(keys::PROCESS_ROLES);
        match roles.iter().map(String::as_str).collect::<Vec<_>>()[..] {
            ["broker"] => self.role = Role::Broker,
            ["controller"] => self.role = Role::Controller,
            [] if has_error(errors, keys::PROCESS_ROLES.name) => {
                let about = errors
                    .iter_mut()
                    .filter(|error| error.key == keys::PROCESS_ROLES.name);
                for error in about {
                    let hint = error.value.as_deref().and_then(typo_hints::quote_or_comment_hint);
                    error.allowed = typo_hints::append_hint("must be broker or controller", hint);
                }
            }
            [] => errors.push(keys::PROCESS_ROLES.missing("set it to broker or controller")),
            _ => {
                let provided = self.raw_value(keys::PROCESS_ROLES.name).unwrap_or_default();
                let one = "set only one role: broker and controller are separate programs and run as separate processes";
                errors.push(keys::PROCESS_ROLES.conflict(provided, one));
            }
        }
        let id = self.get(keys::NODE_ID);
        let broker_id = Some(self.get(keys::BROKER_ID)).filter(|broker_id| *broker_id >= 0);
        match (id, broker_id) {
            (Some(id), Some(broker_id)) if id != broker_id => {
                let text = self.raw_value(keys::BROKER_ID.name).unwrap_or_default();
                errors.push(keys::BROKER_ID.conflict(text, "must equal node.id, or be unset"));
            }
            (Some(id), _) | (None, Some(id)) => self.set_node_id(id),
            (None, None) if has_error(errors, keys::NODE_ID.name) => {}
            (None, None) => {
                errors.push(keys::NODE_ID.missing("set it to an integer of 0 or more"));
            }
        }
    }

    /// As in Kafka, `node.id` and `broker.id` set each other, so that DescribeConfigs shows both.
    fn set_node_id(&mut self, id: i64) {
        self.node_id = NodeId(i32::try_from(id).expect("the key's value must be a 32-bit integer"));
        let known = [keys::NODE_ID.name, keys::BROKER_ID.name]
            .iter()
            .find_map(|key| self.provided.get(key))
            .cloned();
        if let Some(provided) = known {
            self.provided.insert(keys::NODE_ID.name, provided.clone());
            self.provided.insert(keys::BROKER_ID.name, provided);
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
    pub(crate) fn provided_value(&self, key: &str) -> Option<&Value> {
        self.provided.get(key).map(|provided| &provided.value)
    }

    /// Returns the listener-specific value of a key, else its node-wide value.
    pub(crate) fn listener_value(&self, listener: &str, key: &str) -> Option<Value> {
        self.scoped_value(listener, None, key).map(|(_, value)| value)
    }

    /// Returns the most specific value of a key for a listener and mechanism, with the full key under which it was set.
    pub(crate) fn scoped_value(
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
    pub(crate) fn scoped_prefix(listener: &str, mechanism: Option<SaslMechanism>) -> String {
        let mechanism = mechanism.map(|mechanism| format!("{}.", mechanism.name()));
        let narrowed = format!("{listener}.{}", mechanism.unwrap_or_default());
        format!("{LISTENER_PREFIX}{}", narrowed.to_ascii_lowercase())
    }

    /// Returns the value that was set for this listener only.
    pub(crate) fn listener_override(&self, listener: &str, key: &str) -> Option<&Value> {
        let definition = catalogue().find(Scope::Node, key)?;
        self.listener_overrides
            .get(&(listener.to_ascii_lowercase(), None, definition.name))
    }

    /// Returns each per-listener key that was set: the lower-case listener name, the full key and its value.
    pub(crate) fn listener_keys(&self) -> impl Iterator<Item = (&str, String, &Value)> {
        self.listener_overrides
            .iter()
            .map(|((listener, mechanism, key), value)| {
                (
                    listener.as_str(),
                    Self::scoped_prefix(listener, *mechanism) + key,
                    value,
                )
            })
    }

    /// Returns the key prefix of a listener, or an empty string if the listener has no keys of its own.
    pub(crate) fn listener_prefix(&self, listener: &str) -> String {
        let named = listener.to_ascii_lowercase();
        if self
            .listener_overrides
            .keys()
            .any(|(scoped, _, _)| *scoped == named)
        {
            Self::scoped_prefix(listener, None)
        } else {
            String::new()
        }
    }

    /// Returns the value of a key, or its default.
    pub fn get<T: FromValue>(&self, key: NodeKey<T>) -> T {
        key.value_or_default(self.provided_value(key.name).cloned())
    }

    /// Returns the value of a key as a size or a count. A negative value gives zero.
    pub fn size(&self, key: NodeKey<i64>) -> usize {
        usize::try_from(self.get(key)).unwrap_or(0)
    }

    /// Returns `min.insync.replicas`.
    pub fn min_isr(&self) -> u32 {
        self.non_negative(keys::MIN_INSYNC_REPLICAS)
    }

    pub(crate) fn non_negative(&self, key: NodeKey<i64>) -> u32 {
        u32::try_from(self.get(key)).expect("the catalogue limits the key to a non-negative 32-bit integer")
    }

    /// Returns the value of a key in milliseconds as a duration. A negative value gives zero.
    pub fn millis(&self, key: NodeKey<i64>) -> Duration {
        Duration::from_millis(u64::try_from(self.get(key)).unwrap_or(0))
    }
}
