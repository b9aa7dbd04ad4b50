//! Rolls and prunes history files.
//!
//! A file is named after its starting offset and time, and can be read without any other file.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use bytes::Bytes;
use config::HistorySettings;
use grpc::v1::Progress;
use grpc::v1::follow_event::Event;
use host::{Clock, Disk};
use metadata::image::Image;
use metadata::snapshot::SnapshotHeader;
use tokio::sync::watch;

use super::segment::{HistorySegment, SegmentReader};
use crate::disk_space::{DiskSpace, LOW_SPACE_BYTES};

/// The retained history is split into about this many files, so that the oldest can be deleted.
const TARGET_FILE_COUNT: u64 = 4;
/// The pause after a disk error.
const RETRY_BACKOFF_MS: i64 = 60_000;

struct HistoryFile {
    path: PathBuf,
    start_ms: i64,
    size_bytes: u64,
}

pub(super) struct HistoryWriter {
    disk: Arc<dyn Disk>,
    clock: Arc<dyn Clock>,
    dir: PathBuf,
    limits: HistorySettings,
    space: watch::Receiver<DiskSpace>,
    /// The open segment and its start time.
    open: Option<(HistorySegment, i64)>,
    /// The controller's position. After a restart it is briefly behind the end of the file.
    position: SnapshotHeader,
    retry_at_ms: Option<i64>,
}

impl HistoryWriter {
    /// Creates a writer, and resumes the newest file in `dir` if there is one.
    pub fn open(
        disk: Arc<dyn Disk>,
        clock: Arc<dyn Clock>,
        dir: PathBuf,
        limits: HistorySettings,
        space: watch::Receiver<DiskSpace>,
    ) -> HistoryWriter {
        let at = Image::default().snapshot_header();
        let mut writer = HistoryWriter {
            disk,
            clock,
            dir,
            limits,
            space,
            open: None,
            position: at,
            retry_at_ms: None,
        };
        let newest = writer.list_files().unwrap_or_default().pop();
        writer.open = newest.and_then(|file| {
            Some((
                HistorySegment::resume(writer.disk.as_ref(), &file.path)?,
                file.start_ms,
            ))
        });
        writer
    }

    /// Appends a batch that was applied to `before`, rolling the file if needed.
    pub fn append(&mut self, before: &Image, batch: Option<Bytes>, after: SnapshotHeader) {
        self.position = after;
        self.try_write(|writer| {
            let is_due = batch.is_some() && writer.is_full();
            let segment = writer.segment_for(before, is_due)?;
            if segment.end < after.next_offset {
                batch.map_or(Ok(()), |bytes| segment.append(Event::Batch(bytes)))?;
                segment.end = after.next_offset;
            }
            Ok(())
        });
    }

    /// Records progress up to `image`, fsyncs the file, and prunes old files.
    pub fn checkpoint(&mut self, image: &Image) {
        self.position = image.snapshot_header();
        self.try_write(|writer| {
            let segment = writer.segment_for(image, false)?;
            let committed_end = segment.end.0;
            segment.append(Event::Progress(Progress {
                committed_end,
                ..Progress::default()
            }))?;
            segment.writer.sync()?;
            writer.prune()
        });
    }

    /// Returns readers for all files, oldest first, and the current position.
    pub fn read(&self) -> Option<(Vec<SegmentReader>, SnapshotHeader)> {
        self.open.as_ref()?;
        let files = self.list_files().ok()?;
        let readable = files
            .iter()
            .filter_map(|file| SegmentReader::open(self.disk.as_ref(), &file.path).ok());
        Some((readable.collect(), self.position))
    }

    fn try_write(&mut self, work: impl FnOnce(&mut HistoryWriter) -> io::Result<()>) {
        let now_ms = self.clock.wall().0;
        if self.retry_at_ms.is_some_and(|until| now_ms < until) {
            return;
        }
        let is_off = self.limits.bytes_max == Some(0);
        let done = if is_off || *self.space.borrow() != DiskSpace::Enough {
            self.disk
                .remove_dir_all(&self.dir)
                .and(Err(io::ErrorKind::StorageFull.into()))
        } else {
            work(self)
        };
        if let Err(fault) = &done {
            self.open = None;
            if self.retry_at_ms.is_none() && !is_off {
                tracing::warn!(%fault, dir = %self.dir.display(), "cannot write the metadata history; it is not recorded until the error clears");
            }
        }
        self.retry_at_ms = done.err().map(|_| now_ms + RETRY_BACKOFF_MS);
    }

    /// Returns a segment that has everything up to this image. Starts a new one if there is a gap or a roll is due.
    fn segment_for(&mut self, image: &Image, is_due: bool) -> io::Result<&mut HistorySegment> {
        let is_contiguous = |(open, _): &(HistorySegment, i64)| {
            image.next_offset < open.end || (image.next_offset == open.end && !is_due)
        };
        let open = match self.open.take() {
            Some(open) if is_contiguous(&open) => open,
            _ => self.roll(image)?,
        };
        Ok(&mut self.open.insert(open).0)
    }

    fn roll(&self, image: &Image) -> io::Result<(HistorySegment, i64)> {
        self.disk.create_dir_all(&self.dir)?;
        // The history must not cause low disk space.
        if self.disk.free_bytes(&self.dir)? < 2 * LOW_SPACE_BYTES {
            return Err(io::ErrorKind::StorageFull.into());
        }
        let now_ms = self.clock.wall().0;
        let path = self
            .dir
            .join(format!("{:020}-{now_ms:015}.history", image.next_offset.0));
        let segment = HistorySegment::create(self.disk.as_ref(), &path, image)?;
        self.prune()?;
        Ok((segment, now_ms))
    }

    /// Returns true if the segment should roll. It rolls by size only once its batches are as large as its image, or a
    /// large cluster would write mostly images.
    fn is_full(&self) -> bool {
        self.open.as_ref().is_some_and(|(segment, start_ms)| {
            let batches_bytes = segment.writer.size_bytes() - segment.base_bytes;
            let is_large = |max: u64| (max / TARGET_FILE_COUNT).max(segment.base_bytes) <= batches_bytes;
            self.limits.bytes_max.is_some_and(is_large)
                || self.is_older(
                    *start_ms,
                    self.limits.age_max_ms.map(|max| max / TARGET_FILE_COUNT),
                )
        })
    }

    fn is_older(&self, time_ms: i64, age_ms: Option<u64>) -> bool {
        let is = u64::try_from(self.clock.wall().0 - time_ms).unwrap_or(0);
        age_ms.is_some_and(|age| age < is)
    }

    /// Deletes files beyond the size or age limit. The newest file is always kept.
    fn prune(&self) -> io::Result<()> {
        let files = self.list_files()?;
        let mut size_bytes: u64 = files.iter().map(|file| file.size_bytes).sum();
        for (oldest, next) in files.iter().zip(files.iter().skip(1)) {
            if self.limits.bytes_max.is_none_or(|max| size_bytes <= max)
                && !self.is_older(next.start_ms, self.limits.age_max_ms)
            {
                break;
            }
            self.disk.remove_file(&oldest.path)?;
            size_bytes -= oldest.size_bytes;
        }
        Ok(())
    }

    /// Returns the files, oldest first.
    fn list_files(&self) -> io::Result<Vec<HistoryFile>> {
        let files = self.disk.list(&self.dir)?.into_iter().filter_map(|entry| {
            let (_, start_ms) = entry.name.strip_suffix(".history")?.split_once('-')?;
            Some(HistoryFile {
                start_ms: start_ms.parse().ok()?,
                path: self.dir.join(&entry.name),
                size_bytes: entry.size_bytes,
            })
        });
        Ok(files.collect())
    }
}
