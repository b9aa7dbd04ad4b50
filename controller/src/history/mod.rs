//! The past of the metadata, for people: every batch that says something, far longer than the log keeps it.
//!
//! Must not: hold up the driver, or matter to anything else. It is written on a thread of its own and hardly synced; what is lost
//! of it shows as a gap, and on a disk that fills it is the first thing to go.

mod segment;
#[cfg(test)]
mod tests;
mod writer;

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::mpsc::{SyncSender, sync_channel};

use bytes::Bytes;
use host::{Clock, Disk};
use metadata::config::HistorySettings;
use metadata::image::Image;
use metadata::snapshot::SnapshotHeader;
use tokio::sync::{oneshot, watch};

use crate::disk_space::DiskSpace;
pub use segment::SegmentReader;
use writer::HistoryWriter;

/// What may wait for the disk; more is dropped.
const QUEUE_CAPACITY: usize = 4_096;

type Job = Box<dyn FnOnce(&mut HistoryWriter) + Send>;

/// The way to the thread that keeps it; by default there is none.
#[derive(Clone, Debug, Default)]
pub struct History(Option<SyncSender<Job>>);

impl History {
    /// Keeps one in `dir`, for a controller that begins with `image`, until the last clone is dropped.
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
        let spawned = std::thread::Builder::new().name("history".to_owned()).spawn(run);
        History(
            spawned
                .inspect_err(|fault| tracing::warn!(%fault, "cannot start the history writer; metadata history is not recorded"))
                .ok()
                .map(|_| jobs),
        )
    }

    /// A batch was applied; `None` is one that says nothing.
    pub fn append(&self, before: Arc<Image>, batch: Option<Bytes>, after: SnapshotHeader) {
        self.submit(move |writer| writer.append(&before, batch, after));
    }

    /// A snapshot of this image is written, or has come: a restart replays nothing before it.
    pub fn checkpoint(&self, image: Arc<Image>) {
        self.submit(move |writer| writer.checkpoint(&image));
    }

    /// All that is kept, oldest first, and from where on the feed has the rest.
    pub async fn read(&self) -> Option<(Vec<SegmentReader>, SnapshotHeader)> {
        let (reply_tx, reply_rx) = oneshot::channel();
        self.submit(move |writer| drop(reply_tx.send(writer.read())));
        reply_rx.await.ok()?
    }

    fn submit(&self, job: impl FnOnce(&mut HistoryWriter) + Send + 'static) {
        if let Some(jobs) = &self.0 {
            // The keeper sees by the offsets that something is missing.
            let _ = jobs.try_send(Box::new(job));
        }
    }
}
