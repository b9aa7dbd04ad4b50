//! Smoke tests of transactions.

use harness::load::transactional::{TxnProducer, TxnVersion};
use harness::queries;
use harness::raw::NewTopic;
use harness::raw::transactions::TxnResult;

use crate::shared_clusters::{REPLICATED, wait_for_values};

#[test]
fn only_committed_transactions_are_read() {
    let nodes = REPLICATED.get();
    queries::create_topic(&nodes.bootstrap, NewTopic::new("invoices", 1, 3)).unwrap();
    let mut producer = TxnProducer::start(&nodes.bootstrap, "billing", TxnVersion::Second).unwrap();

    producer.write(("invoices", 0), &["aborted"]).unwrap();
    producer.complete(TxnResult::Abort).unwrap();
    producer.write(("invoices", 0), &["committed"]).unwrap();
    producer.complete(TxnResult::Commit).unwrap();
    producer.write(("invoices", 0), &["open"]).unwrap();

    wait_for_values(&nodes, "invoices", "committed\n");
}
