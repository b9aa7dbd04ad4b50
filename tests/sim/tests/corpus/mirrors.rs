//! Mirrors.

use sim::assertions::assert_reaches;
use sim::pattern::{Pattern, logged};
use sim::timeline::Condition::*;
use sim::timeline::Fact::*;

/// This run shows only a gap. `the_write_ahead_log_can_read_across_a_gap_and_a_batch_without_records` tests both directly.
#[test]
fn a_diskless_mirror_writes_gaps_and_empty_batches_to_its_wal() {
    assert_reaches(
        "10 --topology 1+1 --with diskless,mirror --features witnesses --script pause@2000+12000/101",
        Pattern::of(GapCopied).during(Mirrored).during(Diskless),
    );
}

/// The broker was paused for longer than tombstones last, and its wall clock jumped back meanwhile.
#[test]
fn a_clock_that_jumps_back_hides_no_missed_tombstone() {
    assert_reaches(
        "2555 --topology 1+1 --with diskless,compacted-mirror --features witnesses \
         --script pause@4000+4000/101,clock-jump@5000+100/101",
        Pattern::of(ClockJumpedBack)
            .during(Paused)
            .then(logged("may have missed tombstones")),
    );
}

/// The cache evicted a mirror's downloads between its retries, so it never found its last batch.
#[test]
fn a_mirror_continues_after_a_last_batch_that_is_remote() {
    assert_reaches(
        "540 --topology 1+1 --with diskless,mirror --features witnesses --script clean-stop@5000+4000",
        Pattern::of(BecameLeader)
            .during(Mirrored)
            .during(OnlyRemote)
            .then(Appended)
            .without(BecameLeader),
    );
}

/// With `flush.messages=1`, a mirror committed a batch whose sync had failed, and a power loss then removed it.
#[test]
fn a_mirrored_batch_is_not_committed_before_its_sync_succeeds() {
    assert_reaches(
        "500116 --faults 16,21,22 --safety-ms 4923 \
         --features base,mirror,file-damage,no-space-at-sync,write-to-mirror,power-loss-all --without leases",
        Pattern::of(logged("an append failed"))
            .during(Mirrored)
            .during(SyncsEveryBatch)
            .then(PowerLost)
            .within_ms(500),
    );
}
