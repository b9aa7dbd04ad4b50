//! Each key of transactions changes an outcome.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use wire::ErrorCode;

use super::{
    LIMIT, ORDERS, STATES, TOPIC, brokers, expect, expect_read, one_each, partition_of, restart_with,
    with_orders,
};
use crate::cases::compaction::sizes;
use crate::cluster::broker;
use crate::load::transactional::{Producer, Protocol, coordinator, granted, settled};
use crate::raw::Connection;
use crate::raw::admin::{Operation, resource};
use crate::raw::transactions::{End, Identity, Prepared};
use crate::{ask, wait};

const ABORT_INTERVAL: &str = "transaction.abort.timed.out.transaction.cleanup.interval.ms";
const HOUR_MS: &str = "3600000";
/// Ten times the short intervals here: what has not happened by then is not about to.
const QUIET: Duration = Duration::from_millis(500);

/// `transaction.max.timeout.ms`, and the interval at which timeouts are looked for.
pub fn timeouts() -> Result<String> {
    let builder = brokers(1).set("transaction.max.timeout.ms", 5_000);
    let (mut cluster, bootstrap) = with_orders(builder.set(ABORT_INTERVAL, HOUR_MS))?;
    for (timeout_ms, wanted) in [
        (5_000, ErrorCode::NONE),
        (5_001, ErrorCode::INVALID_TRANSACTION_TIMEOUT),
    ] {
        let (code, _) = settled("an id", || {
            coordinator(&bootstrap, "any")?
                .1
                .init(&Identity::named("any"), timeout_ms)
        })?;
        expect(&format!("a timeout of {timeout_ms} ms"), code, &[wanted])?;
    }
    let mut late = Producer::with_timeout(&bootstrap, "late", Protocol::First, 1)?;
    late.write(ORDERS, &["aborted"])?;
    wait::pass(QUIET);
    ensure!(late.state()? == "Ongoing", "it was looked at before the hour");

    restart_with(&mut cluster, &[(ABORT_INTERVAL, "50")])?;
    late.until_it_is("CompleteAbort")?;
    late.expect_fenced()?;
    let began = Instant::now();
    for number in 0..3 {
        let producer = Producer::with_timeout(&bootstrap, &format!("late-{number}"), Protocol::First, 1)?;
        producer.add(ORDERS)?;
        producer.until_it_is("CompleteAbort")?;
    }
    let took = began.elapsed();
    ensure!(
        took < Duration::from_secs(20),
        "{took:?}, as with the default of 10 s"
    );
    let mut punctual = Producer::with_timeout(&bootstrap, "punctual", Protocol::Second, 5_000)?;
    punctual.write(ORDERS, &["committed"])?;
    punctual.end(End::Commit)?;
    expect_read(&bootstrap, 1, &["committed"])?;
    Ok(format!("three timeouts, one after the other, in {took:.1?}"))
}

/// `transactional.id.expiration.ms`, and the interval at which such ids are looked for: both must have passed.
pub fn expiry() -> Result<String> {
    let keys = |expiration, interval| {
        [
            ("transactional.id.expiration.ms", expiration),
            (
                "transaction.remove.expired.transaction.cleanup.interval.ms",
                interval,
            ),
        ]
    };
    let (mut cluster, bootstrap) = with_orders(brokers(1))?;
    let idle = Producer::start(&bootstrap, "idle", Protocol::First)?;
    let mut open = Producer::start(&bootstrap, "open", Protocol::First)?;
    open.write(ORDERS, &["committed"])?;
    for keys in [keys(HOUR_MS, "50"), keys("1", HOUR_MS)] {
        restart_with(&mut cluster, &keys)?;
        open.state()?;
        wait::pass(QUIET);
        let listed = open.coordinator()?.transactional_ids()?;
        ensure!(listed == ["idle", "open"], "{listed:?} with {keys:?}");
    }
    restart_with(&mut cluster, &keys("1", "50"))?;
    wait::until_equal("the ids", LIMIT, vec!["open".to_owned()], || {
        open.coordinator()?.transactional_ids()
    })?;
    let code = idle.coordinator()?.add_partition(&idle.who, ORDERS)?;
    expect(
        "an id that has expired",
        code,
        &[ErrorCode::INVALID_PRODUCER_ID_MAPPING],
    )?;
    open.end(End::Commit)?;
    expect_read(&bootstrap, 1, &["committed"])?;
    Ok("an idle id goes, one with an open transaction stays".to_owned())
}

/// `transaction.partition.verification.enable` is changed for all brokers while they run.
pub fn verification() -> Result<String> {
    let cluster = brokers(2).start()?;
    let bootstrap = cluster.bootstrap();
    one_each(&cluster, TOPIC)?;
    let mut strays = 0;
    let mut until_strays_hear = |wanted| {
        (0..2).try_for_each(|partition| {
            wait::until_equal("a batch that was not added", LIMIT, wanted, || {
                strays += 1;
                Producer::start(&bootstrap, &format!("stray-{strays}"), Protocol::First)?
                    .send((TOPIC, partition), &["stray"])
            })
        })
    };
    let change = |operation| {
        let changes = [("transaction.partition.verification.enable", operation)];
        let code =
            Connection::open(&cluster.address(broker(1))?)?.alter_config(resource::BROKER, "", &changes)?;
        expect("the change", ErrorCode(code), &[ErrorCode::NONE])
    };
    until_strays_hear(ErrorCode::TRANSACTION_ABORTABLE)?;
    change(Operation::Set("false"))?;
    until_strays_hear(ErrorCode::NONE)?;
    let mut second = Producer::start(&bootstrap, "second", Protocol::Second)?;
    second.write(ORDERS, &["added"])?;
    ensure!(
        second.state()? == "Ongoing",
        "a leader must add its partition all the same"
    );
    change(Operation::Delete)?;
    until_strays_hear(ErrorCode::TRANSACTION_ABORTABLE)?;
    Ok("refused, taken, refused again, at both brokers".to_owned())
}

/// `transaction.state.log.*` make the topic: with its minimum of one, a coordinator goes on alone.
pub fn state_log() -> Result<String> {
    let builder = brokers(2).set("transaction.state.log.num.partitions", 3);
    let (mut cluster, bootstrap) = with_orders(builder.set("transaction.state.log.segment.bytes", 1 << 20))?;
    // Each start writes the name once: 1.2 MB in all.
    let name = "n".repeat(30_000);
    (0..40).try_for_each(|_| Producer::start(&bootstrap, &name, Protocol::Second).map(drop))?;
    ask::everything_in_sync(&bootstrap, STATES, LIMIT)?;
    let replicas: Vec<usize> = ask::partitions(&bootstrap, STATES)?
        .iter()
        .map(|it| it.replicas.len())
        .collect();
    ensure!(replicas == [2; 3], "replicas by partition: {replicas:?}");
    let (stays, _) = coordinator(&bootstrap, &name)?;
    let folder = cluster.data(stays)?;
    let segments = (0..3).map(|index| Ok(sizes(&folder.join(format!("{STATES}-{index}")), ".log")?.len()));
    let segments: usize = segments.sum::<Result<_>>()?;
    ensure!(segments == 4, "{segments} segments in three partitions");

    cluster.term(broker(3 - stays.0))?;
    let mut producer = Producer::start(&bootstrap, "alone", Protocol::Second)?;
    producer.write(ORDERS, &["committed"])?;
    producer.complete(End::Commit)?;
    Ok("3 partitions with 2 replicas, a new segment after 1 MiB, a commit with 1 in sync".to_owned())
}

/// `transaction.two.phase.commit.enable`: such a transaction waits for its external coordinator however long that takes.
pub fn two_phases() -> Result<String> {
    let builder = brokers(1).set("unstable.api.versions.enable", true);
    let (mut cluster, bootstrap) = with_orders(builder.set(ABORT_INTERVAL, 50))?;
    let init = |open| {
        coordinator(&bootstrap, "external")?
            .1
            .init_two_phases("external", 1, open)
    };
    let (code, _) = settled("two phases", || init(Prepared::Abort))?;
    expect(
        "two phases without the key",
        code,
        &[ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED],
    )?;

    restart_with(&mut cluster, &[("transaction.two.phase.commit.enable", "true")])?;
    let who = granted("two phases", || init(Prepared::Abort))?;
    let mut prepared = Producer::resume(&bootstrap, who, Protocol::Second);
    prepared.write(ORDERS, &["prepared"])?;
    expect(
        "keeping what is prepared",
        init(Prepared::Keep)?.0,
        &[ErrorCode::UNSUPPORTED_VERSION],
    )?;
    cluster.restart(broker(1))?;
    let witness = Producer::with_timeout(&bootstrap, "witness", Protocol::First, 1)?;
    witness.add(ORDERS)?;
    witness.until_it_is("CompleteAbort")?;
    prepared.end(End::Commit)?;
    expect_read(&bootstrap, 1, &["prepared"])?;
    Ok("refused without the key; with it a transaction outlives its timeout and a kill".to_owned())
}

/// `add.partitions.to.txn.retry.backoff.max.ms`: so long a leader waits for the end of the transaction before, here in vain.
pub fn backoff() -> Result<String> {
    let builder = brokers(2).set("transaction.state.log.replication.factor", 1);
    let mut cluster = builder
        .set("add.partitions.to.txn.retry.backoff.max.ms", 1_200)
        .start()?;
    let bootstrap = cluster.bootstrap();
    one_each(&cluster, TOPIC)?;
    let (stays, mut leader) = coordinator(&bootstrap, "writer")?;
    let (away, place) = (broker(3 - stays.0), (TOPIC, partition_of(stays)));
    let mut producer = Producer::start(&bootstrap, "writer", Protocol::Second)?;
    producer.write((TOPIC, partition_of(away)), &["first"])?;
    cluster.kill(away)?;
    producer.end(End::Commit)?;

    let began = Instant::now();
    let code = leader.produce_as(12, &producer.who, place, (0, &["second"]))?;
    let took = began.elapsed();
    expect(
        "a batch while a marker waits",
        code,
        &[ErrorCode::CONCURRENT_TRANSACTIONS],
    )?;
    ensure!(Duration::from_secs(1) <= took, "it gave up after {took:?}");
    cluster.start_all()?;
    producer.write(place, &["second"])?;
    producer.end(End::Commit)?;
    expect_read(&bootstrap, 2, &["first", "second"])?;
    Ok(format!("CONCURRENT_TRANSACTIONS after {took:.1?}"))
}
