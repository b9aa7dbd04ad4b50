//! Counts what each client writes to and reads from each topic.
//!
//! A connection keeps the counters that it uses, so a request takes no shared lock. Clients choose their IDs, so the table's
//! memory is limited.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicI16, AtomicU64, Ordering};
use std::time::Duration;

use ids::{Moment, PartitionId, TopicId};
use parking_lot::Mutex;
use wire::ErrorCode;

/// The time between two calls of [`ClientTraffic::advance`]. Rates are averages over two to three of these.
pub const TICK: Duration = Duration::from_secs(10);
const BASELINES: usize = 3;
/// The memory of the table, which is enough for about 20,000 pairs of a client and a topic.
const BYTES_MAX: usize = 8 << 20;
/// The memory of an entry without its names, with the unused room in the tree.
const ENTRY_BYTES: usize = 380;
/// A client that has disconnected is listed for so long, so that a nightly job can be found.
const KEPT_FOR: Duration = Duration::from_hours(25);
/// The same, while the table is more than three quarters full.
const KEPT_WHEN_FULL_FOR: Duration = Duration::from_mins(1);

/// The direction of a client's traffic.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Role {
    Producer,
    Consumer,
}

/// A client, as far as a broker can tell it from others.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct TrafficClient {
    pub client_id: Box<str>,
    pub principal: Box<str>,
    pub host: IpAddr,
}

/// The amounts of one client or partition. A consumer's records are not counted, because that would mean reading them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Amounts {
    pub records: u64,
    pub bytes: u64,
    /// The partitions for which a response had an error.
    pub errors: u64,
}

/// The amounts of a partition.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PartitionAmounts {
    pub records_in: u64,
    pub bytes_in: u64,
    pub bytes_out: u64,
}

/// The counters of one client in one topic.
#[derive(Debug, Default)]
pub struct TrafficCounters {
    records: AtomicU64,
    bytes: AtomicU64,
    errors: AtomicU64,
    last_error: AtomicI16,
}

impl TrafficCounters {
    /// Counts records that were written or sent.
    pub fn add(&self, records: u64, bytes: u64) {
        self.records.fetch_add(records, Ordering::Relaxed);
        self.bytes.fetch_add(bytes, Ordering::Relaxed);
    }

    fn totals(&self) -> Amounts {
        Amounts {
            records: self.records.load(Ordering::Relaxed),
            bytes: self.bytes.load(Ordering::Relaxed),
            errors: self.errors.load(Ordering::Relaxed),
        }
    }
}

/// What one client has done in a topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClientActivity {
    pub role: Role,
    /// `None` stands for all clients that did not fit into the table.
    pub client: Option<TrafficClient>,
    pub is_connected: bool,
    /// The time since its last record or error, to the nearest [`TICK`].
    pub idle: Duration,
    pub recent: Amounts,
    pub total: Amounts,
    pub last_error: ErrorCode,
}

type Key = (TopicId, Role, Option<TrafficClient>);

#[derive(Debug)]
struct Entry {
    counters: Arc<TrafficCounters>,
    /// The totals at the last ticks, oldest first.
    baselines: [Amounts; BASELINES],
    active_at: Moment,
}

#[derive(Debug, Default)]
struct Table {
    clients: BTreeMap<Key, Entry>,
    bytes: usize,
    partitions: BTreeMap<PartitionId, [PartitionAmounts; BASELINES]>,
    ticks: [Moment; BASELINES],
}

/// The traffic of all clients at this broker.
#[derive(Debug, Default)]
pub struct ClientTraffic {
    table: Mutex<Table>,
    errors: AtomicU64,
}

impl ClientTraffic {
    /// Returns the counters of a client. It counts as connected while they are held.
    pub fn counters(
        &self,
        topic: TopicId,
        role: Role,
        client: TrafficClient,
        now: Moment,
    ) -> Arc<TrafficCounters> {
        let table = &mut *self.table.lock();
        let mut key = (topic, role, Some(client));
        if table.bytes >= BYTES_MAX && !table.clients.contains_key(&key) {
            key.2 = None;
        }
        let size = entry_bytes(&key);
        let entry = table.clients.entry(key).or_insert_with(|| {
            table.bytes += size;
            Entry {
                counters: Arc::default(),
                baselines: Default::default(),
                active_at: now,
            }
        });
        Arc::clone(&entry.counters)
    }

    /// Counts an error in a response to a client.
    pub fn add_error(&self, counters: &TrafficCounters, code: ErrorCode) {
        counters.errors.fetch_add(1, Ordering::Relaxed);
        counters.last_error.store(code.0, Ordering::Relaxed);
        self.errors.fetch_add(1, Ordering::Relaxed);
    }

    /// Returns the errors of all clients.
    pub fn errors(&self) -> u64 {
        self.errors.load(Ordering::Relaxed)
    }

    /// Moves the window of the rates forward, and forgets deleted topics and clients that have long been gone.
    pub fn advance(
        &self,
        partitions: Vec<(PartitionId, PartitionAmounts)>,
        exists: impl Fn(TopicId) -> bool,
        now: Moment,
    ) {
        let table = &mut *self.table.lock();
        shift(&mut table.ticks, now);
        let is_full = table.bytes > BYTES_MAX / 4 * 3;
        let kept_for = if is_full { KEPT_WHEN_FULL_FOR } else { KEPT_FOR };
        table.clients.retain(|key, entry| {
            let totals = entry.counters.totals();
            if totals != entry.baselines[BASELINES - 1] {
                entry.active_at = now;
            }
            shift(&mut entry.baselines, totals);
            let is_kept = exists(key.0) && (entry.is_connected() || now.since(entry.active_at) < kept_for);
            if !is_kept {
                table.bytes -= entry_bytes(key);
            }
            is_kept
        });
        let earlier = std::mem::take(&mut table.partitions);
        for (id, totals) in partitions {
            let mut baselines = earlier.get(&id).copied().unwrap_or_default();
            shift(&mut baselines, totals);
            table.partitions.insert(id, baselines);
        }
    }

    /// Returns the length of the window to which the recent amounts belong.
    pub fn window(&self, now: Moment) -> Duration {
        now.since(self.table.lock().ticks[0])
    }

    /// Returns the recent part of a partition's totals.
    pub fn recent(&self, id: PartitionId, totals: PartitionAmounts) -> PartitionAmounts {
        let table = self.table.lock();
        let before = table
            .partitions
            .get(&id)
            .map(|baselines| baselines[0])
            .unwrap_or_default();
        PartitionAmounts {
            records_in: totals.records_in.saturating_sub(before.records_in),
            bytes_in: totals.bytes_in.saturating_sub(before.bytes_in),
            bytes_out: totals.bytes_out.saturating_sub(before.bytes_out),
        }
    }

    /// Returns the clients of a topic.
    pub fn clients(&self, topic: TopicId, now: Moment) -> Vec<ClientActivity> {
        let table = self.table.lock();
        let entries = table.clients.range((topic, Role::Producer, None)..);
        entries
            .take_while(|(key, _)| key.0 == topic)
            .map(|(key, entry)| entry.activity(key, now))
            .collect()
    }
}

impl Entry {
    fn is_connected(&self) -> bool {
        Arc::strong_count(&self.counters) > 1
    }

    fn activity(&self, (_, role, client): &Key, now: Moment) -> ClientActivity {
        let total = self.counters.totals();
        let before = self.baselines[0];
        let is_active = total != self.baselines[BASELINES - 1];
        ClientActivity {
            role: *role,
            client: client.clone(),
            is_connected: self.is_connected(),
            idle: if is_active {
                Duration::ZERO
            } else {
                now.since(self.active_at)
            },
            recent: Amounts {
                records: total.records - before.records,
                bytes: total.bytes - before.bytes,
                errors: total.errors - before.errors,
            },
            total,
            last_error: ErrorCode(self.counters.last_error.load(Ordering::Relaxed)),
        }
    }
}

fn shift<T>(baselines: &mut [T; BASELINES], latest: T) {
    baselines.rotate_left(1);
    baselines[BASELINES - 1] = latest;
}

fn entry_bytes((.., client): &Key) -> usize {
    let names = client
        .iter()
        .map(|client| client.client_id.len() + client.principal.len());
    ENTRY_BYTES + names.sum::<usize>()
}

#[cfg(test)]
mod tests {
    use ids::Uuid;

    use super::*;

    const TOPIC: TopicId = TopicId(Uuid(7));

    fn tick(count: u32) -> Moment {
        Moment::from_start(TICK * count)
    }

    fn connect(traffic: &ClientTraffic, client_id: &str, now: Moment) -> Arc<TrafficCounters> {
        let client = TrafficClient {
            client_id: client_id.into(),
            principal: "User:alice".into(),
            host: IpAddr::from([10, 0, 0, 1]),
        };
        traffic.counters(TOPIC, Role::Producer, client, now)
    }

    #[test]
    fn rates_cover_the_last_ticks_and_totals_everything() {
        let traffic = ClientTraffic::default();
        let counters = connect(&traffic, "shop", tick(0));
        for count in 1..=10 {
            counters.add(5, 100);
            traffic.advance(Vec::new(), |_| true, tick(count));
        }
        let [shop] = &traffic.clients(TOPIC, tick(10))[..] else {
            panic!("one client");
        };
        assert_eq!(traffic.window(tick(10)), TICK * 2);
        assert_eq!(
            (shop.recent.records, shop.total.records, shop.is_connected),
            (10, 50, true)
        );

        drop(counters);
        for count in 11..=20 {
            traffic.advance(Vec::new(), |_| true, tick(count));
        }
        let shop = traffic.clients(TOPIC, tick(20)).remove(0);
        assert_eq!(
            (shop.recent.records, shop.idle, shop.is_connected),
            (0, TICK * 10, false)
        );
        traffic.advance(Vec::new(), |_| false, tick(21));
        assert_eq!(
            (traffic.clients(TOPIC, tick(21)).len(), traffic.table.lock().bytes),
            (0, 0)
        );
    }

    #[test]
    fn clients_beyond_the_limit_are_counted_together_until_there_is_room() {
        let traffic = ClientTraffic::default();
        let steady = connect(&traffic, "steady", tick(0));
        for number in 0..100_000 {
            connect(&traffic, &format!("job-{number}"), tick(0)).add(1, 1);
        }
        let clients = traffic.clients(TOPIC, tick(0));
        assert!((10_000..25_000).contains(&clients.len()), "{}", clients.len());
        assert_eq!(clients[0].client, None);
        assert_eq!(
            clients.iter().map(|client| client.total.records).sum::<u64>(),
            100_000
        );

        traffic.advance(Vec::new(), |_| true, tick(1));
        traffic.advance(Vec::new(), |_| true, tick(7));
        let _late = connect(&traffic, "late", tick(7));
        let names = traffic
            .clients(TOPIC, tick(7))
            .into_iter()
            .filter_map(|activity| activity.client);
        assert_eq!(
            Vec::from_iter(names.map(|client| client.client_id)),
            ["late".into(), "steady".into()]
        );
        drop(steady);
    }
}
