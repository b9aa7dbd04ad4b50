//! Fixed seeds that together exercise everything that the simulator has.

use std::time::Duration;

use sim::assertions::{assert_covers, assert_marks};
use sim::corpus;
use sim::coverage::Mark;
use sim::plan::{FaultKind, Feature, Plan};
use sim::run::RunOutcome;

/// A new feature needs a run here that names it.
const SEEDS: &[&str] = &[
    "20226000 --features base,tiering,diskless,mirror,crash-all,acks-one,deletions,txn-members,fast-fencing,\
     no-space-at-sync,write-to-mirror",
    "20226047 --features base,tiering,diskless,mirror,acks-one,fast-fencing,write-to-mirror",
    "20226116 --features base,mirror,balancer,fast-fencing,write-to-mirror,power-loss-all",
    "20226211 --features base,tiering,streams-groups,fast-fencing",
    "20226270 --features base,mirror,deletions,lazy-logs,fast-fencing,compacted-mirror,write-to-mirror",
    "20226530 --features base,tiering,diskless,mirror,streams-groups,crash-all,acks-one,deletions,balancer,\
     fast-fencing,compacted-mirror,write-to-mirror",
    "20226847 --features base,mirror,streams-groups,deletions,late-syncs,fast-fencing,compacted-mirror,\
     write-to-mirror,power-loss-all",
    "20226908 --features base,tiering,deletions,long-outages,lazy-logs,fast-fencing,restore-tiered",
    "20227025 --features base,tiering,diskless,mirror,streams-groups,crash-all,late-syncs,balancer,\
     fast-fencing,write-to-mirror,power-loss-all",
    "20227186 --features base,tiering,diskless,streams-groups,acks-one,txn-members,lazy-logs,fast-fencing",
    "20300000 --features witnesses,retention,librdkafka,excess-power-loss",
    "20300003 --features base,crash-all,lazy-logs,fast-fencing,librdkafka,cancel-stuck-move",
    "20300012 --only failed-sync --features groups,directories,witnesses,leases,lazy-logs,fast-fencing",
    "20300045 --features base,txn-members,balancer,fast-fencing,cancel-stuck-move",
    "20400007 --features base,crash-all,acks-one,lazy-logs,fast-fencing,file-damage",
    "4 --topology 1+1 --only cleaner-crash --features cleaner-syncs",
    "1 --only rot-replicas --topology 1+3 --features none",
    "3 --only rot-replicas,repair-crash --topology 1+3 --features none",
    "317 --only lossy-recovery --topology 1+3 --features directories,compaction,witnesses",
];

#[derive(Debug)]
enum Goal {
    Feature(Feature),
    Fault(FaultKind),
}

#[test]
fn fixed_corpus_passes_and_reaches_every_required_mark() {
    let seeds = format!(
        "{} --seeds {} --features base",
        corpus::SEEDS.start,
        corpus::SEEDS.count()
    );
    assert_marks(&[&seeds, "65 --seeds 2 --features base"], &corpus::required());
}

#[test]
fn the_fixed_seeds_exercise_every_feature_and_every_kind_of_fault() {
    let mut goals = Vec::from_iter(Feature::ALL.iter().copied().map(Goal::Feature));
    goals.extend(FaultKind::ALL.iter().copied().map(Goal::Fault));

    assert_covers(SEEDS, &goals, |goal, plan, outcome| match goal {
        Goal::Feature(feature) => is_exercised(*feature, plan, outcome),
        Goal::Fault(kind) => took_effect(*kind, plan, outcome),
    });
}

/// A fault of the plan is skipped if it has no target, or would exceed the guarantee of `acks=all`.
fn took_effect(kind: FaultKind, plan: &Plan, outcome: &RunOutcome) -> bool {
    let mut faults = plan.faults.iter().filter(|fault| match kind {
        FaultKind::LongOutage => fault.duration > Duration::from_secs(30),
        _ => fault.kind == kind,
    });
    faults.any(|fault| {
        let mut entries = outcome.timeline.iter();
        entries.any(|entry| entry.at == fault.at && entry.event == fault.kind.into())
    })
}

fn is_exercised(feature: Feature, plan: &Plan, outcome: &RunOutcome) -> bool {
    let reached = |mark| outcome.coverage.count(mark) > 0;
    let injected = |kind| took_effect(kind, plan, outcome);
    let has_records = outcome.stats.acknowledged > 0;
    match feature {
        Feature::Groups => reached(Mark::OffsetReadBackElsewhere),
        Feature::BitRot => injected(FaultKind::BitRot),
        Feature::Configs => injected(FaultKind::AlterConfigs) && reached(Mark::LogConfigured),
        Feature::FailedSyncs => reached(Mark::SyncFailed),
        Feature::NearlyFullDisks => injected(FaultKind::NearlyFullDisk) && reached(Mark::DiskFull),
        Feature::Directories => plan.directories > 1 && reached(Mark::DirectoryFailed),
        Feature::StopAll => injected(FaultKind::StopAll) && reached(Mark::AllStopped),
        Feature::Reassign => reached(Mark::Reassigned),
        Feature::Compaction => reached(Mark::LogCleaned),
        Feature::Transactions => reached(Mark::AbortedSkipped),
        Feature::Upgrades => plan.upgrades && reached(Mark::LevelRaised),
        Feature::Unclean => injected(FaultKind::LoseIsr),
        Feature::Witnesses => reached(Mark::FencedForClosedPort),
        Feature::Rollback => injected(FaultKind::Rollback),
        Feature::Unverified => {
            let transactions = plan.transactions.as_ref();
            transactions.is_some_and(|transactions| transactions.skips_verification)
                && reached(Mark::ProducerFenced)
        }
        Feature::Retention => plan.retention.is_some() && reached(Mark::OffsetExpired),
        Feature::Moves => reached(Mark::LogMoved),
        Feature::Leases => reached(Mark::RestartLeaseDenied),
        Feature::ConsumerProtocol => reached(Mark::PartitionsRevoked),
        Feature::ShareGroups => reached(Mark::ShareRedelivered),
        Feature::Tiering => plan.diskless().is_none() && reached(Mark::RemoteRead),
        Feature::Diskless => reached(Mark::WalReplayed),
        Feature::Mirror => reached(Mark::MirrorLogStartMoved),
        Feature::StreamsGroups => reached(Mark::TasksRevoked),
        Feature::CrashAll => injected(FaultKind::CrashAll),
        Feature::AcksOne => plan.has_acks_one && has_records,
        Feature::Deletions => plan.deletions.is_some() && reached(Mark::RecordsDeletedByClient),
        Feature::TxnMembers => reached(Mark::TxnOffsetOfMember),
        Feature::LongOutages => injected(FaultKind::LongOutage),
        Feature::LazyLogs => plan.has_lazy_logs && has_records,
        Feature::LateSyncs => plan.has_late_syncs && has_records,
        Feature::Balancer => reached(Mark::BalancerMoveEnded),
        Feature::FastFencing => plan.has_fast_fencing && reached(Mark::FencedForClosedPort),
        Feature::Librdkafka => plan.has_librdkafka && plan.idempotent > 0 && has_records,
        Feature::FileDamage => reached(Mark::FileDamaged),
        Feature::ExcessPowerLoss => injected(FaultKind::ExcessPowerLoss),
        Feature::CompactedMirror => reached(Mark::MirrorPromotedWithoutForce),
        Feature::CleanerSyncs => {
            plan.compaction
                .is_some_and(|compaction| compaction.crashes_at_syncs)
                && reached(Mark::CrashAtCleanerSync)
        }
        Feature::NoSpaceAtSync => injected(FaultKind::NoSpaceAtSync),
        Feature::WriteToMirror => injected(FaultKind::WriteToMirror),
        Feature::RestoreTiered => injected(FaultKind::RestoreTiered),
        Feature::PowerLossAll => injected(FaultKind::PowerLossAll),
        Feature::CancelStuckMove => injected(FaultKind::CancelStuckMove),
        Feature::LossyRecovery => injected(FaultKind::LossyRecovery),
        Feature::RotReplicas => reached(Mark::ReplicasDamaged),
        Feature::RepairCrash => reached(Mark::CrashDuringRepair),
    }
}
