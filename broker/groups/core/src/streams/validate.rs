//! The checks of a StreamsGroupHeartbeat request that do not depend on its group (Z-1).

use crate::refusal::Refusal;
use crate::request::StreamsHeartbeat;
use crate::topology;
use crate::types::{Epoch, InstanceId};

/// Checks the fields of a heartbeat, and then its topology.
pub fn validate_heartbeat(request: &StreamsHeartbeat) -> Result<(), Refusal> {
    let is_join = request.epoch == Epoch::JOIN;
    let ids = [request.member.as_str(), request.group.as_str()].into_iter();
    let mut ids = ids
        .chain(request.instance.as_ref().map(InstanceId::as_str))
        .chain(request.rack.as_deref());
    let problem = if ids.any(|id| id.trim().is_empty()) {
        "the member ID, the group ID, the instance ID or the rack ID is empty"
    } else if request.epoch < Epoch::STATIC_LEAVE {
        "the member epoch is below -2"
    } else if request.epoch == Epoch::STATIC_LEAVE && request.instance.is_none() {
        "only a static member may leave with epoch -2"
    } else if is_join && request.rebalance_timeout_ms.is_none() {
        "a joining member must send its rebalance timeout"
    } else if is_join && request.owned.as_ref().is_none_or(|owned| !owned.is_empty()) {
        "a joining member must send empty lists of tasks"
    } else if is_join != request.topology.is_some() {
        "a member must send its topology when it joins, and only then"
    } else {
        return (request.topology.iter())
            .try_for_each(topology::validate)
            .map_err(Refusal::InvalidTopology);
    };
    Err(Refusal::InvalidRequest(problem))
}
