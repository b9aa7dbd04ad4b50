//! A transactional librdkafka producer that aborts every fourth transaction, and the check of what it committed.
#![cfg(feature = "nightly")]

use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::thread::JoinHandle;
use std::time::Duration;

use anyhow::{Result, anyhow, ensure};
use harness::tools::load::read::for_each_record_with;
use harness::wait;
use rdkafka::error::{KafkaError, KafkaResult};
use rdkafka::producer::{BaseRecord, DefaultProducerContext, Producer, ThreadedProducer};
use rdkafka::{ClientConfig, Message};

pub const TOPIC: &str = "ledger";
pub const PARTITIONS: i32 = 3;

/// The records that one transaction writes to each partition.
const RECORDS: u32 = 10;
const PAUSE: Duration = Duration::from_millis(20);
const TIMEOUT: Duration = Duration::from_secs(90);

/// A running producer, which stops when this is dropped.
pub struct TxnLoad {
    stop: Sender<()>,
    thread: JoinHandle<Result<TxnHistory>>,
}

/// The outcomes of all transactions.
#[derive(Default)]
pub struct TxnHistory {
    /// The numbers of the committed transactions, in order.
    pub committed: Vec<u32>,
    pub aborted: u32,
}

impl TxnLoad {
    /// Starts writing to `TOPIC`.
    pub fn start(bootstrap: &str) -> Result<TxnLoad> {
        let producer: ThreadedProducer<DefaultProducerContext> = ClientConfig::new()
            .set("bootstrap.servers", bootstrap)
            .set("transactional.id", "cashier")
            .set("reconnect.backoff.max.ms", "200")
            .create()?;
        producer.init_transactions(TIMEOUT)?;
        let (stop, stopped) = mpsc::channel();
        let thread = std::thread::spawn(move || {
            let mut history = TxnHistory::default();
            for number in (0..).take_while(|_| stopped.recv_timeout(PAUSE) == Err(RecvTimeoutError::Timeout))
            {
                if transact(&producer, number)? {
                    history.committed.push(number)
                } else {
                    history.aborted += 1;
                }
            }
            Ok(history)
        });
        Ok(TxnLoad { stop, thread })
    }

    /// Stops after the current transaction.
    pub fn finish(self) -> Result<TxnHistory> {
        drop(self.stop);
        self.thread.join().map_err(|_| anyhow!("the producer panicked"))?
    }
}

impl TxnHistory {
    /// Fails unless a `read_committed` consumer reads exactly the committed records, in order, from every partition.
    pub fn verify(&self, bootstrap: &str) -> Result<()> {
        let mut unread = vec![self.committed.iter().copied().flat_map(values); PARTITIONS as usize];
        let settings = [("isolation.level", "read_committed")];
        for_each_record_with(
            &bootstrap.into(),
            &settings,
            (TOPIC, PARTITIONS),
            TIMEOUT,
            |message| {
                let (partition, offset) = (usize::try_from(message.partition())?, message.offset());
                let (read, expected) = (
                    message.payload_view::<str>().transpose()?,
                    unread[partition].next(),
                );
                ensure!(
                    read == expected.as_deref(),
                    "{TOPIC}-{partition} has {read:?} at {offset}, not {expected:?}"
                );
                Ok(())
            },
        )?;
        let missing = unread.into_iter().flatten().count();
        ensure!(missing == 0, "{missing} committed records were not read");
        Ok(())
    }
}

fn values(number: u32) -> impl Iterator<Item = String> + Clone {
    (0..RECORDS).map(move |index| format!("{number}-{index:0200}"))
}

/// Runs one transaction, and returns true if it was committed.
fn transact(producer: &ThreadedProducer<DefaultProducerContext>, number: u32) -> Result<bool> {
    producer.begin_transaction()?;
    let is_sent = values(number).all(|value| {
        (0..PARTITIONS).all(|index| {
            producer
                .send(BaseRecord::<(), _>::to(TOPIC).partition(index).payload(&value))
                .is_ok()
        })
    });
    // Without the flush, an abort would discard the records before they reach the log.
    producer.flush(TIMEOUT)?;
    if is_sent && number % 4 != 3 {
        match until_final(|| producer.commit_transaction(TIMEOUT))? {
            Ok(()) => return Ok(true),
            Err(KafkaError::Transaction(error)) if error.txn_requires_abort() => {}
            Err(error) => return Err(error.into()),
        }
    }
    until_final(|| producer.abort_transaction(TIMEOUT))??;
    Ok(false)
}

/// Repeats a call while librdkafka reports a retriable error, as its API requires.
fn until_final(call: impl Fn() -> KafkaResult<()>) -> Result<KafkaResult<()>> {
    wait::until("the transaction ends", TIMEOUT, || match call() {
        Err(KafkaError::Transaction(error)) if error.is_retriable() => Err(error.into()),
        result => Ok(result),
    })
}
