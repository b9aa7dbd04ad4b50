//! Events that other parts of the broker send to the lifecycle manager.

use std::collections::BTreeSet;

use ids::{ControllerId, DirectoryId, MetadataOffset};
use metadata::witness_report::WitnessReport;

/// An input for the lifecycle manager.
#[derive(Clone, Debug)]
pub enum LifecycleInput {
    /// The lanes are about to receive the first metadata image.
    MetadataPublished,
    /// Every lane has applied the metadata below this offset.
    Applied(MetadataOffset),
    /// A log directory failed.
    DirectoryFailed(DirectoryId),
    /// The complete set of log directories whose disk is full.
    DirectoriesFull(BTreeSet<DirectoryId>),
    /// Every log directory failed.
    AllDirectoriesFailed,
    /// A replica has a new report for the controller.
    ReplicaReported,
    /// The active controller changed.
    ActiveChanged(ControllerId),
    /// Witness reports about other brokers, to include in heartbeats.
    WitnessReports {
        /// The complete current set.
        witness_reports: Vec<WitnessReport>,
        /// True if the next heartbeat must be sent immediately.
        is_urgent: bool,
    },
    /// The process received a shutdown request.
    ShutdownRequested,
}
