//! What a broker leads and cannot serve appears in `status`, `explain` and a metric, while the metadata looks healthy.
#![cfg(feature = "ci")]

use anyhow::{Result, ensure};
use harness::clients::millrace;
use harness::cluster::{Cluster, broker};
use harness::hooks::{run_command_with_hook, signal_hook};
use harness::orders::brokers;
use harness::raw::requests::FetchLimits;
use harness::{TIMEOUT, queries, session, wait};

use super::fixture;
use crate::diskless;
use crate::monitoring::cluster_metrics;
use crate::restarts::roll_under_load::expect_output;

#[test]
fn writes_that_keep_failing_are_an_outage_until_they_succeed() -> Result<()> {
    let tiered = diskless::fixture::start(brokers(1), diskless::fixture::UNFLUSHED);
    let cluster = &tiered.cluster;
    diskless::fixture::write(&tiered.bootstrap, 0..10);
    let outages = || {
        Ok(cluster_metrics::sum(
            &cluster_metrics::scrape_all(cluster, &[broker(1)])?,
            "millrace_broker_outages",
        ))
    };
    ensure!(outages()? < 1.0);

    // Only the WAL is unwritable, so the broker's other requests to the store succeed.
    let wal = tiered.bucket.file("wal");
    let moved = tiered.bucket.file("moved");
    std::fs::rename(&wal, &moved)?;
    std::fs::write(&wal, "not a directory")?;
    let (_, mut leader) = diskless::fixture::leader(&tiered);
    assert_ne!(
        diskless::fixture::try_write(&mut leader, 10),
        wire::ErrorCode::NONE
    );

    let named = ["broker 1 has failed to serve orders-0", "the object store: "];
    fixture::wait_for(cluster, "status --check", 1, &named);
    fixture::wait_for(cluster, "explain topic orders", 0, &named);
    let status = tiered.cli.json("status")?;
    assert_eq!(
        status["brokers"][0]["outages"][0]["kind"], "partition",
        "{status}"
    );
    wait::until_equal("the metric", TIMEOUT, 1.0, outages)?;

    std::fs::remove_file(&wal)?;
    std::fs::rename(&moved, &wal)?;

    diskless::fixture::write(&tiered.bootstrap, 10..30);
    fixture::wait_for(cluster, "status --check", 0, &[]);
    wait::until_equal("the metric", TIMEOUT, 0.0, outages)
}

#[test]
fn a_segment_that_cannot_be_sent_is_an_outage() -> Result<()> {
    let mut cluster = session::cluster_with_records(&[100]);
    cluster.expect_in_logs("cannot repair a log");
    let segment = cluster.data_dir(broker(1))?.join("t-0/00000000000000000000.log");
    let file = std::fs::OpenOptions::new().write(true).open(segment)?;
    file.set_len(file.metadata()?.len() - 1)?;

    wait_for_outage(&cluster, "t-0 for", || {
        queries::leader(&cluster.bootstrap(), "t", 0)?
            .fetch("t", 0, 99, FetchLimits::default())
            .map(drop)
    })
}

#[test]
fn a_coordinator_whose_records_are_rejected_is_an_outage() -> Result<()> {
    let cluster = session::cluster_with_records(&[0]);
    let mut coordinator = queries::loaded_coordinator(&cluster.bootstrap(), "g")?;
    millrace(
        &cluster.bootstrap(),
        "config set topic:__consumer_offsets max.message.bytes=20",
    )?;

    wait_for_outage(&cluster, "the coordinator of __consumer_offsets-0", || {
        coordinator.commit("g", "t", &[(0, 0)]).map(drop)
    })
}

/// Repeats a request, as a client does, until `status --check` names the subject.
fn wait_for_outage(cluster: &Cluster, subject: &str, mut request: impl FnMut() -> Result<()>) -> Result<()> {
    wait::until(subject, TIMEOUT, || {
        // The broker may close the connection.
        let _ = request();
        expect_output(
            cluster,
            "status --check",
            1,
            &format!("has failed to serve {subject}"),
        )
    })
}

#[test]
fn a_roll_waits_for_a_store_that_failed_while_the_brokers_were_idle() -> Result<()> {
    let mut tiered = diskless::fixture::start(brokers(2), diskless::fixture::UNFLUSHED);
    diskless::fixture::write(&tiered.bootstrap, 0..10);
    let (leader, _) = diskless::fixture::leader(&tiered);
    let root = tiered.bucket.file("identity").with_file_name("");
    let away = tempfile::tempdir()?;
    std::fs::rename(&root, away.path().join("store"))?;
    tiered.cluster.expect_in_logs("object store");

    let reason = "no other broker can use the object store to take over orders-0";
    expect_output(&tiered.cluster, &format!("roll check {leader}"), 3, reason)?;
    let other = 3 - leader.0;
    let command = format!("roll run --only brokers --without {other} --timeout 1");
    run_command_with_hook(&mut tiered.cluster, &command, signal_hook)?.expect_exit(1, reason)
}
