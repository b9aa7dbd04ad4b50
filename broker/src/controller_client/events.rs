//! What the parts of a node tell its session with the controller.

use std::collections::BTreeSet;

use ids::{ControllerId, DirectoryId, MetadataOffset};
use metadata::witness_report::WitnessReport;

/// What the node tells its session.
#[derive(Clone, Debug)]
pub enum LifecycleInput {
    /// Every lane has applied the metadata below this.
    Applied(MetadataOffset),
    /// A log directory failed.
    DirectoryFailed(DirectoryId),
    /// These log directories, and no others, have no room.
    DirectoriesFull(BTreeSet<DirectoryId>),
    /// Every log directory failed.
    AllDirectoriesFailed,
    /// Another controller is active now.
    ActiveChanged(ControllerId),
    /// What heartbeats are to say of other brokers.
    WitnessReports {
        /// All of it.
        witness_reports: Vec<WitnessReport>,
        /// The next one is to go at once.
        is_urgent: bool,
    },
    /// The process is asked to stop.
    ShutdownRequested,
}
