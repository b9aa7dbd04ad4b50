//! One cleaning of one log, on a thread of the cleaner.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::thread::{Scope, ScopedJoinHandle};
use std::time::Duration;

use metadata::config::CleanerSettings;
use partition_log::{
    CancelToken, CleanableRange, CleanerLimits, CleanerStats, CleaningError, CleaningPass, CleaningProgress,
    LogFault, OffsetMapSize, ReplacedFiles, SegmentReplacement,
};
use tokio::sync::oneshot;
use tracing::info;

use crate::node::Node;
use crate::storage::cleaning::CleaningStep;
use crate::storage::event::Event;
use crate::storage::hosted::Hosted;

/// A cleaning that takes longer says so often how far it is.
const TOLD_EVERY: Duration = Duration::from_secs(30);

/// A log that is to be cleaned.
pub(super) struct DueLog {
    pub hosted: Arc<Hosted>,
    pub dirt: CleanableRange,
}

pub(super) enum Outcome {
    Cleaned,
    /// It was not due any more, or was called off.
    Nothing,
    Failed(CleaningError),
}

/// Cleans it; `pace` is told of the bytes that are read and written.
pub(super) fn clean(
    node: &Node,
    due: &DueLog,
    settings: &CleanerSettings,
    pace: impl Fn(u64, &CancelToken) -> ControlFlow<()>,
) -> Outcome {
    let hosted = &due.hosted;
    let limits = CleanerLimits {
        offset_map: OffsetMapSize {
            size_bytes: settings.dedupe_buffer_bytes,
            load_percent: settings.load_percent,
        },
        buffer_bytes: settings.buffer_bytes,
    };
    let mut cleaning = match ask(hosted, |reply| CleaningStep::Begin(limits, reply)) {
        Ok(Ok(Some(cleaning))) => cleaning,
        Ok(Err(fault)) => return Outcome::Failed(fault.into()),
        Ok(Ok(None)) | Err(_) => return Outcome::Nothing,
    };
    let (begun, wanted) = (node.clock.now(), cleaning.cancel_token().clone());
    let (mut told, mut moved_bytes) = (begun, 0);
    let worked = work(hosted, &mut cleaning, &mut |size_bytes| {
        node.metrics.cleaner.io.inc_by(size_bytes);
        moved_bytes += size_bytes;
        let now = node.clock.now();
        if TOLD_EVERY <= now.since(told) {
            told = now;
            info!(partition = %hosted.name, moved_bytes, dirty_bytes = due.dirt.dirty_bytes,
                clean_bytes = due.dirt.clean_bytes, "a log is being cleaned");
        }
        pace(size_bytes, &wanted)
    });
    match worked {
        Ok(cleaned) => {
            hosted
                .lane
                .send(Event::Clean(hosted.id, CleaningStep::End(wanted, cleaned)));
            let took = node.clock.now().since(begun);
            node.metrics.cleaner.cleaned(&cleaned, took);
            node.dirs.checkpoints_are_due();
            info!(partition = %hosted.name, upto = cleaned.end_offset.0, keys = cleaned.keys, before_bytes = cleaned.before_bytes,
                after_bytes = cleaned.after_bytes, written_bytes = cleaned.written_bytes, took_ms = took.as_millis(),
                "log cleaned");
            Outcome::Cleaned
        }
        Err(stop) if wanted.is_cancelled() || matches!(stop, CleaningError::Cancelled) => {
            info!(partition = %hosted.name, "the cleaning of a log is called off");
            Outcome::Nothing
        }
        Err(stop) => Outcome::Failed(stop),
    }
}

fn work(
    hosted: &Hosted,
    cleaning: &mut CleaningPass,
    pacer: partition_log::ThrottleFn<'_>,
) -> Result<CleanerStats, CleaningError> {
    std::thread::scope(|scope| {
        let mut removing = None;
        loop {
            let progress = cleaning.advance(pacer);
            // Before the next replacement, whose old files may get the same names.
            removing.take().map_or(Ok(()), joined)?;
            match progress? {
                CleaningProgress::Done(cleaned) => return Ok(cleaned),
                CleaningProgress::Replace(replacement) => {
                    let (old, replaced) = ask(hosted, |reply| CleaningStep::Replace(replacement, reply))?;
                    removing = Some(remove_meanwhile(scope, replaced?, old)?);
                }
            }
        }
    })
}

type Removing<'a> = ScopedJoinHandle<'a, Result<(), LogFault>>;

/// Giving back the room of large files takes about as long as sieving the next ones.
fn remove_meanwhile<'a>(
    scope: &'a Scope<'a, '_>,
    replaced: ReplacedFiles,
    old: SegmentReplacement,
) -> Result<Removing<'a>, CleaningError> {
    let thread = std::thread::Builder::new().name("cleaner-remove".to_owned());
    let removing = thread.spawn_scoped(scope, move || {
        drop(old);
        replaced.remove()
    });
    // What stays behind goes at the next start.
    removing.map_err(|_| CleaningError::Cancelled)
}

fn joined(removing: Removing<'_>) -> Result<(), LogFault> {
    removing
        .join()
        .unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

fn ask<T>(
    hosted: &Hosted,
    step: impl FnOnce(oneshot::Sender<T>) -> CleaningStep,
) -> Result<T, CleaningError> {
    let (reply, answer) = oneshot::channel();
    hosted.lane.send(Event::Clean(hosted.id, step(reply)));
    answer.blocking_recv().map_err(|_| CleaningError::Cancelled)
}
