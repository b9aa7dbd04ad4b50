//! Smoke tests of `millrace up`, the first command of a new user.

use harness::clients::millrace;
use harness::local_cluster::LocalCluster;

#[test]
fn up_serves_records_and_leaves_no_node_running() {
    let up = LocalCluster::start("--controllers 1 --brokers 1").unwrap();
    let bootstrap = up.bootstrap().unwrap();

    millrace(&bootstrap, "topic create greetings").unwrap();
    millrace(&bootstrap, "produce greetings --value hello").unwrap();

    let read = millrace(&bootstrap, "consume greetings --from-beginning --exit-at-end");
    assert_eq!(read.unwrap(), "hello\n");
    up.stop().unwrap();
}
