//! Assembles a Fetch response from metadata fields and file slices.
//!
//! This module must not read from a log.

use std::collections::BTreeSet;
use std::sync::Arc;

use broker_core::fetch_session::{
    PartitionKey, PartitionReadResult, RecordsPresent as HasRecords, ResponseHint, SessionId, TopicKey,
};
use broker_core::leader_hint;
use broker_metrics::Requester;
use broker_metrics::client_traffic::Role;
use broker_requests::context::RequestContext;
use broker_requests::response::{HandlerResult, respond_with_records};
use bytes::Bytes;
use ids::{BrokerId, TopicId};
use local_log::{AbortedTransaction as Aborted, Cached, FileSlice};
use wire::messages::fetch::{
    AbortedTransaction, EpochEndOffset, FetchResponse, FetchableTopicResponse, LeaderIdAndEpoch,
    NodeEndpoint, PartitionData,
};
use wire::{ErrorCode, Records, RequestHeader};

use super::fetch_read::{PartitionFetchError, PartitionRead, Resolved};

/// First version with leader hints.
const LEADER_HINTS_MIN_VERSION: i16 = 16;
/// Only this many partitions of a response get records from memory, because a client that does not read keeps them there.
const COPIED_PARTITIONS_MAX: usize = 16;

/// Summarizes a partition's result for the fetch session.
pub fn session_summary(read: &Result<PartitionRead, PartitionFetchError>) -> PartitionReadResult {
    match read {
        Err(_) => PartitionReadResult::Failed,
        Ok(read) => PartitionReadResult::Read {
            records: match read.size() {
                0 if read.is_caught_up => HasRecords::CaughtUp,
                0 => HasRecords::No,
                _ => HasRecords::Yes,
            },
            high_watermark: read.high_watermark,
            log_start: read.log_start,
            hint: match (read.diverging, read.preferred_read_replica) {
                (Some(_), _) => ResponseHint::Diverging,
                (None, Some(replica)) => ResponseHint::PreferredReplica(replica),
                (None, None) => ResponseHint::None,
            },
        },
    }
}

/// Encodes the whole response and charges it to the fetch quota.
pub fn encode_response<'a>(
    ctx: &RequestContext,
    header: &RequestHeader,
    session: Option<SessionId>,
    listed: impl Iterator<Item = (&'a PartitionKey, Result<PartitionRead, PartitionFetchError>)>,
    requester: Requester,
) -> HandlerResult {
    let (response, slices) = build_response(ctx, session, listed);
    for topic in &response.responses {
        for partition in topic
            .partitions
            .iter()
            .filter(|partition| partition.error_code.is_error())
        {
            ctx.note_topic_error(partition.error_code, &topic.topic, topic.topic_id);
            let by_id = ctx.image.topics.get(&TopicId(topic.topic_id));
            if let Some(found) = by_id.or_else(|| ctx.image.topic_by_name(&topic.topic))
                && matches!(requester, Requester::Client)
            {
                ctx.count_traffic_error(found.id, Role::Consumer, partition.error_code);
            }
        }
    }
    respond_with_records(header, ctx.version, &ctx.meter, (response, &slices), requester)
}

/// Builds the response message and the file slices for its slots.
pub fn build_response<'a>(
    ctx: &RequestContext,
    session: Option<SessionId>,
    listed: impl Iterator<Item = (&'a PartitionKey, Result<PartitionRead, PartitionFetchError>)>,
) -> (FetchResponse, Vec<FileSlice>) {
    let mut slices = Vec::new();
    let mut leaders = BTreeSet::new();
    let mut responses: Vec<FetchableTopicResponse> = Vec::new();
    let mut last: Option<&TopicKey> = None;
    for (position, (key, read)) in listed.enumerate() {
        let partition = match read {
            Ok(read) => partition_data(key.index.0, position, read, &mut slices),
            Err(failure) => error_result(ctx, key.index.0, &failure, &mut leaders),
        };
        if last != Some(&key.topic) {
            responses.push(topic_response(&key.topic));
            last = Some(&key.topic);
        }
        if let Some(topic) = responses.last_mut() {
            topic.partitions.push(partition);
        }
    }
    let response = FetchResponse {
        session_id: session.map_or(0, |session| session.0),
        responses,
        node_endpoints: node_endpoints(ctx, &leaders),
        ..Default::default()
    };
    (response, slices)
}

fn topic_response(key: &TopicKey) -> FetchableTopicResponse {
    match key {
        TopicKey::Name(name) => FetchableTopicResponse {
            topic: name.to_string(),
            ..Default::default()
        },
        TopicKey::Id(id) => FetchableTopicResponse {
            topic_id: id.0,
            ..Default::default()
        },
    }
}

/// `position` is the number of partitions before this one in the response.
fn partition_data(
    index: i32,
    position: usize,
    read: PartitionRead,
    slices: &mut Vec<FileSlice>,
) -> PartitionData {
    let records = match read.slice {
        Some(FileSlice {
            cached: Cached::Copied(bytes),
            ..
        }) if position < COPIED_PARTITIONS_MAX => Records::Bytes(bytes),
        Some(slice) => {
            let id = u32::try_from(slices.len()).expect("a request must have fewer than 2^32 partitions");
            let size = slice.size_bytes as usize;
            slices.push(slice);
            Records::Slot { id, size }
        }
        None => Records::Bytes(Bytes::new()),
    };
    let aborted = |transaction: Aborted| AbortedTransaction {
        producer_id: transaction.producer.0,
        first_offset: transaction.first_offset.0,
    };
    PartitionData {
        partition_index: index,
        high_watermark: read.high_watermark.0.0,
        last_stable_offset: read.last_stable.0,
        log_start_offset: read.log_start.0.0,
        diverging_epoch: read
            .diverging
            .map(|end| EpochEndOffset {
                epoch: end.epoch.0,
                end_offset: end.end.0,
            })
            .unwrap_or_default(),
        aborted_transactions: read.aborted.map(|all| all.into_iter().map(aborted).collect()),
        preferred_read_replica: read.preferred_read_replica.map_or(-1, |replica| replica.0),
        records,
        ..Default::default()
    }
}

fn error_result(
    ctx: &RequestContext,
    index: i32,
    failure: &PartitionFetchError,
    leaders: &mut BTreeSet<BrokerId>,
) -> PartitionData {
    let needs_leader_hint = matches!(
        failure.code,
        ErrorCode::NOT_LEADER_OR_FOLLOWER | ErrorCode::FENCED_LEADER_EPOCH
    );
    // Unlike Kafka, omit the hint that there is no leader. librdkafka counts it but skips it, and then reads uninitialised memory.
    let hint = if needs_leader_hint && ctx.version.0 >= LEADER_HINTS_MIN_VERSION {
        failure.hint.and_then(|hint| Some((hint.leader?, hint.epoch)))
    } else {
        None
    };
    leaders.extend(hint.map(|(leader, _)| leader));
    PartitionData {
        partition_index: index,
        error_code: failure.code,
        high_watermark: failure.bounds.map_or(-1, |bounds| bounds.high_watermark.0),
        log_start_offset: failure.bounds.map_or(-1, |bounds| bounds.log_start.0),
        current_leader: hint.map_or_else(LeaderIdAndEpoch::default, |(leader, epoch)| LeaderIdAndEpoch {
            leader_id: leader.0,
            leader_epoch: epoch.0,
        }),
        aborted_transactions: match failure.resolved {
            Resolved::Yes => None,
            Resolved::No => Some(Vec::new()),
        },
        records: Records::Bytes(Bytes::new()),
        ..Default::default()
    }
}

fn node_endpoints(ctx: &RequestContext, leaders: &BTreeSet<BrokerId>) -> Vec<NodeEndpoint> {
    let image = Arc::clone(&ctx.node.published.load().image);
    let endpoint = |leader: &BrokerId| {
        let (endpoint, rack) = leader_hint::leader_endpoint(&image, *leader, &ctx.listener)?;
        Some(NodeEndpoint {
            node_id: leader.0,
            host: endpoint.host.clone(),
            port: i32::from(endpoint.port),
            rack: rack.map(str::to_owned),
        })
    };
    leaders.iter().filter_map(endpoint).collect()
}
