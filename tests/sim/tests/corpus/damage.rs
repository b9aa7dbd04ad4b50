//! Damaged segments and their repair.

use sim::assertions::assert_marks;
use sim::coverage::Mark::*;

#[test]
fn a_consumer_gets_an_error_at_a_damaged_batch_until_it_is_repaired() {
    assert_marks(
        &[
            "9 --topology 1+3 --features none --script bit-rot@3000+0/101,bit-rot@4000+0/101,bit-rot@5000+0/101",
        ],
        &[DamagedReadFailed, SegmentRepaired],
    );
}

#[test]
fn replicas_that_are_damaged_at_different_offsets_repair_each_other() {
    assert_marks(
        &["1 --topology 1+3 --features none --script rot-replicas@5000+0"],
        &[ReplicasDamaged, HeaderDamaged, SegmentRepaired],
    );
}

#[test]
fn a_broker_that_crashes_during_a_repair_is_whole_after_its_restart() {
    assert_marks(
        &["1 --topology 1+3 --features none --script repair-crash@5000+4000/101"],
        &[CrashDuringRepair],
    );
}
