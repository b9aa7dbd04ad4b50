//! The events of the metadata loader, including the messages of a metadata stream.

use ids::{ControllerId, MetadataOffset, Term};
use metadata::batch::MetadataBatch;
use metadata::record::Record;
use metadata::snapshot::SnapshotHeader;

/// The ID of a metadata stream. Later streams have higher IDs, and messages from earlier streams are ignored.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct StreamId(pub u64);

/// The result of looking for the broker's position in the controller's history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lineage {
    /// The history contains the position.
    Same,
    /// The broker's metadata was never committed on that controller. A full snapshot follows.
    Differs,
}

/// A chunk of a snapshot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SnapshotChunk {
    /// The header of the whole snapshot.
    pub header: SnapshotHeader,
    /// Records in snapshot order.
    pub records: Vec<Record>,
    pub position: ChunkPosition,
}

/// The position of a chunk in its snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ChunkPosition {
    Intermediate,
    Last,
}

/// An input to the metadata loader.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// The first message of a stream.
    Hello {
        stream: StreamId,
        cluster_id: String,
        lineage: Lineage,
    },
    /// A chunk of a snapshot, which replaces the whole image.
    Snapshot {
        stream: StreamId,
        chunk: SnapshotChunk,
    },
    /// A committed batch.
    Batch {
        stream: StreamId,
        batch: MetadataBatch,
    },
    /// The controller's progress.
    Progress {
        stream: StreamId,
        /// Everything below this offset is committed and has been sent.
        committed_end: MetadataOffset,
        term: Term,
        /// The active controller, as far as the stream's controller knows.
        active: Option<ControllerId>,
    },
    /// The stream ended, or could not be opened.
    Closed {
        stream: StreamId,
    },
    /// A lane has fully applied a published image.
    LaneApplied {
        lane: usize,
        /// The image's next offset.
        next_offset: MetadataOffset,
    },
    Tick,
}
