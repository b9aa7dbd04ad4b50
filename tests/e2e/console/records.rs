//! Browsing, searching and tailing records.

use tests::console::Console;
use tests::fixtures::console::{millrace_with_input, small_cluster};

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
