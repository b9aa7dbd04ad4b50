//! `millrace consume` reads back what was acknowledged, after the loss of every broker.

use tests::cluster::broker;
use tests::diskless::{delete_nodes, replace_brokers, restore_from_bucket, wait_for_metadata_copy};
use tests::fixtures::diskless;
use tests::fixtures::session::wait_for_values;
use tests::fixtures::tiered::{ORDERS, value_lines};
use tests::load::transactional::{TxnProducer, TxnVersion};
use tests::raw::transactions::TxnResult;
use tests::scenarios::transactions::{brokers, start_with_topic};

#[test]
fn aborted_and_open_transactions_stay_hidden_after_a_kill() {
    let (mut cluster, bootstrap) = start_with_topic(brokers(1)).unwrap();
    let mut producer = TxnProducer::start(&bootstrap, "billing", TxnVersion::Second).unwrap();
    for (value, result) in [("aborted", TxnResult::Abort), ("committed", TxnResult::Commit)] {
        producer.write(ORDERS, &[value]).unwrap();
        producer.complete(result).unwrap();
    }
    producer.write(ORDERS, &["open"]).unwrap();

    cluster.kill(broker(1)).unwrap();
    cluster.start_all().unwrap();

    wait_for_values(&cluster, "committed\n");
    producer.complete(TxnResult::Commit).unwrap();
    wait_for_values(&cluster, "committed\nopen\n");
}

#[test]
fn a_diskless_topic_outlives_its_brokers_and_its_controllers() {
    let mut nodes = diskless::start(brokers(1), diskless::UNFLUSHED);
    diskless::write(&nodes.bootstrap, 0..30);

    replace_brokers(&mut nodes.cluster).unwrap();
    wait_for_values(&nodes.cluster, &value_lines(0..30));

    diskless::write(&nodes.bootstrap, 30..60);
    wait_for_metadata_copy(&nodes, 1).unwrap();
    delete_nodes(&mut nodes.cluster).unwrap();
    restore_from_bucket(&mut nodes).unwrap();
    wait_for_values(&nodes.cluster, &value_lines(0..60));
}
