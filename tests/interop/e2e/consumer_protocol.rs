//! The consumer rebalance protocol (KIP-848) with librdkafka.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Result, ensure};
use interop::load::keyed::{self, KeyedProducer};
use rdkafka::ClientConfig;
use rdkafka::consumer::{BaseConsumer, Consumer};
use rdkafka::message::Message;
use tests::cluster::{Cluster, broker};
use tests::fixtures::consumer_protocol::{GROUP, builder, start};
use tests::raw::Connection;
use tests::raw::consumer_groups::CONSUMER_MEMBER;
use tests::scenarios::transactions::OFFSETS_TOPIC;
use tests::{queries, wait};

/// Shorter than the default session timeout of 45 s, so that no wait succeeds because of that timer.
const TIMEOUT: Duration = Duration::from_secs(30);

fn librdkafka_member(cluster: &Cluster) -> BaseConsumer {
    let consumer: BaseConsumer = ClientConfig::new()
        .set("bootstrap.servers", cluster.bootstrap())
        .set("group.id", GROUP)
        .set("group.protocol", "consumer")
        .set("auto.offset.reset", "earliest")
        .set("auto.commit.interval.ms", "100")
        .set("reconnect.backoff.max.ms", "200")
        .create()
        .unwrap();
    consumer.subscribe(&["orders"]).unwrap();
    consumer
}

/// Writes 100 records. Then polls until the members have equal shares of the partitions, and have read and committed
/// the records.
fn share_more_records(cluster: &Cluster, members: &[&BaseConsumer]) -> Result<()> {
    let bootstrap = cluster.bootstrap();
    let written = KeyedProducer::new(&bootstrap, &[])?.write("orders", keyed::round(100, 0))?;
    let mut unread: BTreeSet<(i32, i64)> = written
        .iter()
        .map(|record| (record.partition, record.offset))
        .collect();
    wait::until("the members share, read and commit the records", TIMEOUT, || {
        let mut shares = Vec::new();
        for member in members {
            while let Some(message) = member.poll(Duration::from_millis(10)).transpose()? {
                unread.remove(&(message.partition(), message.offset()));
            }
            shares.push(member.assignment()?.count());
        }
        ensure!(
            shares.iter().all(|share| share * members.len() == 4),
            "the shares are {shares:?}"
        );
        ensure!(unread.is_empty(), "{} records are unread", unread.len());
        let (_, address) = queries::coordinator(&bootstrap, GROUP)?;
        let committed = Connection::open(&address)?.committed(GROUP, "orders", 4)?;
        let is_committed = |partition, offset| {
            committed
                .iter()
                .any(|commit| commit.partition == partition && offset < commit.offset)
        };
        ensure!(
            written
                .iter()
                .all(|record| is_committed(record.partition, record.offset)),
            "{committed:?}"
        );
        Ok(())
    })
}

/// Returns the id and the type of each member, once the group is stable.
fn stable_members(cluster: &Cluster) -> BTreeSet<(String, i8)> {
    let mut coordinator = queries::loaded_coordinator(&cluster.bootstrap(), GROUP).unwrap();
    let group = wait::until("a stable group", TIMEOUT, || {
        coordinator.stable_consumer_group(GROUP)
    });
    let members = group.unwrap().members.into_iter();
    members
        .map(|member| (member.member_id, member.member_type))
        .collect()
}

#[test]
fn librdkafka_members_share_a_topic_and_survive_a_coordinator_kill() {
    let builder = builder(3).set("broker.session.timeout.ms", 3_000);
    let (mut cluster, _) = start(builder.set("broker.heartbeat.interval.ms", 500));
    queries::wait_for_full_isr(&cluster.bootstrap(), OFFSETS_TOPIC, TIMEOUT).unwrap();
    let (one, two) = (librdkafka_member(&cluster), librdkafka_member(&cluster));
    share_more_records(&cluster, &[&one, &two]).unwrap();
    let before = stable_members(&cluster);
    assert_eq!(
        before.iter().map(|member| member.1).collect::<Vec<_>>(),
        [CONSUMER_MEMBER; 2]
    );

    let (coordinator, _) = queries::coordinator(&cluster.bootstrap(), GROUP).unwrap();
    cluster.kill(broker(coordinator.cast_unsigned())).unwrap();

    share_more_records(&cluster, &[&one, &two]).unwrap();
    assert_eq!(stable_members(&cluster), before);
    drop(one);
    share_more_records(&cluster, &[&two]).unwrap();
    assert_eq!(stable_members(&cluster).len(), 1);
}
