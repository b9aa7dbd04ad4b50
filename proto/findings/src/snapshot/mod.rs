//! Everything that findings are computed from. The types are also the released JSON of `millrace status`.
//!
//! A snapshot may lack any part. A rule must not take what is absent for a problem, unless [`Reports::unknown`] says so.

mod balancer;
mod broker;
mod certificates;
mod node;
mod partitions;
mod quorum;
mod reports;

use metadata::image::Image;
use metadata_history::events::EventIndex;

pub use self::balancer::{BalancerView, MoveView, UnmetGoalView};
pub use self::broker::{
    BrokerView, ClientFailureView, CoordinatorProblem, LogDirView, LossView, MirrorProblem, OfflineLogs,
    OutageView, SlowProducer, StallView, TieringProblem, UncleanableLog,
};
pub use self::certificates::CertificateInventory;
pub use self::node::{
    CertificateView, NodeCertificate, NodeLogDir, NodeView, ReportingNode, Role, SecuritySettings,
};
pub use self::partitions::{
    HangingTransaction, OpenTransaction, PartitionsView, PausedRetention, ReassignmentView, Replication,
    UnhealthyPartition,
};
pub use self::quorum::{
    ControllerView, ForeignController, LEADER, MetadataSummary, QuorumView, RejectedBroker, RestartView,
    unresponsive_state,
};
pub use self::reports::Reports;

/// The state of a cluster at one time.
#[derive(Debug, Clone, Copy)]
pub struct Snapshot<'a> {
    pub reports: &'a Reports,
    /// `None` if no controller serves it to this caller. Findings then have fewer causes and steps.
    pub metadata: Option<Metadata<'a>>,
    /// In milliseconds since 1970.
    pub now_ms: i64,
}

/// The committed metadata, and as much of its history as is known.
#[derive(Debug, Clone, Copy)]
pub struct Metadata<'a> {
    pub image: &'a Image,
    pub events: &'a EventIndex,
}

impl<'a> Snapshot<'a> {
    pub(crate) fn image(&self) -> Option<&'a Image> {
        self.metadata.map(|metadata| metadata.image)
    }

    /// Returns the start of something that has lasted this long, in milliseconds since 1970.
    pub(crate) fn start_of(&self, duration_ms: u64) -> i64 {
        self.now_ms.saturating_sub_unsigned(duration_ms)
    }
}
