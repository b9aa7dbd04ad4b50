//! Smoke tests of the web console.

use harness::console::Console;

use crate::shared_clusters::{REPLICATED, create_with_records};

#[test]
fn the_console_shows_a_topic_and_its_creation() {
    let nodes = REPLICATED.get();
    create_with_records(&nodes, "shipments");

    let console = Console::start(&nodes.bootstrap, &[]).unwrap();

    let session = console.session().unwrap();
    session.wait_for("/topics", "shipments").unwrap();
    session.wait_for("/history", "topic shipments created").unwrap();
}
