//! The metrics of tiered storage, and the cache size that they show.
#![cfg(all(feature = "ci", feature = "librdkafka"))]

use harness::cluster::broker;
use harness::orders::{ORDERS, brokers};
use harness::raw::{Batch, code};
use harness::tiered::{Bucket, TieredCluster, tiered_topic};
use harness::tools::load::read_all;
use harness::{TIMEOUT, http_probe, queries};
use oracle::Reader;

use super::fixture::{produce, wait_until_remote};

#[test]
fn remote_traffic_is_counted_and_the_cache_stays_within_its_size() {
    let keys = [("object.store.cache.bytes", "2097152")];
    let tiered = TieredCluster::start(brokers(1), Bucket::directory().unwrap(), &keys).unwrap();
    queries::create_topic(
        &tiered.bootstrap,
        tiered_topic("orders", 1, &[1]).with("local.retention.ms", "1"),
    )
    .unwrap();
    let batch = Batch::new(&[&[b'x'; 100_000]]);
    for offset in 0..40 {
        assert_eq!(produce(&tiered, ORDERS, &batch), (code::NONE, offset));
    }
    wait_until_remote(&tiered, ORDERS, 40);
    assert_eq!(
        read_all(&tiered.bootstrap, "orders", 1, Reader(1), TIMEOUT)
            .unwrap()
            .len(),
        40
    );

    let scrape = tiered.cluster.scrape(broker(1)).unwrap();
    let value = |series: &str| http_probe::value(&scrape, series).unwrap() as usize;
    let of_topic = |name| {
        value(&format!(
            "kafka_server_brokertopicmetrics_{name}{{topic=\"orders\"}}"
        ))
    };
    let size_bytes = 40 * batch.bytes().len();
    assert_eq!(
        [
            "remotelogsizebytes",
            "remotecopylagbytes",
            "remotecopyerrors_total"
        ]
        .map(of_topic),
        [size_bytes, 0, 0]
    );
    assert!(size_bytes <= of_topic("remotecopybytes_total"));
    assert!(size_bytes <= of_topic("remotefetchbytes_total"));
    assert!((1..=2_097_152).contains(&value(
        "millrace_broker_object_store_cache_bytes{cache=\"records\"}"
    )));
}
