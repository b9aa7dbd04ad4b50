//! Mirror topics in the object store, and in metadata that is restored.
#![cfg(all(feature = "ci", feature = "librdkafka"))]

use harness::diskless::replace_brokers;
use harness::queries;
use harness::session::run;
use harness::tiered::{Bucket, TieredCluster};

use super::comparison::assert_same;
use super::fixture::{builder, catch_up, create_mirror, start_source, try_write, write};

#[test]
fn a_diskless_mirror_starts_at_the_sources_log_start_and_continues_on_an_empty_broker() {
    let source = start_source(builder(1));
    let mut leader = queries::leader(&source.bootstrap(), "orders", 0).unwrap();
    assert_eq!(leader.delete_records("orders", 0, 10).unwrap(), (0, 10));
    let keys = [
        ("diskless.wal.interval.ms", "10"),
        ("diskless.flush.interval.ms", "100"),
        ("diskless.cache.bytes", "0"),
    ];
    let mut standby = TieredCluster::start(builder(1), Bucket::directory().unwrap(), &keys).unwrap();
    create_mirror(&source, &standby.cluster, " --topic-config diskless.enable=true");
    write(&source, "orders", 10..20);
    catch_up(&standby.cluster);

    replace_brokers(&mut standby.cluster).unwrap();
    write(&source, "orders", 20..25);
    catch_up(&standby.cluster);
    run(&standby.cluster, "mirror recopy m orders-0 --execute").success();
    catch_up(&standby.cluster);
    replace_brokers(&mut standby.cluster).unwrap();

    run(
        &standby.cluster,
        "mirror promote m --quiet-period 0s --timeout 60s",
    )
    .success();
    assert_same(&source, &standby.cluster, "orders", 15);
    assert_eq!(try_write(&standby.cluster, "orders", "ours"), (0, 25));
    assert!(!standby.bucket.list("wal/").unwrap().is_empty());
}
