//! Seeds with tiered topics.

use sim::corpus;
use sim::coverage::Coverage;
use sim::plan::FaultKind::{self, *};
use sim::plan::{Constraints, Extension, Topology};

use super::{assert_passes_as_given, assert_reached};

/// Returns the constraints of a tiered run with one controller, no groups, and only these faults.
fn tiered_limits(brokers: usize, only: &[FaultKind]) -> Constraints {
    Constraints {
        only: Some(only.to_vec()),
        topology: Some(Topology::new(1, brokers)),
        without: vec![Extension::Groups],
        tiered: true,
        ..Constraints::default()
    }
}

#[test]
fn tiered_topics_survive_faults_and_reach_every_mark() {
    let with_groups = Constraints {
        without: Vec::new(),
        ..tiered_limits(3, &[DamageObjects, AlterTiering, DeleteTopic, Wipe, FlakyStore])
    };
    let rollbacks = [
        Rollback,
        PowerLoss,
        Wipe,
        StoreOutage,
        CleanShutdown,
        Reassign,
        Pause,
    ];
    let runs = [
        (1..5, with_groups.clone()),
        (7..9, with_groups),
        (9..13, tiered_limits(1, &[DamageObjects])),
        (3..5, tiered_limits(3, &[LoseIsr])),
        (15..19, tiered_limits(3, &[PowerLoss, Rollback, CleanShutdown])),
        (63..65, tiered_limits(4, &rollbacks)),
        (122..124, tiered_limits(4, &rollbacks)),
    ];
    let mut coverage = Coverage::default();
    for (seeds, limits) in runs {
        seeds.for_each(|seed| coverage.merge(&assert_passes_as_given(seed, &limits).coverage));
    }
    assert_reached(&coverage, corpus::TIERING_MARKS);
}

#[test]
fn tiered_runs_are_deterministic_for_a_seed() {
    let run = || assert_passes_as_given(1, &tiered_limits(2, &[FlakyStore, Crash])).stats;
    assert_eq!(run(), run());
}

/// The time index entry that closed an already synced segment was never synced, and retention took it for an older one.
#[test]
fn a_segment_keeps_its_max_timestamp_through_a_power_loss() {
    assert_passes_as_given(
        146,
        &tiered_limits(1, &[FailedSync, CleanShutdown, PowerLoss, StoreOutage]),
    );
}

/// A rollback lost every pointer of a topic whose tiering had been turned off, so no leader deleted its objects.
#[test]
fn the_objects_of_a_formerly_tiered_topic_are_deleted_after_a_rollback() {
    assert_passes_as_given(4, &tiered_limits(1, &[Rollback, AlterTiering]));
}

fn assert_passes_with_all_faults(seed: u64) {
    assert_passes_as_given(
        seed,
        &Constraints {
            tiered: true,
            ..Constraints::default()
        },
    );
}

/// A log that retention had emptied reported no leader epoch, and lost an election against a shorter log.
#[test]
fn an_emptied_log_wins_an_election_against_a_shorter_log() {
    assert_passes_with_all_faults(15_881_448);
    assert_passes_with_all_faults(15_882_662);
}

/// A leader took segments that an empty pointer had dropped for those of a missing manifest, and never copied again.
#[test]
fn dropped_segments_do_not_stop_the_recovery_from_a_rollback() {
    assert_passes_with_all_faults(15_882_833);
}

#[test]
fn remote_records_expire_before_a_restarted_leader_has_its_high_watermark() {
    assert_passes_with_all_faults(15_881_573);
}

/// A leader that had restarted copied a segment without the abort whose marker was above its high watermark.
#[test]
fn a_remote_segment_has_the_aborts_that_were_not_committed_at_a_restart() {
    assert_passes_as_given(20_109_527, &Constraints::default());
}

/// The disk of a new leader fails, so the checker does not learn of the batches that this leader commits.
#[test]
fn retention_may_pass_batches_that_the_checker_could_not_read() {
    let limits = Constraints {
        tiered: true,
        ..Constraints::default()
    };
    assert_passes_as_given(20_112_241, &limits);
}

/// After a rollback, a leader with a complete log emptied the remote log, and its followers gave up those records.
#[test]
fn followers_keep_their_log_start_when_a_manifest_is_unreadable_after_a_rollback() {
    assert_passes_as_given(20_218_293, &Constraints::default());
}
