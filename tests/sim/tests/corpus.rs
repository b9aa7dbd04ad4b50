//! Seeds that every build must get through: a fixed corpus that reaches every required mark, and the proof that a seed
//! decides everything. Fresh seeds are drawn by `cargo sim`.
#![allow(
    clippy::print_stdout,
    reason = "a failing seed is printed with its replay command"
)]

use std::time::Duration;

use sim::corpus;
use sim::coverage::Coverage;
use sim::plan::{Constraints, Extension, FaultKind, Topology};
use sim::run::{replay_command, run};

/// A seed with a story of its own is run without what plans drew later than the seed was found: its history is the same.
fn original_limits() -> Constraints {
    Constraints {
        without: Extension::ALL.to_vec(),
        ..Constraints::default()
    }
}

/// What plans drew later than a seed was found, apart from what its story needs.
fn all_extras_except(kept: Extension) -> Vec<Extension> {
    Extension::ALL
        .iter()
        .copied()
        .filter(|extra| *extra != kept)
        .collect()
}

fn assert_passes(seed: u64, limits: &Constraints) -> sim::run::RunOutcome {
    let outcome = run(seed, limits);
    if let Some(violation) = &outcome.violation {
        outcome.trace.iter().for_each(|line| println!("{line}"));
        println!("{}\nreplay: {}", outcome.plan, replay_command(seed, limits));
        panic!("seed {seed}: {}: {}", violation.property, violation.details);
    }
    outcome
}

#[test]
fn fixed_corpus_passes_and_reaches_every_required_mark() {
    let mut coverage = Coverage::default();
    for seed in corpus::SEEDS {
        coverage.merge(&assert_passes(seed, &Constraints::default()).coverage);
    }
    let missing = corpus::missing(&coverage);
    assert!(missing.is_empty(), "never reached: {missing:?}");
}

#[test]
fn corrupt_batches_are_rejected_by_readers_and_truncated_by_recovery() {
    let limits = Constraints {
        only: Some(vec![FaultKind::BitRot, FaultKind::Crash]),
        topology: Some(Topology {
            controllers: 3,
            brokers: 3,
        }),
        without: all_extras_except(Extension::BitRot),
        ..Constraints::default()
    };
    let mut coverage = Coverage::default();
    // Few consumers come by while something is damaged: the latter seeds have some.
    for seed in (1..13).chain(127..135) {
        coverage.merge(&assert_passes(seed, &limits).coverage);
    }
    for mark in corpus::BIT_ROT_MARKS {
        assert!(0 < coverage.count(*mark), "never reached: {}", mark.name());
    }
}

#[test]
fn crashes_during_compaction_keep_the_latest_values() {
    let limits = Constraints {
        only: Some(vec![FaultKind::CleanerCrash]),
        ..Constraints::default()
    };
    let mut coverage = Coverage::default();
    for seed in 1..11 {
        coverage.merge(&assert_passes(seed, &limits).coverage);
    }
    for mark in corpus::CLEANER_MARKS {
        assert!(0 < coverage.count(*mark), "never reached: {}", mark.name());
    }
}

#[test]
fn feature_levels_change_during_rolling_restarts_and_unclean_elections_pick_the_best_log() {
    let mut coverage = Coverage::default();
    for kind in [FaultKind::Upgrade, FaultKind::LoseIsr] {
        let limits = Constraints {
            only: Some(vec![kind, FaultKind::TransferLeadership]),
            topology: Some(Topology {
                controllers: 3,
                brokers: 3,
            }),
            without: Extension::ALL.to_vec(),
            ..Constraints::default()
        };
        (1..7).for_each(|seed| coverage.merge(&assert_passes(seed, &limits).coverage));
    }
    for mark in corpus::VERSION_MARKS {
        assert!(0 < coverage.count(*mark), "never reached: {}", mark.name());
    }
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
    for seed in [3, 7, 21] {
        let (one, other) = (
            run(seed, &Constraints::default()),
            run(seed, &Constraints::default()),
        );
        assert_eq!(one.stats, other.stats, "seed {seed}");
        assert_eq!(one.trace, other.trace, "seed {seed}");
    }
}

/// A reader whose connection broke with the broker was never told, and stood still.
#[test]
fn readers_outlive_the_broker_that_they_read_from() {
    assert_passes(14, &original_limits());
    assert_passes(33, &original_limits());
}

/// Every Produce that waits for an election looked at all the others when its time was over, and each look put down as
/// many again: the run took all memory.
#[test]
fn requests_that_wait_for_an_election_do_not_multiply() {
    assert_passes(36, &original_limits());
}

/// A broker that was cut off heard of a deleted topic and of the next one of its name in one image, and the lane of the
/// old one deleted the log of the new one.
#[test]
fn recreated_topic_keeps_its_log() {
    assert_passes(187, &original_limits());
}

/// A follower cut off what its new leader does not have and wrote other batches in their place; neither was synced when it
/// lost power, and what had been cut off was back, below a watermark that stood for the new ones. A cut asks for a sync
/// now, and whoever carries it out, be it here or in the broker, does the same.
#[test]
fn truncated_records_do_not_return_after_a_power_loss() {
    let limits = Constraints {
        only: Some(vec![FaultKind::PowerLoss, FaultKind::Isolate]),
        topology: Some(Topology {
            controllers: 3,
            brokers: 3,
        }),
        ..original_limits()
    };
    assert_passes(138, &limits);
}

/// A follower had to cut its log while its disk was full: the log was cut, the mark could not be written, and the replica was
/// not told. With the next batch the process ended: an append never shortens a log.
#[test]
fn truncation_on_a_full_disk_updates_the_replica() {
    assert_passes(2_750_133_171, &original_limits());
}

/// A broker that had lost power but nothing of its log counted as one that may lead, and the only other one got an empty
/// disk: nobody could lead any more. To a controller each unclean stop is the same, so the faults keep clear of that.
#[test]
fn broker_back_from_a_power_loss_is_not_relied_on_to_lead() {
    let limits = Constraints {
        faults: Some(vec![6, 8, 9]),
        safety_max: Some(Duration::from_millis(13_337)),
        ..original_limits()
    };
    assert_passes(2_937_984_658, &limits);
}

/// A broker that was stopped in order twice, the second time before it was registered, took away the mark of its first
/// stop and counted as killed; with the other one's disk gone nobody could lead. The broker leaves the mark that it
/// finds; here that rule was left out, so it stands in the pure core now.
#[test]
fn shutdown_before_registration_keeps_the_clean_shutdown_marker() {
    let limits = Constraints {
        faults: Some(vec![0, 1, 2, 3, 4, 5, 6, 8]),
        safety_max: Some(Duration::from_millis(16_903)),
        ..original_limits()
    };
    assert_passes(163_919_579, &limits);
}

/// A follower cut its log on a full disk, and its producers were not forgotten: leading, it took a repeated batch for one that
/// it had, and what it would have acknowledged was in no log.
#[test]
fn truncation_on_a_full_disk_also_resets_producer_state() {
    let limits = Constraints {
        faults: Some(vec![1, 3, 4, 5]),
        safety_max: Some(Duration::from_millis(16_006)),
        ..original_limits()
    };
    assert_passes(2_808_094_786, &limits);
}

/// A broker was stopped in order before it heard of its epoch, and the controller came to its registration only then. The
/// next process counted as one after a kill; with the other one's disk gone nobody could lead. It names now whoever did not
/// serve.
#[test]
fn registration_committed_after_shutdown_does_not_count_as_unclean() {
    let limits = Constraints {
        faults: Some(vec![2, 3, 5, 9, 10, 13]),
        without: all_extras_except(Extension::BitRot),
        ..Constraints::default()
    };
    assert_passes(4_220_313_361, &limits);
}

/// A broker whose disk is full may end, which is a kill to a controller, while another one gets an empty disk.
#[test]
fn broker_that_exits_on_a_full_disk_is_not_relied_on_to_lead() {
    let limits = Constraints {
        faults: Some(vec![3, 4, 5]),
        safety_max: Some(Duration::from_millis(8_000)),
        ..original_limits()
    };
    assert_passes(1_545_689_106, &limits);
}

/// What a connection's order asked for was carried out one within the other, so that answers overtook each other.
#[test]
fn responses_that_complete_together_are_sent_in_order() {
    let limits = Constraints {
        faults: Some(vec![0, 2, 5]),
        ..original_limits()
    };
    assert_passes(1_638_781_164, &limits);
}

/// An administrator raised `min.insync.replicas` while the last in-sync broker was stopped in order: whoever may lead was
/// forgotten with the change, and nobody could lead any more, though nothing was lost.
#[test]
fn changing_min_isr_while_leaderless_keeps_an_electable_replica() {
    let limits = Constraints {
        faults: Some(vec![2, 4, 5, 6, 13]),
        safety_max: Some(Duration::from_millis(16_762)),
        without: all_extras_except(Extension::Configs),
        ..Constraints::default()
    };
    assert_passes(500_111, &limits);
}

/// A follower's disk had no room for the index of aborted transactions. The marker came again and ended nothing any more, and
/// readers of that replica were given the aborted record.
#[test]
fn abort_on_a_full_disk_is_reported_to_consumers() {
    let limits = Constraints {
        faults: Some(vec![3, 9]),
        safety_max: Some(Duration::from_millis(4_902)),
        without: vec![
            Extension::BitRot,
            Extension::FailedSyncs,
            Extension::StopAll,
            Extension::Reassign,
            Extension::Compaction,
            Extension::Witnesses,
        ],
        ..Constraints::default()
    };
    assert_passes(38, &limits);
}

/// The cleaner kept only the last batch of a producer. A new replica that had copied such a log refused the ones before as out of order.
#[test]
fn new_replica_recognizes_a_duplicate_of_a_compacted_batch() {
    let limits = Constraints {
        faults: Some(vec![0, 1, 2, 9, 10, 12]),
        without: vec![
            Extension::Groups,
            Extension::Configs,
            Extension::NearlyFullDisks,
            Extension::Directories,
            Extension::Transactions,
            Extension::Upgrades,
            Extension::Unclean,
        ],
        ..Constraints::default()
    };
    assert_passes(7_000_350, &limits);
}

/// A power loss emptied `txnindex-checkpoint`, so the next start rebuilt a transaction index. It truncated the file, and the full
/// disk rejected the new entries. The retry took the empty file for a segment without aborted transactions.
#[test]
fn a_transaction_index_rebuild_on_a_full_disk_exposes_no_aborted_record() {
    let limits = Constraints {
        faults: Some(vec![1, 5, 7, 8, 13]),
        safety_max: Some(Duration::from_millis(17_216)),
        without: vec![
            Extension::NearlyFullDisks,
            Extension::StopAll,
            Extension::Reassign,
            Extension::Upgrades,
            Extension::Unclean,
        ],
        ..Constraints::default()
    };
    assert_passes(2_581_302_157, &limits);
}

/// A broker shut down cleanly while a sync job was still queued. That job held the rewritten `partition.metadata`, so a power
/// loss emptied the file, and the next start treated the log as a stray.
#[test]
fn a_clean_shutdown_with_a_queued_sync_job_survives_a_power_loss() {
    let limits = Constraints {
        faults: Some(vec![0, 1, 2, 5, 14, 15, 17]),
        safety_max: Some(Duration::from_millis(6_961)),
        without: vec![
            Extension::Groups,
            Extension::BitRot,
            Extension::Reassign,
            Extension::Transactions,
            Extension::Upgrades,
            Extension::Unclean,
        ],
        ..Constraints::default()
    };
    assert_passes(910_001_144, &limits);
}

/// A leader that had copied a compacted log knew a start of an epoch that was too late. A returning follower truncated only to
/// there, and kept uncommitted records below the high watermark.
#[test]
fn a_leader_that_copied_a_compacted_log_finds_where_a_follower_diverges() {
    let limits = Constraints {
        faults: Some(vec![8, 9, 11, 12]),
        safety_max: Some(Duration::from_millis(8_525)),
        without: vec![
            Extension::Groups,
            Extension::BitRot,
            Extension::Directories,
            Extension::Reassign,
            Extension::Transactions,
            Extension::Upgrades,
            Extension::Unclean,
        ],
        ..Constraints::default()
    };
    assert_passes(2_740_468_898, &limits);
}

/// A fenced producer's EndTxn was taken for a retry, so two producers shared an epoch and a committed transaction lost its records.
#[test]
fn a_fenced_producer_never_shares_the_epoch_of_its_successor() {
    let limits = Constraints {
        faults: Some(vec![0, 1, 6, 7, 9, 10, 11, 12]),
        without: vec![
            Extension::StopAll,
            Extension::Compaction,
            Extension::Upgrades,
            Extension::Unclean,
        ],
        ..Constraints::default()
    };
    assert_passes(15_800_033, &limits);
}

/// Two disks of one broker were full. When the first had space again, the simulator wiped another broker, and the first one then
/// exited uncleanly. With both replicas out of the ELR, only an unclean election can choose a leader.
#[test]
fn no_disk_is_wiped_while_another_broker_has_one_of_two_disk_faults_left() {
    let limits = Constraints {
        faults: Some(vec![4, 5, 11, 12, 13]),
        safety_max: Some(Duration::from_millis(9_700)),
        without: vec![
            Extension::BitRot,
            Extension::FailedSyncs,
            Extension::StopAll,
            Extension::Compaction,
            Extension::Upgrades,
            Extension::Unclean,
        ],
        ..Constraints::default()
    };
    assert_passes(15_805_180, &limits);
}

/// A broker without a log directory joined the ISR of a new partition, and became its only member before it exited.
#[test]
fn a_topic_created_while_a_broker_has_no_log_directory_gets_a_leader() {
    let limits = Constraints {
        faults: Some(vec![1, 6, 7, 9]),
        safety_max: Some(Duration::from_millis(7_731)),
        without: vec![
            Extension::Directories,
            Extension::StopAll,
            Extension::Reassign,
            Extension::Upgrades,
            Extension::Unclean,
        ],
        ..Constraints::default()
    };
    assert_passes(15_801_207, &limits);
}
