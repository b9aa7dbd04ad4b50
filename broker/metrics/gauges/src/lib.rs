//! Gauges computed from the node's state at scrape time: partitions, ISRs, log directories and connections. A feature has
//! its own gauges.
#![deny(clippy::unwrap_used)]

mod partitions;

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use broker_connections::Clients;
use broker_core::replica::ServingState;
use broker_partitions::idle::IdleRatio;
use broker_partitions::partition_handle::PartitionHandle;
use broker_produce_fetch::fetch_sessions::FetchSessions;
use broker_state::Node;
use config::keys;
use observe::{Collected, Metrics};
use parking_lot::Mutex;
use tokio::runtime::{Handle, RuntimeMetrics};

use self::partitions::IsrStatus;

const LAST_APPLIED: &str = "kafka_server_brokermetadatametrics_last_applied_record_offset";
/// A transaction is late, and no coordinator is expected to end it, once it exceeds the maximum timeout by this much
/// (T-11).
const LATE_AFTER_MS: i64 = 5 * 60 * 1000;

/// Totals over all local replicas.
#[derive(Default)]
struct ReplicaCounts {
    total: usize,
    leaders: usize,
    under_replicated: usize,
    under_min_isr: usize,
    at_min_isr: usize,
    offline: usize,
    reassigning: usize,
    producers: usize,
    late_transactions: usize,
    lag_max: u64,
}

impl ReplicaCounts {
    /// Adds one replica. A transaction is late if it has blocked the last stable offset since before `late_before_ms`.
    fn count(&mut self, handle: &PartitionHandle, late_before_ms: i64) {
        let snapshot = handle.snapshot.load();
        let state = &snapshot.assignment.state;
        self.total += 1;
        self.producers += handle.producers.load(Ordering::Relaxed);
        match snapshot.view.serving {
            ServingState::Offline => self.offline += 1,
            ServingState::Follower { .. } => {
                self.lag_max = self.lag_max.max(handle.lag.load(Ordering::Relaxed));
            }
            ServingState::Leader { .. } => {
                let isr_status = IsrStatus::new(&snapshot.assignment);
                self.leaders += 1;
                self.late_transactions +=
                    usize::from(handle.lso_blocked_since_ms.load(Ordering::Relaxed) < late_before_ms);
                self.under_replicated += usize::from(isr_status.is_under_replicated);
                self.under_min_isr += usize::from(isr_status.is_under_min_isr);
                self.at_min_isr += usize::from(isr_status.is_at_min_isr);
                self.reassigning +=
                    usize::from(!state.adding_replicas.is_empty() || !state.removing_replicas.is_empty());
            }
        }
    }

    fn collect(&self, collected: &mut Collected) {
        let rows = [
            (
                "partitioncount",
                "Partitions with a replica on this broker.",
                self.total,
            ),
            ("leadercount", "Partitions that this broker leads.", self.leaders),
            (
                "underreplicatedpartitions",
                "Partitions led by this broker that have fewer in-sync replicas than replicas.",
                self.under_replicated,
            ),
            (
                "underminisrpartitioncount",
                "Partitions led by this broker that have fewer in-sync replicas than min.insync.replicas.",
                self.under_min_isr,
            ),
            (
                "atminisrpartitioncount",
                "Partitions led by this broker that have exactly min.insync.replicas in-sync replicas.",
                self.at_min_isr,
            ),
            (
                "offlinereplicacount",
                "Replicas on this broker whose log is offline.",
                self.offline,
            ),
            (
                "reassigningpartitions",
                "Partitions led by this broker that are being reassigned.",
                self.reassigning,
            ),
            (
                "produceridcount",
                "Producer IDs tracked by the replicas on this broker.",
                self.producers,
            ),
            (
                "partitionswithlatetransactionscount",
                "Partitions led by this broker with a transaction that has been open for five minutes \
                 longer than transaction.max.timeout.ms.",
                self.late_transactions,
            ),
        ];
        for (name, help, count) in rows {
            collected.gauge(&format!("kafka_server_replicamanager_{name}"), help, count as f64);
        }
        collected.gauge_with_labels(
            "kafka_server_replicafetchermanager_maxlag",
            "Largest lag of any follower on this broker, in committed records that it has not replicated yet.",
            &[("clientId", "Replica")],
            self.lag_max as f64,
        );
    }
}

/// Registers the gauges of a node for its lifetime. Must be called inside the runtime that serves its connections.
pub fn register(clients: &Arc<Clients>, fetch_sessions: Arc<FetchSessions>) {
    let metrics = &clients.node.metrics.metrics;
    register_idle_gauges(metrics, &clients.node);
    metrics.add_alias(
        LAST_APPLIED,
        "kafka_server_broker_metadata_metrics_last_applied_record_offset",
    );
    let clients = Arc::downgrade(clients);
    metrics.register_collector(move |collected| {
        if let Some(clients) = clients.upgrade() {
            collect(&clients, &fetch_sessions, collected);
        }
    });
}

/// Registers the idle gauges. The runtime's threads correspond to Kafka's network threads, and the lanes to its request
/// handlers.
fn register_idle_gauges(metrics: &Metrics, node: &Arc<Node>) {
    let clock = Arc::clone(&node.clock);
    let runtime = Handle::current().metrics();
    let shares = Mutex::new((IdleRatio::new(clock.now()), IdleRatio::new(clock.now())));
    // A weak reference, because the counters own this collector.
    let counters = Arc::downgrade(&node.metrics);
    metrics.register_collector(move |collected| {
        let Some(counters) = counters.upgrade() else {
            return;
        };
        let (network, handlers) = &mut *shares.lock();
        let now = clock.now();
        collected.gauge(
            "kafka_network_socketserver_networkprocessoravgidle_percent",
            "Fraction of time, from 0 to 1, that the network threads are idle.",
            network.sample(now, busy_time(&runtime)),
        );
        collected.gauge(
            "kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent",
            "Fraction of time, from 0 to 1, that the storage threads (lanes) are idle.",
            handlers.sample(now, counters.storage.lanes.snapshot()),
        );
    });
}

/// Returns the runtime's thread count and total busy time.
fn busy_time(runtime: &RuntimeMetrics) -> (usize, Duration) {
    let threads = runtime.num_workers();
    let busy = (0..threads).map(|thread| runtime.worker_total_busy_duration(thread));
    (threads, busy.sum())
}

fn collect(clients: &Clients, fetch_sessions: &FetchSessions, collected: &mut Collected) {
    let node = &clients.node;
    let mut replicas = ReplicaCounts::default();
    let handles = node.partitions.all();
    let late_before_ms =
        node.clock.wall().0 - node.config.get(keys::TRANSACTION_MAX_TIMEOUT_MS) - LATE_AFTER_MS;
    handles
        .iter()
        .for_each(|handle| replicas.count(handle, late_before_ms));
    replicas.collect(collected);
    partitions::collect(&handles, collected);
    collect_log_dirs(node, collected);
    collected.gauge(
        "kafka_log_logmanager_remaininglogstorecover",
        "Logs that still need recovery after an unclean shutdown.",
        node.dirs.recovery().remaining() as f64,
    );
    let (sessions, partitions) = fetch_sessions.size();
    collected.gauge(
        "kafka_server_fetchsessioncache_numincrementalfetchsessions",
        "Fetch sessions in the cache.",
        sessions as f64,
    );
    collected.gauge(
        "kafka_server_fetchsessioncache_numincrementalfetchpartitionscached",
        "Partitions in all fetch sessions.",
        partitions as f64,
    );
    collected.gauge(
        "kafka_server_socket_server_metrics_connection_count",
        "Open connections.",
        clients.connections.count() as f64,
    );
    for (quota, count) in clients.quotas.throttled_counts() {
        collected.gauge_with_labels(
            "millrace_throttled_clients",
            "Users and client IDs that are currently throttled for exceeding a quota.",
            &[("quota", quota.name())],
            count as f64,
        );
    }
    let image = node.published.load();
    collected.gauge(
        LAST_APPLIED,
        "Offset of the last metadata record that this broker has applied.",
        (image.image.next_offset.0 - 1) as f64,
    );
}

/// Collects the log directory gauges. Blocks on the disks.
fn collect_log_dirs(node: &Node, collected: &mut Collected) {
    collected.gauge(
        "kafka_log_logmanager_offlinelogdirectorycount",
        "Log directories that are offline.",
        node.dirs.offline_dirs().len() as f64,
    );
    collected.gauge(
        "kafka_log_logmanager_cordonedlogdirectorycount",
        "Cordoned log directories, which receive no new replicas.",
        node.cordoned_dirs(&node.published.load().image).len() as f64,
    );
    let uncleanable = node.uncleanable.lock().clone();
    for (dir, status) in node.dirs.statuses() {
        let path = status.path.display().to_string();
        let mut gauge = |name: &str, help: &str, value: f64| {
            collected.gauge_with_labels(name, help, &[("logDirectory", &path)], value);
        };
        gauge(
            "kafka_log_logmanager_logdirectoryoffline",
            "1 if the log directory is offline.",
            f64::from(u8::from(status.space.is_none())),
        );
        let in_dir = || uncleanable.values().filter(|log| log.dir == dir);
        gauge(
            "kafka_log_logcleanermanager_uncleanable_partitions_count",
            "Logs in the log directory whose last compaction pass failed.",
            in_dir().count() as f64,
        );
        gauge(
            "kafka_log_logcleanermanager_uncleanable_bytes",
            "Uncompacted bytes in the uncleanable logs of the log directory.",
            in_dir().map(|log| log.dirty_bytes).sum::<u64>() as f64,
        );
        let strays = node.dirs.stray_logs(dir);
        gauge(
            "millrace_log_directory_stray_logs",
            "Logs in the log directory that belong to no partition of this broker, and are kept.",
            strays.count.into(),
        );
        gauge(
            "millrace_log_directory_stray_bytes",
            "Bytes in the stray logs of the log directory.",
            strays.bytes as f64,
        );
        let Some(space) = status.space else { continue };
        gauge(
            "millrace_log_directory_usable_bytes",
            "Bytes that records may still take on the disk of the log directory.",
            space.usable_bytes() as f64,
        );
        gauge(
            "millrace_log_directory_total_bytes",
            "Total bytes of the disk of the log directory.",
            space.total_bytes as f64,
        );
    }
}
