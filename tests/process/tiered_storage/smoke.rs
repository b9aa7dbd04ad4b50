//! Smoke tests of tiered storage.

use super::fixture::{self, value_lines};
use crate::shared_clusters::{REPLICATED, wait_for_values};

#[test]
fn a_tiered_topic_is_read_across_both_tiers() {
    let nodes = REPLICATED.get();
    fixture::create(&nodes, "tiered", 1, &[1]);
    fixture::write_remote(&nodes, ("tiered", 0), 0..100);
    fixture::set_topic_key(&nodes, "tiered", "local.retention.ms", "-2");
    fixture::write(&nodes, ("tiered", 0), 100..120);

    wait_for_values(&nodes, "tiered", &value_lines(0..120));
}
