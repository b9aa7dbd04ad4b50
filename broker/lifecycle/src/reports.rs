//! Requests a heartbeat as soon as a replica has something to report.

use std::sync::Arc;
use std::time::Duration;

use broker_partitions::partition_handle::PartitionRegistry;
use tokio::sync::mpsc::UnboundedSender;

use super::events::LifecycleInput;

/// Each heartbeat has all reports, and thousands of replicas may add one in turn.
const HEARTBEAT_INTERVAL_MIN: Duration = Duration::from_millis(20);

/// Runs until the session ends.
pub async fn watch(partitions: Arc<PartitionRegistry>, lifecycle_tx: UnboundedSender<LifecycleInput>) {
    loop {
        partitions.reports.added().await;
        if lifecycle_tx.send(LifecycleInput::ReplicaReported).is_err() {
            return;
        }
        task::sleep(HEARTBEAT_INTERVAL_MIN).await;
    }
}
