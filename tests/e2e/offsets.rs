//! Offset lookups, including at awkward moments such as leader changes.

use tests::cluster::Cluster;
use tests::scenarios::{fetch, offsets};

#[test]
fn timestamp_epoch_and_end_lookups_return_the_right_offset() {
    let mut cluster = Cluster::builder()
        .set("offsets.topic.replication.factor", 1)
        .set("group.initial.rebalance.delay.ms", 100)
        .start()
        .unwrap();
    offsets::list_offsets_by_time(&cluster).unwrap();
    offsets::epoch_end_offsets(&mut cluster).unwrap();
    offsets::end_of_partition(&mut cluster).unwrap();
}

#[test]
fn offsets_are_never_transiently_wrong_or_out_of_range() {
    let mut cluster = Cluster::builder().controllers(3).brokers(3).start().unwrap();
    offsets::fetch_above_high_watermark(&mut cluster).unwrap();
    offsets::no_false_zero(&mut cluster, 4).unwrap();
}

#[test]
fn a_fetch_in_an_older_segment_does_not_wait_for_min_bytes() {
    fetch::backlog_is_read_without_waiting(&Cluster::builder().start().unwrap()).unwrap();
}
