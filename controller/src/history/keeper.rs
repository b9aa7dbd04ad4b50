//! Which files of the history there are: when the next one begins, and when the oldest goes.
//!
//! A file is named by the offset and the time at which it begins. It needs no other to be read.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use bytes::Bytes;
use host::{Clock, Disk};
use metadata::config::HistorySettings;
use metadata::dump::SnapshotHeader;
use metadata::image::Image;
use millrace_proto::v1::Progress;
use millrace_proto::v1::follow_event::Event;
use tokio::sync::watch;

use super::segment::{Events, Segment};
use crate::space::{SCARCE_BYTES, Space};

/// What may be kept is kept in about so many files, so that one can go.
const FILES: u64 = 4;
/// After trouble with the disk nothing is tried for so long.
const REST_MS: i64 = 60_000;

struct Kept {
    path: PathBuf,
    begun_ms: i64,
    size_bytes: u64,
}

pub(super) struct Keeper {
    disk: Arc<dyn Disk>,
    clock: Arc<dyn Clock>,
    dir: PathBuf,
    limits: HistorySettings,
    space: watch::Receiver<Space>,
    /// With when it began.
    open: Option<(Segment, i64)>,
    /// Where the controller stands. After a restart that is behind the end of the file for a moment.
    at: SnapshotHeader,
    rests_until_ms: Option<i64>,
}

impl Keeper {
    pub fn open(
        disk: Arc<dyn Disk>,
        clock: Arc<dyn Clock>,
        dir: PathBuf,
        limits: HistorySettings,
        space: watch::Receiver<Space>,
    ) -> Keeper {
        let at = Image::default().snapshot_header();
        let mut keeper = Keeper {
            disk,
            clock,
            dir,
            limits,
            space,
            open: None,
            at,
            rests_until_ms: None,
        };
        let newest = keeper.kept().unwrap_or_default().pop();
        keeper.open =
            newest.and_then(|it| Some((Segment::resume(keeper.disk.as_ref(), &it.path)?, it.begun_ms)));
        keeper
    }

    pub fn applied(&mut self, before: &Image, batch: Option<Bytes>, after: SnapshotHeader) {
        self.at = after;
        self.attempt(|keeper| {
            let is_due = batch.is_some() && keeper.is_full();
            let segment = keeper.reaching(before, is_due)?;
            if segment.end < after.next_offset {
                batch.map_or(Ok(()), |bytes| segment.add(Event::Batch(bytes)))?;
                segment.end = after.next_offset;
            }
            Ok(())
        });
    }

    pub fn stands_at(&mut self, image: &Image) {
        self.at = image.snapshot_header();
        self.attempt(|keeper| {
            let segment = keeper.reaching(image, false)?;
            let committed_end = segment.end.0;
            segment.add(Event::Progress(Progress {
                committed_end,
                ..Progress::default()
            }))?;
            segment.writer.sync()?;
            keeper.prune()
        });
    }

    pub fn read(&self) -> Option<(Vec<Events>, SnapshotHeader)> {
        self.open.as_ref()?;
        let kept = self.kept().ok()?;
        let readable = kept
            .iter()
            .filter_map(|it| Events::of(self.disk.as_ref(), &it.path).ok());
        Some((readable.collect(), self.at))
    }

    fn attempt(&mut self, work: impl FnOnce(&mut Keeper) -> io::Result<()>) {
        let now_ms = self.clock.wall().0;
        if self.rests_until_ms.is_some_and(|until| now_ms < until) {
            return;
        }
        let is_off = self.limits.bytes_max == Some(0);
        let done = match is_off || *self.space.borrow() != Space::Enough {
            true => self
                .disk
                .remove_dir_all(&self.dir)
                .and(Err(io::ErrorKind::StorageFull.into())),
            false => work(self),
        };
        if let Err(fault) = &done {
            self.open = None;
            if self.rests_until_ms.is_none() && !is_off {
                tracing::warn!(%fault, dir = %self.dir.display(), "no history of the metadata is kept until that is over");
            }
        }
        self.rests_until_ms = done.err().map(|_| now_ms + REST_MS);
    }

    /// The file, with everything up to this image in it: a new one where something is missing, or one is due.
    fn reaching(&mut self, image: &Image, is_due: bool) -> io::Result<&mut Segment> {
        let goes_on = |(open, _): &(Segment, i64)| {
            image.next_offset < open.end || (image.next_offset == open.end && !is_due)
        };
        let open = match self.open.take() {
            Some(open) if goes_on(&open) => open,
            _ => self.begin(image)?,
        };
        Ok(&mut self.open.insert(open).0)
    }

    fn begin(&self, image: &Image) -> io::Result<(Segment, i64)> {
        self.disk.create_dir_all(&self.dir)?;
        // It must not be what makes room scarce.
        if self.disk.free_bytes(&self.dir)? < 2 * SCARCE_BYTES {
            return Err(io::ErrorKind::StorageFull.into());
        }
        let now_ms = self.clock.wall().0;
        let path = self
            .dir
            .join(format!("{:020}-{now_ms:015}.history", image.next_offset.0));
        let segment = Segment::begin(self.disk.as_ref(), &path, image)?;
        self.prune()?;
        Ok((segment, now_ms))
    }

    /// Not before its batches are as large as its image: else a large cluster would write little but images.
    fn is_full(&self) -> bool {
        self.open.as_ref().is_some_and(|(segment, begun_ms)| {
            let batches_bytes = segment.writer.size_bytes() - segment.base_bytes;
            let is_large = |max: u64| (max / FILES).max(segment.base_bytes) <= batches_bytes;
            self.limits.bytes_max.is_some_and(is_large)
                || self.is_older(*begun_ms, self.limits.age_max_ms.map(|max| max / FILES))
        })
    }

    fn is_older(&self, time_ms: i64, age_ms: Option<u64>) -> bool {
        let is = u64::try_from(self.clock.wall().0 - time_ms).unwrap_or(0);
        age_ms.is_some_and(|age| age < is)
    }

    /// The newest file always stays.
    fn prune(&self) -> io::Result<()> {
        let kept = self.kept()?;
        let mut size_bytes: u64 = kept.iter().map(|it| it.size_bytes).sum();
        for (oldest, next) in kept.iter().zip(kept.iter().skip(1)) {
            if self.limits.bytes_max.is_none_or(|max| size_bytes <= max)
                && !self.is_older(next.begun_ms, self.limits.age_max_ms)
            {
                break;
            }
            self.disk.remove_file(&oldest.path)?;
            size_bytes -= oldest.size_bytes;
        }
        Ok(())
    }

    /// Oldest first.
    fn kept(&self) -> io::Result<Vec<Kept>> {
        let files = self.disk.list(&self.dir)?.into_iter().filter_map(|entry| {
            let (_, begun_ms) = entry.name.strip_suffix(".history")?.split_once('-')?;
            Some(Kept {
                begun_ms: begun_ms.parse().ok()?,
                path: self.dir.join(&entry.name),
                size_bytes: entry.size_bytes,
            })
        });
        Ok(files.collect())
    }
}
