//! The replicas whose logs must be compared before a partition gets a leader from outside its ISR and ELR.
//!
//! A broker that crashed may have lost power, and with it the end of its log. A committed record is on at least
//! `min.insync.replicas` replicas, of which fewer than that number may lose power. Of that many members of the last
//! known ELR, one therefore has every committed record. The controller elects by this rule, and `explain` describes it.

use ids::{BrokerId, PartitionId};

use crate::image::{Image, Partition};
use crate::min_isr;

/// The replicas that an election after crashes waits for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecoveryQuorum {
    pub members: Vec<BrokerId>,
    /// The number of members that must be able to lead and have reported their logs.
    pub needed: usize,
    /// False if nothing shows that a member has kept its log. The election then counts as unclean.
    pub is_conclusive: bool,
}

impl RecoveryQuorum {
    /// Returns the quorum of a partition with an empty ISR. `None` if only an unclean election or an ELR member can give
    /// the partition a leader.
    #[must_use]
    pub fn for_partition(image: &Image, id: PartitionId) -> Option<Self> {
        let topic = image.topics.get(&id.topic)?;
        let state = topic.partitions.get(&id.index)?;
        let was_complete: Vec<BrokerId> = complete_before_crash(state).collect();
        if !state.isr.is_empty() || was_complete.is_empty() {
            return None;
        }
        let needed = min_isr::highest_in_force(image, topic, state);
        if needed <= state.last_known_elr.len() + state.elr.len() {
            return Some(Self {
                members: [&state.last_known_elr[..], &state.elr].concat(),
                needed,
                is_conclusive: true,
            });
        }
        // The metadata does not name enough replicas: it is older than the last known ELR, or a disk was replaced.
        if needed == 1 {
            return Some(Self {
                members: was_complete,
                needed,
                is_conclusive: false,
            });
        }
        Some(Self {
            members: state.replicas.clone(),
            needed: state.replicas.len(),
            is_conclusive: true,
        })
    }

    /// Returns true if enough members meet a condition.
    pub fn is_met_by(&self, condition: impl Fn(BrokerId) -> bool) -> bool {
        self.needed <= self.members.iter().filter(|id| condition(**id)).count()
    }
}

/// Returns the replicas outside the ELR that had every committed record when they crashed, in replica order.
pub fn complete_before_crash(state: &Partition) -> impl Iterator<Item = BrokerId> + '_ {
    state.replicas.iter().copied().filter(|id| {
        let was_complete = state.last_known_elr.contains(id) || state.last_known_leader == Some(*id);
        was_complete && !state.elr.contains(id)
    })
}
