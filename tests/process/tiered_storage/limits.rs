//! The quotas, timeouts and pool sizes of tiered storage. Times are asserted only as lower bounds.
#![cfg(feature = "ci")]

use std::time::{Duration, Instant};

use harness::orders::{ORDERS, brokers};
use harness::raw::code;
use harness::tiered::partition::{OffsetSpec, offset, wait_for_offset};
use harness::tiered::{Operation, StoreFault, StoreProxy, StoreRequest, TieredCluster, orphans};
#[cfg(feature = "librdkafka")]
use harness::tools::load::read_all;
use harness::tools::minio;
use harness::{TIMEOUT, needs, queries, wait};
use oracle::Reader;

use super::fixture::{
    create, fetch, offsets_of, on_directory, set_broker_key, set_topic_key, small_segments,
    wait_until_remote, write, write_remote,
};
#[cfg(feature = "librdkafka")]
use super::reader::assert_reads;
use super::reader::on_minio;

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

#[test]
#[cfg(feature = "librdkafka")]
fn over_the_fetch_quota_remote_reads_are_empty_and_local_reads_are_served() {
    const KEY: &str = "remote.log.manager.fetch.max.bytes.per.second";
    let tiered = on_directory(
        brokers(1)
            .set(KEY, 1)
            .set("remote.log.manager.fetch.quota.window.size.seconds", 60),
    );
    for topic in ["first", "orders"] {
        create(&tiered, topic, 1, &[1]);
        write_remote(&tiered, (topic, 0), 0..10);
    }
    set_topic_key(&tiered, "orders", "local.retention.ms", "-2");
    write(&tiered, ORDERS, 10..20);
    let count = |topic, offset| offsets_of(&fetch(&tiered, topic, offset).unwrap()).len();

    wait::until_equal("the read that exhausts the quota", TIMEOUT, 10, || {
        Ok(count("first", 0))
    })
    .unwrap();

    assert_eq!(
        [count("orders", 0), count("orders", 0), count("orders", 10)],
        [0, 0, 10]
    );
    set_broker_key(&tiered, KEY, UNLIMITED);
    assert_reads(&tiered, "orders", 0..20);
}

#[test]
fn the_remote_timeouts_decide_whether_a_request_waits_for_a_slow_store() {
    needs!(Minio);
    let tiered = on_minio(1);
    for topic in ["fetched", "searched"] {
        create(&tiered, topic, 1, &[1]);
        write_remote(&tiered, (topic, 0), 0..10);
    }
    let mut leader = queries::leader(&tiered.bootstrap, "searched", 0).unwrap();
    // This is shorter than the default of remote.list.offsets.request.timeout.ms.
    leader.set_timeout(Duration::from_secs(25)).unwrap();
    set_broker_key(&tiered, "remote.fetch.max.wait.ms", "1200");
    set_broker_key(&tiered, "remote.list.offsets.request.timeout.ms", "100");
    tiered
        .bucket
        .proxy()
        .inject(StoreFault::Hold, StoreRequest::is_segment_download);

    let started = Instant::now();
    assert!(offsets_of(&fetch(&tiered, "fetched", 0).unwrap()).is_empty());
    assert!(
        started.elapsed() >= Duration::from_millis(1_100),
        "{:?}",
        started.elapsed()
    );
    assert_eq!(
        leader.list_offset("searched", 0, 1).unwrap().0,
        code::REQUEST_TIMED_OUT
    );

    set_broker_key(&tiered, "remote.list.offsets.request.timeout.ms", "60000");
    tiered.bucket.proxy().inject(
        StoreFault::Delay(Duration::from_millis(200)),
        StoreRequest::is_segment_download,
    );
    let (error, _, offset) = leader.list_offset("searched", 0, 1).unwrap();
    assert_eq!((error, offset), (code::NONE, 0));
}

/// Returns the most selected requests that were in flight at once during `work`. The proxy holds them until there are
/// `expected`, and then delays them so that any further ones overlap.
fn concurrency(
    proxy: &StoreProxy,
    selector: fn(&StoreRequest) -> bool,
    expected: usize,
    work: impl FnOnce() + Send,
) -> usize {
    proxy.inject(StoreFault::Hold, selector);
    proxy.take_waiting_peak();
    std::thread::scope(|scope| {
        scope.spawn(work);
        proxy.wait_for_held(expected).unwrap();
        proxy.inject(StoreFault::Delay(Duration::from_millis(100)), selector);
    });
    proxy.heal();
    proxy.take_waiting_peak()
}

#[test]
#[cfg(feature = "librdkafka")]
fn the_pool_sizes_limit_concurrent_uploads_downloads_and_deletions() {
    needs!(Minio);
    let frequent_sweeps = [("object.store.sweep.interval.ms", "1000")];
    let tiered = TieredCluster::start(brokers(1), minio::bucket().unwrap(), &frequent_sweeps).unwrap();
    let proxy = tiered.bucket.proxy();
    set_broker_key(&tiered, "remote.log.manager.copier.thread.pool.size", "5");
    set_broker_key(&tiered, "remote.log.reader.threads", "6");
    set_broker_key(&tiered, "remote.log.manager.expiration.thread.pool.size", "7");
    queries::create_topic(&tiered.bootstrap, small_segments("orders", 12, &[1])).unwrap();
    (0..12).for_each(|index| write(&tiered, ("orders", index), 0..10));

    let uploads = concurrency(proxy, StoreRequest::is_segment_upload, 5, || {
        set_topic_key(&tiered, "orders", "local.retention.ms", "1");
        (0..12).for_each(|index| wait_until_remote(&tiered, ("orders", index), 10));
    });
    let downloads = concurrency(proxy, StoreRequest::is_segment_download, 6, || {
        assert_eq!(
            read_all(&tiered.bootstrap, "orders", 12, Reader(1), TIMEOUT)
                .unwrap()
                .len(),
            120
        );
    });
    let deletions = concurrency(
        proxy,
        |request| matches!(request.operation, Operation::List | Operation::Delete),
        7,
        || {
            set_topic_key(&tiered, "orders", "retention.ms", "1");
            let has_segments = || {
                Ok(orphans::check(&tiered)?
                    .iter()
                    .any(|key| key.ends_with(".segment")))
            };
            wait::until_equal("segments remain", TIMEOUT, false, has_segments).unwrap();
        },
    );

    assert_eq!([uploads, downloads, deletions], [5, 6, 7]);
}
