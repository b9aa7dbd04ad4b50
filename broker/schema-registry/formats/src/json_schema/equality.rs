//! Finds out whether two subschemas have the same keywords all the way down.

use std::collections::{BTreeMap, BTreeSet};

use super::model::{JsonSchema, Keyword, NodeId};
use crate::json::Json;
use crate::limits::Budget;

/// The subschemas of a reader and of a writer that have been compared.
pub struct Equality<'a> {
    reader: &'a JsonSchema,
    writer: &'a JsonSchema,
    known: BTreeMap<(NodeId, NodeId), bool>,
    /// The target of a dynamic reference depends on the path from the root, so only equal roots prove anything about it.
    allows_dynamic_references: bool,
}

impl<'a> Equality<'a> {
    /// Starts without results.
    pub fn new(reader: &'a JsonSchema, writer: &'a JsonSchema) -> Self {
        Self {
            reader,
            writer,
            known: BTreeMap::new(),
            allows_dynamic_references: reader.source == writer.source,
        }
    }

    /// Returns true if a subschema of the reader equals one of the writer.
    pub fn nodes(&mut self, reader: NodeId, writer: NodeId, budget: &mut Budget) -> bool {
        let mut visited = BTreeSet::new();
        let mut pending = vec![(reader, writer)];
        let mut is_equal = true;
        while is_equal && let Some(pair) = pending.pop() {
            is_equal = match self.known.get(&pair) {
                Some(known) => *known,
                None if visited.insert(pair) => self.have_same_keywords(pair, &mut pending, budget),
                None => true,
            };
        }
        if is_equal {
            self.known.extend(visited.into_iter().map(|pair| (pair, true)));
        }
        self.known.insert((reader, writer), is_equal);
        is_equal
    }

    /// Returns true if both subschemas have equal values for these keywords, or lack them.
    pub fn keywords(&mut self, names: &[&str], reader: NodeId, writer: NodeId, budget: &mut Budget) -> bool {
        let mut children = Vec::new();
        let is_shallowly_equal = names.iter().all(|name| {
            match (
                self.reader.nodes[reader].0.get(name),
                self.writer.nodes[writer].0.get(name),
            ) {
                (Some(one), Some(other)) => have_same_shape(one, other, &mut children),
                (one, other) => one.is_none() && other.is_none(),
            }
        });
        is_shallowly_equal
            && children
                .into_iter()
                .all(|(reader, writer)| self.nodes(reader, writer, budget))
    }

    fn have_same_keywords(
        &self,
        (reader, writer): (NodeId, NodeId),
        children: &mut Vec<(NodeId, NodeId)>,
        budget: &mut Budget,
    ) -> bool {
        let reader = &self.reader.nodes[reader].0;
        let writer = &self.writer.nodes[writer].0;
        let is_dynamic = reader.contains_key("$dynamicRef") || reader.contains_key("$recursiveRef");
        budget
            .spend(1 + reader.values().map(size).sum::<usize>() / 8)
            .is_ok()
            && (self.allows_dynamic_references || !is_dynamic)
            && reader.keys().eq(writer.keys())
            && reader
                .values()
                .zip(writer.values())
                .all(|(one, other)| have_same_shape(one, other, children))
    }
}

fn size(keyword: &Keyword) -> usize {
    match keyword {
        Keyword::Value(_) | Keyword::One(_) => 1,
        Keyword::Names(names) => names.len(),
        Keyword::Values(values) => values.len(),
        Keyword::List(nodes) => nodes.len(),
        Keyword::Map(nodes) => nodes.len(),
    }
}

/// Compares all but the subschemas, and adds those to `children`.
fn have_same_shape(one: &Keyword, other: &Keyword, children: &mut Vec<(NodeId, NodeId)>) -> bool {
    match (one, other) {
        (Keyword::One(one), Keyword::One(other)) => children.push((*one, *other)),
        (Keyword::List(one), Keyword::List(other)) if one.len() == other.len() => {
            children.extend(one.iter().copied().zip(other.iter().copied()));
        }
        (Keyword::Map(one), Keyword::Map(other)) if one.keys().eq(other.keys()) => {
            children.extend(one.values().copied().zip(other.values().copied()));
        }
        (Keyword::Value(Json::Number(one)), Keyword::Value(Json::Number(other))) => {
            return one.value() == other.value();
        }
        (Keyword::Values(one), Keyword::Values(other)) => return one.keys().eq(other.keys()),
        _ => return one == other,
    }
    true
}
