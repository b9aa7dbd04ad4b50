//! What one node is told: file, environment and command line laid over each other, every value checked.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use super::catalogue::{Key, Scope, State, catalogue, environment_name};
use super::error::{ConfigError, Problem, Warning};
use super::sasl::{ENABLED, JAAS, SESSION, SaslMechanism};
use super::slips::{self, is_filled_in};
use super::value::{Value, ValueType};
use ids::properties::{UNFINISHED, parse_properties};

/// Where a value was given. A later one wins over an earlier one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Origin {
    /// In `server.properties`.
    File,
    /// In a variable `MILLRACE_CONF_…`.
    Environment,
    /// With `--set`.
    CommandLine,
}

/// What a node is. The two are programs of their own, so a node is one of them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Role {
    /// Serves clients and keeps partitions.
    Broker,
    /// Keeps the metadata log.
    Controller,
}

/// The number of a node, be it a broker or a controller.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct NodeId(pub i32);

impl fmt::Display for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

#[derive(Debug, Clone, PartialEq)]
struct Given {
    text: String,
    value: Value,
    origin: Origin,
}

/// A listener's name in small letters, the way to log in there if the key is for one alone, and the key.
type OfListener = (String, Option<SaslMechanism>, &'static str);

/// The checked configuration of one node: who it is, and every key that it was given.
#[derive(Clone, PartialEq)]
pub struct NodeConfig {
    role: Role,
    node_id: NodeId,
    given: BTreeMap<&'static str, Given>,
    /// What was given for one listener, or for one way to log in there.
    of_listeners: BTreeMap<OfListener, Value>,
    warnings: Vec<Warning>,
}

/// Names only: some of the values are secrets.
impl fmt::Debug for NodeConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("NodeConfig")
            .field("role", &self.role)
            .field("node_id", &self.node_id)
            .field("given", &self.given.keys())
            .field("of_listeners", &self.of_listeners.keys())
            .finish_non_exhaustive()
    }
}

const PREFIX: &str = "MILLRACE_CONF_";

/// Settings that Kafka hands to plugins by these prefixes; without the plugins they do nothing.
const OF_PLUGINS: [&str; 2] = ["rsm.config.", "rlmm.config."];

impl NodeConfig {
    /// A node that was told nothing but who it is: every key has its default.
    pub const fn bare(role: Role, node_id: NodeId) -> Self {
        Self {
            role,
            node_id,
            given: BTreeMap::new(),
            of_listeners: BTreeMap::new(),
            warnings: Vec::new(),
        }
    }

    /// Lays the text of a file, variables of the environment and `--set` pairs over each other, the later the
    /// stronger. Variables that are empty, or whose name does not begin with `MILLRACE_CONF_`, are passed over.
    ///
    /// # Errors
    /// Everything that is wrong, in the order of the keys: unknown keys, values of a wrong type or out of range,
    /// protections that are not given yet, and `process.roles` or `node.id` missing.
    pub fn resolve(
        file_text: Option<&str>,
        env: &[(String, String)],
        sets: &[(String, String)],
    ) -> Result<Self, Vec<ConfigError>> {
        let mut errors = Vec::new();
        let mut told: BTreeMap<String, (String, Origin)> = BTreeMap::new();
        match parse_properties(file_text.unwrap_or_default()) {
            Ok(pairs) => told.extend(pairs.into_iter().map(|(key, value)| (key, (value, Origin::File)))),
            Err(error) => {
                let at = format!("line {}", error.line);
                errors.push(ConfigError::new(&at, None, Problem::Syntax, UNFINISHED));
            }
        }
        for (name, value) in env
            .iter()
            .filter(|(name, value)| name.starts_with(PREFIX) && is_filled_in(name, value))
        {
            told.insert(key_of_variable(name), (value.clone(), Origin::Environment));
        }
        told.extend(
            sets.iter()
                .map(|(key, value)| (key.clone(), (value.clone(), Origin::CommandLine))),
        );

        let mut node = Self::bare(Role::Broker, NodeId(0));
        for (key, (text, origin)) in told {
            if let Err(error) = node.take(&key, text, origin) {
                errors.push(error);
            }
        }
        node.identify(&mut errors);
        if errors.is_empty() { Ok(node) } else { Err(errors) }
    }

    fn take(&mut self, name: &str, text: String, origin: Origin) -> Result<(), ConfigError> {
        let Some(key) = catalogue().find(Scope::Node, name) else {
            return self.take_unlisted(name, &text);
        };
        let value = key.read(&text)?;
        match key.state {
            State::Protection if !promises_nothing(key, &value) => {
                return Err(refused_protection(key, &text));
            }
            State::WithoutEffect => self.warnings.push(Warning::without_effect(name)),
            // Like Kafka, nodes read it for one way to log in at one listener.
            State::Served if key.name == JAAS => self.warnings.push(Warning::without_effect(name)),
            State::Protection | State::Served => {
                // Not refused: Java takes it so, and a directory of such a name may hold data.
                let slip = slips::taken_along(&text).filter(|_| !key.sensitive);
                self.warnings.extend(slip.map(|_| Warning {
                    key: name.to_owned(),
                    slip,
                }));
            }
        }
        self.given.insert(key.name, Given { text, value, origin });
        Ok(())
    }

    /// Keys that stand in no table: those of one listener, those of plugins, and unknown ones.
    fn take_unlisted(&mut self, name: &str, text: &str) -> Result<(), ConfigError> {
        if let Some((listener, inner)) = of_one_listener(name) {
            let (mechanism, inner) = of_one_mechanism(inner);
            let key = catalogue().find(Scope::Node, inner);
            if let Some(key) = key.filter(|key| is_of_listeners(key, mechanism)) {
                let value = key.read(text).map_err(|error| ConfigError {
                    key: name.to_owned(),
                    ..error
                })?;
                if key.name == JAAS && mechanism.is_none() {
                    self.warnings.push(Warning::without_effect(name));
                }
                let listener = listener.to_ascii_lowercase();
                self.of_listeners.insert((listener, mechanism, key.name), value);
                return Ok(());
            }
            if let Some(key) = key.filter(|key| key.state == State::Protection) {
                let allowed = not_given(key.name);
                return Err(ConfigError::new(name, None, Problem::Protection, allowed));
            }
            if inner.split('.').any(|part| part == "sasl") {
                return Err(misplaced(name, key));
            }
            if key.is_some() {
                self.warnings.push(Warning::without_effect(name));
                return Ok(());
            }
        }
        if name == "delegation.token.master.key" {
            let allowed = not_given("delegation.token.secret.key");
            return Err(ConfigError::new(name, None, Problem::Protection, allowed));
        }
        if OF_PLUGINS.iter().any(|prefix| name.starts_with(prefix)) {
            self.warnings.push(Warning::without_effect(name));
            return Ok(());
        }
        let allowed = catalogue().nearest(Scope::Node, name).map_or_else(
            || "neither Kafka nor Millrace knows it; `millrace keys` lists the keys".to_owned(),
            |near| format!("perhaps {near} is meant"),
        );
        let shown = (!may_be_secret(name)).then_some(text);
        Err(ConfigError::new(name, shown, Problem::UnknownKey, allowed))
    }

    /// Finds out who the node is, from `process.roles`, `node.id` and its older name `broker.id`.
    fn identify(&mut self, errors: &mut Vec<ConfigError>) {
        let wrong = |errors: &[ConfigError], key: &str| errors.iter().any(|error| error.key == key);
        match self
            .list("process.roles")
            .iter()
            .map(String::as_str)
            .collect::<Vec<_>>()[..]
        {
            ["broker"] => self.role = Role::Broker,
            ["controller"] => self.role = Role::Controller,
            [] if wrong(errors, "process.roles") => {
                let about = errors.iter_mut().filter(|error| error.key == "process.roles");
                for error in about {
                    let slip = error.value.as_deref().and_then(slips::taken_along);
                    error.allowed = slips::behind("broker or controller", slip);
                }
            }
            [] => errors.push(ConfigError::missing(
                "process.roles",
                "broker or controller must be given",
            )),
            _ => {
                let given = self.given_text("process.roles").unwrap_or_default();
                let one =
                    "one role: broker and controller are separate programs and run as separate processes";
                errors.push(ConfigError::conflict("process.roles", given, one));
            }
        }
        let id = self.value("node.id").integer();
        let older = self.value("broker.id").integer().filter(|older| 0 <= *older);
        match (id, older) {
            (Some(id), Some(older)) if id != older => {
                let text = self.given_text("broker.id").unwrap_or_default();
                errors.push(ConfigError::conflict(
                    "broker.id",
                    text,
                    "the same number as node.id, or nothing",
                ));
            }
            (Some(id), _) | (None, Some(id)) => self.name_by_both_keys(id),
            (None, None) if wrong(errors, "node.id") => {}
            (None, None) => {
                errors.push(ConfigError::missing(
                    "node.id",
                    "a whole number of 0 or more must be given",
                ));
            }
        }
    }

    /// As in Kafka, either of the two keys also gives the other, so that a description shows both.
    fn name_by_both_keys(&mut self, id: i64) {
        self.node_id = NodeId(i32::try_from(id).expect("the key is of 32 bits"));
        let known = ["node.id", "broker.id"]
            .iter()
            .find_map(|key| self.given.get(key))
            .cloned();
        if let Some(given) = known {
            self.given.insert("node.id", given.clone());
            self.given.insert("broker.id", given);
        }
    }

    /// What the node is.
    pub const fn role(&self) -> Role {
        self.role
    }

    /// The number of the node.
    pub const fn node_id(&self) -> NodeId {
        self.node_id
    }

    /// The keys that were given although they do nothing here, or hardly what is meant, each once.
    pub fn warnings(&self) -> &[Warning] {
        &self.warnings
    }

    /// Every key that was given, by name, with its text as it was given.
    pub fn given(&self) -> impl Iterator<Item = (&'static str, &str)> {
        self.given
            .iter()
            .map(|(name, given)| (*name, given.text.as_str()))
    }

    /// The text that was given for a key.
    pub fn given_text(&self, key: &str) -> Option<&str> {
        self.given.get(key).map(|given| given.text.as_str())
    }

    /// Where a key was given.
    pub fn origin(&self, key: &str) -> Option<Origin> {
        self.given.get(key).map(|given| given.origin)
    }

    /// The value that was given for a key.
    pub(super) fn given_value(&self, key: &str) -> Option<&Value> {
        self.given.get(key).map(|given| &given.value)
    }

    /// The value that was given for a key of a listener: for it alone, else for all.
    pub(super) fn given_for(&self, listener: &str, key: &str) -> Option<Value> {
        self.given_at(listener, None, key).map(|(_, value)| value)
    }

    /// What holds of a key for one way to log in at a listener, and the whole key by which it was given. The narrowest
    /// counts.
    pub(super) fn given_at(
        &self,
        listener: &str,
        mechanism: Option<SaslMechanism>,
        key: &str,
    ) -> Option<(String, Value)> {
        let listed = catalogue().find(Scope::Node, key)?;
        let own = |mechanism| {
            let place = (listener.to_ascii_lowercase(), mechanism, listed.name);
            let value = self.of_listeners.get(&place)?;
            Some((
                format!("{}{key}", Self::prefix_at(listener, mechanism)),
                value.clone(),
            ))
        };
        let narrowest = mechanism.and_then(|_| own(mechanism));
        let for_all = || Some((key.to_owned(), self.given_value(key)?.clone()));
        narrowest.or_else(|| own(None)).or_else(for_all)
    }

    /// What stands before a key that holds for one way to log in at a listener, or for all of that listener.
    pub(super) fn prefix_at(listener: &str, mechanism: Option<SaslMechanism>) -> String {
        let mechanism = mechanism.map(|mechanism| format!("{}.", mechanism.name()));
        let narrowed = format!("{listener}.{}", mechanism.unwrap_or_default());
        format!("{OF_ONE_LISTENER}{}", narrowed.to_ascii_lowercase())
    }

    /// The value that was given for a key of a listener alone.
    pub(super) fn given_alone(&self, listener: &str, key: &str) -> Option<&Value> {
        let listed = catalogue().find(Scope::Node, key)?;
        self.of_listeners
            .get(&(listener.to_ascii_lowercase(), None, listed.name))
    }

    /// What stands before the keys of a listener: nothing where it has none of its own.
    pub(super) fn prefix_of(&self, listener: &str) -> String {
        let named = listener.to_ascii_lowercase();
        match self.of_listeners.keys().any(|(own, _, _)| *own == named) {
            true => Self::prefix_at(listener, None),
            false => String::new(),
        }
    }

    /// The value of a key, or its default. Asking for a key that is not in the catalogue is a bug.
    pub fn value(&self, key: &str) -> Value {
        let listed = catalogue().find(Scope::Node, key);
        let listed = listed.unwrap_or_else(|| panic!("only keys of the catalogue are asked for: {key}"));
        self.given_value(key)
            .cloned()
            .unwrap_or_else(|| listed.default_value())
    }

    /// The whole number of a key. Asking for a key of another type, or without a default, is a bug.
    pub fn integer(&self, key: &str) -> i64 {
        self.value(key)
            .integer()
            .unwrap_or_else(|| panic!("the key is a whole number: {key}"))
    }

    /// Whether a key is true. Asking for a key of another type is a bug.
    pub fn truth(&self, key: &str) -> bool {
        match self.value(key) {
            Value::Boolean(truth) => truth,
            other => panic!("the key is true or false: {key} is {other:?}"),
        }
    }

    /// The text of a key, where there is one that is not empty.
    pub fn text(&self, key: &str) -> Option<String> {
        self.value(key).text().filter(|text| !text.is_empty())
    }

    /// The entries of a key that is a list; none where nothing is given.
    pub fn list(&self, key: &str) -> Vec<String> {
        match self.value(key) {
            Value::List(items) => items,
            _ => Vec::new(),
        }
    }

    /// The time of a key that counts milliseconds, which must not be negative.
    pub fn millis(&self, key: &str) -> Duration {
        Duration::from_millis(u64::try_from(self.integer(key)).unwrap_or(0))
    }
}

pub(super) const OF_ONE_LISTENER: &str = "listener.name.";

/// The listener's name and the key, of a key that holds for one listener.
pub(super) fn of_one_listener(name: &str) -> Option<(&str, &str)> {
    name.strip_prefix(OF_ONE_LISTENER)?.split_once('.')
}

/// The way to log in that a key of a listener is for, if it is for one alone, and the key.
pub(super) fn of_one_mechanism(inner: &str) -> (Option<SaslMechanism>, &str) {
    let split = inner.split_once('.').and_then(|(first, key)| {
        let mechanism = SaslMechanism::named(&first.to_ascii_uppercase())?;
        Some((Some(mechanism), key))
    });
    split.unwrap_or((None, inner))
}

/// Whether a key can be given for one listener alone, or for one way to log in there.
pub(super) fn is_of_listeners(key: &Key, mechanism: Option<SaslMechanism>) -> bool {
    const OF_ALL_MECHANISMS: [&str; 2] = [ENABLED, "sasl.server.max.receive.size"];
    let is_about_logins =
        key.name == SESSION || key.name.starts_with("sasl.") && !key.name.starts_with("sasl.mechanism.");
    key.state == State::Served
        && match mechanism {
            Some(_) => is_about_logins && !OF_ALL_MECHANISMS.contains(&key.name),
            None => {
                let may_differ = key.name.starts_with("ssl.") || key.name == "max.connection.creation.rate";
                is_about_logins || may_differ
            }
        }
}

/// A key about logins that a listener cannot have of its own, or that nobody knows.
fn misplaced(name: &str, key: Option<&Key>) -> ConfigError {
    let (problem, allowed) = match key {
        Some(key) => (
            Problem::Conflict,
            format!("it is not for one place alone: give it as {}", key.name),
        ),
        None if name.contains(".gssapi.") => (Problem::Protection, WITHOUT_KERBEROS.to_owned()),
        None => (
            Problem::UnknownKey,
            format!("keys about logins are given as {OF_ONE_LISTENER}NAME.MECHANISM.{JAAS}"),
        ),
    };
    ConfigError::new(name, None, problem, allowed)
}

/// The key that a variable of the environment gives. One for a single listener is told by how it ends.
fn key_of_variable(variable: &str) -> String {
    let named = |name: &str| {
        let mut keys = catalogue().keys(Scope::Node);
        keys.find(|key| environment_name(key.name) == name)
            .map(|key| key.name)
    };
    if let Some(key) = named(variable) {
        return key.to_owned();
    }
    let of_listener = variable.strip_prefix(&environment_name(OF_ONE_LISTENER));
    let split = of_listener.and_then(|rest| {
        let ends = rest.match_indices('_').map(|(at, _)| at);
        ends.filter_map(|at| Some((&rest[..at], named(&format!("{PREFIX}{}", &rest[at + 1..]))?)))
            .next()
    });
    match split {
        Some((place, key)) => format!("{OF_ONE_LISTENER}{}.{key}", place_of_variable(place, key)),
        None => variable.to_owned(),
    }
}

/// The listener of a variable, and the way to log in there if the variable is for one alone.
fn place_of_variable(place: &str, key: &str) -> String {
    let is_of_logins = |mechanism: &SaslMechanism| {
        let key = catalogue().find(Scope::Node, key);
        key.is_some_and(|key| is_of_listeners(key, Some(*mechanism)))
    };
    let ends_with = |mechanism: SaslMechanism| {
        let listener = place.strip_suffix(&mechanism.name().replace('-', "_"))?;
        let listener = listener
            .strip_suffix('_')
            .filter(|listener| !listener.is_empty())?;
        Some(format!("{listener}.{}", mechanism.name()))
    };
    let mut spoken = SaslMechanism::ALL.into_iter().filter(is_of_logins);
    let narrowed = spoken.find_map(ends_with);
    narrowed.unwrap_or_else(|| place.to_owned()).to_ascii_lowercase()
}

/// Whether what was given for an unknown key must not be shown: it may be a secret under a misspelt name.
fn may_be_secret(name: &str) -> bool {
    const WORDS: [&str; 7] = ["pas", "secret", "jaas", "token", "credential", "ssl", "sasl"];
    let near = catalogue().nearest(Scope::Node, name);
    let is_near_one = near.and_then(|near| catalogue().find(Scope::Node, near));
    let name = name.to_ascii_lowercase();
    is_near_one.is_some_and(|key| key.sensitive) || WORDS.iter().any(|word| name.contains(word))
}

const WITHOUT_KERBEROS: &str = "GSSAPI (Kerberos) is not spoken; take it out, and let users log in by SCRAM-SHA-512, OAUTHBEARER or PLAIN";

/// Why a protection is refused, and what to do instead.
fn not_given(key: &str) -> &'static str {
    match key {
        "delegation.token.secret.key" => {
            "delegation tokens are not given; take it out, and let each client log in as a user of its own, by SCRAM"
        }
        _ if key.starts_with("sasl.kerberos.") => WITHOUT_KERBEROS,
        _ if key.starts_with("sasl.oauthbearer.assertion.") => {
            "tokens are not asked for with an assertion; take it out, and give sasl.oauthbearer.client.credentials.client.id"
        }
        _ => "it promises something that Millrace does not give yet; take it out",
    }
}

/// Whether a protection is given at the value at which it promises nothing.
pub(super) fn promises_nothing(key: &Key, value: &Value) -> bool {
    key.harmless.and_then(|text| key.value_type.parse(text)).as_ref() == Some(value)
}

pub(super) fn refused_protection(key: &Key, text: &str) -> ConfigError {
    let but = |text: &str| {
        if text.is_empty() {
            "empty".to_owned()
        } else {
            text.to_owned()
        }
    };
    let allowed = key.harmless.map_or_else(
        || not_given(key.name).to_owned(),
        |harmless| {
            format!(
                "it promises something that Millrace does not give yet; only {} is allowed",
                but(harmless)
            )
        },
    );
    let shown = if key.value_type == ValueType::Password {
        ""
    } else {
        text
    };
    key.refused(shown, Problem::Protection, allowed)
}
