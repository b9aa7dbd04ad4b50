//! Seats as a membership of the consensus library, in the bytes that releases with static voters read and write.
//!
//! A claim other than a vote stands behind the address, as in `host:9093#removed`. A vacant seat is a learner that is never
//! dialled, under its id plus 2^32: the library then forgets what the id had acknowledged.

use std::collections::BTreeMap;

use controller_core::voters::seats::{DesiredRole, MemberRole, QuorumMember, QuorumMembers};
use ids::ControllerId;
use openraft::Membership;

use super::types::{Peer, raft_id, wire_id};

const VACANT: u64 = 1 << 32;
const MARKS: [(DesiredRole, &str); 2] = [
    (DesiredRole::Observe, "#observer"),
    (DesiredRole::Removed, "#removed"),
];

/// The controller behind a node of the library; none behind a vacant seat.
pub fn occupant(node: u64) -> Option<ControllerId> {
    (node < VACANT).then(|| ControllerId(wire_id(node)))
}

/// The address and the claim of a node.
pub fn unmarked(peer: &Peer) -> (&str, DesiredRole) {
    let marked = |(claim, mark)| Some((peer.address.strip_suffix(mark)?, claim));
    MARKS
        .into_iter()
        .find_map(marked)
        .unwrap_or((&peer.address, DesiredRole::Vote))
}

/// The seats in a membership.
pub fn seats_in(membership: &Membership<u64, Peer>) -> QuorumMembers {
    let mut seats = QuorumMembers::new();
    for (node, peer) in membership.nodes() {
        let part = match occupant(*node) {
            None => MemberRole::Vacant,
            Some(_) if membership.voter_ids().any(|voter| voter == *node) => MemberRole::Voter,
            Some(_) => MemberRole::Learner,
        };
        let (address, claim) = unmarked(peer);
        // An older release may have seated a controller beside its vacant seat, which comes later here.
        seats
            .entry(ControllerId(wire_id(node % VACANT)))
            .or_insert(QuorumMember {
                address: address.to_owned(),
                directory: peer.directory.clone(),
                role: part,
                desired_role: claim,
            });
    }
    seats
}

/// A seat as a node of the library.
pub fn node((id, seat): (&ControllerId, &QuorumMember)) -> (u64, Peer) {
    let mark = MARKS.iter().find(|(claim, _)| *claim == seat.desired_role);
    let peer = Peer {
        address: format!("{}{}", seat.address, mark.map_or("", |(_, mark)| mark)),
        directory: seat.directory.clone(),
    };
    let offset = if seat.role == MemberRole::Vacant {
        VACANT
    } else {
        0
    };
    (raft_id(*id) + offset, peer)
}

/// The membership of these seats.
///
/// # Errors
/// When none of them has a vote.
pub fn membership_of(seats: &QuorumMembers) -> Result<Membership<u64, Peer>, String> {
    let voters = seats.iter().filter(|(_, seat)| seat.role == MemberRole::Voter);
    let voters = voters.map(|(id, _)| raft_id(*id)).collect();
    let nodes: BTreeMap<u64, Peer> = seats.iter().map(node).collect();
    Membership::new(vec![voters], nodes).map_err(|error| error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_seat_is_read_as_it_was_written_and_a_plain_voter_is_written_as_ever() {
        let parts = [MemberRole::Voter, MemberRole::Learner, MemberRole::Vacant];
        let all = [DesiredRole::Vote, DesiredRole::Observe, DesiredRole::Removed].map(|claim| {
            parts.map(|part| QuorumMember {
                address: "[::1]:9093".into(),
                directory: "disk".into(),
                role: part,
                desired_role: claim,
            })
        });
        let ids = (0..8).chain([i32::MAX]).map(ControllerId);
        let seats: QuorumMembers = ids.zip(all.concat()).collect();
        let written = membership_of(&seats).unwrap();
        assert_eq!(seats_in(&written), seats);
        assert_eq!(written.get_node(&0).unwrap().address, "[::1]:9093");
    }
}
