//! Splits the values that a writer allows into cases without alternatives.
//!
//! A case may have more values than the writer allows, but never fewer. So a keyword that is ignored here only makes the
//! comparison stricter.

use super::model::{JsonSchema, NodeId, Subschema, ValueKind};
use crate::json::Json;
use crate::limits::{Budget, SchemaError};

/// Values of one kind that match all of some subschemas.
#[derive(Clone, Debug)]
pub struct Case<'a> {
    writer: &'a JsonSchema,
    pub nodes: Vec<NodeId>,
    /// The subschemas that the values do not match.
    pub excluded: Vec<NodeId>,
    pub kind: ValueKind,
    /// The only value, with its canonical text.
    pub value: Option<(&'a str, &'a Json)>,
}

impl<'a> Case<'a> {
    /// Returns the subschemas that the values match.
    pub fn subschemas(&self) -> impl Iterator<Item = &'a Subschema> + '_ {
        self.nodes.iter().map(|node| &self.writer.nodes[*node])
    }
}

/// A case before its alternatives are chosen.
#[derive(Clone, Default)]
struct OpenCase<'a> {
    nodes: Vec<NodeId>,
    excluded: Vec<NodeId>,
    unvisited: Vec<NodeId>,
    /// The branches of each `anyOf` and `oneOf`, and whether they exclude each other.
    choices: Vec<(&'a [NodeId], bool)>,
}

/// Returns the cases for the values that match all of `nodes`.
pub fn split<'a>(
    writer: &'a JsonSchema,
    nodes: &[NodeId],
    budget: &mut Budget,
) -> Result<Vec<Case<'a>>, SchemaError> {
    let mut cases = Vec::new();
    let mut pending = vec![OpenCase {
        unvisited: nodes.to_vec(),
        ..OpenCase::default()
    }];
    while let Some(mut open) = pending.pop() {
        while let Some(id) = open.unvisited.pop() {
            budget.spend(1 + open.nodes.len() / 16)?;
            if open.nodes.contains(&id) {
                continue;
            }
            let node = &writer.nodes[id];
            open.nodes.push(id);
            open.unvisited.extend(node.conjuncts());
            open.excluded.extend(node.one("not"));
            let choices = [(node.list("anyOf"), false), (node.list("oneOf"), true)];
            open.choices
                .extend(choices.into_iter().filter(|(branches, _)| !branches.is_empty()));
        }
        let Some((branches, is_exclusive)) = open.choices.pop() else {
            add_by_kind(writer, &open, &mut cases, budget)?;
            continue;
        };
        for branch in branches.iter().rev() {
            let mut chosen = open.clone();
            chosen.unvisited.push(*branch);
            if is_exclusive {
                chosen
                    .excluded
                    .extend(branches.iter().filter(|other| *other != branch));
            }
            budget.spend(1 + (chosen.nodes.len() + chosen.excluded.len() + chosen.choices.len()) / 2)?;
            pending.push(chosen);
        }
    }
    Ok(cases)
}

fn add_by_kind<'a>(
    writer: &'a JsonSchema,
    open: &OpenCase<'a>,
    cases: &mut Vec<Case<'a>>,
    budget: &mut Budget,
) -> Result<(), SchemaError> {
    let subschemas = || open.nodes.iter().map(|node| &writer.nodes[*node]);
    let candidates: Vec<_> = match subschemas().find_map(Subschema::values) {
        Some(values) => values
            .iter()
            .map(|(text, value)| (ValueKind::of(value), Some((text.as_str(), value))))
            .collect(),
        None => ValueKind::ALL
            .map(|kind| (kind, (kind == ValueKind::Null).then_some(("null", &Json::Null))))
            .to_vec(),
    };
    for (kind, value) in candidates {
        budget.spend(open.nodes.len())?;
        let is_listed = |node: &Subschema| {
            node.values()
                .zip(value)
                .is_none_or(|(values, (text, _))| values.contains_key(text))
        };
        if subschemas().all(|node| node.allows(kind) && is_listed(node)) {
            // This also limits the memory of the cases.
            budget.spend(4 + open.excluded.len() / 2)?;
            cases.push(Case {
                writer,
                nodes: open.nodes.clone(),
                excluded: open.excluded.clone(),
                kind,
                value,
            });
        }
    }
    Ok(())
}
