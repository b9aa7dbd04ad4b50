//! Seeds with a streams group.

use sim::corpus;
use sim::coverage::Coverage;
use sim::plan::{Constraints, FaultKind};

use super::{assert_passes_as_given, assert_reached};

#[test]
fn streams_groups_warm_up_and_move_tasks_with_one_active_owner_each() {
    let limits = Constraints {
        only: Some(vec![FaultKind::ThreadCrash, FaultKind::Crash, FaultKind::Isolate]),
        ..Constraints::default()
    };
    let mut coverage = Coverage::default();
    (19..25).for_each(|seed| coverage.merge(&assert_passes_as_given(seed, &limits).coverage));
    assert_reached(&coverage, corpus::STREAMS_GROUP_MARKS);
}

/// The members time out and the group expires, while one of them still runs.
#[test]
fn a_member_of_an_expired_group_joins_again() {
    assert_passes_as_given(20_111_782, &Constraints::default());
}
