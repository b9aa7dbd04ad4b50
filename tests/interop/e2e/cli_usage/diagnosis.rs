//! `status` and `explain` against broken clusters. The commands that they advise are run as printed.

use tests::cluster::controller;
use tests::fixtures::diagnosis::{addresses, create_topic, wait_for};
use tests::fixtures::session::brokers;

#[test]
fn controllers_that_replaced_the_brokers_cluster_are_not_believed() {
    let mut cluster = brokers(1).start().unwrap();
    cluster.expect_in_logs("has seen metadata that these controllers do not have");
    // A broker without logs has nothing to lose, and would join the new controllers.
    create_topic(&cluster, "events", &[1]);
    interop::kcat::produce(&cluster.bootstrap(), "events", "none", b"one\n").unwrap();
    cluster.kill(controller(1)).unwrap();
    cluster.wipe(controller(1)).unwrap();
    cluster.start(controller(1)).unwrap();

    let parts = ["belongs to another cluster", "`millrace metadata restore FILE`"];
    let given = format!("--controllers {}", addresses(&cluster, &[controller(1)]));
    for line in ["status --check", "explain", "metadata show"] {
        wait_for(&cluster, line, 1, &parts);
        wait_for(&cluster, &format!("{line} {given}"), 1, &parts);
    }
}
