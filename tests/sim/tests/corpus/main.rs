//! Seeds that every build must pass: a fixed corpus that reaches every required mark, regressions, and a determinism
//! check. `cargo sim` generates new seeds.
#![allow(
    clippy::print_stdout,
    reason = "a failing seed is printed with its replay command"
)]

mod balancer;
mod diskless;
mod mirrors;
mod recovery;
mod share_groups;
mod shipped_broker;
mod streams_groups;
mod tiering;

use std::time::Duration;

use sim::corpus;
use sim::coverage::{Coverage, Mark};
use sim::plan::{Constraints, Extension, FaultKind, Topology};
use sim::run::{replay_command, run};

/// Disables all extensions, so that a regression seed behaves as it did when it was found.
fn original_limits() -> Constraints {
    Constraints {
        without: Extension::ALL.to_vec(),
        ..Constraints::default()
    }
}

/// Returns all extensions except the one that a regression seed needs.
fn all_extras_except(kept: Extension) -> Vec<Extension> {
    Extension::ALL
        .iter()
        .copied()
        .filter(|extra| *extra != kept)
        .collect()
}

/// Parses the value of `--without`.
fn extensions(names: &str) -> Vec<Extension> {
    names
        .split(',')
        .map(|name| Extension::from_name(name).unwrap())
        .collect()
}

/// Returns the constraints of a shrunk run, from the `--faults`, `--safety-ms` and `--without` of its replay command.
fn shrunk(faults: &[usize], safety_ms: Option<u64>, without: Vec<Extension>) -> Constraints {
    Constraints {
        faults: Some(faults.to_vec()),
        safety_max: safety_ms.map(Duration::from_millis),
        without,
        ..Constraints::default()
    }
}

/// Runs a seed without restart leases and the consumer protocol, which would change the order of events that it is kept
/// for.
fn assert_passes(seed: u64, limits: &Constraints) -> sim::run::RunOutcome {
    let mut limits = limits.clone();
    limits.without.push(Extension::Leases);
    assert_passes_with_leases(seed, &limits)
}

fn assert_passes_with_leases(seed: u64, limits: &Constraints) -> sim::run::RunOutcome {
    let mut limits = limits.clone();
    limits
        .without
        .extend([Extension::ConsumerProtocol, Extension::ShareGroups]);
    assert_passes_as_given(seed, &limits)
}

fn assert_passes_as_given(seed: u64, limits: &Constraints) -> sim::run::RunOutcome {
    // A seed that is kept for another reason must not become tiered by chance.
    let limits = &mut limits.clone();
    limits
        .without
        .extend((!limits.tiered && !limits.diskless).then_some(Extension::Tiering));
    let outcome = run(seed, limits);
    if let Some(violation) = &outcome.violation {
        outcome.trace.iter().for_each(|line| println!("{line}"));
        println!("{}\nreplay: {}", outcome.plan, replay_command(seed, limits));
        panic!("seed {seed}: {}: {}", violation.property, violation.details);
    }
    outcome
}

/// Runs a seed exactly as `cargo sim` does.
fn assert_passes_with_all_faults(seed: u64) {
    assert_eq!(run(seed, &Constraints::default()).violation, None, "seed {seed}");
}

fn assert_reached(coverage: &Coverage, marks: &[Mark]) {
    for mark in marks {
        assert!(0 < coverage.count(*mark), "never reached: {}", mark.name());
    }
}

#[test]
fn fixed_corpus_passes_and_reaches_every_required_mark() {
    let mut coverage = Coverage::default();
    for seed in corpus::SEEDS.chain([65, 66]) {
        coverage.merge(&assert_passes_as_given(seed, &Constraints::default()).coverage);
    }
    let missing = corpus::missing(&coverage);
    assert!(missing.is_empty(), "never reached: {missing:?}");
}

#[test]
fn corrupt_batches_are_rejected_by_readers_and_truncated_by_recovery() {
    let limits = Constraints {
        only: Some(vec![FaultKind::BitRot, FaultKind::Crash]),
        topology: Some(Topology::new(3, 3)),
        without: all_extras_except(Extension::BitRot),
        ..Constraints::default()
    };
    let mut coverage = Coverage::default();
    // Consumers rarely read while data is corrupt. The later seeds include some that do.
    for seed in (1..13).chain(127..135) {
        coverage.merge(&assert_passes(seed, &limits).coverage);
    }
    assert_reached(&coverage, corpus::BIT_ROT_MARKS);
}

#[test]
fn the_status_names_a_long_outage() {
    let limits = Constraints {
        only: Some(vec![FaultKind::LongOutage]),
        diskless: true,
        ..Constraints::default()
    };
    assert_reached(&assert_passes_as_given(6, &limits).coverage, corpus::OUTAGE_MARKS);
}

/// The leader cannot reach the transaction coordinator, and the producer gives up before a request is overdue.
#[test]
fn the_status_names_requests_that_clients_abandon() {
    let limits = Constraints {
        only: Some(vec![FaultKind::LongOutage]),
        ..Constraints::default()
    };
    assert_eq!(run(20_200_005, &limits).violation, None);
}

/// Each attempt to send a marker fails after a few seconds, before it is overdue.
#[test]
fn the_status_names_attempts_that_fail_slowly() {
    assert_passes_with_all_faults(20_200_734);
}

/// The producer's next transaction writes to other partitions, which have leaders.
#[test]
fn the_status_names_a_marker_for_a_partition_without_a_leader() {
    assert_passes_with_all_faults(20_206_549);
}

/// Tiny segments limit each fetch, and four idle partitions share the consumer's connection.
#[test]
fn a_consumer_catches_up_beside_idle_partitions() {
    assert_passes_with_all_faults(20_205_392);
}

#[test]
fn crashes_during_compaction_keep_the_latest_values() {
    let limits = Constraints {
        only: Some(vec![FaultKind::CleanerCrash]),
        ..Constraints::default()
    };
    let mut coverage = Coverage::default();
    for seed in 5..15 {
        coverage.merge(&assert_passes(seed, &limits).coverage);
    }
    assert_reached(&coverage, corpus::CLEANER_MARKS);
}

#[test]
fn feature_levels_change_during_rolling_restarts_and_unclean_elections_pick_the_best_log() {
    let mut coverage = Coverage::default();
    for kind in [FaultKind::Upgrade, FaultKind::LoseIsr] {
        let limits = Constraints {
            only: Some(vec![kind, FaultKind::TransferLeadership]),
            topology: Some(Topology::new(3, 3)),
            without: Extension::ALL.to_vec(),
            ..Constraints::default()
        };
        (1..7).for_each(|seed| coverage.merge(&assert_passes(seed, &limits).coverage));
    }
    assert_reached(&coverage, corpus::VERSION_MARKS);
}

#[test]
fn a_metadata_rollback_loses_no_record_and_reuses_no_epoch() {
    let limits = Constraints {
        only: Some(vec![FaultKind::Rollback, FaultKind::Crash, FaultKind::Isolate]),
        ..Constraints::default()
    };
    let mut coverage = Coverage::default();
    (1..9).for_each(|seed| coverage.merge(&assert_passes(seed, &limits).coverage));
    assert_reached(&coverage, corpus::ROLLBACK_MARKS);
}

#[test]
fn consumer_groups_rebalance_and_migrate_with_one_owner_per_partition() {
    let mut coverage = Coverage::default();
    for (kind, seeds) in [(FaultKind::Isolate, 1..17), (FaultKind::Upgrade, 1..4)] {
        let limits = Constraints {
            only: Some(vec![FaultKind::MemberCrash, FaultKind::Crash, kind]),
            ..Constraints::default()
        };
        seeds.for_each(|seed| coverage.merge(&assert_passes_as_given(seed, &limits).coverage));
    }
    assert_reached(&coverage, corpus::CONSUMER_GROUP_MARKS);
}

#[test]
fn share_groups_survive_crashes_and_isolated_brokers() {
    let limits = Constraints {
        only: Some(vec![FaultKind::WorkerCrash, FaultKind::Crash, FaultKind::Isolate]),
        ..Constraints::default()
    };
    let mut coverage = Coverage::default();
    (1..9).for_each(|seed| coverage.merge(&assert_passes_as_given(seed, &limits).coverage));
    // A paused leader writes its share state after it has been replaced.
    let pauses = Constraints {
        only: Some(vec![FaultKind::Pause, FaultKind::WorkerCrash]),
        ..Constraints::default()
    };
    (9..11).for_each(|seed| coverage.merge(&assert_passes_as_given(seed, &pauses).coverage));
    assert_reached(&coverage, corpus::SHARE_GROUP_MARKS);
}

#[test]
fn benign_faults_fence_no_serving_broker() {
    let limits = Constraints {
        benign_faults: true,
        ..Constraints::default()
    };
    (1..5).for_each(|seed| drop(assert_passes(seed, &limits)));
}

#[test]
fn runs_are_deterministic_for_a_seed() {
    for seed in [3, 7, 21, 20_175_002, 20_175_132] {
        let one = run(seed, &Constraints::default());
        let other = run(seed, &Constraints::default());
        assert_eq!(one.stats, other.stats, "seed {seed}");
        assert_eq!(one.trace, other.trace, "seed {seed}");
    }
}

/// Regression: a consumer was never notified that its connection broke, and stalled.
#[test]
fn readers_outlive_the_broker_that_they_read_from() {
    assert_passes(14, &original_limits());
    assert_passes(33, &original_limits());
}

/// Regression: each held Produce rechecked all the others on timeout, and each recheck scheduled as many again, until
/// the run exhausted memory.
#[test]
fn requests_that_wait_for_an_election_do_not_multiply() {
    assert_passes(36, &original_limits());
}

/// Regression: a partitioned broker saw a topic's deletion and recreation in one image, and the old topic's lane
/// deleted the new log.
#[test]
fn recreated_topic_keeps_its_log() {
    assert_passes(187, &original_limits());
}

/// Regression: a follower truncated its log and appended new batches, and lost power before syncing either. The
/// truncated records came back below a high watermark meant for the new ones.
#[test]
fn truncated_records_do_not_return_after_a_power_loss() {
    let limits = Constraints {
        only: Some(vec![FaultKind::PowerLoss, FaultKind::Isolate]),
        topology: Some(Topology::new(3, 3)),
        ..original_limits()
    };
    assert_passes(138, &limits);
}

/// Regression: a follower truncated its log on a full disk, the marker write failed, and the replica was not updated.
/// The next batch crashed the process, because an append never shortens a log.
#[test]
fn truncation_on_a_full_disk_updates_the_replica() {
    assert_passes(2_750_133_171, &original_limits());
}

/// A broker that lost power but no data was counted as electable, and the only other candidate got an empty disk, which
/// left no leader. A controller treats every unclean shutdown alike, so fault injection must avoid this.
#[test]
fn broker_back_from_a_power_loss_is_not_relied_on_to_lead() {
    let without = Extension::ALL.to_vec();
    assert_passes(2_937_984_658, &shrunk(&[6, 8, 9], Some(13_337), without));
}

/// Regression: a second graceful shutdown before registration removed the clean shutdown marker, so the broker counted
/// as killed, and with the other disk wiped no replica could lead.
#[test]
fn shutdown_before_registration_keeps_the_clean_shutdown_marker() {
    let without = Extension::ALL.to_vec();
    assert_passes(
        163_919_579,
        &shrunk(&[0, 1, 2, 3, 4, 5, 6, 8], Some(16_903), without),
    );
}

/// Regression: a follower truncated its log on a full disk but kept its producer state. As leader it took a retried
/// batch for a duplicate, and would have acknowledged records that were in no log.
#[test]
fn truncation_on_a_full_disk_also_resets_producer_state() {
    let without = Extension::ALL.to_vec();
    assert_passes(2_808_094_786, &shrunk(&[1, 3, 4, 5], Some(16_006), without));
}

/// Regression: a broker shut down before learning its epoch, and its registration committed afterward. The next process
/// counted as unclean, and with the other disk wiped no replica could lead. A registration now lists the incarnations
/// that never served.
#[test]
fn registration_committed_after_shutdown_does_not_count_as_unclean() {
    let without = all_extras_except(Extension::BitRot);
    assert_passes(4_220_313_361, &shrunk(&[2, 3, 5, 9, 10, 13], None, without));
}

/// A broker with a full disk may exit, which a controller sees as a kill, while another broker gets an empty disk.
#[test]
fn broker_that_exits_on_a_full_disk_is_not_relied_on_to_lead() {
    let without = Extension::ALL.to_vec();
    assert_passes(1_545_689_106, &shrunk(&[3, 4, 5], Some(8_000), without));
}

/// Regression: a connection's pipeline effects were executed recursively, so responses overtook each other.
#[test]
fn responses_that_complete_together_are_sent_in_order() {
    let without = Extension::ALL.to_vec();
    assert_passes(1_638_781_164, &shrunk(&[0, 2, 5], None, without));
}

/// Regression: raising `min.insync.replicas` while the last ISR member was shut down cleared the ELR, so no replica
/// could lead although nothing was lost.
#[test]
fn changing_min_isr_while_leaderless_keeps_an_electable_replica() {
    let without = all_extras_except(Extension::Configs);
    assert_passes(500_111, &shrunk(&[2, 4, 5, 6, 13], Some(16_762), without));
}

/// Regression: a follower's disk had no space for the transaction index. The retried marker ended no transaction, and
/// consumers of that replica received the aborted record.
#[test]
fn abort_on_a_full_disk_is_reported_to_consumers() {
    let without =
        extensions("bit-rot,failed-syncs,stop-all,reassign,compaction,witnesses,unverified,retention,moves");
    assert_passes(38, &shrunk(&[3, 9], Some(4_902), without));
}

/// Regression: the cleaner kept only a producer's last batch. A new replica that copied such a log rejected retries of
/// earlier batches as out of order.
#[test]
fn new_replica_recognizes_a_duplicate_of_a_compacted_batch() {
    let without = extensions(
        "groups,configs,cramped-disks,directories,transactions,upgrades,unclean,unverified,retention,moves",
    );
    assert_passes(7_000_350, &shrunk(&[0, 1, 2, 9, 10, 12], None, without));
}

/// A power loss emptied `txnindex-checkpoint`, so the next start rebuilt a transaction index. It truncated the file, and the full
/// disk rejected the new entries. The retry took the empty file for a segment without aborted transactions.
#[test]
fn a_transaction_index_rebuild_on_a_full_disk_exposes_no_aborted_record() {
    let without = extensions("cramped-disks,stop-all,reassign,upgrades,unclean,unverified,retention,moves");
    assert_passes(2_581_302_157, &shrunk(&[1, 5, 7, 8, 13], Some(17_216), without));
}

/// A broker shut down cleanly while a sync job was still queued. That job held the rewritten `partition.metadata`, so a power
/// loss emptied the file, and the next start treated the log as a stray.
#[test]
fn a_clean_shutdown_with_a_queued_sync_job_survives_a_power_loss() {
    let without =
        extensions("groups,bit-rot,reassign,transactions,upgrades,unclean,unverified,retention,moves");
    assert_passes(
        910_001_144,
        &shrunk(&[0, 1, 2, 5, 14, 15, 17], Some(6_961), without),
    );
}

/// A leader that had copied a compacted log knew a start of an epoch that was too late. A returning follower truncated only to
/// there, and kept uncommitted records below the high watermark.
#[test]
fn a_leader_that_copied_a_compacted_log_finds_where_a_follower_diverges() {
    let without = extensions(
        "groups,bit-rot,directories,reassign,transactions,upgrades,unclean,unverified,retention,moves",
    );
    assert_passes(2_740_468_898, &shrunk(&[8, 9, 11, 12], Some(8_525), without));
}

/// A fenced producer's EndTxn was taken for a retry, so two producers shared an epoch and a committed transaction lost its records.
#[test]
fn a_fenced_producer_never_shares_the_epoch_of_its_successor() {
    let without = extensions("stop-all,compaction,upgrades,unclean,unverified,retention,moves");
    assert_passes(15_800_033, &shrunk(&[0, 1, 6, 7, 9, 10, 11, 12], None, without));
}

/// Two disks of one broker were full. When the first had space again, the simulator wiped another broker, and the first one then
/// exited uncleanly. With both replicas out of the ELR, only an unclean election can choose a leader.
#[test]
fn no_disk_is_wiped_while_another_broker_has_one_of_two_disk_faults_left() {
    let without =
        extensions("bit-rot,failed-syncs,stop-all,compaction,upgrades,unclean,unverified,retention,moves");
    assert_passes(15_805_180, &shrunk(&[4, 5, 11, 12, 13], Some(9_700), without));
}

/// A broker without a log directory joined the ISR of a new partition, and became its only member before it exited.
#[test]
fn a_topic_created_while_a_broker_has_no_log_directory_gets_a_leader() {
    let without = extensions("directories,stop-all,reassign,upgrades,unclean,unverified,retention,moves");
    assert_passes(15_801_207, &shrunk(&[1, 6, 7, 9], Some(7_731), without));
}

/// After a metadata rollback, the only complete replica could not be read and was reported as missing, so a short log was elected.
#[test]
fn an_unreadable_log_keeps_the_election_after_a_rollback_waiting() {
    let without = extensions(
        "cramped-disks,directories,stop-all,reassign,compaction,upgrades,unclean,witnesses,unverified,retention,moves",
    );
    assert_passes(15_821_309, &shrunk(&[0, 6, 14, 15], None, without));
}

/// A full disk kept the log of a deleted topic, and the recovery from a metadata rollback adopted it.
#[test]
fn a_deleted_topic_is_not_adopted_from_a_leftover_log() {
    let without = extensions(
        "bit-rot,configs,failed-syncs,directories,reassign,compaction,transactions,upgrades,unclean,unverified,retention,moves",
    );
    assert_passes(15_821_685, &shrunk(&[8, 9, 11], Some(11_011), without));
}

/// The minimum ISR was raised while an election was deferred, so two short logs seemed to be enough to elect one.
#[test]
fn a_minimum_isr_raised_after_a_rollback_elects_no_short_log() {
    let without = extensions(
        "failed-syncs,stop-all,reassign,transactions,upgrades,unclean,witnesses,unverified,retention,moves",
    );
    assert_passes(15_823_396, &shrunk(&[0, 1, 2, 10, 17], Some(13_458), without));
}

/// The restored metadata had registrations of an older release, which blocked the acceptance after the recovery had
/// already finalised the feature level.
#[test]
fn stale_registrations_do_not_block_the_acceptance_of_a_rollback() {
    let mut without = all_extras_except(Extension::Rollback);
    without.retain(|extension| ![Extension::Compaction, Extension::Upgrades].contains(extension));
    let limits = Constraints {
        faults: Some(vec![9, 11, 12]),
        without,
        ..Constraints::default()
    };
    assert_passes(15_826_274, &limits);
}

/// A new replica copied a transaction's record from one leader. The next leader had compacted the record and its marker.
#[test]
fn a_replica_that_missed_a_marker_copies_the_log_again() {
    let without = extensions(
        "bit-rot,configs,directories,reassign,upgrades,unclean,rollback,unverified,retention,moves",
    );
    assert_passes(
        15_828_992,
        &shrunk(&[0, 3, 4, 10, 13, 14, 15, 16, 17, 18], None, without),
    );
}

/// The only broker had lost its metadata and could not read one disk. The rollback was accepted without that disk's partitions.
#[test]
fn a_rollback_is_not_accepted_while_a_disk_may_hide_topics() {
    let without = extensions("bit-rot,reassign,upgrades,unclean,witnesses,unverified,retention,moves");
    assert_passes(15_830_145, &shrunk(&[8, 11, 15], None, without));
}

/// A full disk had no room for the new segment of a log that restarted at its leader's log start offset.
#[test]
fn a_full_truncation_on_a_full_disk_keeps_the_log_directory_online() {
    let without = extensions(
        "bit-rot,configs,failed-syncs,reassign,compaction,upgrades,unclean,witnesses,rollback,unverified",
    );
    assert_passes(15_830_823, &shrunk(&[4, 8], None, without));
}

/// A full disk kept a deleted topic's log in place. The broker's later graceful shutdown then counted as unclean, and it left the ELR.
#[test]
fn a_deletion_that_failed_on_a_full_disk_is_retried() {
    let without = extensions(
        "bit-rot,configs,failed-syncs,directories,reassign,compaction,upgrades,unclean,witnesses,rollback,unverified,moves",
    );
    assert_passes(15_832_905, &shrunk(&[1, 3, 7, 10, 11], None, without));
}

/// Power losses removed every log of the empty last partition of `__consumer_offsets`. The topic was adopted with one partition
/// fewer, so groups mapped to partitions that lacked their offsets.
#[test]
fn an_internal_topic_keeps_its_partition_count_after_a_rollback() {
    let without = extensions("cramped-disks,stop-all,reassign,unclean,unverified,moves");
    assert_passes(15_832_093, &shrunk(&[1, 8, 9, 16, 17, 18], None, without));
}

/// The adoption dropped the replicas that were down during a lost reassignment, although only they had all records.
#[test]
fn a_lost_reassignment_drops_no_replica_that_has_a_log() {
    for seed in [15_840_087, 15_840_625] {
        assert_passes(seed, &Constraints::default());
    }
}

/// The invariant took the fencing of a broker that had failed during its wait for the lease for a graceful restart.
#[test]
fn a_failure_during_the_wait_for_a_lease_is_not_a_graceful_restart() {
    for seed in [15_843_013, 15_843_219] {
        assert_passes_with_leases(seed, &Constraints::default());
    }
}

/// Retention could not rename segments on a full disk. They came back after a restart, and the leader kept reporting its
/// old log start offset, so a follower never caught up.
#[test]
fn retention_completes_on_a_full_disk() {
    for seed in [15_844_285, 15_844_749] {
        assert_passes_with_leases(seed, &Constraints::default());
    }
}

/// Cancelling the reassignment of a leaderless partition elected its first replica, although another had more records.
#[test]
fn a_cancelled_reassignment_elects_the_best_log() {
    assert_passes_with_leases(15_845_171, &Constraints::default());
}

/// A leader lost its log start offset, and had no epochs for the records that came back.
#[test]
fn a_leader_knows_the_epochs_of_all_its_records() {
    let without = extensions(
        "bit-rot,cramped-disks,reassign,compaction,upgrades,unclean,rollback,unverified,retention,moves,leases,consumer-protocol",
    );
    assert_passes_as_given(15_875_817, &shrunk(&[3, 11, 13, 15, 16], None, without));
}

/// A log whose deletion had failed was opened again as cleanly closed, and its records were never synced.
#[test]
fn a_log_that_is_opened_again_is_recovered() {
    let without = extensions("bit-rot,compaction,upgrades,unclean,rollback,unverified,retention,moves");
    assert_passes_as_given(
        15_874_332,
        &shrunk(
            &[0, 1, 3, 4, 5, 6, 7, 9, 10, 11, 12, 14, 16, 17, 18, 19],
            None,
            without,
        ),
    );
}

/// The invariant missed a member's removal that reached the log after its coordinator had resigned, and one that was
/// lost in a failover and returned in the next.
#[test]
fn a_removal_around_a_failover_releases_partitions() {
    for seed in [15_877_880, 15_879_538] {
        assert_passes_as_given(seed, &Constraints::default());
    }
}

/// A broker opened a new replica of the lost history, and was judged by the ISR to which the rollback had returned.
#[test]
fn a_replica_that_opens_during_a_rollback_belongs_to_the_lost_history() {
    assert_passes_as_given(20_101_078, &Constraints::default());
}

/// A coordinator whose disk failed for a moment during its load stayed unavailable for the rest of its leader epoch.
#[test]
fn a_coordinator_loads_again_after_a_failed_read() {
    assert_passes_as_given(20_104_863, &Constraints::default());
}

/// Only the first batch of a member's removal reached the log, and the invariant still counted the member as an owner.
#[test]
fn a_removal_takes_effect_with_its_first_tombstone() {
    assert_passes_as_given(20_104_711, &Constraints::default());
}

/// Regression: a broker whose disk had just failed reported no logs, and the rollback was accepted without its topics.
#[test]
fn a_rollback_is_not_accepted_while_topic_ids_are_unreadable() {
    assert_passes_as_given(20_111_356, &Constraints::default());
}
