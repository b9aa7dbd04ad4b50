//! Keeps this broker's copy of the registry up to date, by reading its topic on demand and once a second.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use arc_swap::ArcSwapOption;
use broker_network::peers::PeerQueues;
use broker_remote_log::RemoteStorage;
use broker_state::Node;
use ids::{Moment, TopicId};
use metadata::schema_registry::SCHEMAS_TOPIC;
use schema_registry::{ApiError, ErrorKind, Registry};
use tokio::sync::{Notify, watch};
use tracing::{info, warn};
use wire::batch::{BatchError, Batches};
use wire::messages::{FetchSchemasRequest, FetchSchemasResponse};

use super::seen_ids::SeenIds;
use super::topic::SchemasTopic;
use super::{log, peers};

const IDLE_INTERVAL: Duration = Duration::from_secs(1);
const RETRY_BACKOFF: Duration = Duration::from_millis(50);
const FETCH_TIMEOUT: Duration = Duration::from_secs(5);
/// After reads have failed for this long, it is no failover, and requests no longer wait for its end.
const OUTAGE_AFTER: Duration = Duration::from_secs(10);
const RECORD_BYTES_MAX: usize = 64 << 20;

/// The state after the records below an offset.
#[derive(Clone, Debug, Default)]
pub struct RegistryCopy {
    pub registry: Registry,
    /// `None` if the topic does not exist.
    pub topic: Option<TopicId>,
    pub next_offset: i64,
    leader_epoch: i32,
    batch_epoch: i32,
}

/// The outcome of the latest read to the end of the topic.
#[derive(Clone, Default)]
struct Round {
    number: u64,
    /// With the time of the first failure in a row.
    failure: Option<(ApiError, Moment)>,
}

/// The copy, and the means to wait until it is current.
pub struct Follower {
    node: Arc<Node>,
    remote: Option<Arc<RemoteStorage>>,
    fetches: PeerQueues<FetchSchemasRequest>,
    /// `None` until the whole topic has been read once.
    loaded: ArcSwapOption<RegistryCopy>,
    pub(super) seen_ids: SeenIds,
    rounds_started: AtomicU64,
    last_round: watch::Sender<Round>,
    is_wanted: Notify,
}

impl Follower {
    /// Creates a follower that has loaded nothing.
    pub fn new(node: &Arc<Node>, remote: Option<Arc<RemoteStorage>>) -> Follower {
        Follower {
            node: Arc::clone(node),
            remote,
            fetches: PeerQueues::new(&node.connector),
            loaded: ArcSwapOption::empty(),
            seen_ids: SeenIds::default(),
            rounds_started: AtomicU64::new(0),
            last_round: watch::Sender::default(),
            is_wanted: Notify::new(),
        }
    }

    /// Returns the copy, which may be old.
    pub fn loaded(&self) -> Option<Arc<RegistryCopy>> {
        self.loaded.load_full()
    }

    /// Returns the reason why the topic has not been readable for some time.
    pub fn outage(&self) -> Option<ApiError> {
        let (error, since) = self.last_round.borrow().failure.clone()?;
        (self.node.now().since(since) >= OUTAGE_AFTER).then_some(error)
    }

    /// Returns a copy with every write that was acknowledged before this call.
    ///
    /// # Errors
    /// The topic cannot be read to its end in time.
    pub async fn catch_up(&self, timeout: Duration) -> Result<Arc<RegistryCopy>, ApiError> {
        let mut last_error = ErrorKind::Timeout.because(format!(
            "the registry is still reading the topic {SCHEMAS_TOPIC}; try again"
        ));
        let mut rounds = self.last_round.subscribe();
        let attempts = async {
            loop {
                let started = self.rounds_started.load(Ordering::SeqCst);
                self.is_wanted.notify_one();
                let round = rounds
                    .wait_for(|round| started < round.number)
                    .await
                    .ok()?
                    .clone();
                let Some((error, _)) = round.failure else {
                    return self.loaded();
                };
                last_error = error;
                if self.outage().is_some() {
                    return None;
                }
                task::sleep(RETRY_BACKOFF).await;
            }
        };
        task::timeout(timeout, attempts)
            .await
            .ok()
            .flatten()
            .ok_or(last_error)
    }

    /// Reads the topic for as long as it is polled. The broker's metadata must be current.
    pub async fn run(&self) {
        let mut copy = RegistryCopy::default();
        loop {
            let number = self.rounds_started.fetch_add(1, Ordering::SeqCst) + 1;
            let began = self.node.now();
            let result = self.read_to_end(&mut copy).await;
            if result.is_ok() && self.loaded.swap(Some(Arc::new(copy.clone()))).is_none() {
                let took_ms = self.node.now().since(began).as_millis();
                info!(
                    versions = copy.registry.version_count(),
                    took_ms, "the schema registry has loaded"
                );
            }
            self.last_round.send_modify(|round| {
                let since = round.failure.as_ref().map_or(began, |(_, since)| *since);
                *round = Round {
                    number,
                    failure: result.err().map(|error| (error, since)),
                };
            });
            // The timeout only starts the next round.
            let _ = task::timeout(IDLE_INTERVAL, self.is_wanted.notified()).await;
        }
    }

    async fn read_to_end(&self, copy: &mut RegistryCopy) -> Result<(), ApiError> {
        loop {
            let topic = SchemasTopic::find(&self.node.published.load().image)?;
            let id = topic.map(|topic| topic.partition.topic);
            if copy.topic != id {
                self.restart(copy, id);
            }
            let Some(topic) = topic else { return Ok(()) };
            let log = self.fetch(&topic, copy).await?;
            if log.has_diverged {
                warn!(
                    topic = SCHEMAS_TOPIC,
                    offset = copy.next_offset,
                    "the topic has lost records, so the schema registry reads it again"
                );
                self.restart(copy, id);
                continue;
            }
            let applied = if log.batches.is_empty() {
                copy.apply(&log)
            } else {
                task::block_in_place(|| copy.apply(&log))
            };
            applied.map_err(|error| {
                let offset = copy.next_offset;
                ErrorKind::Store.because(format!("{SCHEMAS_TOPIC}-0 is corrupt at offset {offset}: {error}; make another replica its leader"))
            })?;
            if log.high_watermark <= copy.next_offset {
                return Ok(());
            }
        }
    }

    fn restart(&self, copy: &mut RegistryCopy, topic: Option<TopicId>) {
        self.seen_ids.add(&copy.registry.highest_ids);
        *copy = RegistryCopy {
            registry: copy.registry.emptied(),
            topic,
            ..RegistryCopy::default()
        };
    }

    async fn fetch(
        &self,
        topic: &SchemasTopic,
        copy: &RegistryCopy,
    ) -> Result<FetchSchemasResponse, ApiError> {
        let leader = topic.require_leader()?;
        let fetch = FetchSchemasRequest {
            topic_id: topic.partition.topic.0,
            offset: copy.next_offset,
            leader_epoch: copy.leader_epoch,
            batch_epoch: copy.batch_epoch,
        };
        let log = if leader == self.node.id {
            log::read(&self.node, self.remote.as_ref(), &fetch).await
        } else {
            peers::call_leader(&self.node, &self.fetches, leader, fetch, FETCH_TIMEOUT).await
        };
        let makes_progress = |log: &FetchSchemasResponse| {
            log.has_diverged || copy.next_offset < log.next_offset || log.high_watermark <= copy.next_offset
        };
        log.filter(|log| !log.error_code.is_error() && makes_progress(log)).ok_or_else(|| {
            ErrorKind::NoLeader.because(format!("broker {leader}, the leader of {SCHEMAS_TOPIC}, does not serve its records; run `millrace status`"))
        })
    }
}

impl RegistryCopy {
    fn apply(&mut self, log: &FetchSchemasResponse) -> Result<(), BatchError> {
        for batch in Batches::new(log.batches.clone()) {
            let batch = batch?;
            batch.check()?;
            let mut records = batch.stream(usize::MAX)?.with_max_record_size(RECORD_BYTES_MAX);
            while let Some(record) = records.next_record()
                && !batch.header.attributes.is_control()
            {
                let record = record?;
                let offset = batch
                    .header
                    .base_offset
                    .saturating_add(record.offset_delta.into());
                if self.next_offset <= offset {
                    self.registry
                        .apply(offset, record.key.unwrap_or_default(), record.value);
                    self.next_offset = offset.saturating_add(1);
                }
            }
            self.batch_epoch = batch.header.partition_leader_epoch;
        }
        self.next_offset = self.next_offset.max(log.next_offset);
        self.leader_epoch = log.leader_epoch;
        Ok(())
    }
}
