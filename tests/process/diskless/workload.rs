//! The measured load. Many writers repeat one encoded batch on a fixed schedule, so that neither a client's limit of
//! requests in flight nor its CPU time hides the broker's behaviour.
#![cfg(feature = "nightly")]

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI32, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use harness::raw::{Batch, Connection, code};
use harness::tools::load::for_each_record;
use harness::{queries, wait};
use parking_lot::Mutex;
use rdkafka::Message;

use crate::report::at_least;
use crate::transactions::applications::Background;

pub const TOPIC: &str = "events";
const RECORD: &[u8] = &[b'x'; 1_024];
const WRITERS: usize = 128;
const TIMEOUT: Duration = Duration::from_secs(180);
/// A check with fewer acknowledged records proves too little.
const RECORDS_MIN: u64 = 25_000;

/// The shape of a load. Each record has 1 KiB.
#[derive(Clone, Copy)]
pub struct Workload {
    pub partitions: i32,
    pub batch_records: u32,
    pub mib_per_second: f64,
}

/// An acknowledged batch.
pub struct Ack {
    /// The partition and the base offset.
    pub position: (i32, i64),
    pub due_at: Instant,
    pub acknowledged_at: Instant,
}

/// The running writers of a workload.
pub struct Writers {
    threads: Background<()>,
    acks: Arc<Mutex<Vec<Ack>>>,
    batch_records: u32,
}

impl Writers {
    /// Waits until [`Workload::verify`] has enough records, which takes longer on a busy machine.
    pub fn wait_for_enough_records(&self) -> Result<u64> {
        wait::until("the load has done enough", TIMEOUT, || {
            let records = self.acks.lock().len() as u64 * u64::from(self.batch_records);
            at_least("acknowledged records", records, RECORDS_MIN)
        })
    }

    /// Stops the writers, and returns what was acknowledged.
    pub fn finish(self) -> Result<Vec<Ack>> {
        self.threads.finish()?;
        Ok(std::mem::take(&mut self.acks.lock()))
    }
}

impl Workload {
    /// Describes a load of 5 MiB/s.
    pub fn moderate(partitions: i32) -> Workload {
        Workload {
            partitions,
            batch_records: 64,
            mib_per_second: 5.0,
        }
    }

    /// Describes a load with large batches.
    pub fn bulk(partitions: i32, mib_per_second: f64) -> Workload {
        Workload {
            partitions,
            batch_records: 256,
            mib_per_second,
        }
    }

    /// Returns the batch that the writers repeat.
    pub fn batch(self) -> Vec<u8> {
        Batch::new(&vec![RECORD; self.batch_records as usize]).bytes()
    }

    /// Returns the MiB that were acknowledged within `window` after `from`.
    pub fn mib_within(self, acks: &[Ack], from: Instant, window: Duration) -> f64 {
        let acks = acks
            .iter()
            .filter(|ack| (from..from + window).contains(&ack.acknowledged_at));
        acks.count() as f64 * f64::from(self.batch_records) / 1_024.0
    }

    /// Starts the writers. They do not repeat a failed request.
    pub fn start(self, bootstrap: &str) -> Result<Writers> {
        let (leaders, bootstrap) = (leaders(bootstrap)?, bootstrap.to_owned());
        let acks = Arc::new(Mutex::new(Vec::new()));
        let shared_acks = Arc::clone(&acks);
        Ok(Writers {
            threads: Background::start(move |stop| {
                self.write(&bootstrap, &Mutex::new(leaders), &shared_acks, stop)
            }),
            acks,
            batch_records: self.batch_records,
        })
    }

    fn write(
        self,
        bootstrap: &str,
        routes: &Mutex<BTreeMap<i32, String>>,
        acks: &Mutex<Vec<Ack>>,
        stop: &AtomicBool,
    ) {
        let (batch, next) = (self.batch(), AtomicI32::new(0));
        let interval = f64::from(self.batch_records) / 1_024.0 / self.mib_per_second;
        let started = Instant::now();
        let send = |connections: &mut BTreeMap<String, Connection>| -> Result<()> {
            let number = next.fetch_add(1, Ordering::Relaxed);
            let (index, due_at) = (
                number % self.partitions,
                started + Duration::from_secs_f64(interval * f64::from(number)),
            );
            wait::sleep(due_at.saturating_duration_since(Instant::now()));
            let address = routes.lock().get(&index).cloned().context("no leader")?;
            let mut connection = connections
                .remove(&address)
                .map_or_else(|| Connection::open(&address), Ok)?;
            let result = connection.produce(TOPIC, index, -1, &batch)?;
            connections.insert(address, connection);
            ensure!(result.error == code::NONE, "error {}", result.error);
            acks.lock().push(Ack {
                position: (index, result.base_offset),
                due_at,
                acknowledged_at: Instant::now(),
            });
            Ok(())
        };
        std::thread::scope(|scope| {
            for _ in 0..WRITERS {
                scope.spawn(|| {
                    let mut connections = BTreeMap::new();
                    while !stop.load(Ordering::Relaxed) {
                        if send(&mut connections).is_err() {
                            let current = leaders(bootstrap).unwrap_or_default();
                            routes.lock().extend(current);
                            // A client backs off too.
                            wait::sleep(Duration::from_millis(500));
                        }
                    }
                });
            }
        });
    }

    /// Fails unless librdkafka reads every acknowledged record at an offset of its own. Returns their number.
    pub fn verify(self, bootstrap: &str, acks: &[Ack]) -> Result<u64> {
        let mut stored = BTreeSet::new();
        for_each_record(bootstrap, (TOPIC, self.partitions), TIMEOUT, |message| {
            if message.payload() == Some(RECORD) {
                stored.insert((message.partition(), message.offset()));
            }
            Ok(())
        })?;
        for (index, base) in acks.iter().map(|ack| ack.position) {
            for offset in base..base + i64::from(self.batch_records) {
                ensure!(
                    stored.remove(&(index, offset)),
                    "offset {offset} of partition {index} is lost"
                );
            }
        }
        at_least(
            "acknowledged records",
            acks.len() as u64 * u64::from(self.batch_records),
            RECORDS_MIN,
        )
    }
}

/// Writes to the brokers in `addresses` in parallel, until all but `spare` of the partitions have acknowledged a record.
pub fn wait_until_writable(addresses: &str, partitions: BTreeSet<i32>, spare: usize) -> Result<()> {
    ensure!(spare < partitions.len(), "there is no partition to wait for");
    let (pending, batch) = (Mutex::new(partitions), Batch::new(&[b"probe"]).bytes());
    let probe = |address: &str| -> Result<()> {
        let mut led = leaders(address)?;
        led.retain(|index, leader| leader.as_str() == address && pending.lock().contains(index));
        let batches: Vec<_> = led
            .keys()
            .map(|index| (TOPIC, *index, batch.as_slice()))
            .collect();
        if !batches.is_empty() {
            let results = Connection::open(address)?.produce_many(-1, &batches)?;
            for result in results.iter().filter(|result| result.error == code::NONE) {
                pending.lock().remove(&result.index);
            }
        }
        let left = pending.lock().len();
        ensure!(left <= spare, "{left} partitions are not");
        Ok(())
    };
    std::thread::scope(|scope| {
        let (probe, mut threads) = (&probe, Vec::new());
        for address in addresses.split(',') {
            threads.push(
                scope.spawn(move || wait::until("the partitions are writable", TIMEOUT, || probe(address))),
            );
        }
        for thread in threads {
            thread.join().ok().context("a writer panicked")??;
        }
        Ok(())
    })
}

/// Writes to a leader until it refuses one of the partitions, and returns when it last acknowledged them all.
pub fn write_until_refused(mut leader: Connection, partitions: &BTreeSet<i32>) -> Result<Instant> {
    let batch = Batch::new(&[b"probe"]).bytes();
    let batches: Vec<_> = partitions
        .iter()
        .map(|index| (TOPIC, *index, batch.as_slice()))
        .collect();
    let started = Instant::now();
    let mut acknowledged_at = started;
    while let Ok(results) = leader.produce_many(-1, &batches)
        && results.iter().all(|result| result.error == code::NONE)
    {
        ensure!(started.elapsed() < TIMEOUT, "the leader keeps its partitions");
        acknowledged_at = Instant::now();
    }
    Ok(acknowledged_at)
}

/// Returns the leader's address for each partition that has one.
fn leaders(bootstrap: &str) -> Result<BTreeMap<i32, String>> {
    let response = queries::metadata(bootstrap, TOPIC)?;
    let addresses: BTreeMap<_, _> = response.brokers.into_iter().collect();
    let partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
    Ok(partitions
        .filter_map(|partition| Some((partition.index, addresses.get(&partition.leader)?.clone())))
        .collect())
}
