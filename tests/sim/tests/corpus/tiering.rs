//! Tiered topics.

use sim::assertions::assert_reaches;
use sim::pattern::Pattern;
use sim::plan::FaultKind;
use sim::timeline::Condition::*;
use sim::timeline::Fact::*;

/// The time index entry that closed an already synced segment was never synced, and retention took it for an older one.
#[test]
fn a_segment_keeps_its_max_timestamp_through_a_power_loss() {
    assert_reaches(
        "4044 --topology 1+1 --with tiering --features witnesses \
         --script clean-stop@4000+100,power-loss@7500+300",
        Pattern::of(AppendedAtRecoveryPoint)
            .during(SegmentAtRecoveryPoint)
            .then(PowerLost),
    );
}

#[test]
fn remote_records_expire_before_a_restarted_leader_has_its_high_watermark() {
    assert_reaches(
        "1414 --topology 1+3 --with tiering --features witnesses \
         --script crash-all@4900+4000,cut-brokers@6000+6000/101,cut-brokers@6000+6000/101,\
         cut-brokers@6000+6000/102,cut-brokers@6000+6000/102,cut-brokers@6000+6000/103,\
         cut-brokers@6000+6000/103",
        Pattern::of(Started)
            .then(ExpiredAboveHighWatermark)
            .during(Tiered),
    );
}

/// Tiering was turned off while all replicas were down, and they listed the records that had been remote as lost.
#[test]
fn records_that_were_only_remote_are_no_gap_after_tiering_is_turned_off() {
    assert_reaches(
        "20421243 --features base,tiering,crash-all,acks-one,deletions,txn-members,lazy-logs,balancer,\
         fast-fencing,librdkafka,file-damage,power-loss-all,cancel-stuck-move",
        Pattern::of(FaultKind::AlterTiering).then(Opened).during(Emptied),
    );
}
