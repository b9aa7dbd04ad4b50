//! The feature levels that the controllers support. Each includes them in its probes and replies, and probes all others
//! at startup.

use std::collections::BTreeSet;

use futures::StreamExt;
use ids::ControllerId;
use metadata::feature::SupportedFeatures;
use metadata::feature_update::ControllerFeatures;

use crate::quorum::raft_node::RaftNode;
use crate::quorum::transport::probe::locate_all;

impl RaftNode {
    /// Returns the levels that another controller last reported.
    pub fn supported_features_of(&self, id: ControllerId) -> Option<SupportedFeatures> {
        self.peers.address_book().supported_features_of(id)
    }

    /// Returns the levels of all current and desired voters, freshly probed or else as last reported.
    pub async fn supported_features(&self) -> ControllerFeatures {
        let me = self.peers.controller_id();
        let counted = self
            .member_statuses()
            .into_iter()
            .filter(|member| member.id != me && (member.is_voter || member.is_desired_voter));
        let others: BTreeSet<ControllerId> = counted.map(|member| member.id).collect();
        locate_all(&self.peers, others.clone()).count().await;
        let others = others.into_iter().map(|id| (id, self.supported_features_of(id)));
        others
            .chain([(me, Some(metadata::feature::supported_features()))])
            .collect()
    }
}
