//! The mutants that validate the tests of the control plane and of replication.
#![cfg(feature = "nightly")]

use super::mutant::{Checker, Mutant};

/// Options for tiered runs in which uploads fail and leave orphans.
const FLAKY_STORE: &str = "--with tiering --only flaky-store,crash --topology 1+3";
/// Options for tiered runs in which a leader acts on old metadata.
const DEPOSED_LEADERS: &str =
    "--with tiering --only cut-controllers,pause,clean-stop,alter-tiering --topology 1+3 --without groups";
/// Options for diskless runs in which deposed leaders keep writing their write-ahead logs.
const WAL_RACES: &str = "--with diskless --only cut-controllers,reassign,flaky-store,pause-leader --topology 1+3 --without groups";
const WAL_END: &str = "all readers of a WAL agree on its end";
const DISKLESS_STORED: &str = "the store has every committed diskless record";

/// A mutant that the simulator catches in one of its first runs.
const fn by_sim(name: &'static str, max_seeds: u64, invariant: &'static str) -> Mutant {
    Mutant {
        name,
        checker: Checker::Seeds {
            max_seeds,
            options: "",
            invariant,
        },
    }
}

/// A mutant that the simulator catches only with these options.
const fn by_sim_with(name: &'static str, options: &'static str, invariant: &'static str) -> Mutant {
    Mutant {
        name,
        checker: Checker::Seeds {
            max_seeds: MANY,
            options,
            invariant,
        },
    }
}

/// A mutant that shows only in rare runs, as when one particular file is lost at the right time.
const fn by_long_search(name: &'static str, options: &'static str, invariant: &'static str) -> Mutant {
    Mutant {
        name,
        checker: Checker::Seeds {
            max_seeds: 1000,
            options,
            invariant,
        },
    }
}

/// A compaction mutant, with options that enable compaction in every run.
const fn by_cleaner_sim(name: &'static str, invariant: &'static str) -> Mutant {
    by_sim_with(name, "--only cleaner-crash,isolate", invariant)
}

/// A mutant in the recovery from a metadata rollback, with options that put rollbacks in every run.
const fn by_rollback_sim(name: &'static str, invariant: &'static str) -> Mutant {
    by_sim_with(name, "--only rollback,isolate,hand-over,crash", invariant)
}

/// A mutant in the consumer rebalance protocol, with options that put a consumer group in every run with groups.
const fn by_consumer_group_sim(name: &'static str) -> Mutant {
    by_sim_with(
        name,
        "--only member-crash,crash,isolate",
        "one owner per partition",
    )
}

const fn by_streams_group_sim(name: &'static str) -> Mutant {
    by_sim_with(
        name,
        "--only thread-crash,crash,isolate",
        "one active owner per task",
    )
}

const fn by_share_group_sim(name: &'static str, property: &'static str) -> Mutant {
    by_sim_with(name, "--only worker-crash,crash,isolate", property)
}

const fn by_mirror_sim(name: &'static str, property: &'static str) -> Mutant {
    by_sim_with(
        name,
        "--with mirror --only crash,hand-over --without groups",
        property,
    )
}

/// A mutant that a test catches. `package` and `program` are as in `cargo test -p PACKAGE --test PROGRAM`.
const fn by_test(
    name: &'static str,
    (package, program): (&'static str, &'static str),
    test: &'static str,
    message: &'static str,
) -> Mutant {
    Mutant {
        name,
        checker: Checker::Test {
            package,
            program,
            test,
            message,
        },
    }
}

/// Seeds for a mutant that shows in every run that can expose it.
const FEW: u64 = 20;
/// Seeds for a mutant that needs some luck.
const MANY: u64 = 100;

const MIRROR_HISTORY: &str = "a mirror is one history of its source";

const DRIVER: (&str, &str) = ("controller-core", "it");
const FOLLOWER: (&str, &str) = ("broker-core", "properties");
const STORE: (&str, &str) = ("controller", "power_loss");
const QUORUM: (&str, &str) = ("controller", "turmoil");

/// Every mutant.
pub const ALL: &[Mutant] = &[
    by_sim(
        "watermark_ignores_min_isr",
        MANY,
        "no high watermark advances below min.insync.replicas",
    ),
    by_sim(
        "isr_expanded_below_watermark",
        MANY,
        "a replica that joins the ISR has all committed records",
    ),
    by_sim(
        "acknowledged_before_replicated",
        MANY,
        "leaders have all acknowledged records",
    ),
    by_sim_with(
        "read_past_watermark",
        "--without transactions",
        "clients get batches as they were committed",
    ),
    by_sim_with(
        "offsets_loaded_to_watermark",
        "--without transactions",
        "committed offsets never regress",
    ),
    by_sim("truncate_one_too_few", MANY, "convergence after healing"),
    by_sim("duplicate_sequence_accepted", MANY, "atomic across partitions"),
    by_sim_with(
        "producer_state_not_rebuilt",
        "--without transactions",
        "the oracle: Duplicate",
    ),
    by_sim(
        "barrier_missing_in_pipeline",
        FEW,
        "responses are in request order",
    ),
    by_sim(
        "published_before_registration",
        MANY,
        "leaders have all acknowledged records",
    ),
    by_sim(
        "image_published_mid_batch",
        FEW,
        "images are published between batches",
    ),
    by_sim(
        "applied_reported_early",
        FEW,
        "applied means applied by every lane",
    ),
    by_sim("epoch_not_bumped", FEW, "epochs never decrease"),
    by_sim(
        "elected_outside_in_sync",
        MANY,
        "leaders have all acknowledged records",
    ),
    by_sim_with(
        "stale_alter_partition_accepted",
        "--without directories",
        "no fenced broker is in an ISR",
    ),
    by_sim("skipped_chain_check", MANY, "no process raises an alarm"),
    by_sim(
        "snapshot_without_next_offset",
        FEW,
        "replay of the log is the image",
    ),
    Mutant {
        name: "parked_reply_released_by_index",
        checker: Checker::Seeds {
            max_seeds: MANY,
            // With these features, a starting broker may wait for a reply that went to another broker.
            options: "--without stop-all,reassign",
            invariant: "controllers grant only committed changes",
        },
    },
    by_sim(
        "activated_before_the_log_is_applied",
        MANY,
        "the active controller has applied the log",
    ),
    Mutant {
        name: "unclean_restart_keeps_its_place",
        checker: Checker::Seeds {
            max_seeds: MANY,
            // This needs an ISR below its minimum and a power loss on an ELR member. Both together are rare when all
            // faults are enabled.
            options: "--only power-loss,cut-controllers --topology 3+3",
            invariant: "a restarted ISR or ELR member has all acknowledged records",
        },
    },
    by_sim(
        "unsynced_trusted_after_restart",
        MANY,
        "committed records are readable",
    ),
    by_sim("orderly_stop_keeps_one_batch", FEW, "no producer sequence gap"),
    by_sim(
        "lost_directory_keeps_its_replicas",
        FEW,
        "no offline replica is in an ISR",
    ),
    by_sim("full_disk_is_broken", FEW, "a full disk stays online"),
    Mutant {
        name: "reassigned_before_in_sync",
        checker: Checker::Seeds {
            max_seeds: MANY,
            // With other faults, a fenced broker appears in the ISR before anything is lost.
            options: "--only reassign",
            invariant: "a restarted ISR or ELR member has all acknowledged records",
        },
    },
    by_cleaner_sim("keys_taken_for_one", "the newest value of each key is kept"),
    by_cleaner_sim("tombstones_go_at_once", "the newest value of each key is kept"),
    by_cleaner_sim(
        "last_batch_of_producer_cleaned",
        "the newest value of each key is kept",
    ),
    by_cleaner_sim("cleaned_past_watermark", "the newest value of each key is kept"),
    by_sim_with(
        "cleaned_segment_not_synced",
        "--only cleaner-crash,isolate --without groups",
        "the newest value of each key is kept",
    ),
    by_cleaner_sim("old_segments_go_first", "the newest value of each key is kept"),
    by_sim(
        "markers_before_decision",
        FEW,
        "markers follow a committed decision",
    ),
    by_sim("prepared_completed_unmarked", MANY, "convergence after healing"),
    by_sim_with(
        "failed_marker_counts_as_written",
        "--only crash,hand-over,clean-stop",
        "atomic across partitions",
    ),
    by_sim("fence_keeps_epoch", FEW, "atomic across partitions"),
    by_sim(
        "transaction_answered_before_written",
        FEW,
        "atomic across partitions",
    ),
    by_sim("aborted_offsets_count", FEW, "no aborted read"),
    by_sim("aborted_not_indexed_again", FEW, "no aborted read"),
    by_sim("stable_past_open_transaction", FEW, "no aborted read"),
    by_sim_with(
        "lease_leaves_too_few",
        "--only roll,crash --topology 3+3",
        "graceful restarts keep the minimum ISR",
    ),
    by_sim_with(
        "lease_ignores_holders",
        "--only roll,crash --topology 3+3",
        "graceful restarts keep the minimum ISR",
    ),
    by_sim_with(
        "lease_not_checked_at_shutdown",
        "--only roll,crash --topology 3+3",
        "graceful restarts keep the minimum ISR",
    ),
    by_sim_with(
        "failed_write_stays_queued",
        "--only crash,cut-brokers --topology 3+3",
        "the status names every lasting failure",
    ),
    by_consumer_group_sim("partition_assigned_before_release"),
    by_consumer_group_sim("revocation_not_awaited"),
    by_consumer_group_sim("assignment_sent_before_commit"),
    by_streams_group_sim("task_assigned_before_release"),
    by_streams_group_sim("task_revocation_not_awaited"),
    by_share_group_sim(
        "acknowledged_before_stored",
        "a confirmed record is not delivered again",
    ),
    by_share_group_sim(
        "share_state_confirmed_before_commit",
        "a confirmed record is not delivered again",
    ),
    by_sim_with(
        "share_leader_not_fenced",
        "--only worker-crash,pause,cut-controllers --topology 3+3",
        "a confirmed record is not delivered again",
    ),
    by_share_group_sim("share_lease_ignored", "a confirmed record is not delivered again"),
    by_share_group_sim(
        "share_updates_not_loaded",
        "a confirmed record is not delivered again",
    ),
    by_share_group_sim("idle_share_state_pruned", "convergence after healing"),
    by_share_group_sim("share_locks_expire_together", "one holder per record"),
    // The log's own assertion stops the deletion before an invariant could see it.
    by_sim_with(
        "deleted_before_copied",
        FLAKY_STORE,
        "a process panicked: a deleted segment must be committed",
    ),
    by_sim_with(
        "copied_past_last_stable",
        "--with tiering --only flaky-store --topology 1+1",
        "no aborted read",
    ),
    by_sim_with("remote_aborts_omitted", FLAKY_STORE, "no aborted read"),
    by_sim_with(
        "deleted_before_metadata_copy",
        FLAKY_STORE,
        "every pointer leads to objects that exist",
    ),
    by_sim_with(
        "orphans_not_swept",
        FLAKY_STORE,
        "the store has no orphaned objects",
    ),
    by_sim_with(
        "retention_counts_twice",
        FLAKY_STORE,
        "no log start passes retained records",
    ),
    by_sim_with(
        "remote_commit_ignores_epoch",
        DEPOSED_LEADERS,
        "only the leader replaces the pointer that it has seen",
    ),
    by_sim_with(
        "remote_commit_ignores_version",
        DEPOSED_LEADERS,
        "only the leader replaces the pointer that it has seen",
    ),
    by_sim_with(
        "sweep_deletes_newer_objects",
        DEPOSED_LEADERS,
        "every pointer leads to objects that exist",
    ),
    by_sim_with(
        "leader_ignores_remote_log",
        "--with tiering --only lose-in-sync --topology 1+3",
        "the remote log is the committed log",
    ),
    by_sim_with("wal_not_sealed", WAL_RACES, WAL_END),
    by_sim_with("seal_not_checked", WAL_RACES, WAL_END),
    by_sim_with("unconditional_wal_write", WAL_RACES, WAL_END),
    by_sim_with("seals_deleted", WAL_RACES, WAL_END),
    by_sim_with("seal_taken_as_own", WAL_RACES, DISKLESS_STORED),
    by_sim_with("confirmed_out_of_order", WAL_RACES, DISKLESS_STORED),
    by_sim_with("handed_over_early", WAL_RACES, WAL_END),
    by_sim_with(
        "not_written_again",
        "--with diskless --only reassign,store-outage --topology 1+3 --without groups",
        DISKLESS_STORED,
    ),
    by_sim_with("wal_deleted_before_metadata_copy", WAL_RACES, DISKLESS_STORED),
    by_sim_with("closed_wal_trimmed", WAL_RACES, DISKLESS_STORED),
    by_sim_with(
        "unknown_wals_released",
        "--with diskless --only reassign --topology 1+2 --without groups",
        DISKLESS_STORED,
    ),
    by_sim_with(
        "read_past_seal",
        "--with diskless --only flaky-store,wipe-all --topology 1+1 --without groups",
        DISKLESS_STORED,
    ),
    by_sim_with(
        "log_kept_across_epochs",
        "--with diskless --only cut-controllers,store-outage --topology 1+1 --without groups",
        WAL_END,
    ),
    by_sim_with(
        "merge_omits_aborts",
        "--with diskless --only wipe-all --topology 1+2",
        "no aborted read",
    ),
    by_sim_with(
        "packed_manifests_ignored",
        "--with diskless --topology 1+1 --without groups --script rollback@7500+300,wipe-all@7500+300",
        DISKLESS_STORED,
    ),
    by_sim_with(
        "pack_cutoff_ignored",
        "--with diskless --only pause,busy-controller --topology 1+3 --without groups",
        "every pointer leads to objects that exist",
    ),
    by_mirror_sim("mirror_skips_comparison", MIRROR_HISTORY),
    by_mirror_sim("mirror_sends_no_epoch", "convergence after healing"),
    by_mirror_sim("mirror_trusts_stale_leader", MIRROR_HISTORY),
    by_sim_with(
        "mirror_ignores_tombstone_expiry",
        "--with compacted-mirror --only crash,hand-over --without groups",
        "a promoted mirror has the state of its source",
    ),
    by_mirror_sim("mirror_ignores_topic_id", "convergence after healing"),
    by_mirror_sim("mirrored_transactions_stay_open", "convergence after healing"),
    by_sim_with(
        "acknowledged_before_sync",
        "--only power-loss --without groups",
        "an acknowledged batch is written and synced as promised",
    ),
    by_sim_with(
        "journal_not_synced",
        "--only power-loss --without groups",
        "an acknowledged batch is written and synced as promised",
    ),
    by_sim_with(
        "failed_sync_not_retried",
        "--only no-space-at-sync --without groups",
        "convergence after healing",
    ),
    by_sim_with(
        "failed_requests_not_reported",
        "--only long-outage --with diskless",
        "the status names every lasting failure",
    ),
    by_sim_with(
        "mirror_topic_writable",
        "--with mirror --only write-to-mirror --without groups",
        MIRROR_HISTORY,
    ),
    by_share_group_sim(
        "share_acknowledgement_not_stored",
        "a confirmed record is not delivered again",
    ),
    by_sim_with(
        "fenced_offsets_accepted",
        "--only isolate",
        "a fenced producer writes nothing",
    ),
    by_sim_with(
        "finished_transaction_reopens",
        "--only lose-checkpoints",
        "a finished transaction stays closed",
    ),
    by_sim_with(
        "finalised_past_old_broker",
        "--only upgrade",
        "every registered broker can read the metadata",
    ),
    by_sim_with(
        "written_below_its_level",
        "--only upgrade",
        "every registered broker can read the metadata",
    ),
    by_sim_with(
        "unclean_takes_the_first",
        "--only lose-in-sync",
        "the best log is elected",
    ),
    by_sim_with(
        "crashed_leader_trusted",
        "--only crash-all --topology 1+3 --without groups",
        "leaders have all acknowledged records",
    ),
    by_sim_with(
        "unknown_producer_overtakes",
        "--with librdkafka --only isolate,cut-brokers,crash --topology 1+3 --without groups",
        "no producer sequence gap",
    ),
    by_sim_with(
        "replica_removed_before_sync",
        "--only reassign --without groups",
        "a replica is removed only after the others have synced",
    ),
    by_sim_with(
        "cancellation_drops_copies",
        "--only cancel-stuck-move --topology 1+4 --without groups",
        "leaders have all acknowledged records",
    ),
    by_long_search(
        "min_isr_lowered_at_once",
        "--topology 1+3 --without groups,upgrades --script crash@4000+9000/102,crash@4100+9000/103,\
         power-loss@7000+500/101,alter-configs@9000+0,alter-configs@9500+0,alter-configs@10000+0",
        "leaders have all acknowledged records",
    ),
    by_sim_with(
        "short_log_not_reported",
        "--only excess-power-loss",
        "every known loss is listed",
    ),
    by_test(
        "truncation_not_reported",
        FOLLOWER,
        "a_truncation_reports_exactly_the_committed_records_that_it_removes",
        "the reported offsets",
    ),
    by_sim_with(
        "truncated_records_not_kept",
        "--only lose-in-sync",
        "no intact committed record is deleted before its retention",
    ),
    by_sim_with(
        "recovery_ignores_segments",
        "--with tiering --only rollback --topology 1+2 --without groups",
        "no intact committed record is deleted before its retention",
    ),
    by_rollback_sim(
        "rollback_keeps_producer_ids",
        "no ID or epoch is reused after a rollback",
    ),
    by_rollback_sim(
        "rollback_keeps_leader_epochs",
        "no ID or epoch is reused after a rollback",
    ),
    by_rollback_sim(
        "rollback_keeps_partition_epochs",
        "no ID or epoch is reused after a rollback",
    ),
    by_rollback_sim(
        "rollback_keeps_broker_epochs",
        "no ID or epoch is reused after a rollback",
    ),
    by_rollback_sim("rollback_keeps_term", "no ID or epoch is reused after a rollback"),
    by_rollback_sim("rollback_elects_any_log", "leaders have all acknowledged records"),
    by_test(
        "rollback_compares_only_offsets",
        DRIVER,
        "rollback::a_restored_volume_rejects_every_request_of_a_broker_that_followed_the_lost_history",
        "RolledBack",
    ),
    by_test(
        "two_changes_at_once",
        QUORUM,
        "seeds_keep_every_invariant",
        "several at once",
    ),
    by_test(
        "silent_newcomer_counted",
        QUORUM,
        "seeds_keep_every_invariant",
        "a vote without the log",
    ),
    by_test(
        "old_incarnation_votes",
        QUORUM,
        "seeds_keep_every_invariant",
        "committed is durable",
    ),
    by_sim_with(
        "balancer_ignores_racks",
        "--with balancer --only crash --without groups",
        "the balancer weakens no partition",
    ),
    by_sim_with(
        "balancer_trusts_its_plan",
        "--with balancer --only reassign,crash --without groups",
        "no process raises an alarm",
    ),
    by_long_search(
        "time_index_not_confirmed",
        "--with tiering --only damage-file --topology 1+3 --without groups",
        "no log start passes retained records",
    ),
    by_long_search(
        "checkpoints_not_verified",
        "--only damage-file --topology 1+3 --without groups",
        "the oracle: Lost",
    ),
    by_long_search(
        "missing_segments_unnoticed",
        "--only damage-file --topology 1+3 --without groups",
        "committed records are readable",
    ),
    by_sim_with(
        "reads_not_verified",
        "--only bit-rot --topology 1+3 --without groups",
        "no client gets a damaged batch",
    ),
    by_sim_with(
        "repair_forgets_aborts",
        "--only rot-replicas --topology 1+3",
        "no aborted read",
    ),
    by_sim_with(
        "incomplete_copy_accepted",
        "--only rot-replicas,isolate --topology 1+3 --without groups",
        "every replica is whole after healing",
    ),
    by_long_search(
        "restart_restores_trust",
        "--script lossy-recovery@2000+500,hand-over@22000+100 --topology 1+3 --without groups,directories",
        "leaders have all acknowledged records",
    ),
    by_sim_with(
        "fences_on_one_witness",
        "--trouble",
        "no serving broker is fenced",
    ),
    by_sim_with(
        "ignores_busy_controller",
        "--trouble",
        "no serving broker is fenced",
    ),
    by_test(
        "truncate_to_wrong_epoch",
        FOLLOWER,
        "a_diverged_follower_truncates_to_a_prefix_of_the_leaders_log",
        "takes nothing off a log",
    ),
    by_test(
        "refused_batch_proposed_again",
        DRIVER,
        "driver::rejected_proposal_is_never_proposed_again",
        "a batch is never proposed twice",
    ),
    by_test(
        "fence_before_moving_leaders",
        DRIVER,
        "driver::fencing_a_broker_with_many_partitions_takes_several_batches_and_the_fence_comes_last",
        "leaderships move first, the fence comes last",
    ),
    by_test(
        "commit_before_sync",
        STORE,
        "acknowledged_entry_survives_a_power_loss",
        "an acknowledged entry was lost with the power",
    ),
    by_test(
        "vote_not_synced",
        STORE,
        "granted_vote_survives_a_power_loss",
        "a vote that was given was lost with the power",
    ),
];
