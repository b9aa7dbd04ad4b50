//! The harness reads the output of the probes and of the stock clients correctly.
#![cfg(feature = "ci")]

use std::collections::BTreeSet;

use harness::tools::conformance::parse_counts;
use harness::tools::consumers::numbers;
#[cfg(feature = "librdkafka")]
use harness::tools::load::java::ProducerReport;
use oracle::{Outcome, Partition};

#[test]
fn every_verdict_is_counted_in_its_category() {
    let text = "same        a/one\naccepted    a/two  because\ndiffers     a/three\n              x: 1 | 2\n\
                error       a/four  KeyError\nnot served  b/five  Heartbeat v4\n\
                same, though a difference is claimed a/six  because\n3 passed, 3 failed, 1 skipped\n";
    let counts = parse_counts(text).unwrap();
    assert_eq!(
        (counts.same, counts.accepted, counts.differs, counts.not_served),
        (1, 1, 3, 1)
    );
}

#[test]
fn incomplete_or_skipped_probe_runs_are_errors() {
    assert!(parse_counts("same        a/one\n").is_err());
    assert!(parse_counts("skip        a/one  needs 3 brokers\n1 passed, 0 failed, 1 skipped\n").is_err());
}

#[test]
fn numbers_are_found_in_lines_and_in_json() {
    let text = "1:7:abc\n{\"value\":\"1:12:x\",\"offset\":31}\n1:9\n1:31:y\n11:30:y";
    assert_eq!(numbers(text), BTreeSet::from([7, 12, 31]));
}

#[test]
#[cfg(feature = "librdkafka")]
fn report_separates_successful_and_failed_sends() {
    let mut report = ProducerReport::default();
    report.parse_line(r#"{"timestamp":1,"name":"startup_complete"}"#);
    report.parse_line(r#"{"timestamp":2,"name":"producer_send_success","key":"1","value":"5","offset":7,"partition":3,"topic":"t"}"#);
    report.parse_line(
        r#"{"timestamp":3,"name":"producer_send_error","exception":"class X","message":"gone","topic":"t"}"#,
    );
    report.parse_line("no json");
    assert_eq!(report.acknowledgements.count(), 1);
    assert_eq!(report.errors, ["class X: gone"]);
    let sends = report.sends();
    assert_eq!(sends.len(), 1);
    assert_eq!(
        (sends[0].partition, sends[0].payload.as_slice()),
        (Partition(3), &b"5"[..])
    );
    assert_eq!(sends[0].outcome, Outcome::Acknowledged(7));
}
