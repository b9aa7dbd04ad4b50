//! A pause that outlasts the source's tombstones, and the copy that repairs it.
#![cfg(feature = "ci")]

use anyhow::ensure;
use harness::cluster::{Cluster, ClusterBuilder, broker};
use harness::findings::Views;
use harness::raw::NewTopic;
use harness::session::{run, wait_for_output};
use harness::{TIMEOUT, queries, wait};
use host::{Clock as _, OsClock};
use wire::batch::BatchBuilder;
use wire::codec::Codec;

use super::fixture::{builder, catch_up, create_mirror};

fn cleaning(brokers: u32) -> ClusterBuilder {
    builder(brokers).set("log.cleaner.backoff.ms", 50)
}

fn put(cluster: &Cluster, partition: i32, key: &str, value: Option<&str>) {
    let mut batch = BatchBuilder::new(Codec::None);
    batch.append(
        OsClock::new().wall().0,
        Some(key.as_bytes()),
        value.map(str::as_bytes),
        &[],
    );
    let mut leader = queries::leader(&cluster.bootstrap(), "customers", partition).unwrap();
    assert_eq!(
        leader
            .produce("customers", partition, -1, &batch.build())
            .unwrap()
            .error,
        0
    );
}

fn keys(cluster: &Cluster, partition: i32) -> String {
    let options = "--from-beginning --exit-at-end --timeout 30 --format %k,";
    run(
        cluster,
        &format!("consume customers --partition {partition} {options}"),
    )
    .success()
}

#[test]
fn a_partition_that_has_missed_a_tombstone_reports_it_and_is_copied_again_alone() {
    let source = cleaning(1).start().unwrap();
    let mut standby = cleaning(2).start().unwrap();
    let topic = NewTopic::new("customers", 2, 1)
        .with("cleanup.policy", "compact")
        .with("segment.ms", "50")
        .with("delete.retention.ms", "0")
        .with("min.cleanable.dirty.ratio", "0");
    queries::create_topic(&source.bootstrap(), topic).unwrap();
    put(&source, 0, "ann", Some("1"));
    put(&source, 1, "bob", Some("1"));
    create_mirror(&source, &standby, " --replication-factor 2");
    run(&standby, "mirror pause m").success();
    put(&source, 0, "ann", None);
    wait::until("the tombstone has expired", TIMEOUT, || {
        put(&source, 0, "other", Some("1"));
        ensure!(!keys(&source, 0).contains("ann"));
        Ok(())
    })
    .unwrap();
    run(&standby, "mirror resume m").success();

    wait_for_output(
        &standby,
        "status",
        "customers-0: it may keep keys that the source has deleted",
    );
    wait::until("the copy continues", TIMEOUT, || {
        ensure!(keys(&standby, 0).contains("other"));
        Ok(())
    })
    .unwrap();
    run(&source, "config set topic:customers delete.retention.ms=3600000").success();
    let leader = queries::partitions(&standby.bootstrap(), "customers").unwrap()[0].leader;
    let stopped = broker(leader.cast_unsigned());
    standby.terminate(stopped).unwrap();
    wait_for_output(
        &standby,
        "mirror promote m --timeout 1ms",
        "`millrace mirror recopy m --execute` copies it again",
    );
    let views = Views::open(&standby).unwrap();
    let finding = views.agree_on("mirror-failing").unwrap();
    assert!(!views.follow(&finding.step(0), "").unwrap().is_empty());
    let plan = run(&standby, "mirror recopy m").success();
    assert!(
        plan.contains("customers-0") && !plan.contains("customers-1"),
        "{plan}"
    );
    assert!(keys(&standby, 0).contains("ann"));

    run(&standby, "mirror recopy m --execute").success();

    // The other broker still has the old log.
    standby.start_all().unwrap();
    queries::wait_for_full_isr(&standby.bootstrap(), "customers", TIMEOUT).unwrap();
    standby.terminate(broker(3 - leader.cast_unsigned())).unwrap();
    catch_up(&standby);
    let repaired = keys(&standby, 0);
    assert!(
        repaired.contains("other") && !repaired.contains("ann"),
        "{repaired}"
    );
    assert!(keys(&standby, 1).contains("bob"));
    let status = run(&standby, "metadata show").success();
    assert_eq!(status.matches("mirror-recopied-in-epoch").count(), 1, "{status}");
}
