//! The past of the metadata, for people: every batch that says something, far longer than the log keeps it.
//!
//! Must not: hold up the driver, or matter to anything else. It is written on a thread of its own and hardly synced; what is lost
//! of it shows as a gap, and on a disk that fills it is the first thing to go.

mod keeper;
mod segment;
#[cfg(test)]
mod tests;

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::mpsc::{SyncSender, sync_channel};

use bytes::Bytes;
use host::{Clock, Disk};
use metadata::config::HistorySettings;
use metadata::dump::SnapshotHeader;
use metadata::image::Image;
use tokio::sync::{oneshot, watch};

use crate::space::Space;
use keeper::Keeper;
pub use segment::Events;

/// What may wait for the disk; more is dropped.
const WAITING_MAX: usize = 4_096;

type Job = Box<dyn FnOnce(&mut Keeper) + Send>;

/// The way to the thread that keeps it; by default there is none.
#[derive(Clone, Debug, Default)]
pub struct History(Option<SyncSender<Job>>);

impl History {
    /// Keeps one in `dir`, for a controller that begins with `image`, until the last clone is dropped.
    #[must_use]
    pub fn keep(
        disk: Arc<dyn Disk>,
        clock: Arc<dyn Clock>,
        dir: PathBuf,
        limits: HistorySettings,
        space: watch::Receiver<Space>,
        image: Arc<Image>,
    ) -> History {
        let (jobs, waiting) = sync_channel::<Job>(WAITING_MAX);
        let keeping = move || {
            let mut keeper = Keeper::open(disk, clock, dir, limits, space);
            keeper.stands_at(&image);
            drop(image);
            waiting.into_iter().for_each(|job| job(&mut keeper));
        };
        let spawned = std::thread::Builder::new()
            .name("history".to_owned())
            .spawn(keeping);
        History(
            spawned
                .inspect_err(|fault| tracing::warn!(%fault, "no history of the metadata is kept"))
                .ok()
                .map(|_| jobs),
        )
    }

    /// A batch was applied; `None` is one that says nothing.
    pub fn applied(&self, before: Arc<Image>, batch: Option<Bytes>, after: SnapshotHeader) {
        self.hand_in(move |keeper| keeper.applied(&before, batch, after));
    }

    /// A snapshot of this image is written, or has come: a restart replays nothing before it.
    pub fn stands_at(&self, image: Arc<Image>) {
        self.hand_in(move |keeper| keeper.stands_at(&image));
    }

    /// All that is kept, oldest first, and from where on the feed has the rest.
    pub async fn read(&self) -> Option<(Vec<Events>, SnapshotHeader)> {
        let (answer, answered) = oneshot::channel();
        self.hand_in(move |keeper| drop(answer.send(keeper.read())));
        answered.await.ok()?
    }

    fn hand_in(&self, job: impl FnOnce(&mut Keeper) + Send + 'static) {
        if let Some(jobs) = &self.0 {
            // The keeper sees by the offsets that something is missing.
            let _ = jobs.try_send(Box::new(job));
        }
    }
}
