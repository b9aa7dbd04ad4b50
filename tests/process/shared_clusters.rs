//! The clusters that smoke tests share. Each test has its own topics and groups, and none stops a node.

use std::ffi::c_int;
use std::sync::Arc;

use harness::clients::millrace;
use harness::cluster::Cluster;
use harness::raw::{Batch, Connection, NewTopic};
use harness::session::{numbers, run, run_with_input};
use harness::tiered::TieredCluster;
use harness::{TIMEOUT, queries, wait};
use parking_lot::Mutex;
use wire::ErrorCode;

use crate::schema_registry::fixture::RegistryCluster;
use crate::tiered_storage::fixture::on_directory;
use crate::{authentication, share_groups};

/// A cluster that starts with its first test, and runs until the program exits.
pub struct Shared<T> {
    running: Mutex<Option<Arc<T>>>,
    start: fn() -> T,
}

impl<T> Shared<T> {
    const fn new(start: fn() -> T) -> Self {
        Self {
            running: Mutex::new(None),
            start,
        }
    }

    /// Returns the running cluster, or starts it.
    pub fn get(&self) -> Arc<T> {
        let mut running = self.running.lock();
        let cluster = running.get_or_insert_with(|| {
            assert_eq!(atexit(stop_all), 0);
            Arc::new((self.start)())
        });
        Arc::clone(cluster)
    }
}

#[allow(
    unsafe_code,
    reason = "a static is never dropped, and libtest has no hook that runs after the last test"
)]
unsafe extern "C" {
    safe fn atexit(callback: extern "C" fn()) -> c_int;
}

/// Stops the nodes, checks their logs and removes their directories. An alarm in a log fails the whole program.
extern "C" fn stop_all() {
    // The exiting thread has already lost its thread-local variables.
    let stopping =
        std::thread::spawn(|| drop((REPLICATED.running.lock().take(), SECURED.running.lock().take())));
    if stopping.join().is_err() {
        std::process::abort();
    }
}

/// One controller and three brokers, with a directory as their object store.
pub static REPLICATED: Shared<TieredCluster> = Shared::new(|| {
    let builder = share_groups::fixture::builder(3)
        .set("group.initial.rebalance.delay.ms", 0)
        .set("group.streams.initial.rebalance.delay.ms", 0)
        .set("group.streams.assignment.interval.ms", 0)
        // Keeps the records of diskless topics in the WAL, where a test looks for them.
        .set("diskless.flush.interval.ms", 3_600_000)
        .set("log.cleaner.backoff.ms", 100);
    on_directory(builder)
});

/// Creates a topic with one partition on brokers 1 and 2, and writes the numbers below ten.
pub fn create_with_records(nodes: &TieredCluster, topic: &str) {
    let new_topic = NewTopic::new(topic, -1, -1).assigned(&[(0, &[1, 2])]);
    queries::create_topic(&nodes.bootstrap, new_topic).unwrap();
    run_with_input(&nodes.cluster, &format!("produce {topic}"), numbers(0..10)).success();
}

/// Waits until a topic has exactly these committed values, a line each.
#[track_caller]
pub fn wait_for_values(nodes: &TieredCluster, topic: &str, expected: &str) {
    let line = format!("consume {topic} --from-beginning --exit-at-end --isolation read_committed");
    wait::until_equal(&line, TIMEOUT, expected.to_owned(), || {
        millrace(&nodes.bootstrap, &line)
    })
    .unwrap();
}

#[track_caller]
pub fn consume(nodes: &TieredCluster, options: &str, count: usize) -> String {
    run(
        &nodes.cluster,
        &format!("consume {options} --max-messages {count} --timeout 60"),
    )
    .success()
}

pub fn group_type(nodes: &TieredCluster, group: &str) -> String {
    let mut coordinator = queries::loaded_coordinator(&nodes.bootstrap, group).unwrap();
    coordinator.listed_group(group).unwrap().group_type
}

/// One broker with TLS, SASL, ACLs, the audit log and the schema registry.
pub static SECURED: Shared<RegistryCluster> = Shared::new(|| {
    let protocols = "CONTROLLER:SSL,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT";
    let builder = authentication::fixture::builder(1)
        .tls()
        .set("listener.security.protocol.map", protocols)
        .set("audit.log.topic.enable", true);
    RegistryCluster::start(builder, "PLAINTEXT").unwrap()
});

/// Creates a topic with one partition, and waits until the broker leads it.
pub fn create_topic(cluster: &Cluster, name: &str) {
    queries::create_topic(&cluster.bootstrap(), NewTopic::new(name, 1, 1)).unwrap();
    queries::leader(&cluster.bootstrap(), name, 0).unwrap();
}

pub fn write(connection: &mut Connection, topic: &str) -> ErrorCode {
    let batch = Batch::new(&[b"text"]).bytes();
    ErrorCode(connection.produce(topic, 0, -1, &batch).unwrap().error)
}
