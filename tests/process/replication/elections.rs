//! Preferred and unclean leader election scenarios: BC-025.
#![cfg(feature = "ci")]

use std::time::Duration;

use anyhow::{Result, ensure};
use harness::cluster::{Cluster, broker};
use harness::error_codes::expect;
use harness::raw::admin::{ConfigOp, resource};
use harness::raw::{Connection, NewTopic, code};
use harness::{queries, wait};

use crate::topics::admin;

const PREFERRED: i8 = 0;
const UNCLEAN: i8 = 1;
const TIMEOUT: Duration = Duration::from_secs(30);
const UNCLEAN_ENABLE: &str = "unclean.leader.election.enable";

/// A preferred election moves leadership back to the preferred replica. The error code reports why an election did not
/// happen.
fn preferred(cluster: &mut Cluster) -> Result<()> {
    let (topic, bootstrap) = ("preferred", cluster.bootstrap());
    queries::create_topic(
        &bootstrap,
        NewTopic::new(topic, 1, 3).assigned(&[(0, &[3, 1, 2])]),
    )?;
    let address = cluster.address(broker(1))?;
    let elect = |kind| Connection::open(&address)?.elect_leader(kind, topic, 0);
    expect(
        "it leads already",
        elect(PREFERRED)?,
        &[code::ELECTION_NOT_NEEDED],
    )?;
    expect("somebody leads", elect(UNCLEAN)?, &[code::ELECTION_NOT_NEEDED])?;

    cluster.kill(broker(3))?;
    wait::until("another leader", TIMEOUT, || {
        let leader = queries::partitions(&address, topic)?[0].leader;
        ensure!([1, 2].contains(&leader), "led by {leader}");
        Ok(())
    })?;
    expect(
        "the preferred replica is down",
        elect(PREFERRED)?,
        &[code::PREFERRED_LEADER_NOT_AVAILABLE],
    )?;
    cluster.start(broker(3))?;
    queries::wait_for_full_isr(&bootstrap, topic, Duration::from_secs(60))?;
    expect("the preferred replica is back", elect(PREFERRED)?, &[code::NONE])?;
    wait::until_equal("it leads", TIMEOUT, 3, || {
        Ok(queries::partitions(&address, topic)?[0].leader)
    })?;
    Ok(())
}

/// BC-025: a partition whose only in-sync replica is down gets a leader as soon as unclean election is enabled for the
/// topic or the cluster, or is requested explicitly.
pub fn unclean_at_run_time(cluster: &mut Cluster) -> Result<String> {
    let bootstrap = cluster.bootstrap();
    let topics = ["bc-025-topic", "bc-025-all", "bc-025-asked", "bc-025-nobody"];
    let address = cluster.address(broker(1))?;
    for topic in topics {
        let replicas: &[i32] = if topic == "bc-025-nobody" {
            &[3]
        } else {
            &[3, 1, 2]
        };
        queries::create_topic(&bootstrap, NewTopic::new(topic, 1, 3).assigned(&[(0, replicas)]))?;
    }
    // Shrink the ISR to broker 3 by killing the others.
    cluster.kill_all(&[broker(1), broker(2)])?;
    let third = cluster.address(broker(3))?;
    for topic in topics {
        wait::until_equal("broker 3 alone in sync", Duration::from_secs(60), vec![3], || {
            Ok(queries::partitions(&third, topic)?[0].isr.clone())
        })?;
    }
    cluster.kill(broker(3))?;
    cluster.start(broker(1))?;
    cluster.start(broker(2))?;
    let led_by = |topic: &str| -> Result<i32> { Ok(queries::partitions(&address, topic)?[0].leader) };
    for topic in topics {
        wait::until_equal("nobody leads", Duration::from_secs(60), -1, || led_by(topic))?;
    }
    let mut connection = Connection::open(&address)?;
    let mut allow = |kind, name: &str| -> Result<()> {
        let set = [(UNCLEAN_ENABLE, ConfigOp::Set("true"))];
        expect(
            "the change",
            connection.alter_config(kind, name, &set)?,
            &[code::NONE],
        )
    };
    let leads = |topic: &str| {
        wait::until(&format!("a leader of {topic}"), TIMEOUT, || {
            let leader = led_by(topic)?;
            ensure!([1, 2].contains(&leader), "led by {leader}");
            Ok(())
        })
    };
    allow(resource::TOPIC, topics[0])?;
    leads(topics[0])?;
    ensure!(led_by(topics[1])? == -1, "an election that nobody allowed");

    let elect = |topic: &str| Connection::open(&address)?.elect_leader(UNCLEAN, topic, 0);
    expect("asked for", elect(topics[2])?, &[code::NONE])?;
    leads(topics[2])?;
    expect(
        "nobody is alive",
        elect(topics[3])?,
        &[code::ELIGIBLE_LEADERS_NOT_AVAILABLE],
    )?;
    expect("it has one now", elect(topics[2])?, &[code::ELECTION_NOT_NEEDED])?;

    allow(resource::BROKER, "")?;
    leads(topics[1])?;
    Ok("leaders by topic, by all brokers, by request; none where nobody is alive".to_owned())
}

#[test]
fn preferred_election_and_delete_records_work_across_replicas() {
    let mut cluster = Cluster::builder()
        .brokers(3)
        .set("auto.leader.rebalance.enable", false)
        .start()
        .unwrap();
    preferred(&mut cluster).unwrap();
    admin::delete_records_on_all_replicas(&mut cluster).unwrap();
}

#[test]
fn an_unclean_election_is_allowed_at_run_time() {
    let mut cluster = Cluster::builder().brokers(3).start().unwrap();
    unclean_at_run_time(&mut cluster).unwrap();
}
