//! The metadata of mirrors, which copy topics from another cluster at the same offsets.
//!
//! This module must not hold the progress of a mirror. The log end offset of each partition is its progress.

mod command;
mod settings;
mod state;

pub use command::{
    MirrorAction, MirrorCommand, Promotion, RECOPY_PARTITIONS_MAX, SourceChanges, SourceTopic,
};
pub use settings::{MirrorSettings, Selection};
pub use state::{
    Mirror, MirrorChange, MirrorImage, MirrorState, MirrorTopic, Recopy, RecordedPromotion, StopCause,
};
