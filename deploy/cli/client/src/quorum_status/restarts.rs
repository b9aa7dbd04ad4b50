//! The nodes that hold a restart lease or wait for one.

use grpc::v1::RestartingNode;
use metadata::restart::ClusterNode;
use serde::Serialize;

/// A node that holds a restart lease or waits for one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct RestartView {
    pub role: &'static str,
    pub id: i32,
    pub waiting: bool,
    /// The purpose of the lease, or the reason for the wait.
    pub reason: String,
}

impl RestartView {
    /// Converts a controller's report.
    pub fn new(reported: &RestartingNode) -> Self {
        let (role, id) = ClusterNode::from(reported.node.unwrap_or_default()).role_and_id();
        Self {
            role,
            id,
            waiting: reported.is_waiting,
            reason: reported.reason.clone(),
        }
    }

    /// Returns a sentence for `status` and `explain`.
    pub fn describe(&self) -> String {
        let Self { role, id, reason, .. } = self;
        if self.waiting {
            format!("{role} {id} waits for a restart lease: {reason}")
        } else {
            format!("{role} {id} is restarting, with a lease for {reason}")
        }
    }
}
