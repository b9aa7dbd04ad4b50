//! Seeds in which the cluster recovers from crashes of all brokers, or from a rollback.

use sim::coverage::{Coverage, Mark};
use sim::plan::{Constraints, Extension, FaultKind, Topology};

use super::{assert_passes_as_given, assert_passes_with_all_faults};

#[test]
fn acknowledged_records_survive_a_power_loss_while_all_brokers_crash() {
    let limits = Constraints {
        only: Some(vec![FaultKind::CrashAll]),
        topology: Some(Topology::new(1, 3)),
        without: vec![Extension::Groups],
        ..Constraints::default()
    };
    let mut coverage = Coverage::default();
    for seed in 1..9 {
        coverage.merge(&assert_passes_as_given(seed, &limits).coverage);
    }
    assert!(0 < coverage.count(Mark::ElectedAfterCrashes));
}

/// A leader that had lost its log start offset found segments but no manifest, and waited for ever.
#[test]
fn a_remote_log_without_a_manifest_recovers() {
    assert_passes_with_all_faults(20_105_072);
    assert_passes_with_all_faults(20_110_993);
    let limits = Constraints {
        tiered: true,
        mirror: true,
        without: vec![Extension::Groups],
        ..Constraints::default()
    };
    assert_passes_as_given(6, &limits);
}

/// A broker that had missed the response to its registration rejoined with the metadata of the lost history.
#[test]
fn a_broker_that_has_metadata_restarts_before_it_rejoins() {
    assert_passes_with_all_faults(20_108_530);
}

/// The election of the last known leader counted as unclean, so that a shorter log later won against an emptied one.
#[test]
fn an_emptied_log_wins_after_all_brokers_have_crashed() {
    assert_passes_with_all_faults(20_108_664);
}

/// The replicas had lost their log start offset, and a follower could not fetch the offsets below their local logs.
#[test]
fn a_follower_catches_up_with_a_tiered_mirror_after_a_rollback() {
    assert_passes_with_all_faults(20_109_637);
}

/// Two leaders had copied the same records into segments with different bounds, and the rebuilt log had them twice.
#[test]
fn a_rebuilt_log_has_no_overlapping_segments() {
    assert_passes_with_all_faults(20_120_523);
}

/// The rollback had lost the log start offset, and a segment with only the producer snapshot counted as live.
#[test]
fn a_recovered_producer_snapshot_restores_the_log_start_offset() {
    assert_passes_with_all_faults(20_120_932);
    assert_passes_with_all_faults(20_120_993);
}

/// A late append created the WAL cursor of an ended leader epoch again, and its byte counts underflowed.
#[test]
fn an_append_after_the_end_of_a_leader_epoch_does_not_panic() {
    assert_passes_with_all_faults(20_123_837);
}

/// The oracle did not know the records of a batch that was damaged on disk before its commit, and then expired.
#[test]
fn an_expired_batch_with_bit_rot_does_not_count_as_lost() {
    assert_passes_with_all_faults(20_124_093);
}

/// The recovery chose an uncommitted manifest whose pack was below the pack floor, and the controller rejected it for ever.
#[test]
fn a_recovery_ignores_a_manifest_below_the_pack_floor() {
    assert_passes_with_all_faults(20_124_479);
}

/// The rollback had lost the record of an unclean election, so a follower truncated committed records without a copy.
#[test]
fn records_from_before_a_rollback_are_copied_before_a_truncation() {
    assert_passes_with_all_faults(20_125_494);
}

/// A simulated group leader kept an empty assignment that its earlier SyncGroup request had stored.
#[test]
fn a_group_leader_rejoins_if_an_outdated_assignment_has_won() {
    assert_passes_with_all_faults(20_125_434);
}

/// In a run without a consumer group, the coordinator got the default commit timeout and the invariant a shorter one.
#[test]
fn a_streams_heartbeat_fails_at_the_commit_timeout() {
    assert_passes_with_all_faults(20_125_325);
}

/// The invariant preferred a shorter log to one that retention had emptied, because only the former has a leader epoch.
#[test]
fn an_emptied_log_may_win_against_a_shorter_one() {
    assert_passes_with_all_faults(20_130_014);
}

/// No simulated operator asked for the election that a partition needs after it loses its only in-sync disk.
#[test]
fn a_partition_that_lost_its_only_in_sync_disk_gets_an_unclean_election() {
    assert_passes_with_all_faults(20_132_069);
}

/// The oracle missed the expired records that a reader had passed in the gap of a rebuilt manifest.
#[test]
fn expired_records_in_an_accepted_gap_do_not_count_as_lost() {
    assert_passes_with_all_faults(20_131_899);
}

/// A log that retention had emptied lost its leader epoch in a restart, and then an election to uncommitted records.
#[test]
fn an_emptied_log_keeps_its_epoch_through_a_restart() {
    assert_passes_with_all_faults(20_134_129);
}

/// The sweep deleted the segments of a packed manifest that was never committed, and a restore then chose that manifest.
#[test]
fn a_recovery_finds_no_partly_swept_manifest() {
    assert_passes_with_all_faults(20_137_193);
}

/// The invariant counted the remote records that an operator had deleted by turning tiering off.
#[test]
fn records_that_were_deleted_with_tiering_do_not_count_as_lost() {
    assert_passes_with_all_faults(20_135_918);
    assert_passes_with_all_faults(20_140_495);
}

/// A producer with outdated metadata reached a deposed leader, which lacked its last batches.
#[test]
fn a_deposed_leader_may_report_a_sequence_gap() {
    assert_passes_with_all_faults(20_136_541);
}

/// A follower with a full disk rolled a segment after a gap, and later wrote the records of that gap into it.
#[test]
fn a_segment_has_no_batch_below_its_base_offset() {
    assert_passes_with_all_faults(20_140_521);
}

/// A rollback lost a log start offset that had moved past unflushed records, so a rebuild left them out.
#[test]
fn a_consumer_may_pass_expired_records_in_an_accepted_gap() {
    assert_passes_with_all_faults(20_150_886);
    assert_passes_with_all_faults(20_157_161);
}

/// After a load, the simulated coordinator joined more writes than the log accepts in one batch.
#[test]
fn joined_coordinator_writes_fit_into_a_segment() {
    assert_passes_with_all_faults(20_155_037);
}

/// A simulated broker that waited for the acceptance of a rollback dropped the high watermarks of its unopened logs.
#[test]
fn a_broker_keeps_the_checkpoints_of_logs_that_it_has_not_opened() {
    assert_passes_with_all_faults(20_158_835);
}

/// A follower obeyed a leader that was deposed at once, and truncated records that its successor had committed.
#[test]
fn a_follower_of_a_deposed_leader_may_truncate_what_the_successor_has() {
    assert_passes_with_all_faults(20_159_706);
}
