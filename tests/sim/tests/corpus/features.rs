//! Fixed seeds that together exercise everything that the simulator has.

use std::time::Duration;

use sim::assertions::{assert_covers, assert_marks};
use sim::corpus;
use sim::coverage::Mark;
use sim::plan::{Extension, FaultKind, Plan};
use sim::run::RunOutcome;

/// Features are enabled from certain seeds on, so a new one usually needs a higher seed here.
const SEEDS: &[&str] = &[
    "20226000",
    "20226047",
    "20226116",
    "20226211",
    "20226270",
    "20226530",
    "20226847",
    "20226908",
    "20227025",
    "20227186",
    "20300000",
    "20300003",
    "20300012 --only failed-sync",
    "20300045",
    "20400007",
    "317 --only lossy-recovery --topology 1+3 --without groups",
];

#[derive(Debug)]
enum Feature {
    Extension(Extension),
    Fault(FaultKind),
    CompactedMirror,
}

#[test]
fn fixed_corpus_passes_and_reaches_every_required_mark() {
    let seeds = format!("{} --seeds {}", corpus::SEEDS.start, corpus::SEEDS.count());
    assert_marks(&[&seeds, "65 --seeds 2"], &corpus::required());
}

#[test]
fn the_fixed_seeds_exercise_every_extension_and_every_kind_of_fault() {
    let mut features = vec![Feature::CompactedMirror];
    features.extend(Extension::ALL.iter().copied().map(Feature::Extension));
    features.extend(FaultKind::ALL.iter().copied().map(Feature::Fault));

    assert_covers(SEEDS, &features, |feature, plan, outcome| match feature {
        Feature::Extension(extension) => is_exercised(*extension, plan, outcome),
        Feature::Fault(kind) => took_effect(*kind, plan, outcome),
        Feature::CompactedMirror => outcome.coverage.count(Mark::MirrorPromotedWithoutForce) > 0,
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

fn is_exercised(extension: Extension, plan: &Plan, outcome: &RunOutcome) -> bool {
    let reached = |mark| outcome.coverage.count(mark) > 0;
    let injected = |kind| took_effect(kind, plan, outcome);
    let has_records = outcome.stats.acknowledged > 0;
    match extension {
        Extension::Groups => reached(Mark::OffsetReadBackElsewhere),
        Extension::BitRot => injected(FaultKind::BitRot),
        Extension::Configs => injected(FaultKind::AlterConfigs) && reached(Mark::LogConfigured),
        Extension::FailedSyncs => reached(Mark::SyncFailed),
        Extension::NearlyFullDisks => injected(FaultKind::NearlyFullDisk) && reached(Mark::DiskFull),
        Extension::Directories => plan.directories > 1 && reached(Mark::DirectoryFailed),
        Extension::StopAll => injected(FaultKind::StopAll) && reached(Mark::AllStopped),
        Extension::Reassign => reached(Mark::Reassigned),
        Extension::Compaction => reached(Mark::LogCleaned),
        Extension::Transactions => reached(Mark::AbortedSkipped),
        Extension::Upgrades => plan.upgrades && reached(Mark::LevelRaised),
        Extension::Unclean => injected(FaultKind::LoseIsr),
        Extension::Witnesses => reached(Mark::FencedForClosedPort),
        Extension::Rollback => injected(FaultKind::Rollback),
        Extension::Unverified => {
            let transactions = plan.transactions.as_ref();
            transactions.is_some_and(|transactions| transactions.skips_verification)
                && reached(Mark::ProducerFenced)
        }
        Extension::Retention => plan.retention.is_some() && reached(Mark::OffsetExpired),
        Extension::Moves => reached(Mark::LogMoved),
        Extension::Leases => reached(Mark::RestartLeaseDenied),
        Extension::ConsumerProtocol => reached(Mark::PartitionsRevoked),
        Extension::ShareGroups => reached(Mark::ShareRedelivered),
        Extension::Tiering => plan.diskless().is_none() && reached(Mark::RemoteRead),
        Extension::Diskless => reached(Mark::WalReplayed),
        Extension::Mirror => reached(Mark::MirrorLogStartMoved),
        Extension::StreamsGroups => reached(Mark::TasksRevoked),
        Extension::CrashAll => injected(FaultKind::CrashAll),
        Extension::AcksOne => plan.has_acks_one && has_records,
        Extension::Deletions => plan.deletions.is_some() && reached(Mark::RecordsDeletedByClient),
        Extension::TxnMembers => reached(Mark::TxnOffsetOfMember),
        Extension::LongOutages => injected(FaultKind::LongOutage),
        Extension::LazyLogs => plan.has_lazy_logs && has_records,
        Extension::LateSyncs => plan.has_late_syncs && has_records,
        Extension::Balancer => reached(Mark::BalancerMoveEnded),
        Extension::FastFencing => plan.has_fast_fencing && reached(Mark::FencedForClosedPort),
        Extension::Librdkafka => plan.has_librdkafka && plan.idempotent > 0 && has_records,
        Extension::FileDamage => reached(Mark::FileDamaged),
        Extension::ExcessPowerLoss => injected(FaultKind::ExcessPowerLoss),
    }
}
