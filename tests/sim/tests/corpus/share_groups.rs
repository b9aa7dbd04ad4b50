//! Seeds with share groups.

use sim::plan::Constraints;

use super::assert_passes_as_given;

/// A worker got a partition before the log said that it was initialised, so the next coordinator reset its state.
#[test]
fn a_new_coordinator_does_not_reset_an_assigned_partition() {
    assert_passes_as_given(20_101_888, &Constraints::default());
}
