//! Coordinators that are away, or have much to forget: BC-109, BC-110.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use wire::ErrorCode;

use super::{
    LIMIT, OFFSETS, ORDERS, STATES, TOPIC, brokers, configure_topic, expect, expect_read, one_each,
    partition_of, restart_with, with_orders,
};
use crate::cluster::{NodeId, broker};
use crate::load::transactional::{PATIENT_MS, Producer, Protocol, coordinator, granted, stable_offset};
use crate::raw::Connection;
use crate::raw::transactions::{End, Identity};
use crate::{ask, wait};

/// BC-109: so many ids expire at one look, though their tombstones are several times what a batch may hold.
pub fn many_ids_expire_together(ids: usize) -> Result<String> {
    const BATCH_BYTES: usize = 16 << 10;
    let name = |number: usize| format!("a-job-that-takes-a-new-id-for-each-checkpoint-{number}");
    ensure!(3 * BATCH_BYTES < ids * name(0).len(), "{ids} ids are too few");
    let mut cluster = brokers(1).start()?;
    let bootstrap = cluster.bootstrap();
    let first = Producer::start(&bootstrap, &name(0), Protocol::Second)?;
    configure_topic(
        &cluster,
        STATES,
        &[("max.message.bytes", &BATCH_BYTES.to_string())],
    )?;
    let mut connection = first.coordinator()?;
    for number in 1..ids {
        granted("an id", || {
            connection.init(&Identity::named(&name(number)), PATIENT_MS)
        })?;
    }
    ensure!(connection.transactional_ids()?.len() == ids, "not all are listed");

    let expiration = "transactional.id.expiration.ms";
    let interval = (
        "transaction.remove.expired.transaction.cleanup.interval.ms",
        "200",
    );
    restart_with(&mut cluster, &[(expiration, "1"), interval])?;
    let began = Instant::now();
    let end = 2 * i64::try_from(ids)?;
    wait::until_equal(
        "tombstones, and ids left",
        Duration::from_secs(30),
        (end, 0),
        || {
            let mut leader = ask::leader(&bootstrap, STATES, 0)?;
            Ok((
                leader.list_offset(STATES, 0, -1)?.2,
                leader.transactional_ids()?.len(),
            ))
        },
    )?;
    let took = began.elapsed();

    restart_with(&mut cluster, &[(expiration, "")])?;
    let again = Producer::start(&bootstrap, &name(0), Protocol::Second)?;
    ensure!(
        again.who.id != first.who.id && again.who.epoch == 0,
        "{:?} after {:?}",
        again.who,
        first.who
    );
    let listed = again.coordinator()?.transactional_ids()?;
    ensure!(
        listed == [name(0)],
        "{} ids are back after a restart",
        listed.len()
    );
    Ok(format!(
        "{ids} ids gone in {took:.1?}, and for good; an id can be used again"
    ))
}

/// BC-110: while the coordinator is dead or loading, old clients hear only what they know to be retriable.
pub fn old_clients_hear_what_they_know() -> Result<String> {
    let builder = brokers(2).set("transaction.state.log.replication.factor", 1);
    let builder = builder.set("offsets.topic.replication.factor", 1);
    let mut cluster = builder.set("offsets.topic.num.partitions", 4).start()?;
    let bootstrap = cluster.bootstrap();
    one_each(&cluster, TOPIC)?;
    let (away, _) = coordinator(&bootstrap, "any")?;
    let stays = broker(3 - away.0);
    let (place, group) = ((TOPIC, partition_of(stays)), group_at(&bootstrap, stays)?);
    let mut done = Producer::start(&bootstrap, "done", Protocol::First)?;
    done.write(place, &["before"])?;
    done.complete(End::Commit)?;
    let mut open = Producer::start(&bootstrap, "open", Protocol::First)?;
    open.add(place)?;
    open.add_group(&group)?;

    cluster.kill(away)?;
    let (mut other, who) = (Connection::open(&cluster.address(stays)?)?, open.who.clone());
    let no_replicas = [ErrorCode::NOT_ENOUGH_REPLICAS];
    let no_coordinator = [
        ErrorCode::COORDINATOR_LOAD_IN_PROGRESS,
        ErrorCode::COORDINATOR_NOT_AVAILABLE,
    ];
    let elsewhere = [no_coordinator[0], no_coordinator[1], ErrorCode::NOT_COORDINATOR];
    let produce = |at: &mut Connection| at.produce_as(10, &who, place, (0, &["after"]));
    let stage = |at: &mut Connection| at.stage(3, &who, &group, (place, 7));
    let heard = [
        produce(&mut other)?,
        stage(&mut other)?,
        other.add_partition(&who, place)?,
    ];
    expect("Produce v10", heard[0], &no_replicas)?;
    expect("TxnOffsetCommit v3", heard[1], &no_coordinator)?;
    expect("AddPartitionsToTxn v3", heard[2], &elsewhere)?;

    cluster.start(away)?;
    let back = cluster.address(away)?;
    std::thread::scope(|scope| {
        let at_other = || Connection::open(&cluster.address(stays)?);
        let askers = [
            scope.spawn(move || until_granted("Produce v10", &no_replicas, || produce(&mut at_other()?))),
            scope.spawn(move || until_granted("TxnOffsetCommit v3", &elsewhere, || stage(&mut at_other()?))),
            scope.spawn(|| {
                until_granted("AddPartitionsToTxn v3", &elsewhere, || {
                    Connection::open(&back)?.add_partition(&who, place)
                })
            }),
            scope.spawn(|| {
                until_granted("EndTxn v1 again", &elsewhere, || {
                    Ok(Connection::open(&back)?.end(1, &done.who, End::Commit)?.0)
                })
            }),
        ];
        askers
            .into_iter()
            .try_for_each(|asker| asker.join().ok().context("it panicked")?)
    })?;
    open.end(End::Commit)?;
    expect_read(&bootstrap, 2, &["before", "after"])?;
    ensure!(
        stable_offset(&bootstrap, &group, place)? == 7,
        "the offset is lost"
    );
    Ok(format!(
        "{}, {}, {}; then all go on",
        heard[0], heard[1], heard[2]
    ))
}

fn group_at(bootstrap: &str, id: NodeId) -> Result<String> {
    let mut names = (0..).map(|number| format!("group-{number}"));
    let group = wait::until("a group of that broker", LIMIT, || {
        let group = names.next().context("names have no end")?;
        ensure!(
            ask::coordinator(bootstrap, &group)?.0 == id.0.cast_signed(),
            "elsewhere"
        );
        Ok(group)
    })?;
    ask::everything_in_sync(bootstrap, OFFSETS, LIMIT)?;
    stable_offset(bootstrap, &group, ORDERS).map(|_| group)
}

/// Asks as long as there is no answer or one of `meanwhile`; the next one must be no error.
fn until_granted(what: &str, meanwhile: &[ErrorCode], request: impl Fn() -> Result<ErrorCode>) -> Result<()> {
    let code = wait::until(what, LIMIT, || {
        let code = request()?;
        ensure!(!meanwhile.contains(&code), "{code}");
        Ok(code)
    })?;
    expect(what, code, &[ErrorCode::NONE])
}

/// As Flink recovers: somebody who has only the id and epoch from a checkpoint commits, and does so again after the next
/// failure. The coordinator is killed before each.
pub fn commit_is_resumed() -> Result<String> {
    let (mut cluster, bootstrap) = with_orders(brokers(3))?;
    let mut checkpoint = Vec::new();
    for protocol in Protocol::BOTH {
        let mut producer = Producer::start(&bootstrap, &format!("sink-{protocol:?}"), protocol)?;
        producer.write(ORDERS, &[&format!("{protocol:?}")])?;
        checkpoint.push((producer.who, protocol));
    }
    let resumed = || {
        checkpoint
            .iter()
            .map(|(who, protocol)| Producer::resume(&bootstrap, who.clone(), *protocol))
    };
    for _ in 0..2 {
        [STATES, TOPIC]
            .iter()
            .try_for_each(|topic| ask::everything_in_sync(&bootstrap, topic, LIMIT))?;
        cluster.restart(coordinator(&bootstrap, "any")?.0)?;
        resumed().try_for_each(|mut producer| producer.complete(End::Commit))?;
        cluster.wait_until_serving()?;
        expect_read(&bootstrap, 1, &["First", "Second"])?;
    }
    for producer in resumed() {
        Producer::start(&bootstrap, &producer.who.name, Protocol::First)?;
        producer.expect_fenced()?;
    }
    Ok("committed twice after a kill each, stored once, and fenced by a successor; both versions".to_owned())
}
