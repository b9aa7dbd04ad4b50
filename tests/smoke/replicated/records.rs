//! Each kind of producer and each kind of topic.

use tests::diskless::diskless_topic;
use tests::fixtures::session::{run, run_with_input};
use tests::fixtures::tiered::{self, value_lines};
use tests::load::transactional::{TxnProducer, TxnVersion};
use tests::queries;
use tests::raw::requests::NewTopic;
use tests::raw::transactions::TxnResult;
use tests::scenarios::compaction::compacted_topic;
use tests::scenarios::produce;

use super::fixture::{NODES, wait_for_values};

#[test]
fn compressed_records_are_read_back_with_their_keys_and_offsets() {
    let nodes = NODES.get();
    queries::create_topic(&nodes.bootstrap, NewTopic::new("keyed", 1, 3)).unwrap();

    let line = "produce keyed --key-separator = --compression zstd";
    run_with_input(&nodes.cluster, line, "a=one\nb=two\n").success();

    let line = "consume keyed --from-beginning --exit-at-end --format %o:%k:%v;";
    assert_eq!(run(&nodes.cluster, line).success(), "0:a:one;1:b:two;");
}

#[test]
fn a_repeated_batch_is_stored_once_and_a_sequence_gap_is_rejected() {
    produce::sequences(&NODES.get().cluster).unwrap();
}

#[test]
fn only_committed_transactions_are_read() {
    let nodes = NODES.get();
    queries::create_topic(&nodes.bootstrap, NewTopic::new("invoices", 1, 3)).unwrap();
    let mut producer = TxnProducer::start(&nodes.bootstrap, "billing", TxnVersion::Second).unwrap();

    producer.write(("invoices", 0), &["aborted"]).unwrap();
    producer.complete(TxnResult::Abort).unwrap();
    producer.write(("invoices", 0), &["committed"]).unwrap();
    producer.complete(TxnResult::Commit).unwrap();
    producer.write(("invoices", 0), &["open"]).unwrap();

    wait_for_values(&nodes, "invoices", "committed\n");
}

#[test]
fn compaction_keeps_the_newest_value_of_each_key() {
    let nodes = NODES.get();
    queries::create_topic(&nodes.bootstrap, compacted_topic("compacted", 1, 1)).unwrap();

    let records = "a=old\nb=only\na=new\n";
    run_with_input(&nodes.cluster, "produce compacted --key-separator =", records).success();

    wait_for_values(&nodes, "compacted", "only\nnew\n");
}

#[test]
fn a_tiered_topic_is_read_across_both_tiers() {
    let nodes = NODES.get();
    tiered::create(&nodes, "tiered", 1, &[1]);
    tiered::write_remote(&nodes, ("tiered", 0), 0..100);
    tiered::set_topic_key(&nodes, "tiered", "local.retention.ms", "-2");
    tiered::write(&nodes, ("tiered", 0), 100..120);

    wait_for_values(&nodes, "tiered", &value_lines(0..120));
}

#[test]
fn a_diskless_record_is_in_the_store_when_it_is_acknowledged() {
    let nodes = NODES.get();
    queries::create_topic(&nodes.bootstrap, diskless_topic("diskless", 1)).unwrap();

    run(
        &nodes.cluster,
        "produce diskless --value in-the-store --compression none",
    )
    .success();

    let keys = nodes.bucket.list("wal/").unwrap();
    let mut objects = keys.iter().map(|key| nodes.bucket.read(key).unwrap());
    assert!(
        objects.any(|object| String::from_utf8_lossy(&object).contains("in-the-store")),
        "{keys:?}"
    );
    wait_for_values(&nodes, "diskless", "in-the-store\n");
}
