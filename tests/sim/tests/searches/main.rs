//! Searches over many fixed seeds, which together must reach the rare branches of a feature. `.ci/nightly` runs them.

mod cluster_check;
mod past_failures;

use sim::assertions::{assert_covers, assert_marks, assert_reaches};
use sim::corpus;
use sim::coverage::Mark;
use sim::pattern::Pattern;
use sim::plan::FaultKind::*;
use sim::timeline::Condition::{AllBrokersDown, SyncsEveryBatch};
use sim::timeline::Fact::{Appended, PowerLost};

#[test]
fn damaged_batches_reach_no_client_and_are_repaired() {
    let runs = [
        "1 --seeds 12 --only bit-rot,crash --topology 3+3 --features none",
        "127 --seeds 8 --only bit-rot,crash --topology 3+3 --features none",
    ];
    assert_marks(&runs, corpus::BIT_ROT_MARKS);
}

#[test]
fn repairs_survive_crashes_and_damage_on_other_replicas() {
    let runs = "1 --seeds 30 --only rot-replicas,repair-crash --topology 1+3 --features base";
    assert_marks(&[runs], corpus::REPAIR_MARKS);
}

#[test]
fn crashes_during_compaction_keep_the_latest_values() {
    let runs =
        ["5 --seeds 10 --only cleaner-crash --features groups,directories,transactions,witnesses,unverified"];
    assert_marks(&runs, corpus::CLEANER_MARKS);
}

#[test]
fn feature_levels_change_during_rolling_restarts_and_unclean_elections_pick_the_best_log() {
    let runs = [
        "1 --seeds 6 --only upgrade,hand-over --topology 3+3 --features none",
        "1 --seeds 6 --only lose-in-sync,hand-over --topology 3+3 --features none",
    ];
    assert_marks(&runs, corpus::VERSION_MARKS);
}

#[test]
fn a_metadata_rollback_loses_no_record_and_reuses_no_epoch() {
    let runs = ["1 --seeds 8 --only rollback,crash,isolate --features base --without leases"];
    assert_marks(&runs, corpus::ROLLBACK_MARKS);
}

#[test]
fn consumer_groups_rebalance_and_migrate_with_one_owner_per_partition() {
    let runs = [
        "1 --seeds 16 --only member-crash,crash,isolate --features base",
        "1 --seeds 3 --only member-crash,crash,upgrade --features base",
    ];
    assert_marks(&runs, corpus::CONSUMER_GROUP_MARKS);
}

#[test]
fn share_groups_survive_crashes_and_isolated_brokers() {
    // A paused leader writes its share state after it has been replaced.
    let runs = [
        "1 --seeds 8 --only worker-crash,crash,isolate --features base",
        "9 --seeds 2 --only pause,worker-crash --features groups,directories,transactions,witnesses,\
         unverified,leases",
    ];
    assert_marks(&runs, corpus::SHARE_GROUP_MARKS);
}

#[test]
fn streams_groups_warm_up_and_move_tasks_with_one_active_owner_each() {
    let runs = [
        "19 --seeds 6 --only thread-crash,crash,isolate --features groups,directories,transactions,witnesses,\
         unverified,leases",
    ];
    assert_marks(&runs, corpus::STREAMS_GROUP_MARKS);
}

#[test]
fn the_balancer_works_beside_kills_rolls_failovers_and_reassignments() {
    let runs = [
        "15 --seeds 6 --only crash,roll,hand-over,reassign,cramped-disk --with balancer \
         --features directories,witnesses,leases",
    ];
    assert_marks(&runs, corpus::BALANCER_MARKS);
}

#[test]
fn acknowledged_records_survive_a_power_loss_while_all_brokers_crash() {
    let runs =
        ["1 --seeds 8 --only crash-all --topology 1+3 --features directories,compaction,witnesses,leases"];
    assert_marks(&runs, &[Mark::ElectedAfterCrashes]);
}

#[test]
fn diskless_topics_survive_faults_and_reach_every_mark() {
    let runs = [
        "1 --seeds 5 --topology 1+2 --only wipe-all,restore,rollback,store-outage --with diskless \
         --features base",
        "15 --seeds 6 --topology 1+3 --only cut-controllers,reassign,flaky-store,pause-leader --with diskless \
         --features directories,witnesses,leases",
        "23 --seeds 2 --topology 1+3 --only cut-controllers,reassign,flaky-store,pause-leader --with diskless \
         --features directories,witnesses",
        "45 --seeds 2 --topology 1+3 --only cut-controllers,reassign,flaky-store,pause-leader --with diskless \
         --features directories,compaction,witnesses,leases",
    ];
    assert_marks(&runs, corpus::DISKLESS_MARKS);
}

#[test]
fn tiered_topics_survive_faults_and_reach_every_mark() {
    let runs = [
        "1 --seeds 4 --topology 1+3 --only damage-objects,alter-tiering,delete-topic,wipe,flaky-store \
         --with tiering --features groups,directories,transactions,witnesses,unverified,leases",
        "7 --seeds 2 --topology 1+3 --only damage-objects,alter-tiering,delete-topic,wipe,flaky-store \
         --with tiering --features directories,witnesses,leases",
        "9 --seeds 4 --topology 1+1 --only damage-objects --with tiering --features directories,witnesses,\
         leases",
        "3 --seeds 2 --topology 1+3 --only lose-in-sync --with tiering --features witnesses,leases",
        "15 --seeds 4 --topology 1+3 --only power-loss,rollback,clean-stop --with tiering \
         --features directories,witnesses,leases",
        "63 --seeds 2 --topology 1+4 --only rollback,power-loss,wipe,store-outage,clean-stop,reassign,pause \
         --with tiering --features directories,witnesses",
        "122 --seeds 2 --topology 1+4 --only rollback,power-loss,wipe,store-outage,clean-stop,reassign,pause \
         --with tiering --features directories,witnesses,leases",
    ];
    assert_marks(&runs, corpus::TIERING_MARKS);
}

#[test]
fn mirrors_survive_faults_on_both_sides_and_reach_every_mark() {
    let mut runs = Vec::new();
    for seed in 1..=22 {
        let storage = match seed % 6 {
            // After a rollback, a tiered leader that has lost its log start offset waits for an operator.
            0 => "--with tiering --without rollback",
            1 => "--with diskless",
            _ => "",
        };
        runs.push(format!(
            "{seed} --with mirror --features base --without groups {storage}"
        ));
    }
    for seed in (1..=12).chain([21, 22]) {
        let storage = match seed {
            4 | 8 | 12 => "--with tiering",
            1 | 5 | 9 => "--with diskless",
            _ => "",
        };
        runs.push(format!(
            "{seed} --with compacted-mirror --features base --without groups {storage}"
        ));
    }
    let runs: Vec<&str> = runs.iter().map(String::as_str).collect();
    assert_marks(&runs, corpus::MIRROR_MARKS);
}

#[test]
fn deletions_restores_and_rejected_writes_reach_every_mark() {
    let options = [
        "--only delete-records,crash",
        "--only write-to-mirror,crash --with mirror",
        "--only restore-tiered,crash --with tiering",
    ];
    let features = "base,mirror,compacted-mirror,acks-one,txn-members";
    let seeds = (20_175_000..20_175_009).zip(options.iter().cycle());
    let runs: Vec<String> = seeds
        .map(|(seed, options)| format!("{seed} {options} --features {features}"))
        .collect();
    let runs: Vec<&str> = runs.iter().map(String::as_str).collect();
    assert_marks(&runs, corpus::CLIENT_REQUEST_MARKS);
}

#[test]
fn a_power_loss_of_all_brokers_loses_no_synced_record() {
    assert_reaches(
        "20207100 --seeds 6 --only power-loss-all,slow-disk --features base,acks-one,lazy-logs,late-syncs \
         --without groups",
        Pattern::of(Appended)
            .during(SyncsEveryBatch)
            .then(PowerLost)
            .within_ms(100)
            .during(AllBrokersDown),
    );
}

#[test]
fn benign_faults_fence_no_serving_broker() {
    let kinds = [
        Pause,
        SlowDisk,
        PartitionHosts,
        BusyController,
        TransferLeadership,
        RestartHalf,
    ];
    assert_covers(
        &["1 --seeds 4 --trouble --features directories"],
        &kinds,
        |kind, _, outcome| Pattern::of(*kind).occurs_in(&outcome.timeline),
    );
}
