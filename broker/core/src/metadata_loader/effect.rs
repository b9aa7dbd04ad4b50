//! The effects of the metadata loader.

use std::sync::Arc;

use ids::{ControllerId, MetadataOffset, Term};
use metadata::image::Image;
use metadata::replay::ReplayError;
use metadata::snapshot::SnapshotHeader;

use super::event::StreamId;

/// An action for the shell to execute.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Open a stream to the next controller in the list.
    Open {
        stream: StreamId,
        /// The first offset to fetch.
        next_offset: MetadataOffset,
        /// The term of the last replayed batch.
        last_term: Term,
    },
    Close {
        stream: StreamId,
    },
    /// The first message of the first stream supplied the cluster ID.
    ClusterIdLearned(String),
    /// Apply a newer image.
    Publish {
        /// The previously published image; empty at first.
        before: Arc<Image>,
        after: Arc<Image>,
    },
    /// Every lane has applied everything below this offset, so heartbeats may report it (R1.11).
    Applied(MetadataOffset),
    /// The stream's controller reports a different active controller.
    ActiveController(ControllerId),
    /// The active controller replaced a known one, to which the session may still be connected.
    ActiveControllerChanged(ControllerId),
    /// The metadata that this broker applied is not part of the cluster's history. An operator must investigate.
    LineageDiffers {
        /// The position of the broker's image.
        current: SnapshotHeader,
    },
    /// Stop the broker.
    Stop(LoaderFault),
}

/// A fatal error of the metadata loader.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LoaderFault {
    /// The controller belongs to another cluster.
    #[error("the controller belongs to cluster {given}, but this broker belongs to cluster {expected}")]
    ClusterIdMismatch { expected: String, given: String },
    /// A committed record cannot be replayed: it comes from another release, or the log is damaged.
    #[error(transparent)]
    Replay(#[from] ReplayError),
}
