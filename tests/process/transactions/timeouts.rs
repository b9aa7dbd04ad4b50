//! Stock producers abort a transaction that has timed out, and continue, whichever request tells them of the timeout.
#![cfg(all(feature = "ci", feature = "librdkafka"))]

use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use harness::cluster::{Cluster, ClusterBuilder};
use harness::load::transactional::{TxnProducer, TxnVersion};
use harness::orders::{TOPIC, brokers};
use harness::raw::NewTopic;
use harness::raw::transactions::TxnIdentity;
use harness::tools::{kafka, librdkafka};
use harness::{TIMEOUT, queries, wait};
use rdkafka::consumer::{BaseConsumer, Consumer};
use rdkafka::error::{KafkaError, KafkaResult};
use rdkafka::producer::{BaseRecord, DefaultProducerContext, Producer, ThreadedProducer};
use rdkafka::{Offset, TopicPartitionList};

use super::fixture::expect_read;

/// What a producer does first after the timeout. `TimedOut.java` has the same list.
const NEXT_STEPS: [&str; 5] = ["commit", "abort", "send", "send-elsewhere", "offsets"];

type TxnClient = ThreadedProducer<DefaultProducerContext>;

fn start(builder: ClusterBuilder) -> Result<Cluster> {
    let builder = builder.set("transaction.abort.timed.out.transaction.cleanup.interval.ms", 100);
    let cluster = builder.start()?;
    queries::create_topic(&cluster.bootstrap(), NewTopic::new(TOPIC, 2, 1))?;
    Ok(cluster)
}

/// Runs the scenario with Java's producer.
pub fn java_continues(builder: ClusterBuilder) -> Result<String> {
    let cluster = start(builder)?;
    let mut command = kafka::application("process/transactions/TimedOut.java", &[])?;
    let output = command.args([&cluster.bootstrap(), TOPIC]).output()?;
    let printed = String::from_utf8_lossy(&output.stdout);
    ensure!(output.status.success(), "{printed}");
    expect_read(&cluster.bootstrap(), 2, &NEXT_STEPS)?;
    Ok(printed.into_owned())
}

/// Runs the scenario with librdkafka.
#[test]
fn librdkafka_continues_after_its_transaction_has_timed_out() -> Result<()> {
    let builder = brokers(1);
    let cluster = start(builder)?;
    let bootstrap = &cluster.bootstrap();
    std::thread::scope(|scope| {
        let threads = NEXT_STEPS.map(|step| scope.spawn(move || time_out(bootstrap, step).context(step)));
        threads
            .into_iter()
            .try_for_each(|thread| thread.join().ok().context("it panicked")?)
    })?;
    expect_read(bootstrap, 2, &NEXT_STEPS)
}

fn time_out(bootstrap: &str, step: &str) -> Result<()> {
    let mut config = librdkafka::config(&bootstrap.into());
    let consumer: BaseConsumer = config.clone().set("group.id", step).create()?;
    let producer: TxnClient = config
        .set("transactional.id", step)
        .set("transaction.timeout.ms", "2000")
        .create()?;
    producer.init_transactions(TIMEOUT)?;
    producer.begin_transaction()?;
    send(&producer, 0, "aborted")?;
    TxnProducer::resume(bootstrap, TxnIdentity::named(step), TxnVersion::First)
        .wait_for_state("CompleteAbort")?;

    let result = match step {
        "abort" => producer.abort_transaction(TIMEOUT),
        "send" => send(&producer, 0, "late").and_then(|()| producer.commit_transaction(TIMEOUT)),
        "send-elsewhere" => send(&producer, 1, "late").and_then(|()| producer.commit_transaction(TIMEOUT)),
        "offsets" => {
            let mut offsets = TopicPartitionList::new();
            offsets.add_partition_offset(TOPIC, 0, Offset::Offset(1))?;
            let group = consumer.group_metadata().context("the consumer has no group")?;
            producer.send_offsets_to_transaction(&offsets, &group, TIMEOUT)
        }
        _ => producer.commit_transaction(TIMEOUT),
    };
    ensure!(result.is_ok() == (step == "abort"), "{result:?}");
    if result.is_err() {
        abort(&producer, result)?;
    }
    // On a busy machine, the next transaction may time out too.
    wait::until("a commit", TIMEOUT, || {
        producer.begin_transaction()?;
        let result = send(&producer, 0, step).and_then(|()| producer.commit_transaction(TIMEOUT));
        if result.is_err() {
            abort(&producer, result)?;
            bail!("the transaction was aborted");
        }
        Ok(())
    })
}

fn send(producer: &TxnClient, partition: i32, value: &str) -> KafkaResult<()> {
    let record = BaseRecord::<(), str>::to(TOPIC)
        .partition(partition)
        .payload(value);
    producer.send(record).map_err(|(error, _)| error)?;
    producer.flush(Duration::from_secs(60))
}

fn abort(producer: &TxnClient, result: KafkaResult<()>) -> Result<()> {
    match result {
        Err(KafkaError::Transaction(error)) if error.txn_requires_abort() => {
            Ok(producer.abort_transaction(TIMEOUT)?)
        }
        other => bail!("the error is not abortable: {other:?}"),
    }
}
