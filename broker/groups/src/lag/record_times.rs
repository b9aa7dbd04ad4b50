//! Finds the time of the first record at or after an offset, on the leader of its partition (ListRecordTimes).
//!
//! This module reads batch headers only. Unlike a fetch, it does not count as a consumer's traffic.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use broker_core::replica::ServingState;
use broker_network::peers::broker_client::BrokerAddress;
use broker_network::sockets::disk_read;
use broker_partitions::error_codes;
use broker_partitions::partition_handle::PartitionHandle;
use broker_remote_log::Storage;
use broker_remote_log::reads::{RECHECK_INTERVAL, TieredList, TieredLog};
use broker_replication::leader_offsets::TIMEOUT;
use broker_state::Node;
use futures::future::join_all;
use ids::{BrokerId, Offset, PartitionId, PartitionIndex, TopicId};
use local_log::{FirstBatch, ListLimits};
use metadata::image::Image;
use tracing::debug;
use wire::batch::{BatchHeader, TimestampType};
use wire::messages::list_record_times::{
    ListRecordTimesRequest, ListRecordTimesResponse, NextRecord, Position,
};
use wire::{ApiKey, ApiVersion, ErrorCode};

/// The most positions in a request.
pub const POSITIONS_MAX: usize = 5_000;
/// The time that a leader spends on a request. It responds well within [`TIMEOUT`] with what it has found.
const READ_TIME_MAX: Duration = Duration::from_secs(2);
/// The most positions of a request for which a leader downloads from the object store.
const DOWNLOADS_MAX: usize = 4;
/// The most markers, aborted batches and empty batches that a lookup skips.
const SKIPPED_BATCHES_MAX: usize = 10_000;
/// The error of a position for which the leader had no time or no download left.
pub const NOT_TRIED: ErrorCode = ErrorCode::THROTTLING_QUOTA_EXCEEDED;
const ONE_BATCH: ListLimits = ListLimits {
    offsets_max: 1,
    bytes_max: 0,
    first: FirstBatch::Always,
};

/// An offset in a partition.
pub type LogPosition = (PartitionId, Offset);

/// Queries the leaders, with one request each. A leader that cannot try all positions prefers the first.
pub async fn query(
    storage: &Storage,
    image: &Image,
    positions: &[LogPosition],
) -> BTreeMap<LogPosition, NextRecord> {
    let unanswered = |position: &LogPosition| (*position, failure(ErrorCode::LEADER_NOT_AVAILABLE));
    let mut records: BTreeMap<LogPosition, NextRecord> = positions.iter().map(unanswered).collect();
    let mut by_leader: BTreeMap<BrokerId, Vec<LogPosition>> = BTreeMap::new();
    for position in positions {
        if let Some(leader) = image.partition(position.0).and_then(|state| state.leader) {
            by_leader.entry(leader).or_default().push(*position);
        }
    }
    let queries = by_leader.into_iter().map(|(leader, positions)| async move {
        let request = to_request(&positions);
        let result = if leader == storage.node.id {
            Ok(respond(storage, image, &request).await)
        } else {
            let call = call_leader(&storage.node, image, leader, &request);
            task::timeout(TIMEOUT, call)
                .await
                .unwrap_or_else(|elapsed| Err(elapsed.into()))
        };
        let response = result
            .inspect_err(|error| debug!(broker = %leader, %error, "cannot query record times"))
            .unwrap_or_default();
        positions.into_iter().zip(response.records)
    });
    records.extend(join_all(queries).await.into_iter().flatten());
    records
}

/// Serves a request as the leader.
pub async fn respond(
    storage: &Storage,
    image: &Image,
    request: &ListRecordTimesRequest,
) -> ListRecordTimesResponse {
    if request.positions.len() > POSITIONS_MAX {
        return ListRecordTimesResponse {
            error_code: ErrorCode::INVALID_REQUEST,
            ..Default::default()
        };
    }
    let mut records = vec![failure(NOT_TRIED); request.positions.len()];
    // The records that were not reached keep their error.
    let _ = task::timeout(
        READ_TIME_MAX,
        read_all(storage, image, &request.positions, &mut records),
    )
    .await;
    ListRecordTimesResponse {
        records,
        ..Default::default()
    }
}

fn to_request(positions: &[LogPosition]) -> ListRecordTimesRequest {
    let positions = positions.iter().map(|(id, offset)| Position {
        topic_id: id.topic.0,
        partition_index: id.index.0,
        offset: offset.0,
    });
    ListRecordTimesRequest {
        positions: positions.collect(),
    }
}

async fn call_leader(
    node: &Node,
    image: &Image,
    leader: BrokerId,
    request: &ListRecordTimesRequest,
) -> io::Result<ListRecordTimesResponse> {
    let address = BrokerAddress::from_image(image, leader, &node.settings.inter_broker_listener)
        .ok_or_else(|| io::Error::other("the broker has no inter-broker listener"))?;
    let mut client = node.connector.connect(address).await?;
    let served = client.api_versions(TIMEOUT).await?.api_keys;
    let api = served
        .iter()
        .find(|range| range.api_key == ApiKey::ListRecordTimes.code());
    if api.is_none_or(|range| range.max_version < 0) {
        return Err(io::Error::other("the broker runs an earlier release"));
    }
    client.call(ApiVersion(0), request, TIMEOUT).await
}

/// Reads the local positions first, so that a slow object store does not delay them.
async fn read_all(storage: &Storage, image: &Image, positions: &[Position], records: &mut [NextRecord]) {
    let mut remote = Vec::new();
    for (position, record) in positions.iter().zip(records) {
        let Some(handle) = find_leader(&storage.node, image, position) else {
            *record = failure(ErrorCode::NOT_LEADER_OR_FOLLOWER);
            continue;
        };
        let log = storage.tiered_log(&handle);
        let offset = Offset(position.offset);
        let remote_offsets = log.remote_offsets();
        if remote_offsets.is_empty() || remote_offsets.end <= offset {
            read_into(record, log, offset).await;
        } else if remote.len() < DOWNLOADS_MAX {
            remote.push((handle, offset, record));
        }
    }
    let downloads = remote.into_iter().map(|(handle, offset, record)| async move {
        read_into(record, storage.tiered_log(&handle), offset).await;
    });
    join_all(downloads).await;
}

fn find_leader(node: &Node, image: &Image, position: &Position) -> Option<Arc<PartitionHandle>> {
    let id = PartitionId {
        topic: TopicId(position.topic_id),
        index: PartitionIndex(position.partition_index),
    };
    let handle = node.partitions.find(id, image.partition(id)?, node.id).ok()?;
    if matches!(handle.snapshot.load().view.serving, ServingState::Leader { .. }) {
        Some(handle)
    } else {
        None
    }
}

async fn read_into(record: &mut NextRecord, log: TieredLog<'_>, offset: Offset) {
    // This stays if the request's time runs out during the read.
    *record = failure(ErrorCode::REQUEST_TIMED_OUT);
    *record = next_record(log, offset).await.unwrap_or_else(failure);
}

async fn next_record(log: TieredLog<'_>, offset: Offset) -> Result<NextRecord, ErrorCode> {
    let bounds = log.handle.log.bounds();
    let mut from = offset.max(bounds.log_start);
    let mut is_after_gap = offset < from;
    for _ in 0..SKIPPED_BATCHES_MAX {
        // Reads from the page cache never wait, and would keep the network thread from its connections.
        tokio::task::coop::consume_budget().await;
        if bounds.high_watermark <= from {
            return Ok(NextRecord::default());
        }
        let downloaded = log.handle.remote.changed.notified();
        let listed = disk_read::run(|| log.list_batches(from..bounds.high_watermark, ONE_BATCH)).await?;
        let Some(listed) = listed else {
            let _ = task::timeout(RECHECK_INTERVAL, downloaded).await;
            continue;
        };
        let Some(batch) = listed.list.batches.first() else {
            is_after_gap |= from < listed.list.end;
            from = listed.list.end;
            continue;
        };
        is_after_gap |= from < batch.offsets().start || batch.header.record_count == 0;
        if batch.has_user_records() && !disk_read::run(|| is_aborted(log, &listed)).await? {
            return Ok(NextRecord {
                error_code: ErrorCode::NONE,
                has_record: true,
                timestamp: first_timestamp(&batch.header),
                is_after_gap,
                is_undecided: batch.header.attributes.is_transactional()
                    && bounds.last_stable < batch.offsets().end,
            });
        }
        from = batch.offsets().end;
    }
    Err(ErrorCode::OFFSET_NOT_AVAILABLE)
}

/// Returns true if the first batch belongs to a transaction that has been aborted.
fn is_aborted(log: TieredLog<'_>, listed: &TieredList) -> Result<bool, ErrorCode> {
    let aborted = match &listed.remote {
        Some(remote) => listed.list.aborted_by(&remote.aborted()),
        None => log
            .handle
            .log
            .aborted_batches(&listed.list)
            .map_err(|fault| error_codes::code_for_fault(&fault))?,
    };
    Ok(aborted.first() == Some(&true))
}

fn first_timestamp(header: &BatchHeader) -> i64 {
    let attributes = header.attributes;
    if attributes.timestamp_type() == TimestampType::LogAppendTime || attributes.has_delete_horizon() {
        header.max_timestamp
    } else {
        header.base_timestamp
    }
}

fn failure(error_code: ErrorCode) -> NextRecord {
    NextRecord {
        error_code,
        ..Default::default()
    }
}
