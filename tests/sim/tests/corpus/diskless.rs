//! Diskless topics.

use sim::assertions::assert_reaches;
use sim::pattern::Pattern;
use sim::timeline::Condition::*;
use sim::timeline::Fact::*;

/// A reassignment elected the broker on which the partition's directory had failed.
#[test]
fn a_reassignment_does_not_elect_an_offline_replica() {
    assert_reaches(
        "329 --topology 1+1 --with diskless --features directories,compaction,witnesses \
         --script broken-disk@3000+2000,reassign@4000+100",
        Pattern::of(OfflineReplicaRequested).during(Diskless),
    );
}

/// The tiny segments of the offsets topic made a consumer group write one record per WAL object, so it never settled.
#[test]
fn a_consumer_group_settles_on_a_compacted_offsets_topic() {
    assert_reaches(
        "653 --topology 1+1 --with diskless --features groups,compaction,witnesses \
         --script member-crash@4000+100",
        Pattern::of(MemberStored).during(Diskless).during(Compacted),
    );
}

/// A deposed leader that was cut off from the controllers was elected again, and checked sequence numbers against its old log.
#[test]
fn a_deposed_leader_does_not_reject_a_correct_sequence_number() {
    assert_reaches(
        "198 --topology 1+2 --with diskless --features compaction,witnesses \
         --script cut-controllers@3000+3000/101,slow-disk@5900+2000/101,clean-stop@6000+100/102",
        Pattern::of(Appended)
            .during(Diskless)
            .then(Elected)
            .on_another_broker()
            .during(LeadsInEndedEpoch)
            .then(ProduceArrived)
            .during(Leader)
            .during(LeadsInEndedEpoch),
    );
}

/// A late append created the WAL cursor of an ended leader epoch again, and its byte counts underflowed.
#[test]
fn an_append_after_the_end_of_a_leader_epoch_does_not_panic() {
    assert_reaches(
        "71 --topology 1+2 --with diskless --features witnesses \
         --script slow-disk@2500+3000/101,reassign@3000+100,reassign@4000+100,reassign@5000+100",
        Pattern::of(AppendedAfterEpochEnd).during(Diskless),
    );
}

/// The oracle did not know the records of a batch that was damaged on disk before its commit, and then expired.
#[test]
fn an_expired_batch_with_bit_rot_does_not_count_as_lost() {
    assert_reaches(
        "315 --topology 1+1 --with diskless --features witnesses \
         --script flaky-store@3000+1000,bit-rot@3300+5000,bit-rot@3500+0,bit-rot@3700+0",
        Pattern::of(DamagedBatchExpired).during(Diskless),
    );
}
