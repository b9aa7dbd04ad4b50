//! Parses a JSON Schema into the subschemas that its root can reach.

use std::collections::{BTreeMap, BTreeSet};

use super::keywords::Shape;
use super::model::{JsonSchema, Keyword, NodeId, Subschema, ValueKind, canonical_text};
use super::references::{Location, Resources};
use crate::json::Json;
use crate::limits::{Budget, SchemaError, invalid};
use crate::source::Import;

/// The keywords through which other subschemas evaluate the same value.
const APPLICATORS: [&str; 10] = [
    "$dynamicRef",
    "$recursiveRef",
    "$ref",
    "allOf",
    "anyOf",
    "contains",
    "dependencies",
    "dependentSchemas",
    "if",
    "oneOf",
];

/// Parses a schema and the documents that it references.
pub fn parse(text: &str, imports: &[Import<'_>], budget: &mut Budget) -> Result<JsonSchema, SchemaError> {
    let source = Json::parse(text).or_else(invalid)?;
    let documents: Vec<Json> = imports
        .iter()
        .map(|import| Json::parse(import.text).or_else(invalid))
        .collect::<Result<_, _>>()?;
    let mut resources = Resources::default();
    let start = resources.add_document("", &source)?;
    for (import, document) in imports.iter().zip(&documents) {
        resources.add_document(import.name, document)?;
    }
    for import in imports {
        resources.add_name_relative_to(start, import.name);
    }
    let mut parser = Parser {
        resources,
        budget,
        nodes: vec![Subschema::default()],
        ids: BTreeMap::new(),
        pending: Vec::new(),
    };
    let root = parser.node_at(start);
    while let Some((id, at)) = parser.pending.pop() {
        parser.nodes[id] = parser.subschema(at)?;
    }
    let nodes = parser.nodes;
    Ok(JsonSchema { source, nodes, root })
}

struct Parser<'a, 'b> {
    resources: Resources<'a>,
    budget: &'b mut Budget,
    nodes: Vec<Subschema>,
    /// By the address of the value, which is only looked up.
    ids: BTreeMap<*const Json, NodeId>,
    /// The nodes that have an ID and no content yet.
    pending: Vec<(NodeId, Location<'a>)>,
}

impl<'a> Parser<'a, '_> {
    fn node_at(&mut self, at: Location<'a>) -> NodeId {
        *self.ids.entry(at.json).or_insert_with(|| {
            self.pending.push((self.nodes.len(), at));
            self.nodes.push(Subschema::default());
            self.nodes.len() - 1
        })
    }

    fn child(&mut self, outer: Location<'a>, json: &'a Json) -> NodeId {
        self.node_at(self.resources.inside(outer, json))
    }

    fn subschema(&mut self, at: Location<'a>) -> Result<Subschema, SchemaError> {
        let mut keywords = BTreeMap::new();
        match at.json {
            Json::Bool(true) | Json::Object(_) => {}
            Json::Bool(false) => {
                keywords.insert("type", Keyword::Names(BTreeSet::new()));
            }
            other => {
                return invalid(format!(
                    "a schema must be an object or a boolean, not {}",
                    other.excerpt()
                ));
            }
        }
        let draft = self.resources.draft(at);
        if let Some(reference) = at.json.get("$ref") {
            let reference = reference
                .as_str()
                .map_or_else(|| invalid("$ref must be a string"), Ok)?;
            match self.resources.resolve(at, reference, self.budget) {
                Ok(target) => keywords.insert("$ref", Keyword::One(self.node_at(target))),
                // Every validator has the meta-schemas built in.
                Err(_) if reference.contains("://json-schema.org/") => {
                    keywords.insert("$metaRef", Keyword::Value(reference.into()))
                }
                Err(error) => return Err(error),
            };
            if draft.ignores_ref_siblings() {
                return Ok(Subschema(keywords));
            }
        }
        for (name, value) in at.json.members() {
            let Some((name, shape)) = draft.keyword(name) else {
                continue;
            };
            let Some(keyword) = self.keyword(at, name, shape, value) else {
                if draft.may_ignore(name, at.json) {
                    continue;
                }
                return invalid(format!("{name:?} cannot have the value {}", value.excerpt()));
            };
            keywords.insert(name, keyword);
        }
        let is_empty =
            |name: &str| matches!(keywords.get(name), Some(Keyword::List(branches)) if branches.is_empty());
        if is_empty("anyOf") || is_empty("oneOf") {
            keywords.insert("type", Keyword::Names(BTreeSet::new()));
        }
        unify_drafts(&mut keywords);
        Ok(Subschema(keywords))
    }

    fn keyword(&mut self, at: Location<'a>, name: &str, shape: Shape, value: &'a Json) -> Option<Keyword> {
        let by_text = |values: &[Json]| {
            values
                .iter()
                .map(|value| (canonical_text(value), value.clone()))
                .collect()
        };
        Some(match (shape, value) {
            (Shape::Number, Json::Number(_))
            | (Shape::Text, Json::String(_))
            | (Shape::Flag, Json::Bool(_)) => Keyword::Value(value.clone()),
            (Shape::Number, Json::Bool(_)) if name.starts_with("exclusive") => Keyword::Value(value.clone()),
            (Shape::Names, _) if name == "type" => {
                let types = names(value.as_array().unwrap_or(std::slice::from_ref(value)))?;
                let is_known = |name: &String| ValueKind::ALL.iter().any(|kind| kind.name() == name);
                types.iter().all(is_known).then_some(Keyword::Names(types))?
            }
            (Shape::Names, Json::Array(items)) => Keyword::Names(names(items)?),
            (Shape::Values, _) if name == "const" => Keyword::Values(by_text(std::slice::from_ref(value))),
            (Shape::Values, Json::Array(items)) => Keyword::Values(by_text(items)),
            (Shape::One, Json::Object(_) | Json::Bool(_)) => Keyword::One(self.child(at, value)),
            (Shape::One | Shape::List, Json::Array(items)) if name == "items" || shape == Shape::List => {
                Keyword::List(items.iter().map(|item| self.child(at, item)).collect())
            }
            (Shape::Map, Json::Object(members)) => {
                let entries = members
                    .iter()
                    .map(|(key, value)| Some((key.clone(), self.map_value(at, name, value)?)));
                Keyword::Map(entries.collect::<Option<_>>()?)
            }
            _ => return None,
        })
    }

    /// A dependency on a list of names becomes a subschema that requires them.
    fn map_value(&mut self, at: Location<'a>, keyword: &str, value: &'a Json) -> Option<NodeId> {
        match value {
            Json::Array(items) if keyword.starts_with("depend") => {
                self.nodes.push(Subschema(BTreeMap::from([(
                    "required",
                    Keyword::Names(names(items)?),
                )])));
                Some(self.nodes.len() - 1)
            }
            _ => Some(self.child(at, value)),
        }
    }
}

fn names(items: &[Json]) -> Option<BTreeSet<String>> {
    items
        .iter()
        .map(|item| item.as_str().map(str::to_owned))
        .collect()
}

fn unify_drafts(keywords: &mut BTreeMap<&'static str, Keyword>) {
    let additional_items = keywords.remove("additionalItems");
    if matches!(keywords.get("items"), Some(Keyword::List(_))) {
        rename(keywords, "items", "prefixItems");
        keywords.extend(additional_items.map(|rest| ("items", rest)));
    }
    for (exclusive, inclusive) in [("exclusiveMinimum", "minimum"), ("exclusiveMaximum", "maximum")] {
        if let Some(Keyword::Value(Json::Bool(is_exclusive))) = keywords.get(exclusive) {
            let is_exclusive = *is_exclusive;
            keywords.remove(exclusive);
            if is_exclusive {
                rename(keywords, inclusive, exclusive);
            }
        }
    }
    if let Some(Keyword::Values(mut only)) = keywords.remove("const") {
        if let Some(Keyword::Values(listed)) = keywords.get("enum") {
            only.retain(|text, _| listed.contains_key(text));
        }
        keywords.insert("enum", Keyword::Values(only));
    }
    if !APPLICATORS.iter().any(|name| keywords.contains_key(name)) {
        rename(keywords, "unevaluatedProperties", "additionalProperties");
        rename(keywords, "unevaluatedItems", "items");
    }
}

/// Moves a keyword, unless the new name has a value already.
fn rename(keywords: &mut BTreeMap<&'static str, Keyword>, from: &str, to: &'static str) {
    if let Some(value) = keywords.remove(from) {
        keywords.entry(to).or_insert(value);
    }
}
