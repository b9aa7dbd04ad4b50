//! Consumer groups on the smallest cluster.

use std::time::Duration;

use interop::consumers::{ConsumerKind, ConsumerProcess, Subscription};
use interop::load::{Load, LoadConfig};
use tests::fixtures::groups::minimal_cluster;
use tests::raw::requests::NewTopic;
use tests::{queries, wait};

#[test]
fn member_reads_everything_and_its_successor_resumes_at_the_committed_offset() {
    let cluster = minimal_cluster();
    let (bootstrap, dir) = (cluster.bootstrap(), tempfile::tempdir().unwrap());
    queries::create_topic(&bootstrap, NewTopic::new("orders", 2, 1)).unwrap();
    let load = Load::start(LoadConfig::new(&bootstrap, "orders", 2)).unwrap();
    load.wait_for_more(100, Duration::from_secs(60)).unwrap();
    let sent = load.finish().unwrap().sends.len();
    let place = Subscription {
        bootstrap: &bootstrap,
        topic: "orders",
        group: "readers",
        output_dir: dir.path(),
    };
    let limit = Duration::from_secs(40);

    let first = ConsumerProcess::start(ConsumerKind::Kcat, place, 1).unwrap();
    wait::until("all is read", limit, || {
        let read = first.read()?.len();
        anyhow::ensure!(read == sent, "{read} of {sent}");
        Ok(())
    })
    .unwrap();
    wait::until("all is committed", limit, || {
        let (_, address) = queries::coordinator(&bootstrap, "readers")?;
        let committed = tests::raw::Connection::open(&address)?.committed("readers", "orders", 2)?;
        let sum: i64 = committed.iter().map(|one| one.offset).sum();
        anyhow::ensure!(sum == i64::try_from(sent)?, "{committed:?} of {sent}");
        Ok(())
    })
    .unwrap();
    drop(first);

    let more = Load::start(LoadConfig {
        producer: 1,
        ..LoadConfig::new(&bootstrap, "orders", 2)
    })
    .unwrap();
    more.wait_for_more(100, Duration::from_secs(60)).unwrap();
    more.finish().unwrap();
    let second = ConsumerProcess::start(ConsumerKind::Kcat, place, 2).unwrap();
    wait::until("the rest is read", limit, || {
        let read = second.read()?.len();
        anyhow::ensure!(read >= 100, "{read}");
        Ok(())
    })
    .unwrap();
}
