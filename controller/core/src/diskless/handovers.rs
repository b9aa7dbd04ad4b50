//! Decides when the move of a diskless partition is a handover, for which both brokers prepare while the old leader serves.
//!
//! A handover only makes a move faster. Whenever it cannot finish, an ordinary election takes its place.

use ids::{BrokerId, PartitionId};
use metadata::feature::RequiredLevel;
use metadata::image::Image;
use metadata::wal::{Handover, HandoverStage};

/// Returns true if the leader of a diskless partition is able to flush it and to finish its last writes.
pub(crate) fn can_hand_over(image: &Image, id: PartitionId) -> bool {
    let Some(state) = image.partition(id) else {
        return false;
    };
    let Some(leader) = state.leader else {
        return false;
    };
    RequiredLevel::FOR_HANDOVERS.is_met(image)
        && image.is_diskless(id.topic)
        && state.replicas.len() == 1
        && image.is_replica_online(state, leader)
        && image.wal.open_log(leader).is_some()
        && image
            .wal
            .reports
            .get(&leader)
            .is_some_and(|report| report.is_working)
        && !image.has_lost_wals(id)
}

/// Returns a new handover to this broker, or `None` if the move needs an election.
pub(crate) fn request(image: &Image, id: PartitionId, to: BrokerId) -> Option<Handover> {
    let is_move = image.partition(id)?.leader != Some(to);
    (is_move && can_hand_over(image, id)).then_some(Handover {
        to,
        is_reassignment: false,
        stage: HandoverStage::Requested,
    })
}
