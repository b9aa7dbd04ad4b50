//! The lag metrics of share groups.
#![cfg(feature = "ci")]

use std::time::Duration;

use harness::cluster::Cluster;
use harness::wait;

use super::fixture::{builder, join, produce, run, start};
use super::member::ACCEPT;
use crate::monitoring::cluster_metrics::{scrape_all, values};

#[track_caller]
fn expect(cluster: &Cluster, name: &str, expected: &[f64]) {
    wait::until_equal(name, Duration::from_secs(60), expected.to_vec(), || {
        Ok(values(&scrape_all(cluster, &cluster.brokers())?, name))
    })
    .unwrap();
}

#[test]
fn lag_counts_unfinished_records_with_and_without_members() {
    let cluster = start(builder(3), "");
    run(
        &cluster,
        "group reset-offsets g --share --topic jobs --to-earliest --execute",
    );
    expect(&cluster, "millrace_share_group_lag", &[10.0]);
    expect(&cluster, "millrace_share_group_members", &[0.0]);

    let mut member = join(&cluster, "a");
    assert_eq!(member.wait_for_records().unwrap(), [(0..10, 1)]);
    member.exchange(&[(2..6, ACCEPT)]).unwrap();
    expect(&cluster, "millrace_share_group_lag", &[6.0]);
    expect(&cluster, "millrace_share_group_members", &[1.0]);

    produce(&cluster, b"ab".chunks(1));
    expect(&cluster, "millrace_share_group_lag", &[8.0]);
}
