//! The end of a graceful shutdown.

use std::sync::Arc;

use broker_core::lifecycle::CleanShutdownMarker;
use broker_partitions::dirs::LogLoading;
use broker_partitions::event::{Event, LaneHandle};
use broker_state::Node;
use local_log::LogFault;
use task::TaskGuard;
use tokio::sync::oneshot;

/// Closes the logs, then writes the checkpoints, then the clean shutdown marker (L-24).
///
/// # Errors
/// A checkpoint or a marker cannot be written.
pub async fn close_logs(
    node: &Node,
    housekeeping: Vec<TaskGuard>,
    lanes: &[LaneHandle],
) -> Result<(), LogFault> {
    // A checkpoint collected from closed lanes would be empty.
    drop(housekeeping);
    // Close all lanes concurrently; each has its own logs.
    let closing = lanes.iter().map(|lane| {
        let (reply, closed) = oneshot::channel();
        lane.send(Event::Close(reply));
        closed
    });
    let closing: Vec<_> = closing.collect();
    let mut offsets = Vec::new();
    for closed in closing {
        offsets.extend(closed.await.unwrap_or_default());
    }
    node.lineage_file().flush().await;
    let dirs = Arc::clone(&node.dirs);
    let loading = node.log_loading();
    let marker =
        CleanShutdownMarker::for_shutdown(node.epoch(), node.incarnation, dirs.clean_shutdown_marker());
    let write = move || {
        dirs.close_journals();
        // If not all logs were opened, the lanes' offsets would overwrite the checkpoints of the rest.
        let written = match loading {
            LogLoading::Finished => dirs
                .write_high_watermarks(&offsets)
                .and(dirs.write_recovery_checkpoints(&offsets)),
            LogLoading::Unfinished => Ok(()),
        };
        let written = written.and(dirs.write_empty_logs());
        // A directory with a failed write is not marked clean; the others are.
        written.and(marker.map_or(Ok(()), |marker| dirs.mark_clean_shutdown(&marker, loading)))
    };
    task::run_blocking(write).await
}
