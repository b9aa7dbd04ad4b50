//! Finds the subschemas that apply to a property of an object.

use std::collections::BTreeMap;

use regex::{Regex, RegexBuilder};

use super::alternatives::Case;
use super::model::{NodeId, Subschema};
use crate::limits::Budget;

const REGEX_BYTES_MAX: usize = 1 << 20;
/// Compiling a pattern of that size takes about as long as this many comparisons.
const STEPS_PER_REGEX: usize = 20_000;

/// The compiled patterns of `patternProperties`. One with look-around or back-references is `None`.
#[derive(Default)]
pub struct Patterns(BTreeMap<String, Option<Regex>>);

impl Patterns {
    /// Returns the subschemas for a property, or `None` if a pattern cannot be evaluated.
    pub fn property(&mut self, object: &Subschema, name: &str, budget: &mut Budget) -> Option<Vec<NodeId>> {
        let mut nodes = Vec::from_iter(object.map("properties").get(name).copied());
        for (pattern, node) in object.map("patternProperties") {
            budget.spend(1 + name.len() / 8).ok()?;
            if !self.0.contains_key(pattern) {
                budget.spend(STEPS_PER_REGEX).ok()?;
                self.0.insert(
                    pattern.clone(),
                    RegexBuilder::new(pattern)
                        .size_limit(REGEX_BYTES_MAX)
                        .build()
                        .ok(),
                );
            }
            if self.0[pattern].as_ref()?.is_match(name) {
                nodes.push(*node);
            }
        }
        if nodes.is_empty() {
            nodes.extend(object.one("additionalProperties"));
        }
        Some(nodes)
    }

    /// Returns subschemas that a property of the case's objects is known to match.
    pub fn written_property(&mut self, case: &Case<'_>, name: &str, budget: &mut Budget) -> Vec<NodeId> {
        let of_object = |object: &Subschema| {
            let declared = || Vec::from_iter(object.map("properties").get(name).copied());
            self.property(object, name, budget).unwrap_or_else(declared)
        };
        case.subschemas().flat_map(of_object).collect()
    }
}
