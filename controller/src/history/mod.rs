//! The metadata history for operators: every batch with changes, retained far longer than the log keeps it.
//!
//! This module must not block the driver, or affect anything else. The history is written on its own thread and rarely
//! synced. Lost parts show as gaps, and it is the first thing deleted when the disk fills.

mod segment;
#[cfg(test)]
mod tests;
mod writer;

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::mpsc::{SyncSender, sync_channel};

use bytes::Bytes;
use config::HistorySettings;
use host::{Clock, Disk};
use metadata::image::Image;
use metadata::snapshot::SnapshotHeader;
pub use segment::SegmentReader;
use tokio::sync::{oneshot, watch};
use writer::HistoryWriter;

use crate::disk_space::DiskSpace;

/// The maximum number of queued jobs. Further jobs are dropped.
const QUEUE_CAPACITY: usize = 4_096;

type Job = Box<dyn FnOnce(&mut HistoryWriter) + Send>;

/// A handle to the history writer thread. The default handle has no writer.
#[derive(Clone, Debug, Default)]
pub struct History(Option<SyncSender<Job>>);

impl History {
    /// Starts recording history in `dir`, from `image`. The writer runs until the last clone is dropped.
    #[must_use]
    pub fn start(
        disk: Arc<dyn Disk>,
        clock: Arc<dyn Clock>,
        dir: PathBuf,
        limits: HistorySettings,
        space: watch::Receiver<DiskSpace>,
        image: Arc<Image>,
    ) -> History {
        let (jobs, receiver) = sync_channel::<Job>(QUEUE_CAPACITY);
        let run = move || {
            let mut writer = HistoryWriter::open(disk, clock, dir, limits, space);
            writer.checkpoint(&image);
            drop(image);
            receiver.into_iter().for_each(|job| job(&mut writer));
        };
        let spawned = task::spawn_thread("history", run);
        History(
            spawned
                .inspect_err(|fault| tracing::warn!(%fault, "cannot start the history writer; metadata history is not recorded"))
                .ok()
                .map(|_| jobs),
        )
    }

    /// Records an applied batch. `batch` is `None` if it has only no-ops.
    pub fn append(&self, before: Arc<Image>, batch: Option<Bytes>, after: SnapshotHeader) {
        self.submit(move |writer| writer.append(&before, batch, after));
    }

    /// Checkpoints the history when a snapshot of `image` is written or installed, because a restart replays nothing
    /// before it.
    pub fn checkpoint(&self, image: Arc<Image>) {
        self.submit(move |writer| writer.checkpoint(&image));
    }

    /// Returns all retained segments, oldest first, and the position from which the feed has the rest.
    pub async fn read(&self) -> Option<(Vec<SegmentReader>, SnapshotHeader)> {
        let (reply_tx, reply_rx) = oneshot::channel();
        self.submit(move |writer| drop(reply_tx.send(writer.read())));
        reply_rx.await.ok()?
    }

    fn submit(&self, job: impl FnOnce(&mut HistoryWriter) + Send + 'static) {
        if let Some(jobs) = &self.0 {
            // The writer detects dropped jobs from the offsets.
            let _ = jobs.try_send(Box::new(job));
        }
    }
}
