//! Groups: their lag over time, and why they are stuck.

use tests::console::{Console, TIMEOUT};
use tests::fixtures::console::{append, millrace, small_cluster};
use tests::raw::batch::Batch;
use tests::raw::consumer_groups::ConsumerMember;
use tests::share_member::ShareMember;
use tests::{queries, wait};

#[test]
fn groups_of_every_type_show_their_members_and_what_holds_them_up() {
    let cluster = small_cluster();
    let at = cluster.bootstrap();
    let mut coordinator = queries::loaded_coordinator(&at, "modern").unwrap();
    let mut slow = ConsumerMember::new("modern", "slow", &["orders"]);
    slow.wait_for_partitions(&mut coordinator, 2).unwrap();
    let mut waiting = ConsumerMember::new("modern", "waiting", &["orders"]);
    wait::until("the first member must revoke", TIMEOUT, || {
        waiting.heartbeat(&mut coordinator)?;
        slow.heartbeat(&mut coordinator)?;
        anyhow::ensure!(slow.partition_count() == 1);
        Ok(())
    })
    .unwrap();
    queries::loaded_coordinator(&at, "old")
        .unwrap()
        .join_alone("old", 300_000)
        .unwrap();
    millrace(
        &at,
        "config set group:queue share.auto.offset.reset=earliest share.record.lock.duration.ms=60000",
    );
    append(&cluster, 0, &Batch::new(&[b"a", b"b"]));
    let mut worker = ShareMember::join(&at, "queue", "worker", "orders").unwrap();
    worker.wait_for_records().unwrap();
    let console = Console::start(&at, &[]).unwrap();
    let session = console.session().unwrap();

    let modern = session
        .wait_for("/group?name=modern", "has not revoked orders:")
        .unwrap();
    assert!(
        modern.contains("which member slow still owns") && modern.contains("does not poll"),
        "{modern}"
    );
    let queue = session
        .wait_for("/group?name=queue", "2 acquired, 0 available")
        .unwrap();
    assert!(queue.contains("is acquired by member worker"), "{queue}");
    let list = session.wait_for("/groups", "<td>classic</td>").unwrap();
    assert!(
        list.contains("<td>consumer</td>") && list.contains("<td>share</td>"),
        "{list}"
    );
}
