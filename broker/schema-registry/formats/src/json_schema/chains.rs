//! Bounds the number of subschemas through which a validator descends before it moves on to a property or an item.

use super::model::{JsonSchema, NodeId, Subschema};

/// Returns an upper bound of the longest chain of subschemas that apply to one value, or `None` if it depends on a dynamic
/// reference.
pub fn longest_chain(schema: &JsonSchema) -> Option<usize> {
    let nodes = &schema.nodes;
    let is_dynamic = |node: &Subschema| {
        node.value("$dynamicRef")
            .or(node.value("$recursiveRef"))
            .is_some()
    };
    if nodes.iter().any(is_dynamic) {
        return None;
    }
    let mut predecessors = vec![0_usize; nodes.len()];
    for next in nodes.iter().flat_map(applied_in_place) {
        predecessors[next] += 1;
    }
    // Kahn's algorithm, which removes one link of every chain in each round.
    let mut starts = Vec::from_iter((0..nodes.len()).filter(|node| predecessors[*node] == 0));
    let mut rounds = 0;
    let mut remaining = nodes.len();
    while !starts.is_empty() {
        rounds += 1;
        remaining -= starts.len();
        for start in std::mem::take(&mut starts) {
            for next in applied_in_place(&nodes[start]) {
                predecessors[next] -= 1;
                if predecessors[next] == 0 {
                    starts.push(next);
                }
            }
        }
    }
    // The remaining subschemas are in or behind a cycle. A validator stops at the first one that repeats.
    Some(rounds + remaining)
}

/// Returns the subschemas that apply to the same value as this one.
fn applied_in_place(node: &Subschema) -> Vec<NodeId> {
    let mut applied = Vec::new();
    for keyword in ["$ref", "not", "if", "then", "else"] {
        applied.extend(node.one(keyword));
    }
    for keyword in ["allOf", "anyOf", "oneOf"] {
        applied.extend(node.list(keyword));
    }
    for keyword in ["dependencies", "dependentSchemas"] {
        applied.extend(node.map(keyword).values());
    }
    applied
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::json_schema::parse;
    use crate::limits::Budget;

    #[test]
    fn a_chain_ends_at_a_property_an_item_or_a_repetition() {
        for (text, expected) in [
            (r#"{"type":"string"}"#, Some(1)),
            (
                r##"{"properties":{"a":{"$ref":"#"}},"items":{"$ref":"#"}}"##,
                Some(2),
            ),
            (
                r#"{"anyOf":[{},{"not":{"dependencies":{"a":{"if":{}}}}}]}"#,
                Some(5),
            ),
            (r##"{"allOf":[{"not":{"$ref":"#"}}]}"##, Some(4)),
            (r##"{"items":{"$dynamicRef":"#a"}}"##, None),
        ] {
            let schema = parse(text, &[], &mut Budget::default()).unwrap();
            assert_eq!(longest_chain(&schema), expected, "{text}");
        }
    }
}
