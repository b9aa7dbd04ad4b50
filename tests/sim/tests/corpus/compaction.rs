//! Replicas that copy a compacted log.

use sim::assertions::assert_reaches;
use sim::pattern::{Pattern, logged};
use sim::timeline::Condition::*;
use sim::timeline::Fact::*;

/// Regression: the cleaner kept only a producer's last batch. A new replica that copied such a log rejected retries of
/// earlier batches as out of order.
#[test]
fn new_replica_recognizes_a_duplicate_of_a_compacted_batch() {
    assert_reaches(
        "992 --topology 1+3 --features compaction,witnesses \
         --script wipe@4000+200/101,pause@6000+600/103,crash@6400+2000/102",
        Pattern::of(EmptyBatchCopied)
            .during(Compacted)
            .then(BecameLeader)
            .then(DuplicateFound),
    );
}

/// A leader that had copied a compacted log knew a start of an epoch that was too late. A returning follower truncated only to
/// there, and kept uncommitted records below the high watermark.
#[test]
fn a_leader_that_copied_a_compacted_log_finds_where_a_follower_diverges() {
    assert_reaches(
        "578 --topology 1+3 --features compaction,witnesses --script wipe@5000+300/101,isolate@8000+3000/102",
        Pattern::of(GapCopied)
            .during(Compacted)
            .then(BecameLeader)
            .without(Started)
            .then(Truncated)
            .on_another_broker(),
    );
}

/// A follower with a full disk rolled a segment after a gap, and later wrote the records of that gap into it.
#[test]
fn a_segment_has_no_batch_below_its_base_offset() {
    assert_reaches(
        "446 --topology 1+3 --features compaction,witnesses \
         --script isolate@2500+4000/101,full-disk@6000+2500/101",
        Pattern::of(GapCopied)
            .then(logged("a follower write failed"))
            .within_ms(0)
            .then(Replicated)
            .without(Started),
    );
}
