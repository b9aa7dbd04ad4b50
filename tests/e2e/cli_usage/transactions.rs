//! The `transaction` command, and how `status`, `consume` and `log dump` show transactions.

use serde_json::json;
use tests::fixtures::session::{brokers, run};
use tests::fixtures::transactions::{run_json, start_cluster};

#[test]
fn listing_transactions_does_not_create_the_state_topic() {
    let cluster = start_cluster(brokers(1));
    assert_eq!(run(&cluster, "transaction list").success(), "no transactions\n");
    run(&cluster, "transaction describe nobody").expect_exit(1, "no such transactional id");
    run(&cluster, "transaction abort nobody --execute").expect_exit(1, "`millrace transaction list`");
    assert_eq!(
        run_json(&cluster, "status --check")["transactions"]["open"],
        json!([])
    );
    assert_eq!(run_json(&cluster, "topic list").as_array().unwrap().len(), 1);
}
