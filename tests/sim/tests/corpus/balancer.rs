//! Seeds with a balancer that acts.

use sim::corpus;
use sim::coverage::Coverage;
use sim::plan::FaultKind::{Crash, NearlyFullDisk, Reassign, RollingRestart, TransferLeadership};
use sim::plan::{Constraints, Extension};

use super::{assert_passes_as_given, assert_reached};

#[test]
fn the_balancer_works_beside_kills_rolls_failovers_and_reassignments() {
    let limits = Constraints {
        balancer: true,
        only: Some(vec![
            Crash,
            RollingRestart,
            TransferLeadership,
            Reassign,
            NearlyFullDisk,
        ]),
        without: vec![Extension::Groups],
        ..Constraints::default()
    };
    let mut coverage = Coverage::default();
    (15..21).for_each(|seed| coverage.merge(&assert_passes_as_given(seed, &limits).coverage));
    assert_reached(&coverage, corpus::BALANCER_MARKS);
}
