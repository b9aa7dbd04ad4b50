//! Browsing, searching and tailing records.

use tests::console::Console;
use tests::fixtures::console::{append, millrace_with_input, small_cluster};
use tests::raw::batch::Batch;

#[test]
fn a_search_stops_at_its_limit_and_can_be_continued() {
    let cluster = small_cluster();
    let lines = "x".repeat(100_000) + "\n";
    let input = lines.repeat(2800) + "needle\n";
    millrace_with_input(
        &cluster.bootstrap(),
        &["produce", "orders", "--partition", "0", "--compression", "zstd"],
        input.as_bytes(),
    );
    let console = Console::start(&cluster.bootstrap(), &[]).unwrap();
    let session = console.session().unwrap();
    session.wait_for("/topics", "orders").unwrap();

    let stopped = session
        .wait_for(
            "/records?topic=orders&from=beginning&value=needle",
            "The scan stopped at its limit",
        )
        .unwrap();

    assert!(
        stopped.contains("No record matches") && !stopped.contains("data-refresh"),
        "{stopped}"
    );
    let next = stopped
        .split_once("\">Next")
        .unwrap()
        .0
        .rsplit_once('"')
        .unwrap()
        .1
        .replace("&#38;", "&");
    session.wait_for(&next, "id=\"record-0-2800\"").unwrap();
    session
        .wait_for("/records?topic=orders&value=needle", "id=\"record-0-2800\"")
        .unwrap();
}

/// A response has a batch of this size only for its first partition, which once kept that place until the limit.
#[test]
fn a_backward_search_takes_the_partitions_in_turn() {
    let cluster = small_cluster();
    let filler = "x".repeat(3000);
    let mut batch = Batch::new(&[filler.as_bytes(); 100]);
    batch.base_timestamp -= 1000;
    batch.max_timestamp = batch.base_timestamp;
    append(&cluster, 1, &Batch::new(&[b"needle"]));
    append(&cluster, 1, &batch);
    append(&cluster, 1, &batch);
    for _ in 0..100 {
        append(&cluster, 0, &batch);
    }
    let console = Console::start(&cluster.bootstrap(), &[]).unwrap();
    let html = console
        .session()
        .unwrap()
        .wait_for("/records?topic=orders&value=needle&count=1", "id=\"record-1-0\"")
        .unwrap();
    assert!(!html.contains("Scanned 10,"), "{html}");
}
