//! The keys of one entry in a cluster file, and the values that several sections share.

use std::collections::BTreeMap;

use cli_io::quantity::{Unit, parse_integer};

use super::yaml::{Mistake, Node};

/// An entry whose keys are all known.
pub struct Fields {
    pub node: Node,
    entries: BTreeMap<String, Node>,
}

impl Fields {
    /// Reads an entry. A key may be written with hyphens, underscores, dots or in camel case.
    pub fn read(node: &Node, known: &[&str]) -> Result<Self, Mistake> {
        let letters = |name: &str| name.replace(['-', '_', '.'], "").to_ascii_lowercase();
        let mut entries = BTreeMap::new();
        // As in Compose files, a key that starts with `x-` is a place for anchors.
        for (name, value) in node
            .entries()?
            .into_iter()
            .filter(|(name, _)| !name.starts_with("x-"))
        {
            let Some(key) = known.iter().find(|key| letters(key) == letters(&name)) else {
                // Without a space after the colon, the key includes the value, which may be a password.
                let name = name.split([':', '=']).next().unwrap_or_default();
                return Err(value.mistake(format!("unknown key {name:?}; expected {}", known.join(", "))));
            };
            if let Some(other) = entries.insert((*key).to_owned(), value.clone()) {
                return Err(value.mistake(format!("{key} is also set in line {}", other.line)));
            }
        }
        Ok(Self {
            node: node.clone(),
            entries,
        })
    }

    /// Returns the value of a key, if the entry has it.
    pub fn get(&self, key: &str) -> Option<&Node> {
        self.entries.get(key)
    }

    /// Returns the value of a key that the entry must have.
    pub fn require(&self, key: &str) -> Result<&Node, Mistake> {
        self.get(key)
            .ok_or_else(|| self.node.mistake(format!("{key} is missing in this entry")))
    }

    /// Returns the text of an optional key.
    pub fn text(&self, key: &str) -> Result<Option<String>, Mistake> {
        self.get(key).map(Node::text).transpose()
    }

    /// Returns the entries of an optional key whose value is a map.
    pub fn entries_of(&self, key: &str) -> Result<BTreeMap<String, Node>, Mistake> {
        self.get(key).map_or(Ok(BTreeMap::new()), Node::entries)
    }

    /// Returns true if the key is set to true.
    pub fn flag(&self, key: &str) -> Result<bool, Mistake> {
        self.get(key).map_or(Ok(false), |node| node.parse(parse_boolean))
    }
}

/// Parses a boolean in the spellings of YAML 1.1 and 1.2.
pub fn parse_boolean(text: &str) -> Result<bool, String> {
    match text.trim().to_ascii_lowercase().as_str() {
        "true" | "yes" | "on" => Ok(true),
        "false" | "no" | "off" => Ok(false),
        _ => Err(format!("{text:?} is not valid; expected true or false")),
    }
}

/// Parses an integer between `min` and `max`.
pub fn integer<T: Copy + Into<i64> + TryFrom<i64>>(node: &Node, min: T, max: T) -> Result<T, Mistake> {
    let number = node.parse(|text| parse_integer(text, Unit::None))?;
    let min = min.into();
    let max = max.into();
    match T::try_from(number) {
        Ok(converted) if (min..=max).contains(&number) => Ok(converted),
        _ => Err(node.mistake(format!("{number} is not between {min} and {max}"))),
    }
}

/// Parses a list whose entries may also be separated by commas.
pub fn comma_list<T>(node: &Node, parse: impl Fn(&str) -> Result<T, String>) -> Result<Vec<T>, Mistake> {
    let mut all = Vec::new();
    for item in node.items() {
        all.extend(item.parse(|text| {
            text.split(',')
                .map(|part| parse(part.trim()))
                .collect::<Result<Vec<T>, _>>()
        })?);
    }
    if all.is_empty() {
        Err(node.mistake("the list is empty"))
    } else {
        Ok(all)
    }
}
