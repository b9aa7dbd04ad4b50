//! The timeline of a run, and what the world remembers only to write it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ids::{BrokerId, Offset, PartitionId};
use local_log::LogBounds;
use metadata::image::Image;
use metadata::remote_log::ObjectId;

use crate::observation::Incarnation;
use crate::timeline::TimelineEntry;

#[derive(Default)]
pub(super) struct TimelineState {
    pub is_recording: bool,
    pub entries: Vec<TimelineEntry>,
    /// The offsets of each replica at its last event.
    pub bounds: BTreeMap<(PartitionId, BrokerId), LogBounds>,
    /// The last image of each broker process.
    pub published: BTreeMap<Incarnation, Arc<Image>>,
    pub brokers_without_inodes: BTreeSet<i32>,
    /// Includes those of lost histories.
    pub committed_manifests: BTreeSet<ObjectId>,
    /// The last offset of a batch that was damaged before its commit.
    pub damaged_batches: BTreeMap<PartitionId, Offset>,
}
