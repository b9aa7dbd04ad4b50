//! The console while brokers and controllers fail.

use tests::cluster::{Cluster, broker};
use tests::console::Console;
use tests::raw::requests::NewTopic;
use tests::{queries, quorum};

#[test]
fn the_console_stays_useful_without_a_quorum_and_without_brokers() {
    let mut cluster = Cluster::builder().controllers(3).brokers(1).start().unwrap();
    queries::create_topic(
        &cluster.bootstrap(),
        NewTopic::new("orders", 1, 1).with("retention.ms", "123456789"),
    )
    .unwrap();
    let console = Console::start(&cluster.bootstrap(), &[]).unwrap();
    let session = console.session().unwrap();
    session.wait_for("/history", "topic orders created").unwrap();
    session.wait_for("/", "<h2>Healthy</h2>").unwrap();

    let active = quorum::active(&cluster).unwrap();
    cluster.kill(active).unwrap();
    session
        .wait_for("/history", &format!("took over from controller {active}"))
        .unwrap();
    queries::create_topic(&cluster.bootstrap(), NewTopic::new("later", 1, 1)).unwrap();
    session.wait_for("/history", "topic later created").unwrap();

    let others: Vec<_> = cluster
        .controllers()
        .into_iter()
        .filter(|id| *id != active)
        .collect();
    cluster.kill_all(&others).unwrap();
    session.wait_for("/", "<h2>No controller is active</h2>").unwrap();
    assert!(
        session
            .wait_for("/history", "last known state")
            .unwrap()
            .contains("topic later created")
    );
    session
        .wait_for("/records?topic=orders", "There are no records here")
        .unwrap();

    cluster.kill(broker(1)).unwrap();
    session.wait_for("/", "<h2>No broker responds</h2>").unwrap();
    session.wait_for("/topics", "orders").unwrap();
    session
        .wait_for("/config?target=topic:orders", "123456789")
        .unwrap();

    cluster.start_all().unwrap();
    session.wait_for("/", "<h2>Healthy</h2>").unwrap();
}
