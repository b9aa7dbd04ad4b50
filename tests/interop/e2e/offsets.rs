//! Offset lookups, including at awkward moments such as leader changes.

use tests::cluster::Cluster;
use tests::scenarios::offsets;

#[test]
fn timestamp_epoch_and_end_lookups_return_the_right_offset() {
    let mut cluster = Cluster::builder()
        .set("offsets.topic.replication.factor", 1)
        .set("group.initial.rebalance.delay.ms", 100)
        .start()
        .unwrap();
    offsets::list_offsets_by_time(&cluster).unwrap();
    offsets::epoch_end_offsets(&mut cluster).unwrap();
    interop::scenarios::offsets::end_of_partition(&mut cluster).unwrap();
}
