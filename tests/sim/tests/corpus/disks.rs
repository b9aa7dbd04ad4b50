//! Full disks, failed syncs and power losses.

use sim::assertions::{assert_marks, assert_reaches};
use sim::corpus;
use sim::pattern::{Pattern, logged};
use sim::timeline::Condition::*;
use sim::timeline::Fact::*;

/// Regression: a partitioned broker saw a topic's deletion and recreation in one image, and the old topic's lane
/// deleted the new log.
#[test]
fn recreated_topic_keeps_its_log() {
    assert_reaches(
        "715 --topology 1+4 --features compaction,witnesses \
         --script cut-controllers@3000+2000/101,delete-topic@3100+300",
        Pattern::of(TopicReplacedAtOnce).then(Opened).without(Started),
    );
}

/// Regression: a follower truncated its log and appended new batches, and lost power before syncing either. The
/// truncated records came back below a high watermark meant for the new ones.
#[test]
fn truncated_records_do_not_return_after_a_power_loss() {
    assert_reaches(
        "541 --topology 1+3 --features witnesses --script isolate@3000+3000/101,power-loss@7300+500/101",
        Pattern::of(Truncated)
            .unless(SyncsEveryBatch)
            .then(Replicated)
            .within_ms(500)
            .then(PowerLost)
            .without(LogSynced)
            .within_ms(1500),
    );
}

/// Regression: a follower truncated its log on a full disk, the marker write failed, and the replica was not updated.
/// The next batch crashed the process, because an append never shortens a log.
#[test]
fn truncation_on_a_full_disk_updates_the_replica() {
    assert_reaches(
        "454 --topology 1+3 --features witnesses \
         --script isolate@3000+3000/101,full-disk@5500+2500/101,clean-stop@10000+1000/102",
        Pattern::of(Truncated)
            .during(DiskWithoutSpace)
            .then(Replicated)
            .unless(DiskWithoutSpace)
            .without(Started),
    );
}

/// Regression: a follower truncated its log on a full disk but kept its producer state. As leader it took a retried
/// batch for a duplicate, and would have acknowledged records that were in no log.
#[test]
fn truncation_on_a_full_disk_also_resets_producer_state() {
    assert_reaches(
        "454 --topology 1+3 --features witnesses \
         --script isolate@3000+3000/101,full-disk@5500+2500/101,clean-stop@10000+1000/102",
        Pattern::of(Truncated)
            .during(DiskWithoutSpace)
            .then(BecameLeader)
            .without(Started)
            .then(Appended)
            .without(Started),
    );
}

/// A broker shut down cleanly while a sync job was still queued. That job held the rewritten `partition.metadata`, so a power
/// loss emptied the file, and the next start treated the log as a stray.
#[test]
fn a_clean_shutdown_with_a_queued_sync_job_survives_a_power_loss() {
    assert_reaches(
        "20207141 --topology 1+1 --features directories,witnesses,late-syncs \
         --script slow-disk@2500+3000,failed-sync@4000+4000",
        Pattern::of(ClosedWithQueuedSync)
            .then(Stopped)
            .without(Started)
            .then(PowerLost)
            .without(Started),
    );
}

/// A full disk had no room for the new segment of a log that restarted at its leader's log start offset.
#[test]
fn a_full_truncation_on_a_full_disk_keeps_the_log_directory_online() {
    assert_reaches(
        "12 --topology 1+3 --features witnesses \
         --script isolate@3000+4000/101,delete-records@6000+100,delete-records@6300+100,\
         cramped-disk@6800+6000/101",
        Pattern::of(RestartedAtLogStart).during(DiskWithoutInodes),
    );
}

/// A full disk kept a deleted topic's log in place. The broker's later graceful shutdown then counted as unclean, and it left the ELR.
#[test]
fn a_deletion_that_failed_on_a_full_disk_is_retried() {
    assert_reaches(
        "71 --topology 1+1 --features witnesses --script cramped-disk@3000+1500,delete-topic@3300+3000",
        Pattern::of(logged("cannot delete a log"))
            .then(logged("log deleted"))
            .without(Started),
    );
}

/// Retention could not rename segments on a full disk. They came back after a restart, and the leader kept reporting its
/// old log start offset, so a follower never caught up.
#[test]
fn retention_completes_on_a_full_disk() {
    assert_reaches(
        "189 --topology 1+2 --only delete-records --features witnesses --script cramped-disk@5000+4000/101",
        Pattern::of(logged("deleting old segments")).during(DiskWithoutInodes),
    );
}

/// A log whose deletion had failed was opened again as cleanly closed, and its records were never synced.
#[test]
fn a_log_that_is_opened_again_is_recovered() {
    assert_reaches(
        "269 --topology 1+4 --features witnesses \
         --script clean-stop@2500+100/101,cramped-disk@6500+6000/101,reassign@6600+500,reassign@7200+500,\
         reassign@7800+500",
        Pattern::of(logged("cannot delete a log"))
            .then(Opened)
            .without(Started)
            .without(logged("log deleted")),
    );
}

/// A leader lost its log start offset, and had no epochs for the records that came back.
#[test]
fn a_leader_knows_the_epochs_of_all_its_records() {
    assert_reaches(
        "205 --topology 1+1 --features witnesses \
         --script delete-records@4000+100,full-disk@3950+300,power-loss@4100+500",
        Pattern::of(LogStartLost).then(BecameLeader).without(Started),
    );
}

/// Each background sync of a log postponed the retry of its failed sync.
#[test]
fn a_failed_sync_is_retried_while_the_cleaner_asks_for_more() {
    assert_reaches(
        "92 --topology 1+1 --features compaction,witnesses \
         --script no-space-at-sync@3000+100,no-space-at-sync@7000+1000",
        Pattern::of(LogSyncFailed)
            .during(Compacted)
            .then(CleanerChecked)
            .within_ms(400)
            .without(Started),
    );
}

/// A follower missed a high watermark after a failed sync, and its fetch session never repeated it.
#[test]
fn a_follower_gets_the_high_watermark_again_after_a_failed_sync() {
    assert_reaches(
        "267 --topology 1+3 --features witnesses \
         --script no-space-at-sync@3000+1000/101,no-space-at-sync@4500+1000/102",
        Pattern::of(LogSyncFailed)
            .unless(Leader)
            .then(HighWatermarkFetched)
            .within_ms(400)
            .then(logged("a follower write failed"))
            .within_ms(0),
    );
}

/// With `flush.messages=1`, a leader committed a batch whose sync had failed, and a power loss then removed it.
#[test]
fn a_batch_is_not_committed_when_its_sync_takes_the_replica_offline() {
    assert_reaches(
        "308 --topology 1+1 --features witnesses --script failed-sync@3000+5000",
        Pattern::of(Appended)
            .during(SyncsEveryBatch)
            .then(LogSyncFailed)
            .during(Leader)
            .during(OfflineDirectory)
            .within_ms(20)
            .then(PowerLost),
    );
}

/// A Produce request that waited for its sync got no response when its topic was deleted.
#[test]
fn an_append_that_waits_for_its_sync_fails_when_its_partition_is_removed() {
    assert_reaches(
        "2912 --topology 1+1 --features compaction,witnesses \
         --script slow-disk@2500+1500,delete-topic@3200+500",
        Pattern::of(RemovedBeforeSync).during(SyncsEveryBatch),
    );
}

/// A sync reported an old failure after the log was rewritten, and the next failure then looked like a full backing store.
#[test]
fn two_syncs_without_space_that_are_far_apart_do_not_fail_the_disk() {
    assert_reaches(
        "299 --topology 1+1 --features witnesses --script no-space-at-sync@3000+100,no-space-at-sync@7000+2000",
        Pattern::of(LogSyncFailed)
            .unless(DiskWithoutSpace)
            .then(LogSyncFailed)
            .unless(DiskWithoutSpace)
            .after_ms(2000)
            .without(Started),
    );
}

#[test]
fn a_replica_with_a_damaged_file_copies_what_it_lacks() {
    let runs = "20 --seeds 8 --only damage-file --topology 1+3 --features directories,witnesses,leases";
    assert_marks(&[runs], corpus::FILE_DAMAGE_MARKS);
}

/// The damaged log was elected for its uncommitted end, and its whole gap was listed as lost.
#[test]
fn an_intact_log_that_ends_within_the_gap_of_a_longer_one_leads() {
    assert_reaches(
        "26 --topology 1+3 --features none --script damage-file@3400+300/103,crash@1400+100/101,crash@1400+100/102,\
         crash@3300+1000/101,crash@3300+1000/102,crash@3450+300/103",
        Pattern::of(logged("a segment is missing or damaged"))
            .then(ElectedByItsLog)
            .during(AnotherLogShorter),
    );
}
