//! Restarts a local log from its remote log, so that a replica need not copy the records that the store has.

use std::sync::Arc;
use std::time::Duration;

use broker_core::replica_fetcher::LogWriteOutcome;
use broker_partitions::event::Event;
use broker_partitions::fetched_data::{FetchedData, FollowerOp};
use broker_partitions::metrics::RemoteCounter;
use broker_partitions::partition_handle::PartitionHandle;
use ids::{LeaderEpoch, Offset};
use local_log::RestartPoint;
use tokio::sync::oneshot;

use super::reads::TieredLog;
use super::remote_storage::RemoteStorage;

/// After this time the fetcher queries the leader again, whose local start may have moved. The downloads continue.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(5);

/// Restarts a follower at or after its leader's local start. Returns `None` if the replica's role has changed.
#[doc(alias = "TierStateMachine")]
pub async fn restart_follower(
    remote: Option<&Arc<RemoteStorage>>,
    handle: &Arc<PartitionHandle>,
    leader_epoch: LeaderEpoch,
    leader_local_start: Offset,
) -> Option<LogWriteOutcome> {
    let bounds = handle.log.bounds();
    let starts_at_remote_end = bounds.log_start == bounds.log_end
        && remote.is_some_and(|remote| remote.limits.current().starts_at_remote_end);
    let lookup = TieredLog { remote, handle }.wait_for(|reader| {
        reader.restart_point(if starts_at_remote_end {
            leader_local_start.max(reader.end())
        } else {
            leader_local_start
        })
    });
    let point = task::timeout(LOOKUP_TIMEOUT, lookup)
        .await
        .ok()
        .and_then(Result::ok);
    handle
        .traffic
        .remote
        .request(RemoteCounter::RestartRequests, point.is_none());
    match point {
        Some(point) => apply(handle, leader_epoch, point).await,
        None => Some(LogWriteOutcome::RemoteUnavailable),
    }
}

/// Has the lane restart the log. Returns `None` if the replica's role has changed.
pub(super) async fn apply(
    handle: &PartitionHandle,
    leader_epoch: LeaderEpoch,
    point: RestartPoint,
) -> Option<LogWriteOutcome> {
    let (done, outcome) = oneshot::channel();
    let op = FollowerOp::RestartFromRemote(Box::new(point));
    handle.lane.send(Event::Fetched(FetchedData {
        partition: handle.id,
        leader_epoch,
        op,
        done,
    }));
    outcome.await.ok()
}
