//! Java, librdkafka and franz-go in one consumer group. A member of each client joins, is paused, is killed and leaves,
//! while the brokers are rolled and the coordinator is killed.
#![cfg(feature = "nightly")]

use anyhow::Result;
use harness::cluster::Cluster;

use super::clusters::{kill_coordinator, roll_brokers, start_broker};
use super::group::GroupUnderLoad;
use super::member::Protocol::Consumer;
use super::member::{GROUP, TOPIC};

pub fn run(cluster: &mut Cluster) -> Result<String> {
    let mut group = GroupUnderLoad::start(cluster)?;
    let first = group.join_each_client(Consumer)?;
    group.settle("after the first joins", Consumer)?;

    let second = group.join_each_client(Consumer)?;
    roll_brokers(cluster, &[TOPIC])?;
    group.settle("after joins during a roll", Consumer)?;

    // The group is stable, so no paused member has an assignment that it would report only after SIGCONT.
    first.iter().try_for_each(|name| group.member(name)?.pause())?;
    group.settle("while three members are paused", Consumer)?;
    first.iter().try_for_each(|name| group.member(name)?.resume())?;
    group.settle("after the paused members resumed", Consumer)?;

    // The new coordinator must expire members from which it has never received a heartbeat.
    second.iter().try_for_each(|name| group.kill(name))?;
    let coordinator = kill_coordinator(cluster, GROUP)?;
    group.settle("after three members and the coordinator were killed", Consumer)?;

    group.join_each_client(Consumer)?;
    start_broker(cluster, coordinator, &[TOPIC])?;
    first.iter().try_for_each(|name| group.leave(name))?;
    group.settle("after three members joined and three left", Consumer)?;

    Ok(format!(
        "{}\neach client joined, was paused, was killed and left; 3 brokers rolled, coordinator {coordinator} killed",
        group.finish()?
    ))
}
