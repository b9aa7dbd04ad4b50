//! Proves that a reader's JSON Schema accepts every value that a writer's allows.

use std::collections::{BTreeMap, BTreeSet};

use super::alternatives::{self, Case};
use super::equality::Equality;
use super::model::{ANY, JsonSchema, NodeId, Subschema, ValueKind};
use super::objects::Patterns;
use super::scalars;
use crate::incompatibility::{
    Comparison, CompatibilityPolicy, Differences, Incompatibility, incompatible, within,
};
use crate::limits::Budget;

/// The groups of keywords that the writer must have unchanged, with the kind of values that they concern.
const UNCHANGEABLE: [(&[&str], Option<ValueKind>); 7] = [
    (&["if", "then", "else"], None),
    (&["$metaRef"], None),
    (
        &["contains", "minContains", "maxContains"],
        Some(ValueKind::Array),
    ),
    (&["propertyNames"], Some(ValueKind::Object)),
    (&["dependencies"], Some(ValueKind::Object)),
    (&["dependentRequired"], Some(ValueKind::Object)),
    (&["dependentSchemas"], Some(ValueKind::Object)),
];
/// The keywords whose meaning depends on all others, so that the whole subschema must be unchanged.
const CONTEXT_DEPENDENT: [&str; 4] = [
    "$dynamicRef",
    "$recursiveRef",
    "unevaluatedItems",
    "unevaluatedProperties",
];
/// The levels of properties that are searched for one that tells two branches apart.
const DISCRIMINATOR_LEVELS: usize = 2;

/// A subschema of the reader, and the subschemas of the writer whose values it must accept.
type Goal = (NodeId, Vec<NodeId>);

/// Compares the roots.
pub fn compare(
    reader: &JsonSchema,
    writer: &JsonSchema,
    policy: CompatibilityPolicy,
    budget: &mut Budget,
) -> Comparison {
    let mut prover = Prover {
        reader,
        writer,
        policy,
        budget,
        depth: 0,
        equality: Equality::new(reader, writer),
        patterns: Patterns::default(),
        results: BTreeMap::new(),
        assumed: Vec::new(),
    };
    prover.accepts(reader.root, vec![writer.root])
}

struct Prover<'a> {
    reader: &'a JsonSchema,
    writer: &'a JsonSchema,
    policy: CompatibilityPolicy,
    budget: &'a mut Budget,
    depth: usize,
    equality: Equality<'a>,
    patterns: Patterns,
    /// A goal counts as met while it is being proved, which ends a recursion.
    results: BTreeMap<Goal, Comparison>,
    /// The goals that count as met, oldest first. When one fails, the later ones may rest on it, and are forgotten.
    assumed: Vec<Goal>,
}

impl Prover<'_> {
    fn accepts(&mut self, reader: NodeId, writers: Vec<NodeId>) -> Comparison {
        if self.reader.nodes[reader].0.is_empty() || self.equals_any(reader, &writers) {
            return Ok(());
        }
        let goal = (reader, writers);
        if let Some(known) = self.results.get(&goal) {
            return known.clone();
        }
        let cases = alternatives::split(self.writer, &goal.1, self.budget)?;
        let earlier = self.assumed.len();
        self.results.insert(goal.clone(), Ok(()));
        self.assumed.push(goal.clone());
        let result = cases.iter().try_for_each(|case| self.accepts_case(reader, case));
        if result.is_err() {
            for forgotten in self.assumed.drain(earlier..) {
                self.results.remove(&forgotten);
            }
            self.results.insert(goal, result.clone());
        }
        result
    }

    fn equals_any(&mut self, reader: NodeId, writers: &[NodeId]) -> bool {
        self.budget.spend(1 + writers.len() / 4).is_ok()
            && writers
                .iter()
                .any(|writer| self.equality.nodes(reader, *writer, self.budget))
    }

    fn accepts_case(&mut self, id: NodeId, case: &Case<'_>) -> Comparison {
        self.budget.descend(self.depth)?;
        if self.equals_any(id, &case.nodes) {
            return Ok(());
        }
        self.depth += 1;
        let result = self.compare_keywords(id, case);
        self.depth -= 1;
        result
    }

    fn compare_keywords(&mut self, id: NodeId, case: &Case<'_>) -> Comparison {
        let reader = &self.reader.nodes[id];
        scalars::compare(reader, case, self.budget)?;
        reader
            .conjuncts()
            .try_for_each(|conjunct| self.accepts_case(conjunct, case))?;
        if let branches @ [_, ..] = reader.list("anyOf") {
            self.find_branch(branches, case)?;
        }
        if let branches @ [_, ..] = reader.list("oneOf") {
            self.one_branch(branches, case)?;
        }
        if reader
            .one("not")
            .is_some_and(|forbidden| !self.rejects(forbidden, case, DISCRIMINATOR_LEVELS))
        {
            return incompatible("the writer may allow a value that the reader's \"not\" forbids");
        }
        self.unchanged_keywords(id, case)?;
        match case.kind {
            ValueKind::Array => self.items(reader, case),
            ValueKind::Object => {
                self.named_properties(reader, case)?;
                self.other_properties(reader, case)
            }
            _ => Ok(()),
        }
    }

    fn unchanged_keywords(&mut self, id: NodeId, case: &Case<'_>) -> Comparison {
        let reader = &self.reader.nodes[id];
        let mut changed = CONTEXT_DEPENDENT
            .into_iter()
            .find(|keyword| reader.0.contains_key(keyword));
        for (group, kind) in UNCHANGEABLE {
            let applies = reader.0.contains_key(group[0]) && kind.is_none_or(|kind| kind == case.kind);
            if applies
                && !case
                    .nodes
                    .iter()
                    .any(|writer| self.equality.keywords(group, id, *writer, self.budget))
            {
                changed = Some(group[0]);
            }
        }
        changed.map_or(Ok(()), |keyword| {
            incompatible(format!(
                "a change that involves {keyword:?} cannot be proved compatible"
            ))
        })
    }

    /// Returns the index of a branch that accepts the case.
    fn find_branch(&mut self, branches: &[NodeId], case: &Case<'_>) -> Result<usize, Incompatibility> {
        if let Some(index) = branches
            .iter()
            .position(|branch| self.equals_any(*branch, &case.nodes))
        {
            return Ok(index);
        }
        let mut closest = Incompatibility::new(format!(
            "no branch of the reader accepts the writer's {}",
            case.kind.name()
        ));
        for (index, branch) in branches.iter().enumerate() {
            if !self.rejects(*branch, case, DISCRIMINATOR_LEVELS) {
                match self.accepts_case(*branch, case) {
                    Ok(()) => return Ok(index),
                    Err(difference) => closest = difference,
                }
            }
        }
        Err(closest)
    }

    fn one_branch(&mut self, branches: &[NodeId], case: &Case<'_>) -> Comparison {
        let chosen = self.find_branch(branches, case)?;
        match (0..branches.len())
            .find(|other| *other != chosen && !self.rejects(branches[*other], case, DISCRIMINATOR_LEVELS))
        {
            Some(other) => incompatible(format!(
                "a value may match both branch {chosen} and branch {other} of the reader's oneOf; tell them apart by a required \
                 property with a const, or use anyOf"
            )),
            None => Ok(()),
        }
    }

    /// Returns true if a subschema of the reader is known to accept no value of the case.
    fn rejects(&mut self, id: NodeId, case: &Case<'_>, levels: usize) -> bool {
        if self.budget.descend(self.depth).is_err() {
            return false;
        }
        let reader = &self.reader.nodes[id];
        let is_unlisted = reader
            .values()
            .zip(case.value)
            .is_some_and(|(values, (text, _))| !values.contains_key(text));
        self.depth += 1;
        let is_rejected = !reader.allows(case.kind)
            || is_unlisted
            || reader
                .conjuncts()
                .any(|conjunct| self.rejects(conjunct, case, levels))
            || [reader.list("anyOf"), reader.list("oneOf")]
                .iter()
                .any(|branches| {
                    !branches.is_empty() && branches.iter().all(|branch| self.rejects(*branch, case, levels))
                })
            || (case.kind == ValueKind::Object
                && levels > 0
                && self.rejects_a_property(reader, case, levels - 1))
            || self.equals_any(id, &case.excluded);
        self.depth -= 1;
        is_rejected
    }

    /// Looks for a property that one side requires, and that has no value which both sides allow.
    fn rejects_a_property(&mut self, reader: &Subschema, case: &Case<'_>, levels: usize) -> bool {
        case.subschemas()
            .flat_map(Subschema::required)
            .chain(reader.required())
            .any(|name| {
                let readers = self
                    .patterns
                    .property(reader, name, self.budget)
                    .unwrap_or_default();
                let writers = self.patterns.written_property(case, name, self.budget);
                alternatives::split(self.writer, &writers, self.budget).is_ok_and(|values| {
                    values
                        .iter()
                        .all(|value| readers.iter().any(|node| self.rejects(*node, value, levels)))
                })
            })
    }

    fn items(&mut self, reader: &Subschema, case: &Case<'_>) -> Comparison {
        let positions = case
            .subschemas()
            .chain([reader])
            .map(|node| node.list("prefixItems").len())
            .max()
            .unwrap_or(0);
        let items_max = case
            .subschemas()
            .filter_map(|writer| writer.number("maxItems")?.as_u64())
            .min();
        for index in (0..=positions).take_while(|index| items_max.is_none_or(|max| (*index as u64) < max)) {
            let result = self.accepts(
                reader.item(index),
                case.subschemas().map(|writer| writer.item(index)).collect(),
            );
            within(
                &if index < positions {
                    index.to_string()
                } else {
                    "items".to_owned()
                },
                result,
            )?;
        }
        Ok(())
    }

    fn named_properties(&mut self, reader: &Subschema, case: &Case<'_>) -> Comparison {
        let is_always_written =
            |name: &&String| case.subschemas().any(|writer| writer.required().contains(*name));
        let mut differences = Differences::new(self.budget);
        let omitted = BTreeSet::from_iter(reader.required().iter().filter(|name| !is_always_written(name)));
        for name in &omitted {
            let reason = "the reader requires this property, and the writer may omit it";
            differences.add(within(name, incompatible(reason)))?;
        }
        let written: BTreeSet<&String> = case
            .subschemas()
            .flat_map(|writer| writer.map("properties").keys())
            .collect();
        let declared: BTreeSet<&String> = reader.map("properties").keys().collect();
        self.budget
            .spend(reader.required().len() + written.len() + declared.len())?;
        for name in declared.union(&written) {
            let is_on_one_side = declared.contains(name) != written.contains(name);
            if omitted.contains(name) || (is_on_one_side && self.policy == CompatibilityPolicy::Lenient) {
                continue;
            }
            let Some(readers) = self.patterns.property(reader, name, self.budget) else {
                return incompatible("a pattern of the reader's patternProperties cannot be evaluated");
            };
            let writers = self.patterns.written_property(case, name, self.budget);
            let mut result = readers
                .iter()
                .try_for_each(|node| self.accepts(*node, writers.clone()));
            if result.is_err()
                && !written.contains(name)
                && writers.iter().all(|node| self.writer.nodes[*node].0.is_empty())
            {
                result = incompatible(
                    "only the reader declares this property, and the writer's object is open, so it may have any value there; \
                     close such objects with \"additionalProperties\": false, or set the compatibility policy LENIENT",
                );
            } else if result.is_err()
                && !declared.contains(name)
                && readers.iter().any(|node| self.reader.nodes[*node].is_false())
            {
                result = incompatible(
                    "only the writer declares this property, and the reader's object is closed by \"additionalProperties\": false; \
                     declare it on both sides, or set the compatibility policy LENIENT",
                );
            }
            differences.add(within(name, result))?;
        }
        differences.finish()
    }

    /// Compares the properties that neither side names. One subschema of the writer that limits them is enough.
    fn other_properties(&mut self, reader: &Subschema, case: &Case<'_>) -> Comparison {
        let unconstrained = Subschema::default();
        let mut result = Ok(());
        for writer in [&unconstrained].into_iter().chain(case.subschemas()) {
            result = self.other_properties_of(reader, writer);
            if result.is_ok() {
                break;
            }
        }
        result
    }

    fn other_properties_of(&mut self, reader: &Subschema, writer: &Subschema) -> Comparison {
        let patterns = reader.map("patternProperties");
        let written_patterns = writer.map("patternProperties");
        let written_rest = writer.one("additionalProperties").unwrap_or(ANY);
        for (pattern, node) in patterns {
            let sources: Vec<NodeId> = match written_patterns.get(pattern) {
                Some(same) => vec![*same],
                None => written_patterns.values().copied().chain([written_rest]).collect(),
            };
            within(
                pattern,
                sources
                    .into_iter()
                    .try_for_each(|source| self.accepts(*node, vec![source])),
            )?;
        }
        let rest = reader.one("additionalProperties").unwrap_or(ANY);
        let unmatched = written_patterns
            .iter()
            .filter(|(pattern, _)| !patterns.contains_key(*pattern));
        let result = unmatched
            .map(|(_, node)| *node)
            .chain([written_rest])
            .try_for_each(|source| self.accepts(rest, vec![source]));
        if result.is_err() && self.reader.nodes[rest].is_false() {
            return incompatible(
                "the writer allows additional properties, and the reader's object is closed",
            );
        }
        within("additionalProperties", result)
    }
}
