//! Encodes quorum members as an openraft membership, in the format that releases with static voters read and write.
//!
//! A desired role other than voter is a suffix of the address, as in `host:9093#removed`. A vacant member is a learner
//! that is never dialled, stored under its ID plus 2^32, so that openraft forgets what the ID had acknowledged.

use std::collections::BTreeMap;

use controller_core::voters::members::{DesiredRole, MemberRole, QuorumMember, QuorumMembers};
use ids::ControllerId;
use openraft::Membership;

use crate::quorum::types::{Peer, raft_id, wire_id};

const VACANT_ID_OFFSET: u64 = 1 << 32;
const ROLE_SUFFIXES: [(DesiredRole, &str); 2] = [
    (DesiredRole::Observe, "#observer"),
    (DesiredRole::Removed, "#removed"),
];

/// Returns the controller ID of an openraft node, or `None` for a vacant member.
pub fn controller_id_of(node: u64) -> Option<ControllerId> {
    (node < VACANT_ID_OFFSET).then(|| ControllerId(wire_id(node)))
}

/// Returns the address and the desired role of a node.
pub fn split_address(peer: &Peer) -> (&str, DesiredRole) {
    let strip_suffix = |(desired_role, suffix)| Some((peer.address.strip_suffix(suffix)?, desired_role));
    ROLE_SUFFIXES
        .into_iter()
        .find_map(strip_suffix)
        .unwrap_or((&peer.address, DesiredRole::Vote))
}

/// Decodes the members of an openraft membership.
pub fn decode_members(membership: &Membership<u64, Peer>) -> QuorumMembers {
    let mut members = QuorumMembers::new();
    for (node, peer) in membership.nodes() {
        let role = match controller_id_of(*node) {
            None => MemberRole::Vacant,
            Some(_) if membership.voter_ids().any(|voter| voter == *node) => MemberRole::Voter,
            Some(_) => MemberRole::Learner,
        };
        let (address, desired_role) = split_address(peer);
        // An older release may have added a controller next to its vacant entry, which sorts later.
        members
            .entry(ControllerId(wire_id(node % VACANT_ID_OFFSET)))
            .or_insert(QuorumMember {
                address: address.to_owned(),
                directory: peer.directory.clone(),
                role,
                desired_role,
            });
    }
    members
}

/// Encodes a member as an openraft node.
pub fn encode_member((id, member): (&ControllerId, &QuorumMember)) -> (u64, Peer) {
    let suffix = ROLE_SUFFIXES
        .iter()
        .find(|(desired_role, _)| *desired_role == member.desired_role);
    let peer = Peer {
        address: format!("{}{}", member.address, suffix.map_or("", |(_, suffix)| suffix)),
        directory: member.directory.clone(),
    };
    let offset = if member.role == MemberRole::Vacant {
        VACANT_ID_OFFSET
    } else {
        0
    };
    (raft_id(*id) + offset, peer)
}

/// Encodes the members as an openraft membership.
///
/// # Errors
/// No member is a voter.
pub fn encode_membership(members: &QuorumMembers) -> Result<Membership<u64, Peer>, String> {
    let voters = members
        .iter()
        .filter(|(_, member)| member.role == MemberRole::Voter);
    let voters = voters.map(|(id, _)| raft_id(*id)).collect();
    let nodes: BTreeMap<u64, Peer> = members.iter().map(encode_member).collect();
    Membership::new(vec![voters], nodes).map_err(|error| error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_round_trip_and_a_plain_voter_keeps_the_old_encoding() {
        let parts = [MemberRole::Voter, MemberRole::Learner, MemberRole::Vacant];
        let all = [DesiredRole::Vote, DesiredRole::Observe, DesiredRole::Removed].map(|desired_role| {
            parts.map(|role| QuorumMember {
                address: "[::1]:9093".into(),
                directory: "disk".into(),
                role,
                desired_role,
            })
        });
        let ids = (0..8).chain([i32::MAX]).map(ControllerId);
        let members: QuorumMembers = ids.zip(all.concat()).collect();
        let written = encode_membership(&members).unwrap();
        assert_eq!(decode_members(&written), members);
        assert_eq!(written.get_node(&0).unwrap().address, "[::1]:9093");
    }
}
