//! What following the metadata asks to have done.

use std::sync::Arc;

use ids::{ControllerId, MetadataOffset, Term};
use metadata::image::Image;
use metadata::replay::ReplayError;
use metadata::snapshot::SnapshotHeader;

use super::event::StreamId;

/// What must be done.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Open a stream, at the controller after the one asked last.
    Open {
        /// The name of the new stream.
        stream: StreamId,
        /// The offset wanted next.
        next_offset: MetadataOffset,
        /// Term of the last batch held.
        last_term: Term,
    },
    /// Drop this stream.
    Close { stream: StreamId },
    /// The cluster's id is known now; the first word of the first stream.
    ClusterIdLearned(String),
    /// Act on a newer image.
    Publish {
        /// The one published before; empty at first.
        before: Arc<Image>,
        /// The one to act on from now on.
        after: Arc<Image>,
    },
    /// Every lane has applied everything below: heartbeats may say so (R1.11).
    Applied(MetadataOffset),
    /// The active controller, as the followed one knows it, is another.
    ActiveController(ControllerId),
    /// It has taken over from one that was known: the session may still be with that one.
    ActiveControllerChanged(ControllerId),
    /// The history that this broker acted on is not the cluster's: a human must look.
    LineageDiffers {
        /// What was held.
        current: SnapshotHeader,
    },
    /// This broker cannot go on.
    Stop(LoaderFault),
}

/// Why following cannot go on.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LoaderFault {
    /// A controller of another cluster answered.
    #[error("the controller belongs to cluster {given}, but this broker belongs to cluster {expected}")]
    ClusterIdMismatch {
        /// Ours.
        expected: String,
        /// Theirs.
        given: String,
    },
    /// A committed record makes no sense here: another release, or a damaged log.
    #[error(transparent)]
    Replay(#[from] ReplayError),
}
