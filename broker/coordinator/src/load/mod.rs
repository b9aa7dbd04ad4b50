//! Loads a partition of an internal topic after this broker becomes its leader.
//!
//! This module must not serve before everything that was read is committed. Records that the previous leader
//! acknowledged may be above this broker's high watermark.

mod replay;
#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::time::Duration;

use broker_core::fetch::FetchIsolation;
use broker_metrics::damaged_records::DamagedRecord;
use broker_metrics::{BrokerMetrics, Observed};
use broker_partitions::delayed_fetch::FetchWatcher;
use broker_partitions::partition_handle::PartitionHandle;
use coordinator_core::{CommitStatus, CoordinatorType};
use ids::{LeaderEpoch, Moment, Offset};
use tracing::{debug, error, warn};

pub use self::replay::LoadOptions;
use self::replay::{LoadError, LoadedLog, ReplayWatch};
use super::event::{CoordinatorHandle, CoordinatorReport, CoordinatorServices};

/// The backoff before retrying a load whose read failed.
const LOAD_RETRY_BACKOFF: Duration = Duration::from_millis(500);
/// Damage that is repaired within this time does not count as a failure of the load.
const REPAIR_TIMEOUT: Duration = Duration::from_secs(3);
const REPAIR_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Loads the log, waits until it is committed, and reports the result. Reports nothing if leadership was lost
/// meanwhile.
pub async fn run(
    handle: Arc<PartitionHandle>,
    options: LoadOptions,
    coordinator_handle: CoordinatorHandle,
    services: Arc<dyn CoordinatorServices>,
    metrics: Arc<BrokerMetrics>,
) {
    let leader_epoch = coordinator_handle.leader_epoch;
    let kind_name = options.kind.label();
    let mut was_logged = false;
    let partition = &handle.name;
    let id = handle.id;
    let watch: ReplayWatch = Arc::new(move |record| match record {
        None => metrics.observe(Observed::ReplayStarted(id, leader_epoch)),
        Some(record) => metrics.observe(Observed::Replayed(id, leader_epoch, record)),
    });
    let fail = |record: DamagedRecord| {
        error!(%partition, offset = record.offset.0, why = record.reason, "cannot load the {kind_name}s of this partition; run `millrace status`");
        coordinator_handle.report(CoordinatorReport::Loaded(None, vec![record]));
    };
    let LoadedLog { shard, end, damaged } = loop {
        let scan_remote = |offsets| services.scan_remote(Arc::clone(&handle), offsets);
        match replay::read(&handle.log, &options, scan_remote, &watch).await {
            Ok(loaded) => break loaded,
            // The files of a diskless partition disappear with its leadership.
            Err(_) if !coordinator_core::is_leader_in_epoch(&handle.snapshot.load().view, leader_epoch) => {
                return;
            }
            Err(LoadError::Damaged(record)) => return fail(record),
            Err(LoadError::Corrupt(record)) => {
                let repaired = || wait_for_repair(&handle, leader_epoch);
                if task::timeout(REPAIR_TIMEOUT, repaired()).await.is_err() {
                    fail(record);
                    repaired().await;
                }
            }
            Err(LoadError::Remote(why)) => debug!(%partition, why, "cannot read the remote log; retrying"),
            // Nothing but a retry would load the partition in this leader epoch. If the disk has failed permanently, the
            // next write takes its directory offline, which ends the epoch.
            Err(LoadError::Disk(fault)) => {
                if !std::mem::replace(&mut was_logged, true) {
                    warn!(%partition, %fault, "cannot read the log while loading the {kind_name}s; retrying");
                }
            }
        }
        task::sleep(LOAD_RETRY_BACKOFF).await;
    };
    if !wait_for_high_watermark(&handle, leader_epoch, end).await {
        debug!(%partition, epoch = leader_epoch.0, "no longer the leader; discarding the loaded coordinator state");
        return;
    }
    if let Some(first) = damaged.first() {
        error!(%partition, records = damaged.len(), offset = first.offset.0, id = first.owner, why = first.reason,
            "cannot decode some records, so their groups or transactional IDs are unavailable; run `millrace status`");
    }
    let count_for = |kind| (options.kind == kind).then(|| shard.count());
    debug!(%partition, epoch = leader_epoch.0, groups = count_for(CoordinatorType::Groups), ids = count_for(CoordinatorType::Transactions),
        share_partitions = count_for(CoordinatorType::Share), log_end = end.0, "{kind_name} coordinator loaded");
    coordinator_handle.report(CoordinatorReport::Loaded(Some(shard), damaged));
}

/// Waits until the log has no damage, or another broker leads.
async fn wait_for_repair(handle: &PartitionHandle, leader_epoch: LeaderEpoch) {
    while handle.log.is_damaged()
        && coordinator_core::is_leader_in_epoch(&handle.snapshot.load().view, leader_epoch)
    {
        task::sleep(REPAIR_POLL_INTERVAL).await;
    }
}

/// Waits until the high watermark reaches `end`. Returns false if leadership is lost.
pub async fn wait_for_high_watermark(
    handle: &PartitionHandle,
    leader_epoch: LeaderEpoch,
    end: Offset,
) -> bool {
    let watcher = FetchWatcher::new(None, Moment::START);
    loop {
        handle
            .delayed_fetches
            .subscribe(&watcher, &[FetchIsolation::HighWatermark], None);
        let high_watermark = handle.log.bounds().high_watermark;
        let state =
            coordinator_core::commit_status(&handle.snapshot.load().view, leader_epoch, high_watermark, end);
        match state {
            CommitStatus::Committed => return true,
            CommitStatus::LeadershipLost => return false,
            CommitStatus::Pending => watcher.woken().await,
        }
    }
}
