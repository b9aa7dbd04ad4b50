//! The free space that records must not take.
#![cfg(feature = "ci")]

use harness::clients::{millrace, millrace_command};
use harness::cluster::{Cluster, broker};
use harness::queries;
use harness::raw::Batch;
use wire::ErrorCode;

/// Regression: records took the space that the controllers needed, and the retention could then not be lowered.
#[test]
fn a_broker_with_only_its_reserve_left_rejects_records_and_still_deletes_them() {
    let mut cluster = Cluster::builder().controllers(1).brokers(1).start().unwrap();
    let bootstrap = cluster.bootstrap();
    millrace(
        &bootstrap,
        "topic create logs --partitions 1 --replication-factor 1",
    )
    .unwrap();
    millrace(&bootstrap, "produce logs --value old").unwrap();
    cluster.expect_in_logs("the disk is full");

    cluster
        .configure(broker(1), &[("log.dir.reserved.bytes", &i64::MAX.to_string())])
        .unwrap();
    cluster.restart(broker(1)).unwrap();

    let mut leader = queries::leader(&bootstrap, "logs", 0).unwrap();
    let written = leader
        .produce("logs", 0, -1, &Batch::new(&[b"new"]).bytes())
        .unwrap();
    assert_eq!(written.error, ErrorCode::KAFKA_STORAGE_ERROR.0);
    let status = millrace_command(&bootstrap, "status --check --json")
        .unwrap()
        .output()
        .unwrap();
    assert!(
        String::from_utf8_lossy(&status.stdout).contains("\"disk-full\""),
        "{status:?}"
    );
    millrace(&bootstrap, "config set topic:logs retention.ms=1").unwrap();
    cluster.wait_for_log(broker(1), "deleting old segments").unwrap();
}

#[test]
fn a_group_commits_its_offsets_into_the_reserve() {
    let builder = Cluster::builder().controllers(1).brokers(1);
    let mut cluster = builder
        .set("offsets.topic.replication.factor", 1)
        .start()
        .unwrap();
    let bootstrap = cluster.bootstrap();
    millrace(
        &bootstrap,
        "topic create logs --partitions 1 --replication-factor 1",
    )
    .unwrap();
    millrace(&bootstrap, "produce logs --value old").unwrap();
    cluster.expect_in_logs("the disk is full");
    let disk = rustix::fs::statvfs(cluster.dir()).unwrap();
    let reserved_bytes = disk.f_bavail * disk.f_frsize / 10 * 13;
    cluster
        .configure(
            broker(1),
            &[("log.dir.reserved.bytes", &reserved_bytes.to_string())],
        )
        .unwrap();
    cluster.restart(broker(1)).unwrap();
    cluster.wait_until_serving().unwrap();
    cluster.wait_for_log(broker(1), "the disk is full").unwrap();
    let consume = "consume logs --group readers --from-beginning --exit-at-end";

    assert_eq!(millrace(&bootstrap, consume).unwrap(), "old\n");

    assert_eq!(millrace(&bootstrap, consume).unwrap(), "");
}
