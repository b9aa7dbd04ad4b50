//! What a stream of metadata brings, and what else happens to who follows it.

use ids::{ControllerId, MetadataOffset, Term};
use metadata::batch::MetadataBatch;
use metadata::record::Record;
use metadata::snapshot::SnapshotHeader;

/// Names one stream; later ones are higher, and what still comes from an earlier one is ignored.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct StreamId(pub u64);

/// Whether the server's history contains the position that was asked for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lineage {
    /// It does.
    Same,
    /// It does not: what this broker holds was never committed there. A whole snapshot follows.
    Differs,
}

/// A piece of a snapshot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SnapshotChunk {
    /// What the whole stands for.
    pub header: SnapshotHeader,
    /// Records in dump order.
    pub records: Vec<Record>,
    /// Whether more follow.
    pub position: ChunkPosition,
}

/// Where a piece stands in its snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ChunkPosition {
    /// More follow.
    Intermediate,
    /// It is the last.
    Last,
}

/// What happened.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// The first word of a stream.
    Hello {
        /// Which stream.
        stream: StreamId,
        /// The server's cluster.
        cluster_id: String,
        /// Whether it knows our position.
        lineage: Lineage,
    },
    /// A piece of a snapshot, which replaces everything.
    Snapshot {
        /// Which stream.
        stream: StreamId,
        /// The piece.
        chunk: SnapshotChunk,
    },
    /// A committed batch.
    Batch {
        /// Which stream.
        stream: StreamId,
        /// The batch.
        batch: MetadataBatch,
    },
    /// How far the server is.
    Progress {
        /// Which stream.
        stream: StreamId,
        /// Everything below is committed and was sent.
        committed_end: MetadataOffset,
        /// In which term.
        term: Term,
        /// Who is active, as far as the server knows.
        active: Option<ControllerId>,
    },
    /// The stream ended, or could not be opened.
    Closed {
        /// Which stream.
        stream: StreamId,
    },
    /// A lane has carried out everything that a published image asks of it.
    LaneApplied {
        /// Which lane.
        lane: usize,
        /// The image's next offset.
        next_offset: MetadataOffset,
    },
    /// Time has passed.
    Tick,
}
