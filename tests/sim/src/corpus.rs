//! Seeds that every build must get through, and the rare branches that they must be seen to reach.

use crate::coverage::{Coverage, Mark};

/// The seeds of the corpus.
pub const SEEDS: std::ops::Range<u64> = 1..31;

/// What becomes of a damaged batch. Damage meets somebody too seldom for the corpus: runs that do little else must reach it.
pub const BIT_ROT_MARKS: &[Mark] = &[
    Mark::CorruptionRejectedByConsumer,
    Mark::CorruptionRejectedByFollower,
    Mark::CorruptionTruncated,
];

/// Where a broker ends while it cleans: likewise.
pub const CLEANER_MARKS: &[Mark] = &[
    Mark::CrashAtCleanerWrite,
    Mark::CrashAtCleanerSync,
    Mark::CrashAtCleanerRename,
];

/// Of upgrades and unclean elections: likewise.
pub const VERSION_MARKS: &[Mark] = &[
    Mark::BetterLogElected,
    Mark::LevelRaised,
    Mark::LevelLowered,
    Mark::NewRecordWritten,
];

/// Reached only in rarer runs than those of the corpus: named here so that nobody takes them for covered.
pub const NOT_REQUIRED: &[Mark] = &[
    Mark::TwoQuorumLeaders,
    Mark::TailLost,
    Mark::LogFullyTruncated,
    Mark::IsolatedUntilTimeout,
];

/// The names of the required marks that were not reached.
#[must_use]
pub fn missing(coverage: &Coverage) -> Vec<&'static str> {
    let is_required = |mark: &Mark| {
        ![NOT_REQUIRED, BIT_ROT_MARKS, CLEANER_MARKS, VERSION_MARKS]
            .concat()
            .contains(mark)
    };
    let missing = coverage.missing().filter(is_required);
    missing.map(Mark::name).collect()
}
