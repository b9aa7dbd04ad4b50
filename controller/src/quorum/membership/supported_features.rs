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

    /// Returns the levels that all current and desired voters last reported.
    pub fn supported_features(&self) -> ControllerFeatures {
        let others = self.other_voters().into_iter();
        let own = (
            self.peers.controller_id(),
            Some(metadata::feature::supported_features()),
        );
        others
            .map(|id| (id, self.supported_features_of(id)))
            .chain([own])
            .collect()
    }

    /// Asks the other current and desired voters for their levels. Returns those that do not respond.
    pub async fn probe_voters(&self) -> BTreeSet<ControllerId> {
        let results: Vec<_> = locate_all(&self.peers, self.other_voters()).collect().await;
        let unresponsive = results.into_iter().filter(|(_, response)| response.is_none());
        unresponsive.map(|(id, _)| id).collect()
    }

    fn other_voters(&self) -> BTreeSet<ControllerId> {
        let me = self.peers.controller_id();
        self.member_statuses()
            .into_iter()
            .filter(|member| member.id != me && (member.is_voter || member.is_desired_voter))
            .map(|member| member.id)
            .collect()
    }
}
