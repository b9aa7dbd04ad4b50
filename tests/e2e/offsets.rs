//! Offset lookups, including at awkward moments such as leader changes.

use tests::cluster::Cluster;
use tests::scenarios::{fetch, offsets, replicas};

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

#[test]
fn bc_024_the_high_watermark_stays_while_the_isr_is_below_its_minimum() {
    let mut cluster = Cluster::builder().brokers(3).start().unwrap();
    replicas::high_watermark_below_min_isr(&mut cluster).unwrap();
}
