//! The recovery from a metadata rollback.

use sim::assertions::assert_reaches;
use sim::pattern::{Pattern, logged};
use sim::timeline::Condition::*;
use sim::timeline::Fact::*;

/// After a metadata rollback, the only complete replica could not be read and was reported as missing, so a short log was elected.
#[test]
fn an_unreadable_log_keeps_the_election_after_a_rollback_waiting() {
    assert_reaches(
        "20124479 --features base,tiering,diskless,streams-groups",
        Pattern::of(IncompleteLogsReported)
            .then(Registered)
            .without(Started)
            .then(Started)
            .then(ElectedByItsLog),
    );
}

/// A full disk kept the log of a deleted topic, and the recovery from a metadata rollback adopted it.
#[test]
fn a_deleted_topic_is_not_adopted_from_a_leftover_log() {
    assert_reaches(
        "71 --topology 1+1 --features witnesses \
         --script cramped-disk@3000+4000,delete-topic@3300+300,rollback@4500+500",
        Pattern::of(LeftoverLogReported).then(RollbackAccepted),
    );
}

/// The minimum ISR was raised while an election was deferred, so two short logs seemed to be enough to elect one.
#[test]
fn a_minimum_isr_raised_after_a_rollback_elects_no_short_log() {
    assert_reaches(
        "1451 --topology 1+3 --features witnesses \
         --script rollback@4000+500,crash@4000+4000/101,alter-configs@5500+100,alter-configs@6000+100,\
         alter-configs@6500+100",
        Pattern::of(MinIsrRaised).during(DeferredElection),
    );
}

/// The restored metadata had registrations of an older release, which blocked the acceptance after the recovery had
/// already finalised the feature level.
#[test]
fn stale_registrations_do_not_block_the_acceptance_of_a_rollback() {
    assert_reaches(
        "2145 --topology 1+2 --only upgrade --features witnesses --script rollback@3000+300,rollback@7000+2000",
        Pattern::of(OlderReleaseRestored)
            .then(EpochsRaised)
            .then(EpochsRaised)
            .without(RolledBack)
            .then(RollbackAccepted),
    );
}

/// The only broker had lost its metadata and could not read one disk. The rollback was accepted without that disk's partitions.
#[test]
fn a_rollback_is_not_accepted_while_a_disk_may_hide_topics() {
    assert_reaches(
        "401 --topology 1+1 --features directories,witnesses \
         --script rollback@4000+1500,crash@4000+300/101,broken-disk@5490+1000",
        Pattern::of(AcceptancePostponed)
            .during(OfflineDirectory)
            .then(RollbackAccepted),
    );
}

/// Regression: a broker whose disk had just failed reported no logs, and the rollback was accepted without its topics.
#[test]
fn a_rollback_is_not_accepted_while_topic_ids_are_unreadable() {
    assert_reaches(
        "401 --topology 1+1 --features directories,witnesses \
         --script rollback@4000+1500,crash@4000+300/101,broken-disk@5490+1000",
        Pattern::of(AcceptancePostponed)
            .during(DiskUnresponsive)
            .unless(OfflineDirectory)
            .then(RollbackAccepted),
    );
}

/// Power losses removed every log of the empty last partition of `__consumer_offsets`. The topic was adopted with one partition
/// fewer, so groups mapped to partitions that lacked their offsets.
#[test]
fn an_internal_topic_keeps_its_partition_count_after_a_rollback() {
    assert_reaches(
        "4585 --topology 1+1 --features groups,witnesses --script rollback@2500+1500,power-loss@2500+300",
        Pattern::of(PowerLost)
            .then(Adopted)
            .during(LastOffsetsPartition)
            .then(Opened)
            .during(NeverWritten),
    );
}

/// The adoption dropped the replicas that were down during a lost reassignment, although only they had all records.
#[test]
fn a_lost_reassignment_drops_no_replica_that_has_a_log() {
    assert_reaches(
        "22 --topology 1+4 --features witnesses \
         --script crash@2000+5000/101,crash@2500+100/102,crash@3000+100/103,reassign@5000+3000,\
         rollback@5100+2500,crash-all@5110+300/102",
        Pattern::of(LostReassignmentMissed).then(RollbackAccepted),
    );
}

/// A broker that had missed the response to its registration rejoined with the metadata of the lost history.
///
/// This run loses no response. `a_registering_broker_that_has_metadata_restarts_to_rejoin` tests that directly.
#[test]
fn a_broker_that_has_metadata_restarts_before_it_rejoins() {
    assert_reaches(
        "71 --topology 1+1 --features witnesses --script rollback@3500+500",
        Pattern::of(RejoinRequiredWithMetadata)
            .then(Stopped)
            .without(Registered)
            .then(Started)
            .then(Registered),
    );
}

/// The rollback had lost the record of an unclean election, so a follower truncated committed records without a copy.
#[test]
fn records_from_before_a_rollback_are_copied_before_a_truncation() {
    assert_reaches(
        "4 --topology 1+2 --features witnesses --script lose-in-sync@2500+100,rollback@8000+1500",
        Pattern::of(UncleanElectionLost).then(logged("kept a copy of the records to truncate")),
    );
}

/// A simulated broker that waited for the acceptance of a rollback dropped the high watermarks of its unopened logs.
#[test]
fn a_broker_keeps_the_checkpoints_of_logs_that_it_has_not_opened() {
    assert_reaches(
        "71 --topology 1+2 --features witnesses \
         --script rollback@4000+4000,crash@4000+300/101,clean-stop@4900+100/101",
        Pattern::of(Started)
            .during(UnacceptedRollback)
            .then(CheckpointCollected)
            .without(Opened)
            .then(Started)
            .without(Opened)
            .then(Opened)
            .unless(NeverWritten),
    );
}

/// The operator waited for ever for a repair of the topic ID, and then restarted its broker before each registration.
#[test]
fn a_broker_with_a_damaged_topic_id_rejoins_after_a_rollback() {
    assert_reaches(
        "20430059 --features base,tiering,crash-all,acks-one,deletions,lazy-logs,fast-fencing,librdkafka,\
         file-damage,lossy-recovery",
        Pattern::of(AcceptancePostponed)
            .then(RollbackAccepted)
            .then(IncompleteLogsReported),
    );
}

/// The clock had gone back, and the recovery lost the first mirror's step in the producer IDs, which no broker had yet reported.
#[test]
fn producer_ids_rise_after_a_rollback_with_a_mirror_and_a_wrong_clock() {
    assert_reaches(
        "600091 --faults=0,6,16,23,24,26,27 --safety-ms 9999 --features bit-rot,directories,stop-all,moves,mirror,\
         crash-all,deletions,file-damage,write-to-mirror,cancel-stuck-move,lossy-recovery",
        Pattern::of(RolledBack).then(RollbackAccepted),
    );
}

/// The image lacked a mirror's topic, so the check of retention took a gap of the source for deleted records.
#[test]
fn the_log_start_of_a_mirror_may_skip_a_gap_after_a_rollback() {
    assert_reaches(
        "801566 --faults=11 --safety-ms 5832 --features bit-rot,reassign,witnesses,rollback,tiering,mirror",
        Pattern::of(GapCopied)
            .during(UnacceptedRollback)
            .then(logged("deleting old segments"))
            .during(UnacceptedRollback),
    );
}

/// No broker had the log of a diskless partition that was newer than the metadata, and the check took its objects for orphans.
#[test]
fn the_objects_of_a_partition_that_a_rollback_has_lost_may_stay() {
    assert_reaches(
        "901971 --features groups,bit-rot,configs,failed-syncs,cramped-disks,directories,compaction,witnesses,rollback,\
         retention,share-groups,tiering,diskless,mirror,crash-all,long-outages,lazy-logs,late-syncs,fast-fencing,librdkafka,\
         cleaner-syncs,write-to-mirror,power-loss-all,cancel-stuck-move,lossy-recovery",
        Pattern::of(RolledBack).then(RollbackAccepted),
    );
}

/// Regression: a leader committed the records of an earlier epoch, wrote none of its own, and was killed before it checkpointed its
/// high watermark. The uncommitted records of the leader before it then won the election after a rollback.
#[test]
fn a_replaced_leader_does_not_win_against_a_successor_that_was_killed() {
    assert_reaches(
        "3190901150 --faults=0,8,13 --features configs,cramped-disks,directories,witnesses,retention,moves,leases,acks-one,\
         balancer,fast-fencing,librdkafka,cancel-stuck-move,lossy-recovery",
        Pattern::of(AppendedAfterEpochEnd)
            .then(RollbackAccepted)
            .then(Truncated),
    );
}

/// Regression: a diskless topic was deleted between two rollbacks, and adopted again from a broker that had missed the first.
#[test]
fn a_second_rollback_does_not_bring_back_a_deleted_topic() {
    assert_reaches(
        "3200901100 --features bit-rot,cramped-disks,directories,reassign,witnesses,rollback,leases,tiering,diskless,acks-one,\
         deletions,balancer,fast-fencing,librdkafka,file-damage,no-space-at-sync,repair-crash",
        Pattern::of(RollbackAccepted)
            .then(RolledBack)
            .then(RollbackAccepted),
    );
}
