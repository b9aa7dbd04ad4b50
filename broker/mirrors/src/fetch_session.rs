//! A mirror's fetch session with one broker of the source, in the wire format of an ordinary consumer.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use broker_core::fetch_session::SessionId;
use broker_core::replica_fetcher::{FetchPlan, FetchRequestId, FetchSessionHandler, PartitionFetch};
use ids::{BrokerId, Offset, PartitionId, PartitionIndex, TopicId, Uuid};
use mirror::{Fetched, Problem, SourceOffsets};
use wire::ErrorCode;
use wire::messages::fetch::{
    FetchPartition, FetchRequest, FetchResponse, FetchTopic, ForgottenTopic, PartitionData,
};

use super::source::{Source, check};
use super::state::LedPartition;

/// The source responds as soon as it has records. This limits only the time until another partition can join the session.
const MAX_WAIT_MS: i32 = 200;
/// The wait while the source has more records. Before version 3.8, Kafka cancels a read from tiered storage after this time.
const BACKLOG_WAIT_MS: i32 = 5_000;
const PARTITION_BYTES_MAX: i32 = 4 << 20;
/// A full response must be able to cross a slow link.
const FETCH_TIMEOUT: Duration = Duration::from_secs(30);
/// The last version that names topics, and the newest that adds something for consumers.
const VERSION_WITH_NAMES: i16 = 12;
const VERSION_MAX: i16 = 16;

/// The result of one request.
#[derive(Default)]
pub(super) struct SessionResponse {
    /// The partitions that have changed.
    pub partitions: Vec<(PartitionId, Result<Fetched, Problem>)>,
    pub size_bytes: u32,
    /// The time for which the source's quota throttles the mirror.
    pub throttle: Duration,
}

/// One session. Its partitions have the IDs of the local topics.
#[derive(Default)]
pub(super) struct FetchSession {
    handler: FetchSessionHandler,
    /// The next full request closes this session, which frees its place at the source.
    last_id: i32,
    /// The name and the source's ID of each local topic.
    topics: BTreeMap<TopicId, (String, Uuid)>,
    by_name: BTreeMap<String, TopicId>,
    by_source_id: BTreeMap<Uuid, TopicId>,
    /// The partitions whose position is below the source's high watermark.
    behind: BTreeSet<PartitionId>,
}

impl FetchSession {
    /// Adds a partition to the next fetch, or moves its position.
    pub fn insert(&mut self, led: &LedPartition, fetch: PartitionFetch) {
        let id = led.handle.id;
        let name = &led.handle.name.topic;
        self.topics.entry(id.topic).or_insert_with(|| {
            let source_id = led.source_id.map_or(Uuid::ZERO, |topic_id| topic_id.0);
            self.by_name.insert(name.clone(), id.topic);
            self.by_source_id.insert(source_id, id.topic);
            (name.clone(), source_id)
        });
        if led.state.progress().lag(fetch.offset).is_some_and(|lag| lag > 0) {
            self.behind.insert(id);
        } else {
            self.behind.remove(&id);
        }
        self.handler.set(id, Some(fetch));
    }

    /// Leaves a partition out of the next fetch.
    pub fn remove(&mut self, id: PartitionId) {
        self.behind.remove(&id);
        self.handler.set(id, None);
    }

    /// Returns true if the session remembers a topic that has none of these partitions.
    pub fn has_topic_outside<T>(&self, partitions: &BTreeMap<PartitionId, T>) -> bool {
        self.topics.keys().any(|&topic| {
            let index = PartitionIndex(0);
            let first = partitions.range(PartitionId { topic, index }..).next();
            first.is_none_or(|(id, _)| id.topic != topic)
        })
    }

    /// Removes all partitions.
    pub fn reset(&mut self) {
        *self = FetchSession {
            last_id: self.last_id,
            ..FetchSession::default()
        };
    }

    /// Sends the next request. Returns `None` if the source has evicted the session, so that a full request must follow.
    pub async fn fetch(
        &mut self,
        source: &Source,
        broker: BrokerId,
        max_bytes: u64,
    ) -> Result<Option<SessionResponse>, String> {
        let plan = self.handler.build_request(FetchRequestId(0));
        let has_ids = !self.by_source_id.contains_key(&Uuid::ZERO);
        let version = if has_ids { VERSION_MAX } else { VERSION_WITH_NAMES };
        let request = self.request(&plan, max_bytes);
        let result = source.call(broker, version, |_| request, FETCH_TIMEOUT).await;
        let created = result
            .as_ref()
            .ok()
            .filter(|response| !response.error_code.is_error() && response.session_id != 0);
        self.handler
            .on_response(created.map(|response| SessionId(response.session_id)));
        self.last_id = created.map_or(self.last_id, |response| response.session_id);
        let response = result?;
        if response.error_code.is_error() && plan.session.is_some() {
            return Ok(None);
        }
        check(response.error_code)?;
        Ok(Some(self.parse(response)))
    }

    fn request(&self, plan: &FetchPlan, max_bytes: u64) -> FetchRequest {
        let partition = |(id, fetch): &(PartitionId, PartitionFetch)| FetchPartition {
            partition: id.index.0,
            current_leader_epoch: fetch.leader_epoch.0,
            fetch_offset: fetch.offset.0,
            last_fetched_epoch: fetch.last_fetched_epoch.map_or(-1, |epoch| epoch.0),
            partition_max_bytes: PARTITION_BYTES_MAX,
            ..Default::default()
        };
        let topics = plan
            .fetches
            .chunk_by(|one, next| one.0.topic == next.0.topic)
            .map(|fetches| {
                let (topic, topic_id) = self.topics[&fetches[0].0.topic].clone();
                FetchTopic {
                    topic,
                    topic_id,
                    partitions: fetches.iter().map(partition).collect(),
                }
            });
        let forgotten = plan
            .forgotten
            .chunk_by(|one, next| one.topic == next.topic)
            .map(|ids| {
                let (topic, topic_id) = self.topics[&ids[0].topic].clone();
                ForgottenTopic {
                    topic,
                    topic_id,
                    partitions: ids.iter().map(|id| id.index.0).collect(),
                }
            });
        FetchRequest {
            max_wait_ms: if self.behind.is_empty() {
                MAX_WAIT_MS
            } else {
                BACKLOG_WAIT_MS
            },
            min_bytes: 1,
            max_bytes: i32::try_from(max_bytes).unwrap_or(i32::MAX),
            session_id: plan.session.map_or(self.last_id, |(id, _)| id.0),
            session_epoch: plan.session.map_or(0, |(_, epoch)| epoch.0),
            topics: topics.collect(),
            forgotten_topics_data: forgotten.collect(),
            ..Default::default()
        }
    }

    fn parse(&self, response: FetchResponse) -> SessionResponse {
        let throttle = Duration::from_millis(u64::try_from(response.throttle_time_ms).unwrap_or(0));
        let mut parsed = SessionResponse {
            throttle: throttle.min(FETCH_TIMEOUT),
            ..SessionResponse::default()
        };
        for listed in response.responses {
            let local = self
                .by_name
                .get(&listed.topic)
                .or_else(|| self.by_source_id.get(&listed.topic_id));
            let Some(&topic) = local else { continue };
            for data in listed.partitions {
                parsed.size_bytes += data.records.size() as u32;
                let id = PartitionId {
                    topic,
                    index: PartitionIndex(data.partition_index),
                };
                parsed.partitions.push((id, parse_partition(&data)));
            }
        }
        parsed
    }
}

fn parse_partition(data: &PartitionData) -> Result<Fetched, Problem> {
    match data.error_code {
        ErrorCode::OFFSET_OUT_OF_RANGE => return Ok(Fetched::OutOfRange),
        ErrorCode::UNKNOWN_TOPIC_OR_PARTITION
        | ErrorCode::UNKNOWN_TOPIC_ID
        | ErrorCode::INCONSISTENT_TOPIC_ID => {
            return Err(Problem::Missing);
        }
        code => check(code).map_err(Problem::Source)?,
    }
    if data.diverging_epoch.end_offset >= 0 {
        return Ok(Fetched::Diverging(Offset(data.diverging_epoch.end_offset)));
    }
    let offsets = SourceOffsets {
        log_start: Offset(data.log_start_offset.max(0)),
        last_stable: Offset(data.last_stable_offset),
        high_watermark: Offset(data.high_watermark.max(0)),
    };
    Ok(Fetched::Batches(
        data.records.bytes().cloned().unwrap_or_default(),
        offsets,
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn session_notices_a_topic_that_is_no_longer_mirrored() {
        let [first, second] = [1, 2].map(|id| TopicId(Uuid(id)));
        let index = PartitionIndex(3);
        let only = |topic| BTreeMap::from([(PartitionId { topic, index }, ())]);
        let mut session = FetchSession::default();
        session.topics.insert(first, ("orders".to_owned(), Uuid::ZERO));

        assert!(!session.has_topic_outside(&only(first)));
        assert!(session.has_topic_outside(&only(second)));
    }
}
