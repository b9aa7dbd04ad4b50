//! One file of the history: `MRHIST01`, then frames of `FollowEvent`. First come the pieces of an image, then batches, and
//! between them progress, which says that nothing but no-ops was committed up to an offset.

use std::io;
use std::path::Path;

use host::{Disk, OpenMode};
use ids::MetadataOffset;
use metadata::batch::MetadataBatch;
use metadata::image::Image;
use millrace_proto::Message;
use millrace_proto::v1::FollowEvent;
use millrace_proto::v1::follow_event::Event;

use crate::frames::{Reader, Writer};
use crate::pieces::pieces;

const MAGIC: &[u8] = b"MRHIST01";

/// The events of a file, as far as they are whole.
#[derive(Debug)]
pub struct Events(Reader);

impl Events {
    pub(super) fn of(disk: &dyn Disk, path: &Path) -> io::Result<Events> {
        Reader::open(disk.open(path, OpenMode::Read)?, MAGIC).map(Events)
    }
}

impl Iterator for Events {
    type Item = Event;

    fn next(&mut self) -> Option<Event> {
        FollowEvent::decode(self.0.frame().ok()?).ok()?.event
    }
}

/// The file that is written.
#[derive(Debug)]
pub(super) struct Segment {
    pub writer: Writer,
    /// Of its image.
    pub base_bytes: u64,
    /// It has every batch below.
    pub end: MetadataOffset,
}

impl Segment {
    /// A new one, which begins with an image.
    pub fn begin(disk: &dyn Disk, path: &Path, image: &Image) -> io::Result<Segment> {
        let writer = Writer::begin(disk.open(path, OpenMode::CreateOrWrite)?, MAGIC)?;
        let mut segment = Segment {
            writer,
            base_bytes: 0,
            end: image.next_offset,
        };
        pieces(image).try_for_each(|piece| segment.add(Event::Snapshot(piece)))?;
        segment.base_bytes = segment.writer.size_bytes();
        Ok(segment)
    }

    /// One that an earlier process wrote, without what is torn at its end; none where its image is not whole.
    pub fn resume(disk: &dyn Disk, path: &Path) -> Option<Segment> {
        let mut events = Events::of(disk, path).ok()?;
        let (mut base_bytes, mut whole_bytes, mut last) = (None, 0, None);
        while let Some(event) = events.next() {
            whole_bytes = events.0.position();
            if matches!(&event, Event::Snapshot(piece) if piece.last) {
                base_bytes = Some(whole_bytes);
            }
            last = Some(event);
        }
        let end = match last? {
            Event::Snapshot(piece) => MetadataOffset(piece.next_offset),
            Event::Batch(bytes) => MetadataBatch::decode(&bytes).ok()?.end_offset(),
            Event::Progress(progress) => MetadataOffset(progress.committed_end),
            Event::Hello(_) => return None,
        };
        let writer = Writer::resume(disk.open(path, OpenMode::Write).ok()?, whole_bytes).ok()?;
        Some(Segment {
            writer,
            base_bytes: base_bytes?,
            end,
        })
    }

    pub fn add(&mut self, event: Event) -> io::Result<()> {
        self.writer
            .put(&FollowEvent { event: Some(event) }.encode_to_vec())?;
        self.writer.flush()
    }
}
