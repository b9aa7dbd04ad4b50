//! The catalogue of all configuration keys, with each key's definition and support state.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use crate::error::{ConfigError, ConfigErrorKind};
use crate::typo_hints;
use crate::validator::Validator;
use crate::value::{Value, ValueType};

const TABLES: [&str; 2] = [include_str!("kafka.tsv"), include_str!("millrace.tsv")];
const STATES: &str = include_str!("states.tsv");

/// The kind of resource that a key configures.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Scope {
    /// A broker or a controller.
    Node,
    Topic,
    Group,
    /// A client metrics subscription.
    ClientMetrics,
}

/// The support state of a key in Millrace.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum KeyState {
    /// Millrace uses the key.
    Supported,
    /// A Kafka key without effect. Setting it logs one warning.
    Ignored,
    /// The key enables an unsupported feature that would be dangerous to ignore. Setting it is an error.
    Rejected,
}

/// The node roles that use a key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum NodeRoles {
    Brokers,
    Controllers,
    Both,
}

impl NodeRoles {
    /// Returns the name used in the key tables.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Brokers => "broker",
            Self::Controllers => "controller",
            Self::Both => "both",
        }
    }

    fn from_name(word: &str) -> Option<Self> {
        [Self::Brokers, Self::Controllers, Self::Both]
            .into_iter()
            .find(|roles| roles.name() == word)
    }
}

/// The way in which a key can be changed at run time (R4.2).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum UpdateMode {
    /// Only with a restart.
    ReadOnly,
    /// For one broker at a time.
    PerBroker,
    /// For one broker or for all.
    ClusterWide,
    /// For one broker or for all, and not in a configuration file.
    OnlyDynamic,
    /// For a topic, a group or a subscription.
    Topic,
}

/// The definition and support state of one key.
#[derive(Debug, Clone)]
#[doc(alias = "ConfigKey")]
pub struct Key {
    pub scope: Scope,
    pub name: &'static str,
    pub value_type: ValueType,
    /// `None` if the key is required.
    pub default: Option<Value>,
    pub validator: Validator,
    /// Kafka's importance: high, medium or low.
    pub importance: &'static str,
    /// True if the value is never shown.
    pub sensitive: bool,
    pub update: UpdateMode,
    /// Fallback keys in order of precedence, each with the factor that converts it to this key's unit.
    pub synonyms: Vec<(&'static str, i64)>,
    /// True if Kafka hides the key from descriptions.
    pub internal: bool,
    pub state: KeyState,
    /// The roles that use the key. `None` if no node does, and for topic keys.
    pub roles: Option<NodeRoles>,
    /// For a rejected key, the value that leaves the feature off and is therefore accepted.
    pub safe_value: Option<&'static str>,
    /// A one-line description. Empty for ignored keys.
    pub description: &'static str,
}

/// The documentation that DescribeConfigs returns for an ignored key.
pub const IGNORED_KEY_DOC: &str = "A Kafka key that has no effect in Millrace.";

impl Key {
    /// Returns the documentation for DescribeConfigs: the description, or [`IGNORED_KEY_DOC`].
    pub const fn documentation(&self) -> &'static str {
        if self.description.is_empty() {
            IGNORED_KEY_DOC
        } else {
            self.description
        }
    }

    /// Parses and validates a value. The error says which values are allowed.
    pub fn parse(&self, text: &str) -> Result<Value, ConfigError> {
        let reject = |problem, validator: &Validator| {
            let hint = typo_hints::quote_or_comment_hint(text)
                .or_else(|| typo_hints::number_format_hint(text, self.value_type));
            self.error(
                text,
                problem,
                typo_hints::append_hint(&validator.describe(self.value_type), hint),
            )
        };
        let Some(value) = self.value_type.parse(text) else {
            return Err(match self.value_type.bounds() {
                Some(bounds) if typo_hints::is_integer(text) => {
                    reject(ConfigErrorKind::OutOfRange, &self.validator.with_bounds(bounds))
                }
                _ => reject(ConfigErrorKind::WrongType, &self.validator),
            });
        };
        // The default is always valid, even if the validator would reject it (`controller.quorum.voters`).
        if self.default.as_ref() == Some(&value) || self.validator.allows(&value) {
            return Ok(value);
        }
        Err(reject(ConfigErrorKind::OutOfRange, &self.validator))
    }

    /// Builds an error for this key. The value of a sensitive key is omitted.
    pub(crate) fn error(
        &self,
        text: &str,
        problem: ConfigErrorKind,
        allowed: impl Into<String>,
    ) -> ConfigError {
        let display_value = (!self.sensitive).then_some(text);
        ConfigError::new(self.name, display_value, problem, allowed)
    }

    /// Returns the default, or `Null` for a required key.
    pub fn default_value(&self) -> Value {
        self.default.clone().unwrap_or(Value::Null)
    }
}

/// All keys, indexed by scope and name.
#[derive(Debug)]
#[doc(alias = "ConfigDef")]
pub struct Catalogue(pub(crate) [BTreeMap<&'static str, Key>; 4]);

impl Catalogue {
    /// Returns the key with this scope and name.
    pub fn find(&self, scope: Scope, name: &str) -> Option<&Key> {
        self.keys_by_name(scope).get(name)
    }

    const fn keys_by_name(&self, scope: Scope) -> &BTreeMap<&'static str, Key> {
        &self.0[scope as usize]
    }

    /// Returns all keys of a scope, sorted by name.
    pub fn keys(&self, scope: Scope) -> impl Iterator<Item = &Key> {
        self.keys_by_name(scope).values()
    }

    /// Returns the key whose spelling is closest to `name`, if any is close enough to suggest.
    pub fn nearest(&self, scope: Scope, name: &str) -> Option<&'static str> {
        let close = self
            .keys(scope)
            .filter_map(|key| Some((edit_distance(key.name, name)?, key.name)));
        close.min().map(|(_, name)| name)
    }
}

/// Returns the built-in catalogue.
pub fn catalogue() -> &'static Catalogue {
    static CATALOGUE: LazyLock<Catalogue> = LazyLock::new(load_tables);
    &CATALOGUE
}

/// Returns the environment variable for a node key: `MILLRACE_CONF_`, then the key in upper case with `_` for each dot.
/// No key contains `_` or `-`, so the mapping is unambiguous.
pub fn env_var_name(key: &str) -> String {
    format!("MILLRACE_CONF_{}", key.to_ascii_uppercase().replace('.', "_"))
}

fn rows(table: &'static str) -> impl Iterator<Item = Vec<&'static str>> {
    table
        .lines()
        .filter(|line| !line.starts_with('#') && !line.is_empty())
        .map(|line| line.split('\t').collect())
}

fn load_tables() -> Catalogue {
    let mut by_scope: [BTreeMap<&'static str, Key>; 4] = Default::default();
    for row in TABLES.into_iter().flat_map(rows).filter(|row| row[0] != "scope") {
        let key = parse_key(&row).unwrap_or_else(|| panic!("invalid row in a built-in key table: {row:?}"));
        by_scope[key.scope as usize].insert(key.name, key);
    }
    for row in rows(STATES) {
        let [
            state,
            scope,
            pattern,
            roles,
            safe_value,
            description,
            ref default_override @ ..,
        ] = row[..]
        else {
            panic!("invalid row in the built-in states.tsv: {row:?}")
        };
        let scope = parse_scope(scope).expect("states.tsv must name only known scopes");
        let state = match state {
            "served" => KeyState::Supported,
            "protection" => KeyState::Rejected,
            other => panic!("unknown state in the built-in states.tsv: {other}"),
        };
        let mut found = false;
        let keys = &mut by_scope[scope as usize];
        for key in keys.values_mut().filter(|key| pattern_matches(pattern, key.name)) {
            found = true;
            key.state = state;
            key.description = description;
            key.roles = NodeRoles::from_name(roles);
            key.safe_value = optional_cell(safe_value);
            if let [default] = *default_override {
                key.default = parse_default(default, key.value_type);
            }
        }
        assert!(found, "states.tsv names a key that is in no table: {pattern}");
    }
    Catalogue(by_scope)
}

fn pattern_matches(pattern: &str, name: &str) -> bool {
    pattern
        .strip_suffix('*')
        .map_or(pattern == name, |start| name.starts_with(start))
}

fn parse_scope(name: &str) -> Option<Scope> {
    match name {
        "broker" => Some(Scope::Node),
        "topic" => Some(Scope::Topic),
        "group" => Some(Scope::Group),
        "client-metrics" => Some(Scope::ClientMetrics),
        _ => None,
    }
}

fn optional_cell(cell: &'static str) -> Option<&'static str> {
    match cell {
        "-" => None,
        "\"\"" => Some(""),
        other => Some(other),
    }
}

fn parse_key(row: &[&'static str]) -> Option<Key> {
    let &[
        scope,
        name,
        value_type,
        default,
        validator,
        importance,
        sensitive,
        update,
        synonyms,
        internal,
    ] = row
    else {
        return None;
    };
    let value_type = ValueType::from_name(value_type)?;
    let default = match default {
        "required" => None,
        text => Some(parse_default(text, value_type)?),
    };
    let update = match update {
        "read-only" => UpdateMode::ReadOnly,
        "per-broker" => UpdateMode::PerBroker,
        "cluster-wide" => UpdateMode::ClusterWide,
        "only-dynamic" => UpdateMode::OnlyDynamic,
        "topic" | "group" | "client-metrics" => UpdateMode::Topic,
        _ => return None,
    };
    Some(Key {
        scope: parse_scope(scope)?,
        name,
        value_type,
        default,
        validator: Validator::parse(validator, value_type)?,
        importance,
        sensitive: sensitive == "y",
        update,
        synonyms: optional_cell(synonyms).map_or(Some(Vec::new()), |cell| {
            cell.split(' ').map(parse_synonym).collect()
        })?,
        internal: internal == "y",
        state: KeyState::Ignored,
        roles: None,
        safe_value: None,
        description: "",
    })
}

fn parse_default(cell: &'static str, value_type: ValueType) -> Option<Value> {
    match cell {
        "null" => Some(Value::Null),
        "\"\"" => value_type.parse(""),
        text => value_type.parse(text),
    }
}

fn parse_synonym(cell: &'static str) -> Option<(&'static str, i64)> {
    match cell.split_once('*') {
        Some((name, factor)) => Some((name, factor.parse().ok()?)),
        None => Some((cell, 1)),
    }
}

/// Returns the Levenshtein distance between two strings, or `None` as soon as it is too large for a typing mistake.
fn edit_distance(left: &str, right: &str) -> Option<usize> {
    const DISTANCE_MAX: usize = 3;
    if left.len().abs_diff(right.len()) > DISTANCE_MAX {
        return None;
    }
    let right: Vec<char> = right.chars().collect();
    let mut line: Vec<usize> = (0..=right.len()).collect();
    for (row, ch) in left.chars().enumerate() {
        let mut diagonal = line[0];
        line[0] = row + 1;
        for (column, other) in right.iter().enumerate() {
            let changed = diagonal + usize::from(ch != *other);
            diagonal = line[column + 1];
            line[column + 1] = changed.min(diagonal + 1).min(line[column] + 1);
        }
        if line.iter().all(|distance| *distance > DISTANCE_MAX) {
            return None;
        }
    }
    Some(line[right.len()]).filter(|distance| *distance <= DISTANCE_MAX)
}

#[test]
fn the_edit_distance_is_computed_only_for_similar_strings() {
    assert_eq!(edit_distance("retention.ms", "retension.mss"), Some(2));
    assert_eq!(edit_distance("abcx", "x"), Some(3));
    assert_eq!(edit_distance("retention.ms", "segment.bytes"), None);
    // The whole table would have ten billion cells.
    assert_eq!(edit_distance(&"a".repeat(100_000), &"b".repeat(100_000)), None);
}
