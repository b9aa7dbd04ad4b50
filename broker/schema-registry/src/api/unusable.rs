//! Names what this registry cannot use in the topic of another.

use crate::state::Registry;

/// Returns one sentence for each problem.
pub fn unusable(registry: &Registry) -> Vec<String> {
    let mut damaged = Vec::from_iter(registry.damage());
    damaged.sort_by_key(|damage| damage.offset);
    damaged
        .iter()
        .map(|damage| {
            format!(
                "the record at offset {} of _schemas cannot be used: {}",
                damage.offset, damage.reason
            )
        })
        .collect()
}
