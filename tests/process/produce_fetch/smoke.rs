//! Smoke tests of Produce and Fetch.

use harness::queries;
use harness::raw::NewTopic;
use harness::session::{run, run_with_input};

use super::fixture;
use crate::shared_clusters::REPLICATED;

#[test]
fn compressed_records_are_read_back_with_their_keys_and_offsets() {
    let nodes = REPLICATED.get();
    queries::create_topic(&nodes.bootstrap, NewTopic::new("keyed", 1, 3)).unwrap();

    let line = "produce keyed --key-separator = --compression zstd";
    run_with_input(&nodes.cluster, line, "a=one\nb=two\n").success();

    let line = "consume keyed --from-beginning --exit-at-end --format %o:%k:%v;";
    assert_eq!(run(&nodes.cluster, line).success(), "0:a:one;1:b:two;");
}

#[test]
fn a_repeated_batch_is_stored_once_and_a_sequence_gap_is_rejected() {
    fixture::sequences(&REPLICATED.get().cluster).unwrap();
}
