//! A JSON Schema without its annotations, with resolved references, and with one spelling for what drafts spell differently.

use std::collections::{BTreeMap, BTreeSet};

use crate::json::{Json, Number};

/// The index of a subschema. Subschemas refer to each other by it, because they may be recursive.
pub type NodeId = usize;

/// The subschema that accepts everything.
pub const ANY: NodeId = 0;

/// A schema, with the subschemas that it references.
#[derive(Debug)]
pub struct JsonSchema {
    pub source: Json,
    pub(super) nodes: Vec<Subschema>,
    pub(super) root: NodeId,
}

/// The keywords of one subschema. `false` has an empty `type`.
#[derive(Debug, Default)]
pub struct Subschema(pub BTreeMap<&'static str, Keyword>);

/// The value of a keyword.
#[derive(Debug, PartialEq, Eq)]
pub enum Keyword {
    Value(Json),
    Names(BTreeSet<String>),
    /// The values of `enum` or `const`, by [`canonical_text`].
    Values(BTreeMap<String, Json>),
    One(NodeId),
    List(Vec<NodeId>),
    Map(BTreeMap<String, NodeId>),
}

/// The classes into which `type` divides the values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ValueKind {
    Null,
    Boolean,
    Integer,
    /// A number that is not an integer.
    Fraction,
    String,
    Array,
    Object,
}

impl ValueKind {
    /// All kinds.
    pub const ALL: [Self; 7] = [
        Self::Object,
        Self::Array,
        Self::String,
        Self::Fraction,
        Self::Integer,
        Self::Boolean,
        Self::Null,
    ];

    /// Returns the kind of a value.
    pub fn of(value: &Json) -> Self {
        match value {
            Json::Null => Self::Null,
            Json::Bool(_) => Self::Boolean,
            Json::Number(number) if number.value().is_integer() => Self::Integer,
            Json::Number(_) => Self::Fraction,
            Json::String(_) => Self::String,
            Json::Array(_) => Self::Array,
            Json::Object(_) => Self::Object,
        }
    }

    /// Returns the narrowest `type` that has this kind.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Null => "null",
            Self::Boolean => "boolean",
            Self::Integer => "integer",
            Self::Fraction => "number",
            Self::String => "string",
            Self::Array => "array",
            Self::Object => "object",
        }
    }
}

impl Subschema {
    /// Returns true if `type` allows this kind.
    pub fn allows(&self, kind: ValueKind) -> bool {
        match self.0.get("type") {
            Some(Keyword::Names(types)) => {
                types.contains(kind.name()) || (kind == ValueKind::Integer && types.contains("number"))
            }
            _ => true,
        }
    }

    /// Returns true for the schema `false`.
    pub fn is_false(&self) -> bool {
        ValueKind::ALL.into_iter().all(|kind| !self.allows(kind))
    }

    /// Returns a keyword that has a plain value.
    pub fn value(&self, keyword: &str) -> Option<&Json> {
        match self.0.get(keyword)? {
            Keyword::Value(value) => Some(value),
            _ => None,
        }
    }

    /// Returns a keyword that has a number.
    pub fn number(&self, keyword: &str) -> Option<&Number> {
        self.value(keyword)?.as_number()
    }

    /// Returns the values that `enum` and `const` allow.
    pub fn values(&self) -> Option<&BTreeMap<String, Json>> {
        match self.0.get("enum")? {
            Keyword::Values(values) => Some(values),
            _ => None,
        }
    }

    /// Returns the required properties.
    pub fn required(&self) -> &BTreeSet<String> {
        static NONE: BTreeSet<String> = BTreeSet::new();
        match self.0.get("required") {
            Some(Keyword::Names(names)) => names,
            _ => &NONE,
        }
    }

    /// Returns a keyword that has a subschema.
    pub fn one(&self, keyword: &str) -> Option<NodeId> {
        match self.0.get(keyword)? {
            Keyword::One(node) => Some(*node),
            _ => None,
        }
    }

    /// Returns a keyword that has a list of subschemas.
    pub fn list(&self, keyword: &str) -> &[NodeId] {
        match self.0.get(keyword) {
            Some(Keyword::List(nodes)) => nodes,
            _ => &[],
        }
    }

    /// Returns a keyword that has subschemas by name.
    pub fn map(&self, keyword: &str) -> &BTreeMap<String, NodeId> {
        static NONE: BTreeMap<String, NodeId> = BTreeMap::new();
        match self.0.get(keyword) {
            Some(Keyword::Map(nodes)) => nodes,
            _ => &NONE,
        }
    }

    /// Returns the subschemas that apply together with this one.
    pub fn conjuncts(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.one("$ref")
            .into_iter()
            .chain(self.list("allOf").iter().copied())
    }

    /// Returns the subschema for the item at this index of an array.
    pub fn item(&self, index: usize) -> NodeId {
        self.list("prefixItems")
            .get(index)
            .copied()
            .or(self.one("items"))
            .unwrap_or(ANY)
    }
}

/// Returns a text that is the same for values that JSON Schema calls equal, such as 1 and 1.0.
pub fn canonical_text(value: &Json) -> String {
    match value {
        Json::Number(number) => number.value().to_string(),
        Json::Array(items) => format!("[{}]", Vec::from_iter(items.iter().map(canonical_text)).join(",")),
        Json::Object(members) => {
            let sorted: BTreeSet<String> = members
                .iter()
                .map(|(name, value)| format!("{name:?}:{}", canonical_text(value)))
                .collect();
            format!("{{{}}}", Vec::from_iter(sorted).join(","))
        }
        scalar => scalar.to_string(),
    }
}
