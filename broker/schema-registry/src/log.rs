//! Reads the committed records of the registry's topic at its leader. That needs no registry on this broker.

use std::sync::Arc;

use broker_core::replica::ServingState;
use broker_network::sockets::disk_read;
use broker_remote_log::RemoteStorage;
use broker_remote_log::reads::TieredLog;
use broker_state::Node;
use ids::{LeaderEpoch, Offset};
use local_log::{EpochEnd, FirstBatch, ListLimits, ListedBatch};
use wire::messages::{FetchSchemasRequest, FetchSchemasResponse};

use super::topic::SchemasTopic;

const LIMITS: ListLimits = ListLimits {
    offsets_max: i64::MAX,
    bytes_max: 4 << 20,
    first: FirstBatch::Always,
};

/// Returns the next batches, or `None` if this broker does not lead the topic or cannot tell the committed records yet.
pub async fn read(
    node: &Node,
    remote: Option<&Arc<RemoteStorage>>,
    fetch: &FetchSchemasRequest,
) -> Option<FetchSchemasResponse> {
    let partition = SchemasTopic::find(&node.published.load().image).ok()??.partition;
    if partition.topic.0 != fetch.topic_id {
        return None;
    }
    let handle = node.partitions.get(partition)?;
    let view = handle.snapshot.load().view.clone();
    let bounds = handle.log.bounds();
    // Until then, the previous leader may have acknowledged records above the high watermark.
    if !matches!(view.serving, ServingState::Leader { epoch_start, .. } if epoch_start.0 <= bounds.high_watermark)
    {
        return None;
    }
    let offset = Offset(fetch.offset);
    let has_last_batch = || {
        let last = LeaderEpoch(fetch.batch_epoch);
        matches!(handle.log.end_offset_for_epoch(last), EpochEnd::At { epoch, end } if epoch == last && offset <= end)
    };
    let is_new_leader = fetch.offset > 0 && fetch.leader_epoch != view.leader_epoch.0;
    let mut log = FetchSchemasResponse {
        has_diverged: bounds.log_end < offset || (is_new_leader && !has_last_batch()),
        leader_epoch: view.leader_epoch.0,
        next_offset: fetch.offset,
        high_watermark: bounds.high_watermark.0,
        ..Default::default()
    };
    let offsets = offset.max(bounds.log_start)..bounds.high_watermark;
    if log.has_diverged || offsets.is_empty() {
        log.next_offset = offsets.start.0;
        return Some(log);
    }
    disk_read::blocking(|| {
        let listed = TieredLog {
            remote,
            handle: &handle,
        }
        .list_batches(offsets, LIMITS)
        .ok()??;
        log.next_offset = listed.list.end.0;
        if let Some(slice) = listed.list.slice(|_: &ListedBatch| true) {
            log.batches = slice.read().ok()?.into();
        }
        // A leader that has resigned meanwhile may have truncated these batches.
        (handle.snapshot.load().view.leader_epoch == view.leader_epoch).then_some(log)
    })
    .await
}
