//! `millrace consume --share-group`, `group`, `explain group` and `features`.
#![cfg(feature = "ci")]

use harness::clients::millrace;
use harness::cluster::Cluster;

use super::fixture::{builder, join, produce, run, start};
use super::member::{self, ACCEPT, REJECT, RELEASE};

fn consume(cluster: &Cluster, count: usize) -> String {
    run(
        cluster,
        &format!("consume jobs --share-group g --max-messages {count} --timeout 30 --format %v"),
    )
}

#[test]
fn consume_accepts_what_it_prints_and_a_reset_delivers_it_again() {
    let cluster = start(builder(1), "");
    assert_eq!([consume(&cluster, 4), consume(&cluster, 6)], ["0123", "456789"]);
    assert!(run(&cluster, "group list").contains("Empty  share"));

    run(&cluster, "group reset-offsets g --shift-by -3 --execute");
    assert_eq!(consume(&cluster, 3), "789");
    run(&cluster, "group delete-offsets g --topic jobs");
    assert_eq!(consume(&cluster, 2), "01");
    run(&cluster, "group delete g");

    assert_eq!(run(&cluster, "group list").trim(), "no groups");
    assert_eq!(consume(&cluster, 1), "0");
}

#[test]
fn the_first_fetch_after_a_reset_starts_at_the_new_offset() {
    let cluster = start(builder(1), "");
    let mut connected = join(&cluster, "old");
    connected.wait_for_records().unwrap();
    connected.fetch(&[(0..10, ACCEPT)]).unwrap();
    member::heartbeat(&cluster.bootstrap(), ("g", "old"), "jobs", -1).unwrap();

    run(&cluster, "group reset-offsets g --to-offset 2 --execute");
    produce(&cluster, [&b"new"[..]]);

    let acquired = join(&cluster, "new").wait_for_records().unwrap();
    assert_eq!(acquired[0].0.start, 2, "{acquired:?}");
}

#[test]
fn describe_counts_the_records_and_explain_names_the_one_that_holds_the_start_offset() {
    let cluster = start(builder(1), "");
    let mut member = join(&cluster, "slow");
    member.wait_for_records().unwrap();
    member
        .fetch(&[(0..3, ACCEPT), (3..5, RELEASE), (5..6, REJECT), (6..10, ACCEPT)])
        .unwrap();

    let described = run(&cluster, "group describe g");
    let explained = run(&cluster, "explain group g");

    let row = described.lines().nth(2).unwrap().split_whitespace();
    assert!(
        row.eq(["jobs", "0", "3", "2", "2", "0", "0", "2", "1"]),
        "{described}"
    );
    let cause =
        "jobs-0: offset 3 holds the start offset back, with delivery count 2; it is acquired by member slow";
    assert!(explained.contains(cause), "{explained}");
}

#[test]
fn a_share_group_blocks_a_safe_downgrade_and_stops_with_an_unsafe_one() {
    let cluster = start(builder(1), "");
    let heartbeat = || member::heartbeat(&cluster.bootstrap(), ("g", "a"), "jobs", 0);
    join(&cluster, "a");

    run(&cluster, "features downgrade --feature share.version=1");
    let rejected = millrace(
        &cluster.bootstrap(),
        "features downgrade --feature share.version=0",
    )
    .unwrap_err();
    assert!(
        rejected
            .to_string()
            .contains("share groups with members would stop working: g"),
        "{rejected}"
    );
    run(&cluster, "features downgrade --feature share.version=0 --unsafe");
    assert!(
        heartbeat()
            .unwrap_err()
            .to_string()
            .contains("share groups need share.version 1")
    );
    run(&cluster, "features upgrade");

    assert!(heartbeat().unwrap().is_some());
}
