//! The keys and unparsed values of a configuration, each with its origin.
//!
//! A missing or extra backslash moves parts of a secret into the neighbouring lines. This module rejects such lines by
//! their number, so that no later message can show them.

use std::collections::{BTreeMap, BTreeSet};

use ids::properties::{BAD_UNICODE_ESCAPE, parse_numbered_properties};

use crate::catalogue::{Key, Scope, catalogue};
use crate::error::{ConfigError, ConfigErrorKind, ConfigWarning};
use crate::listener_keys::find_node_key;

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

/// The value of one key.
#[derive(Clone)]
pub(crate) struct Property {
    pub text: String,
    pub origin: ValueOrigin,
}

/// The properties of a node or a client, by key.
#[derive(Clone, Default)]
pub(crate) struct Properties(pub BTreeMap<String, Property>);

/// Returns a warning for each key that a file sets to several values.
pub(crate) fn repeated_key_warnings(text: &str) -> Vec<ConfigWarning> {
    let mut values: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for (_, key, value) in parse_numbered_properties(text).unwrap_or_default() {
        values
            .entry(key.trim().to_owned())
            .or_default()
            .insert(value.trim().to_owned());
    }
    // Any other key may be a part of a secret, and is rejected anyway.
    values.retain(|key, values| values.len() > 1 && intended_key(key).is_some());
    let warning = |key| ConfigWarning {
        key,
        hint: Some("the file sets this key more than once, and only the last value applies"),
    };
    values.into_keys().map(warning).collect()
}

/// Text that occurs only in secrets.
const SECRET_MARKERS: [&str; 2] = ["PRIVATE KEY-----", "LoginModule required"];
const LIBRDKAFKA_SECRET_KEYS: [&str; 3] = ["sasl.password", "sasl.oauthbearer.client.secret", "ssl.key.pem"];
/// The keys of librdkafka whose values an error may show.
const LIBRDKAFKA_SHOWN_KEYS: [&str; 2] = ["metadata.broker.list", "sasl.mechanisms"];

impl Properties {
    /// Parses a properties file.
    pub fn parse(text: &str, errors: &mut Vec<ConfigError>) -> Self {
        let (properties, fragments) = Self::parse_lenient(text, errors);
        let allowed = "this is not a key; if the line continues the value above, end the line above with a \
             backslash and no space after it";
        errors.extend(fragments.into_iter().map(|line| line_error(line, allowed)));
        properties
    }

    /// Parses a file that may have keys of other programs. Also returns the first line of each run that was skipped
    /// because it does not look like keys.
    pub fn parse_lenient(text: &str, errors: &mut Vec<ConfigError>) -> (Self, Vec<usize>) {
        let lines = parse_numbered_properties(text).unwrap_or_else(|error| {
            errors.push(line_error(error.line, BAD_UNICODE_ESCAPE));
            Vec::new()
        });
        let mut properties = Self::default();
        let mut fragments = Vec::new();
        let mut may_follow_secret = false;
        let mut follows_fragment = false;
        for (line, key, value) in lines {
            // Text copied from web pages may be indented with non-breaking spaces.
            let key = key.trim();
            let is_fragment = is_fragment(key, &value, may_follow_secret);
            may_follow_secret =
                is_fragment || contains_secret(&value) || intended_key(key).is_some_and(|key| key.sensitive);
            if !is_fragment {
                properties.insert(key, value, ValueOrigin::File);
            } else if !follows_fragment {
                fragments.push(line);
            }
            follows_fragment = is_fragment;
        }
        (properties, fragments)
    }

    /// Sets a key, and replaces its earlier value.
    pub fn insert(&mut self, key: &str, text: impl Into<String>, origin: ValueOrigin) {
        let text = text.into();
        self.0.insert(key.to_owned(), Property { text, origin });
    }

    /// Sets a key unless it has a value.
    pub fn insert_default(&mut self, key: &str, text: &str) {
        if self.get(key).is_none() {
            self.insert(key, text, ValueOrigin::File);
        }
    }

    /// Returns the value of a key without surrounding spaces, unless it is unset or empty.
    pub fn get(&self, key: &str) -> Option<&str> {
        let text = self.0.get(key)?.text.trim();
        (!text.is_empty()).then_some(text)
    }

    /// Returns the entries of a comma-separated list.
    pub fn list(&self, key: &str) -> impl Iterator<Item = &str> + use<'_> {
        let entries = self.get(key).unwrap_or_default().split(',');
        entries.map(str::trim).filter(|entry| !entry.is_empty())
    }

    /// Returns the keys with their values, sorted by key.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0
            .iter()
            .map(|(key, value)| (key.as_str(), value.text.as_str()))
    }

    /// Returns the names of the listeners that the node binds or connects to, in upper case.
    pub fn listener_names(&self) -> Vec<String> {
        let bound = self
            .list("listeners")
            .filter_map(|entry| Some(entry.split_once("://")?.0));
        let names = bound.chain(self.list("controller.listener.names"));
        names.map(str::to_ascii_uppercase).collect()
    }

    /// Returns the security protocol of a listener in upper case. Without an entry in the map, that is its name.
    pub fn listener_protocol(&self, listener: &str) -> String {
        let entries = self.list("listener.security.protocol.map");
        let mut pairs = entries.filter_map(|entry| entry.rsplit_once(':'));
        let found = pairs.find(|(name, _)| name.trim().eq_ignore_ascii_case(listener));
        found
            .map_or(listener, |(_, protocol)| protocol.trim())
            .to_ascii_uppercase()
    }

    /// Removes and reports each key that is not sensitive but has a secret in its value, which messages and
    /// DescribeConfigs would show.
    pub fn reject_misplaced_secrets(&mut self, errors: &mut Vec<ConfigError>) {
        self.0.retain(|name, property| {
            let is_client_key = matches!(&**name, "bootstrap.servers" | "security.protocol" | "sasl.mechanism")
                || LIBRDKAFKA_SHOWN_KEYS.contains(&&**name);
            let is_shown = intended_key(name).map_or(is_client_key, |key| !key.sensitive);
            let is_misplaced = is_shown && contains_secret(&property.text);
            if is_misplaced {
                let allowed = "the value contains a secret that belongs to another key; check that no backslash at \
                     the end of the line joins it with the next one";
                errors.push(ConfigError::new(name, None, ConfigErrorKind::Syntax, allowed));
            }
            !is_misplaced
        });
    }
}

fn line_error(line: usize, allowed: &str) -> ConfigError {
    ConfigError::new(&format!("line {line}"), None, ConfigErrorKind::Syntax, allowed)
}

/// Returns true if a line is probably the rest of the value above it.
fn is_fragment(key: &str, value: &str, may_follow_secret: bool) -> bool {
    let is_key_char = |ch: char| ch.is_ascii_alphanumeric() || "._-".contains(ch);
    let has_key_form = key.contains('.') && !value.is_empty();
    let is_plausible = key.chars().all(is_key_char) && (has_key_form || !may_follow_secret);
    !is_plausible && intended_key(key).is_none()
}

/// Returns the key with this name or, if the name is misspelt, the key that it resembles.
fn intended_key(name: &str) -> Option<&'static Key> {
    find_node_key(name).or_else(|| find_node_key(catalogue().nearest(Scope::Node, name)?))
}

/// Returns true if a value contains a private key, a login module or the line of a sensitive key.
pub fn contains_secret(text: &str) -> bool {
    let text = text.trim();
    let sets = |key: &str| {
        let mut rests = text.match_indices(key).map(|(at, _)| &text[at + key.len()..]);
        rests.any(|rest| rest.starts_with(['=', ':', ' ', '\t']))
    };
    let mut sensitive = catalogue().keys(Scope::Node).filter(|key| key.sensitive);
    SECRET_MARKERS.iter().any(|marker| text.contains(marker))
        || sensitive.any(|key| sets(key.name))
        || LIBRDKAFKA_SECRET_KEYS.into_iter().any(sets)
}
