//! One history file: `MRHIST01`, then frames of `FollowEvent`. The chunks of an image come first, then batches.
//! Progress events between them mean that only no-ops were committed up to an offset.

use std::io;
use std::path::Path;

use grpc::Message;
use grpc::v1::FollowEvent;
use grpc::v1::follow_event::Event;
use host::{Disk, OpenMode};
use ids::MetadataOffset;
use metadata::batch::MetadataBatch;
use metadata::image::Image;

use crate::frames::{FrameReader, FrameWriter};
use crate::snapshot_chunks::snapshot_chunks;

const MAGIC: &[u8] = b"MRHIST01";

/// Iterates over the intact events of a file.
#[derive(Debug)]
pub struct SegmentReader(FrameReader);

impl SegmentReader {
    pub(super) fn open(disk: &dyn Disk, path: &Path) -> io::Result<SegmentReader> {
        FrameReader::open(disk.open(path, OpenMode::Read)?, MAGIC).map(SegmentReader)
    }
}

impl Iterator for SegmentReader {
    type Item = Event;

    fn next(&mut self) -> Option<Event> {
        FollowEvent::decode(self.0.read_frame().ok()?).ok()?.event
    }
}

/// The history file that is being written.
#[derive(Debug)]
pub(super) struct HistorySegment {
    pub writer: FrameWriter,
    /// The size of the initial image.
    pub base_bytes: u64,
    /// The file has every batch below this offset.
    pub end: MetadataOffset,
}

impl HistorySegment {
    /// Creates a file that starts with an image.
    pub fn create(disk: &dyn Disk, path: &Path, image: &Image) -> io::Result<HistorySegment> {
        let writer = FrameWriter::create(disk.open(path, OpenMode::CreateOrWrite)?, MAGIC)?;
        let mut segment = HistorySegment {
            writer,
            base_bytes: 0,
            end: image.next_offset,
        };
        snapshot_chunks(image).try_for_each(|chunk| segment.append(Event::Snapshot(chunk)))?;
        segment.base_bytes = segment.writer.size_bytes();
        Ok(segment)
    }

    /// Reopens a file of an earlier process and truncates a torn tail. Returns `None` if its image is incomplete.
    pub fn resume(disk: &dyn Disk, path: &Path) -> Option<HistorySegment> {
        let mut events = SegmentReader::open(disk, path).ok()?;
        let mut base_bytes = None;
        let mut valid_bytes = 0;
        let mut last = None;
        while let Some(event) = events.next() {
            valid_bytes = events.0.position();
            if matches!(&event, Event::Snapshot(chunk) if chunk.last) {
                base_bytes = Some(valid_bytes);
            }
            last = Some(event);
        }
        let end = match last? {
            Event::Snapshot(chunk) => MetadataOffset(chunk.next_offset),
            Event::Batch(bytes) => MetadataBatch::decode(&bytes).ok()?.end_offset(),
            Event::Progress(progress) => MetadataOffset(progress.committed_end),
            Event::Hello(_) => return None,
        };
        let writer = FrameWriter::resume(disk.open(path, OpenMode::Write).ok()?, valid_bytes).ok()?;
        Some(HistorySegment {
            writer,
            base_bytes: base_bytes?,
            end,
        })
    }

    /// Appends an event and flushes it.
    pub fn append(&mut self, event: Event) -> io::Result<()> {
        self.writer
            .write_frame(&FollowEvent { event: Some(event) }.encode_to_vec())?;
        self.writer.flush()
    }
}
