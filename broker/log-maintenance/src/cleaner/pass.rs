//! One compaction pass over one log, on a cleaner thread.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::thread::{Scope, ScopedJoinHandle};
use std::time::Duration;

use broker_partitions::cleaning::CleaningStep;
use broker_partitions::event::Event;
use broker_partitions::partition_handle::PartitionHandle;
use broker_state::Node;
use config::CleanerSettings;
use local_log::{
    CancelToken, CleanableRange, CleanerLimits, CleanerStats, CleaningError, CleaningPass, CleaningProgress,
    LogFault, OffsetMapSize, ReplacedFiles, SegmentReplacement,
};
use tokio::sync::oneshot;
use tracing::info;

/// The interval between progress messages during a long pass.
const PROGRESS_LOG_INTERVAL: Duration = Duration::from_secs(30);

/// A log that needs compaction.
pub(super) struct LogToClean {
    pub handle: Arc<PartitionHandle>,
    pub cleanable: CleanableRange,
}

pub(super) enum CleaningOutcome {
    Cleaned,
    /// The log no longer needed compaction, or the pass was cancelled.
    Skipped,
    Failed(CleaningError),
}

/// Returns the memory limits of one pass.
pub fn limits(settings: &CleanerSettings) -> CleanerLimits {
    CleanerLimits {
        offset_map: OffsetMapSize {
            size_bytes: settings.dedupe_buffer_bytes,
            load_percent: settings.load_percent,
        },
        buffer_bytes: settings.buffer_bytes,
    }
}

/// Compacts a log, passing the bytes read and written to `throttler`.
pub(super) fn clean(
    node: &Node,
    due: &LogToClean,
    settings: &CleanerSettings,
    throttle: impl Fn(u64, &CancelToken) -> ControlFlow<()>,
) -> CleaningOutcome {
    let handle = &due.handle;
    let limits = limits(settings);
    let mut cleaning = match call_lane(handle, |reply| CleaningStep::Begin(limits, reply)) {
        Ok(Ok(Some(cleaning))) => cleaning,
        Ok(Err(fault)) => return CleaningOutcome::Failed(fault.into()),
        Ok(Ok(None)) | Err(_) => return CleaningOutcome::Skipped,
    };
    let started = node.clock.now();
    let cancel_token = cleaning.cancel_token().clone();
    let mut last_logged = started;
    let mut moved_bytes = 0;
    let result = run_pass(handle, &mut cleaning, &mut |size_bytes| {
        node.metrics.cleaner.io.inc_by(size_bytes);
        moved_bytes += size_bytes;
        let now = node.clock.now();
        if now.since(last_logged) >= PROGRESS_LOG_INTERVAL {
            last_logged = now;
            info!(partition = %handle.name, moved_bytes, dirty_bytes = due.cleanable.dirty_bytes,
                clean_bytes = due.cleanable.clean_bytes, "log cleaning in progress");
        }
        throttle(size_bytes, &cancel_token)
    });
    match result {
        Ok(cleaned) => {
            handle
                .lane
                .send(Event::Clean(handle.id, CleaningStep::End(cancel_token, cleaned)));
            let elapsed = node.clock.now().since(started);
            node.metrics.cleaner.record_cleaning(&cleaned, elapsed);
            node.dirs.request_checkpoint();
            info!(partition = %handle.name, upto = cleaned.end_offset.0, keys = cleaned.keys, before_bytes = cleaned.before_bytes,
                after_bytes = cleaned.after_bytes, written_bytes = cleaned.written_bytes, took_ms = elapsed.as_millis(),
                "log cleaned");
            CleaningOutcome::Cleaned
        }
        Err(stop) if cancel_token.is_cancelled() || matches!(stop, CleaningError::Cancelled) => {
            info!(partition = %handle.name, "log cleaning cancelled");
            CleaningOutcome::Skipped
        }
        Err(stop) => CleaningOutcome::Failed(stop),
    }
}

fn run_pass(
    handle: &PartitionHandle,
    cleaning: &mut CleaningPass,
    pacer: local_log::ThrottleFn<'_>,
) -> Result<CleanerStats, CleaningError> {
    std::thread::scope(|scope| {
        let mut removing = None;
        loop {
            let progress = cleaning.advance(pacer);
            // Finish first: the next replacement's old files may get the same names.
            removing.take().map_or(Ok(()), join_removal)?;
            match progress? {
                CleaningProgress::Done(cleaned) => return Ok(cleaned),
                CleaningProgress::Replace(replacement) => {
                    let (old, replaced) =
                        call_lane(handle, |reply| CleaningStep::Replace(replacement, reply))?;
                    removing = Some(spawn_removal(scope, replaced?, old)?);
                }
            }
        }
    })
}

type RemovalHandle<'a> = ScopedJoinHandle<'a, Result<(), LogFault>>;

/// Removes replaced files on another thread, because deleting large files takes about as long as filtering the next
/// ones.
fn spawn_removal<'a>(
    scope: &'a Scope<'a, '_>,
    replaced: ReplacedFiles,
    old: SegmentReplacement,
) -> Result<RemovalHandle<'a>, CleaningError> {
    let thread = std::thread::Builder::new().name("cleaner-remove".to_owned());
    let removing = thread.spawn_scoped(scope, move || {
        drop(old);
        replaced.remove()
    });
    // Leftover files are removed at the next start.
    removing.map_err(|_| CleaningError::Cancelled)
}

fn join_removal(removing: RemovalHandle<'_>) -> Result<(), LogFault> {
    removing
        .join()
        .unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

fn call_lane<T>(
    handle: &PartitionHandle,
    step: impl FnOnce(oneshot::Sender<T>) -> CleaningStep,
) -> Result<T, CleaningError> {
    let (reply, receiver) = oneshot::channel();
    handle.lane.send(Event::Clean(handle.id, step(reply)));
    receiver.blocking_recv().map_err(|_| CleaningError::Cancelled)
}
