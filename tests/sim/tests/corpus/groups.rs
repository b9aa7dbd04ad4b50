//! Groups and their coordinators.

use sim::assertions::assert_reaches;
use sim::pattern::{Pattern, logged};
use sim::timeline::Condition::*;
use sim::timeline::Fact::*;

/// The invariant missed a member's removal that reached the log after its coordinator had resigned, and one that was
/// lost in a failover and returned in the next.
///
/// `a_lost_removal_that_returns_in_a_later_failover_releases_the_partitions` tests the second case directly.
#[test]
fn a_removal_around_a_failover_releases_partitions() {
    assert_reaches(
        "4585 --topology 1+2 --features groups,witnesses \
         --script cut-controllers@3000+6000/101,member-crash@4000+100",
        Pattern::of(MemberRemoved).during(LeadsInEndedEpoch),
    );
}

/// A coordinator whose disk failed for a moment during its load stayed unavailable for the rest of its leader epoch.
#[test]
fn a_coordinator_loads_again_after_a_failed_read() {
    assert_reaches(
        "2174 --topology 1+2 --features groups,witnesses \
         --script clean-stop@4000+1000/101,slow-disk@3990+500/102,broken-disk@4198+3/102",
        Pattern::of(logged("cannot read the log while loading"))
            .then(logged("coordinator loaded"))
            .without(BecameLeader),
    );
}

/// In a run without a consumer group, the coordinator got the default commit timeout and the invariant a shorter one.
#[test]
fn a_streams_heartbeat_fails_at_the_commit_timeout() {
    assert_reaches(
        "2432 --topology 1+2 --features groups,compaction,witnesses \
         --script pause@3000+1200/101,thread-crash@3100+100,pause@5000+1200/102,thread-crash@5100+100",
        Pattern::of(StreamsHeartbeatTimedOut),
    );
}

/// After a load, the simulated coordinator joined more writes than the log accepts in one batch.
///
/// This plan limits a batch to 1 KiB. The timeline shows two batches at once, but not why they were kept apart.
#[test]
fn joined_coordinator_writes_fit_into_a_segment() {
    assert_reaches(
        "924 --topology 1+1 --only member-crash,thread-crash --features groups,witnesses \
         --script crash@4000+2000/101,crash@7000+1000/101",
        Pattern::of(logged("group coordinator loaded"))
            .unless(NeverWritten)
            .then(Appended)
            .then(Appended)
            .within_ms(0),
    );
}

/// A worker got a partition before the log said that it was initialised, so the next coordinator reset its state.
#[test]
fn a_new_coordinator_does_not_reset_an_assigned_partition() {
    assert_reaches(
        "1873 --topology 1+2 --only worker-crash --features groups,witnesses \
         --script cut-brokers@1300+3000/101,cut-brokers@1300+3000/102,crash@3500+2000/101",
        Pattern::of(ShareStateRequested)
            .then(ShareHeartbeatFailed)
            .within_ms(3000)
            .then(logged("coordinator loaded"))
            .on_another_broker(),
    );
}
