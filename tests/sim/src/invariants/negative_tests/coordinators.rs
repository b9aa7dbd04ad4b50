//! Synthetic histories of group and transaction coordinators that the invariants must reject.

use std::time::Duration;

use super::*;

#[test]
fn a_request_without_a_response_is_rejected() {
    let overdue = |ms| Observation::RequestOverdue {
        by: incarnation(1),
        partition: PARTITION,
        overdue_by: Duration::from_millis(ms),
    };
    assert_eq!(
        rejected_by(&[overdue(1_000), overdue(1_001)]),
        ["every request gets a response"]
    );
}
