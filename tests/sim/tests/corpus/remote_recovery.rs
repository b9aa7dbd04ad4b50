//! Leaders that find their remote logs again after a rollback.

use sim::assertions::assert_reaches;
use sim::pattern::Pattern;
use sim::plan::FaultKind;
use sim::timeline::Condition::*;
use sim::timeline::Fact::*;

/// A leader that had lost its log start offset found segments but no manifest, and waited for ever.
#[test]
fn a_remote_log_without_a_manifest_recovers() {
    assert_reaches(
        "198 --topology 1+1 --features witnesses --script flaky-store@2000+2500,rollback@4000+500",
        Pattern::of(RecoveryStarted).during(SegmentsWithoutManifest),
    );
}

/// The replicas had lost their log start offset, and a follower could not fetch the offsets below their local logs.
#[test]
fn a_follower_catches_up_with_a_tiered_mirror_after_a_rollback() {
    assert_reaches(
        "137 --topology 1+2 --with tiering,mirror --features witnesses \
         --script rollback@8000+500,crash-all@8000+300",
        Pattern::of(RolledBack)
            .then(LogStartLost)
            .during(Mirrored)
            .during(Tiered)
            .then(Replicated),
    );
}

/// The rollback had lost the log start offset, and a segment with only the producer snapshot counted as live.
#[test]
fn a_recovered_producer_snapshot_restores_the_log_start_offset() {
    assert_reaches(
        "368 --topology 1+1 --features witnesses --script clock-jump@4000+100/101,restore@7000+500",
        Pattern::of(RecoveryStarted).during(OnlyProducersInManifest),
    );
}

/// The sweep deleted the segments of a packed manifest that was never committed, and a restore then chose that manifest.
#[test]
fn a_recovery_finds_no_partly_swept_manifest() {
    assert_reaches(
        "198 --topology 1+2 --features compaction,witnesses --script flaky-store@4000+4000,restore@8000+500",
        Pattern::of(FaultKind::Restore)
            .then(RecoveryStarted)
            .during(UncommittedPackedManifest),
    );
}

/// The invariant counted the remote records that an operator had deleted by turning tiering off.
#[test]
fn records_that_were_deleted_with_tiering_do_not_count_as_lost() {
    assert_reaches(
        "283 --topology 1+1 --features witnesses --script alter-tiering@5000+300,rollback@5500+500",
        Pattern::of(TieringTurnedOff)
            .then(RolledBack)
            .then(RecoveryStarted)
            .during(Tiered),
    );
}

/// A rollback lost every pointer of a topic whose tiering had been turned off, so no leader deleted its objects.
#[test]
fn the_objects_of_a_formerly_tiered_topic_are_deleted_after_a_rollback() {
    assert_reaches(
        "4 --topology 1+1 --only rollback,alter-tiering --with tiering --features witnesses,leases",
        Pattern::of(TieringTurnedOff)
            .then(EveryPointerLost)
            .then(Started)
            .then(BecameLeader)
            .unless(Tiered),
    );
}

/// A leader took segments that an empty pointer had dropped for those of a missing manifest, and never copied again.
#[test]
fn dropped_segments_do_not_stop_the_recovery_from_a_rollback() {
    assert_reaches(
        "283 --topology 1+1 --features witnesses \
         --script alter-tiering@4000+100,store-outage@4000+3000,clean-stop@4300+100,rollback@7000+500",
        Pattern::of(RecoveryStarted).during(DroppedSegments),
    );
}

/// After a rollback, a leader with a complete log emptied the remote log, and its followers gave up those records.
#[test]
fn followers_keep_their_log_start_when_a_manifest_is_unreadable_after_a_rollback() {
    assert_reaches(
        "71 --topology 1+2 --features witnesses \
         --script rollback@5000+500,damage-objects@5100+6000,damage-objects@5200+6000,damage-objects@5300+6000",
        Pattern::of(RecoveryStarted)
            .during(Tiered)
            .during(DamagedManifest)
            .unless(PartlyRemote),
    );
}
