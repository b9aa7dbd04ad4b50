//! What a broker leads and cannot serve appears in `status`, `explain` and a metric, while the metadata looks healthy.

use std::time::Duration;

use anyhow::{Result, ensure};
use tests::cluster::broker;
use tests::fixtures::{diagnosis, diskless, metrics};
use tests::scenarios::transactions::brokers;
use tests::wait;

const TIMEOUT: Duration = Duration::from_secs(60);

#[test]
fn writes_that_keep_failing_are_an_outage_until_they_succeed() -> Result<()> {
    let tiered = diskless::start(brokers(1), diskless::UNFLUSHED);
    let cluster = &tiered.cluster;
    diskless::write(&tiered.bootstrap, 0..10);
    let outages = || {
        Ok(metrics::sum(
            &metrics::scrape_all(cluster, &[broker(1)])?,
            "millrace_broker_outages",
        ))
    };
    ensure!(outages()? < 1.0);

    // Only the WAL is unwritable, so the broker's other requests to the store succeed.
    let wal = tiered.bucket.file("wal");
    let moved = tiered.bucket.file("moved");
    std::fs::rename(&wal, &moved)?;
    std::fs::write(&wal, "not a directory")?;
    let (_, mut leader) = diskless::leader(&tiered);
    assert_ne!(diskless::try_write(&mut leader, 10), wire::ErrorCode::NONE);

    let named = ["broker 1 has failed to serve orders-0", "the object store: "];
    diagnosis::wait_for(cluster, "status --check", 1, &named);
    diagnosis::wait_for(cluster, "explain topic orders", 0, &named);
    let status = tiered.cli.json("status")?;
    assert_eq!(
        status["brokers"][0]["outages"][0]["kind"], "partition",
        "{status}"
    );
    wait::until_equal("the metric", TIMEOUT, 1.0, outages)?;

    std::fs::remove_file(&wal)?;
    std::fs::rename(&moved, &wal)?;

    diskless::write(&tiered.bootstrap, 10..30);
    diagnosis::wait_for(cluster, "status --check", 0, &[]);
    wait::until_equal("the metric", TIMEOUT, 0.0, outages)
}
