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

/// Regression: the repair began before the recovery point was checkpointed. The restart then took the damage for a torn write, and
/// truncated the only copy of the records after it.
#[test]
fn the_only_member_of_the_isr_keeps_its_records_if_it_is_killed_during_a_repair() {
    assert_marks(
        &[
            "3140100179 --faults=23 --safety-ms 5113 --features groups,bit-rot,configs,cramped-disks,directories,reassign,transactions,\
             witnesses,retention,tiering,mirror,file-damage,no-space-at-sync,write-to-mirror,repair-crash",
        ],
        &[CrashDuringRepair],
    );
}

/// Regression: a flipped length made a batch seem to continue past the end of the read, so it was sent unchecked.
#[test]
fn a_batch_whose_length_has_risen_is_not_sent_cut_short() {
    assert_marks(
        &[
            "3150901500 --faults=3 --safety-ms 5728 --features groups,bit-rot,witnesses,consumer-protocol,tiering,streams-groups,late-syncs,\
           librdkafka",
        ],
        &[SegmentRepaired],
    );
}

/// Regression: a power loss emptied the list of a compacted log's segments, so the loss of one of them went unnoticed.
#[test]
fn a_compacted_log_misses_a_segment_after_a_power_loss() {
    assert_marks(
        &[
            "3190900690 --faults=15,20,22 --features groups,bit-rot,failed-syncs,directories,stop-all,reassign,compaction,\
             transactions,witnesses,unverified,leases,crash-all,txn-members,lazy-logs,balancer,fast-fencing,file-damage,\
             cleaner-syncs,cancel-stuck-move",
        ],
        &[GapFilled],
    );
}
