//! kcat reads what the CLI wrote.

use interop::kcat;
use tests::cluster::Cluster;
use tests::fixtures::commands::{expect_success, millrace};
use tests::queries;
use tests::raw::requests::NewTopic;

#[test]
fn kcat_reads_what_the_command_writes_and_the_other_way_round() {
    let cluster = Cluster::builder().start().unwrap();
    let bootstrap = cluster.bootstrap();
    queries::create_topic(&bootstrap, NewTopic::new("both", 1, 1)).unwrap();
    let lines: String = (0..1000).map(|n| format!("line {n}\n")).collect();

    expect_success(millrace(
        &bootstrap,
        &["produce", "both", "--acks", "1"],
        lines.as_bytes(),
    ));
    assert_eq!(
        kcat::consume(&bootstrap, "both", 0, 1000).unwrap(),
        lines.as_bytes()
    );

    kcat::produce(&bootstrap, "both", "lz4", lines.as_bytes()).unwrap();
    let read = expect_success(millrace(
        &bootstrap,
        &["consume", "both", "--offset", "1000", "--max-messages", "1000"],
        b"",
    ));
    assert_eq!(read, lines);
    let last = expect_success(millrace(
        &bootstrap,
        &["consume", "both", "--offset", "-1", "--max-messages", "1"],
        b"",
    ));
    assert_eq!(last, "line 999\n");
}
