//! Epochs are few: BC-107, and what happens at the last one.

use std::io::Write as _;

use anyhow::{Context, Result, ensure};
use wire::ErrorCode;

use super::{LIMIT, ORDERS, STATES, TOPIC, brokers, expect, expect_read, with_orders};
use crate::cluster::{Cluster, broker};
use crate::load::transactional::{PATIENT_MS, Producer, Protocol, coordinator, granted};
use crate::raw::batch::{Batch, now_ms};
use crate::raw::bytes::Writer;
use crate::raw::transactions::{End, Identity};
use crate::{ask, wait};

/// The last that a producer is given; the one after it is for markers.
const LAST_EPOCH: i16 = i16::MAX - 1;

/// Who passes it, named after how.
const WRITERS: [(&str, Protocol); 4] = [
    ("commits", Protocol::Second),
    ("asks", Protocol::First),
    ("hangs", Protocol::First),
    ("hangs too", Protocol::Second),
];

/// BC-107: a successor that asks again and again while the coordinator cannot write uses up no epochs.
pub fn outage_burns_none() -> Result<String> {
    let (mut cluster, bootstrap) = with_orders(brokers(3))?;
    let mut old = Producer::start(&bootstrap, "writer", Protocol::First)?;
    old.write(ORDERS, &["aborted"])?;
    ask::everything_in_sync(&bootstrap, STATES, LIMIT)?;
    let (stays, mut connection) = coordinator(&bootstrap, "writer")?;
    for id in cluster.brokers().into_iter().filter(|id| *id != stays) {
        cluster.term(id)?;
    }
    wait::until_equal("replicas in sync", LIMIT, 1, || {
        Ok(ask::partitions(&bootstrap, STATES)?[0].in_sync.len())
    })?;
    let retriable = [
        ErrorCode::COORDINATOR_LOAD_IN_PROGRESS,
        ErrorCode::COORDINATOR_NOT_AVAILABLE,
        ErrorCode::NOT_COORDINATOR,
        ErrorCode::CONCURRENT_TRANSACTIONS,
    ];
    for _ in 0..200 {
        let (code, _) = connection.init(&Identity::named("writer"), PATIENT_MS)?;
        expect("InitProducerId with one replica of three", code, &retriable)?;
    }

    cluster.start_all()?;
    let mut new = Producer::start(&bootstrap, "writer", Protocol::First)?;
    let grown = new.who.epoch - old.who.epoch;
    ensure!(
        new.who.id == old.who.id && (1..=2).contains(&grown),
        "{:?} after {:?}",
        new.who,
        old.who
    );
    old.expect_fenced()?;
    expect(
        "the old one's batch",
        old.send(ORDERS, &["fenced"])?,
        &[ErrorCode::INVALID_PRODUCER_EPOCH],
    )?;
    new.write(ORDERS, &["committed"])?;
    new.end(End::Commit)?;
    expect_read(&bootstrap, 1, &["committed"])?;
    Ok(format!("200 refusals, the epoch grew by {grown}"))
}

/// How producers come to their last epoch but one.
#[derive(Clone, Copy, Debug)]
pub enum Ageing {
    /// By one InitProducerId for each.
    Lived,
    /// By a record in Kafka's format, which is put into the coordinator's log.
    Planted,
}

/// At the last epoch a producer gets a new id: by a commit, by asking for it, or as the successor of an open transaction.
pub fn last_one_leads_to_a_new_id(ageing: Ageing) -> Result<String> {
    let (mut cluster, bootstrap) = with_orders(brokers(1))?;
    let start_all = || {
        WRITERS
            .iter()
            .map(|(name, protocol)| Producer::start(&bootstrap, name, *protocol))
            .collect::<Result<Vec<_>>>()
    };
    match ageing {
        Ageing::Lived => live(&start_all()?)?,
        Ageing::Planted => plant(&mut cluster, &start_all()?)?,
    }
    let mut old = start_all()?;
    for producer in &mut old {
        ensure!(producer.who.epoch == LAST_EPOCH, "{:?}", producer.who);
        producer.write(ORDERS, &[&producer.who.name.clone()])?;
    }

    let commit = |mut producer: Producer| producer.complete(End::Commit).map(|()| producer.who);
    let mut new = vec![commit(old[0].clone())?];
    ensure!(
        commit(old[0].clone())? == new[0],
        "a retry of the commit is told another id"
    );
    commit(old[1].clone())?;
    let ask_for_next = || {
        granted("the next epoch", || {
            old[1].coordinator()?.init(&old[1].who, PATIENT_MS)
        })
    };
    new.push(ask_for_next()?);
    ensure!(
        ask_for_next()? == new[1],
        "a retry of InitProducerId is told another id"
    );
    for (name, protocol) in &WRITERS[2..] {
        new.push(Producer::start(&bootstrap, name, *protocol)?.who);
    }
    cluster.restart(broker(1))?;
    ensure!(
        commit(old[0].clone())? == new[0],
        "a retry of the commit after a kill is told another id"
    );

    for ((old, new), (_, protocol)) in old.iter().zip(new).zip(WRITERS) {
        // A successor may have been counted once more, after the abort.
        let epoch_max = i16::from(old.who.name.starts_with("hangs"));
        ensure!(
            new.id != old.who.id && new.epoch <= epoch_max,
            "{new:?} after {:?}",
            old.who
        );
        let mut next = Producer::resume(&bootstrap, new, protocol);
        next.write(ORDERS, &["next"])?;
        next.end(End::Commit)?;
    }
    expect_read(
        &bootstrap,
        1,
        &["commits", "asks", "next", "next", "next", "next"],
    )?;
    Ok(format!(
        "4 producers pass epoch {LAST_EPOCH}; retries are known, a commit's also after a kill"
    ))
}

fn live(producers: &[Producer]) -> Result<()> {
    let one = |producer: &Producer| {
        let (mut connection, mut who) = (producer.coordinator()?, producer.who.clone());
        for epoch in 1..LAST_EPOCH {
            who = granted("the next epoch", || connection.init(&who, PATIENT_MS))?;
            ensure!(who.epoch == epoch, "{who:?} instead of epoch {epoch}");
        }
        Ok(())
    };
    std::thread::scope(|scope| {
        let threads: Vec<_> = producers.iter().map(|it| scope.spawn(|| one(it))).collect();
        threads
            .into_iter()
            .try_for_each(|thread| thread.join().ok().context("it panicked")?)
    })
}

fn plant(cluster: &mut Cluster, producers: &[Producer]) -> Result<()> {
    let bootstrap = cluster.bootstrap();
    let mut batch = Batch::of(&vec![&b""[..]; producers.len()]);
    batch.base_offset = ask::leader(&bootstrap, STATES, 0)?.list_offset(STATES, 0, -1)?.2;
    batch.leader_epoch = ask::partitions(&bootstrap, STATES)?[0].leader_epoch;
    for (record, Producer { who, .. }) in batch.records.iter_mut().zip(producers) {
        record.key = Some(Writer::new().i16(0).string(&who.name).bytes().to_vec());
        let mut value = Writer::new();
        value.i16(0).i64(who.id).i16(LAST_EPOCH - 1).i32(PATIENT_MS);
        // Empty, without partitions, changed now and never begun.
        value.i8(0).i32(-1).i64(now_ms()).i64(-1);
        record.value = Some(value.bytes().to_vec());
    }
    cluster.kill(broker(1))?;
    let segment = cluster.data(broker(1))?.join(format!("{STATES}-0/{:020}.log", 0));
    std::fs::OpenOptions::new()
        .append(true)
        .open(segment)?
        .write_all(&batch.bytes())?;
    cluster.start_all()?;
    ask::everything_in_sync(&bootstrap, TOPIC, LIMIT)
}
