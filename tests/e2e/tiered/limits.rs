//! The quotas, timeouts and pool sizes of tiered storage. Times are asserted only as lower bounds.

use tests::fixtures::tiered::{
    ORDERS, create, on_directory, set_broker_key, small_segments, wait_until_remote, write, write_remote,
};
use tests::queries;
use tests::scenarios::transactions::brokers;
use tests::tiered::partition::{OffsetSpec, offset, wait_for_offset};

const UNLIMITED: &str = "1000000000";

#[test]
fn the_copy_quota_postpones_uploads() {
    const KEY: &str = "remote.log.manager.copy.max.bytes.per.second";
    let tiered = on_directory(
        brokers(1)
            .set(KEY, 1)
            .set("remote.log.manager.copy.quota.window.size.seconds", 60),
    );
    create(&tiered, "orders", 1, &[1]);
    // As in Kafka, the first upload is allowed and exhausts the quota.
    write_remote(&tiered, ORDERS, 0..10);

    write(&tiered, ORDERS, 10..60);

    // A record that expires after 1.5 s shows that the broker's periodic tasks have run for that long.
    queries::create_topic(
        &tiered.bootstrap,
        small_segments("timer", 1, &[1]).with("retention.ms", "1500"),
    )
    .unwrap();
    write(&tiered, ("timer", 0), 0..10);
    wait_for_offset(&tiered.bootstrap, ("timer", 0), OffsetSpec::Earliest, 10).unwrap();
    assert_eq!(
        offset(&tiered.bootstrap, ORDERS, OffsetSpec::LatestTiered).unwrap(),
        9
    );
    set_broker_key(&tiered, KEY, UNLIMITED);
    wait_until_remote(&tiered, ORDERS, 60);
}
