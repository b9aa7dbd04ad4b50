//! Which feature levels the controllers run. Each says it whenever it asks another one or answers, and it asks all as it starts.

use std::collections::BTreeSet;

use futures::StreamExt;
use ids::ControllerId;
use metadata::feature::SupportedFeatures;
use metadata::finalising::ControllerFeatures;

use super::member::Quorum;
use super::probing::look_for_all;

impl Quorum {
    /// What another controller said last.
    pub fn release_of(&self, id: ControllerId) -> Option<SupportedFeatures> {
        self.addressing.whereabouts().release_of(id)
    }

    /// Of everybody who has a vote or is to get one: as it says now, else as it did last.
    pub async fn releases(&self) -> ControllerFeatures {
        let me = self.addressing.controller_id();
        let counted = self
            .members()
            .into_iter()
            .filter(|it| it.id != me && (it.votes || it.is_to_vote));
        let others: BTreeSet<ControllerId> = counted.map(|it| it.id).collect();
        look_for_all(&self.addressing, others.clone()).count().await;
        let others = others.into_iter().map(|id| (id, self.release_of(id)));
        others
            .chain([(me, Some(metadata::feature::supported_features()))])
            .collect()
    }
}
