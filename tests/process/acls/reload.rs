//! Principals that are added to `super.users` of running nodes.
#![cfg(feature = "ci")]

use harness::clients::millrace;
use harness::cluster::Cluster;
use harness::{TIMEOUT, wait};
use rustix::process::{Pid, Signal, kill_process};

#[test]
fn sigusr1_adds_a_super_user_on_brokers_and_controllers() {
    let builder = Cluster::builder().controllers(1).brokers(1).authorizer();
    let cluster = builder.set("super.users", "User:admin").start().unwrap();
    let create = || millrace(&cluster.bootstrap(), "topic create orders --replication-factor 1");
    assert!(format!("{:?}", create()).contains("AUTHORIZATION_FAILED"));

    for node in [cluster.controllers(), cluster.brokers()].concat() {
        cluster
            .configure(node, &[("super.users", "User:admin;User:ANONYMOUS")])
            .unwrap();
        let pid = Pid::from_raw(cluster.pid(node).unwrap().cast_signed()).unwrap();
        kill_process(pid, Signal::USR1).unwrap();
        cluster.wait_for_log(node, "reloaded super.users").unwrap();
    }

    // The controller's driver takes the list at its next tick.
    wait::until("the controller accepts the client", TIMEOUT, create).unwrap();
    millrace(&cluster.bootstrap(), "produce orders --value x").unwrap();
    let value = millrace(&cluster.bootstrap(), "config get broker:1 super.users").unwrap();
    assert!(value.contains("User:ANONYMOUS"), "{value}");
}
