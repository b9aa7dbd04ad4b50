//! kcat in a classic group, and librdkafka with the consumer protocol (KIP-848).
#![cfg(all(feature = "ci", feature = "librdkafka"))]

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Result, ensure};
use harness::cluster::{Cluster, broker};
use harness::orders::OFFSETS_TOPIC;
use harness::raw::consumer_groups::CONSUMER_MEMBER;
use harness::raw::{self, Connection, NewTopic};
use harness::tools::consumers::{ConsumerKind, ConsumerProcess, Subscription};
use harness::tools::load::keyed::{self, KeyedProducer};
use harness::tools::load::{Load, LoadConfig};
use harness::{needs, queries, wait};
use rdkafka::ClientConfig;
use rdkafka::consumer::{BaseConsumer, Consumer};
use rdkafka::message::Message;

use super::fixture::{GROUP, builder, minimal_cluster, start};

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

#[test]
fn member_reads_everything_and_its_successor_resumes_at_the_committed_offset() {
    needs!(Kcat);
    let cluster = minimal_cluster();
    let (bootstrap, dir) = (cluster.bootstrap(), tempfile::tempdir().unwrap());
    queries::create_topic(&bootstrap, NewTopic::new("orders", 2, 1)).unwrap();
    let load = Load::start(LoadConfig::new(&bootstrap, "orders", 2)).unwrap();
    load.wait_for_more(100, Duration::from_secs(60)).unwrap();
    let sent = load.finish().unwrap().sends.len();
    let place = Subscription {
        bootstrap: &bootstrap,
        topic: "orders",
        group: "readers",
        output_dir: dir.path(),
    };
    let limit = Duration::from_secs(40);

    let first = ConsumerProcess::start(ConsumerKind::Kcat, place, 1).unwrap();
    wait::until("all is read", limit, || {
        let read = first.read()?.len();
        anyhow::ensure!(read == sent, "{read} of {sent}");
        Ok(())
    })
    .unwrap();
    wait::until("all is committed", limit, || {
        let (_, address) = queries::coordinator(&bootstrap, "readers")?;
        let committed = raw::Connection::open(&address)?.committed("readers", "orders", 2)?;
        let sum: i64 = committed.iter().map(|one| one.offset).sum();
        anyhow::ensure!(sum == i64::try_from(sent)?, "{committed:?} of {sent}");
        Ok(())
    })
    .unwrap();
    drop(first);

    let more = Load::start(LoadConfig {
        producer: 1,
        ..LoadConfig::new(&bootstrap, "orders", 2)
    })
    .unwrap();
    more.wait_for_more(100, Duration::from_secs(60)).unwrap();
    more.finish().unwrap();
    let second = ConsumerProcess::start(ConsumerKind::Kcat, place, 2).unwrap();
    wait::until("the rest is read", limit, || {
        let read = second.read()?.len();
        anyhow::ensure!(read >= 100, "{read}");
        Ok(())
    })
    .unwrap();
}
