//! The faults that the proof of the control plane and of replication stands on.

use super::{Judge, Mutant};

/// A fault that the simulator sees in one of its first runs.
const fn seen(name: &'static str, most: u64, broken: &'static str) -> Mutant {
    Mutant {
        name,
        judge: Judge::Seeds {
            most,
            held: "",
            broken,
        },
    }
}

/// A fault that needs runs which are held to these options.
const fn held(name: &'static str, held: &'static str, broken: &'static str) -> Mutant {
    Mutant {
        name,
        judge: Judge::Seeds {
            most: MANY,
            held,
            broken,
        },
    }
}

/// A fault of compaction, in runs that all have it.
const fn of_cleaner(name: &'static str, broken: &'static str) -> Mutant {
    held(name, "--only cleaner-crash,isolate", broken)
}

/// A fault that a test sees; `package` and `program` as in `cargo test -p PACKAGE --test PROGRAM`.
const fn tested(
    name: &'static str,
    (package, program): (&'static str, &'static str),
    test: &'static str,
    says: &'static str,
) -> Mutant {
    Mutant {
        name,
        judge: Judge::Test {
            package,
            program,
            test,
            says,
        },
    }
}

/// Seeds for a fault that shows wherever it can.
const FEW: u64 = 20;
/// For one that takes some luck.
const MANY: u64 = 100;

const DRIVER: (&str, &str) = ("controller-core", "it");
const FOLLOWER: (&str, &str) = ("broker-core", "laws");
const STORE: (&str, &str) = ("controller", "power_loss");
const QUORUM: (&str, &str) = ("controller", "turmoil");

/// All of them.
pub const ALL: &[Mutant] = &[
    seen(
        "watermark_ignores_min_isr",
        MANY,
        "no watermark moves below min.insync.replicas",
    ),
    seen(
        "isr_expanded_below_watermark",
        MANY,
        "who joins holds what is committed",
    ),
    seen(
        "acknowledged_before_replicated",
        MANY,
        "leaders hold what was acknowledged",
    ),
    seen("read_past_watermark", MANY, "the oracle"),
    seen(
        "offsets_loaded_to_watermark",
        MANY,
        "committed offsets never back",
    ),
    seen("truncate_one_too_few", MANY, "convergence after healing"),
    seen("duplicate_sequence_accepted", MANY, "the oracle: Duplicate"),
    seen("producer_state_not_rebuilt", MANY, "the oracle"),
    seen(
        "barrier_missing_in_pipeline",
        FEW,
        "answers in the order of requests",
    ),
    seen(
        "published_before_registration",
        MANY,
        "leaders hold what was acknowledged",
    ),
    seen(
        "image_published_mid_batch",
        FEW,
        "images are published between batches",
    ),
    seen(
        "applied_reported_early",
        FEW,
        "applied means applied by every lane",
    ),
    seen("epoch_not_bumped", FEW, "epochs never back"),
    seen(
        "elected_outside_in_sync",
        MANY,
        "leaders hold what was acknowledged",
    ),
    seen(
        "stale_alter_partition_accepted",
        MANY,
        "fenced brokers in no in-sync set",
    ),
    seen("skipped_chain_check", MANY, "nobody calls for help"),
    seen(
        "snapshot_without_next_offset",
        FEW,
        "replay of the log is the image",
    ),
    Mutant {
        name: "parked_reply_released_by_index",
        judge: Judge::Seeds {
            most: MANY,
            // A broker that starts among others may wait for a word that went to somebody else.
            held: "--without stop-all,reassign",
            broken: "what is granted is committed",
        },
    },
    seen(
        "activated_before_the_log_is_applied",
        MANY,
        "the active controller has applied the log",
    ),
    Mutant {
        name: "unclean_restart_keeps_its_place",
        judge: Judge::Seeds {
            most: MANY,
            // Nobody is eligible without being in sync before the set is below its minimum, and it must be one that
            // lost its power: both at once are rare where everything else happens too.
            held: "--only power-loss,cut-controllers --topology 3+3",
            broken: "who comes back eligible holds what was acknowledged",
        },
    },
    seen(
        "unsynced_trusted_after_restart",
        MANY,
        "what is committed can be read",
    ),
    seen(
        "orderly_stop_keeps_one_batch",
        FEW,
        "producers go on where they were",
    ),
    seen(
        "lost_directory_keeps_its_replicas",
        FEW,
        "replicas in failed directories in no in-sync set",
    ),
    seen("full_disk_is_broken", FEW, "a full disk is not given up"),
    Mutant {
        name: "reassigned_before_in_sync",
        judge: Judge::Seeds {
            most: MANY,
            // With other faults a fenced broker is called in sync before anything is lost.
            held: "--only reassign",
            broken: "who comes back eligible holds what was acknowledged",
        },
    },
    of_cleaner("keys_taken_for_one", "the newest value of each key is kept"),
    of_cleaner("tombstones_go_at_once", "the newest value of each key is kept"),
    of_cleaner(
        "last_batch_of_producer_cleaned",
        "the newest value of each key is kept",
    ),
    of_cleaner("cleaned_past_watermark", "the newest value of each key is kept"),
    of_cleaner("cleaned_segment_not_synced", "what is committed can be read"),
    of_cleaner("old_segments_go_first", "the newest value of each key is kept"),
    seen("markers_before_decision", MANY, "atomic across partitions"),
    seen("prepared_completed_unmarked", MANY, "convergence after healing"),
    seen("failed_marker_counts_as_written", FEW, "no aborted read"),
    seen("fence_keeps_epoch", FEW, "atomic across partitions"),
    seen(
        "transaction_answered_before_written",
        FEW,
        "atomic across partitions",
    ),
    seen("aborted_offsets_count", FEW, "no aborted read"),
    seen("aborted_not_indexed_again", FEW, "no aborted read"),
    seen("stable_past_open_transaction", FEW, "no aborted read"),
    held(
        "finalised_past_old_broker",
        "--only upgrade",
        "every registered broker can read the metadata",
    ),
    held(
        "written_below_its_level",
        "--only upgrade",
        "every registered broker can read the metadata",
    ),
    held(
        "unclean_takes_the_first",
        "--only lose-in-sync",
        "the best log is elected",
    ),
    tested(
        "two_changes_at_once",
        QUORUM,
        "seeds_keep_every_law",
        "several at once",
    ),
    tested(
        "silent_newcomer_counted",
        QUORUM,
        "seeds_keep_every_law",
        "a vote without the log",
    ),
    tested(
        "old_incarnation_votes",
        QUORUM,
        "seeds_keep_every_law",
        "committed is durable",
    ),
    held(
        "fences_on_one_witness",
        "--trouble",
        "no broker that serves is given up",
    ),
    held(
        "ignores_busy_controller",
        "--trouble",
        "no broker that serves is given up",
    ),
    tested(
        "truncate_to_wrong_epoch",
        FOLLOWER,
        "a_diverged_follower_comes_to_hold_what_its_leader_holds",
        "takes nothing off a log",
    ),
    tested(
        "refused_batch_proposed_again",
        DRIVER,
        "driver::a_refused_proposal_is_never_proposed_again",
        "a batch is never proposed twice",
    ),
    tested(
        "fence_before_moving_leaders",
        DRIVER,
        "driver::fencing_a_broker_with_many_partitions_takes_several_batches_and_the_fence_comes_last",
        "leaderships move first, the fence comes last",
    ),
    tested(
        "commit_before_sync",
        STORE,
        "what_was_acknowledged_survives_a_power_loss",
        "an acknowledged entry was lost with the power",
    ),
    tested(
        "vote_not_synced",
        STORE,
        "a_vote_that_was_given_survives_a_power_loss",
        "a vote that was given was lost with the power",
    ),
];
