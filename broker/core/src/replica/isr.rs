//! The ISR of a partition on its leader: the members that the controller has confirmed, and at most one pending change
//! (F-32). Until the change is resolved, the *maximal* ISR applies. That is the larger of the two sets, because a
//! member of either may be elected.

use std::fmt;

use ids::{BrokerEpoch, BrokerId, LeaderEpoch, PartitionEpoch, PartitionId};

/// A leader's request to change the ISR (R3.50). Its leader recovery state is always *recovered*, because a leader
/// needs no recovery after an unclean election (R3.18).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IsrProposal {
    pub partition: PartitionId,
    pub leader_epoch: LeaderEpoch,
    /// The partition epoch that the proposal is based on.
    pub partition_epoch: PartitionEpoch,
    /// All members, including the leader.
    pub isr: Vec<IsrMember>,
}

/// A member of a proposed ISR.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct IsrMember {
    pub broker: BrokerId,
    /// The broker epoch of its last fetch. `None` before its first fetch in this leader epoch (`-1` on the wire).
    pub epoch: Option<BrokerEpoch>,
}

/// The controller's state of a partition after an accepted proposal (R3.53).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeaderAndIsr {
    pub leader: Option<BrokerId>,
    pub leader_epoch: LeaderEpoch,
    pub isr: Vec<BrokerId>,
    pub epoch: PartitionEpoch,
}

/// The reason why the controller rejected a partition's proposal (R3.51, R3.55).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IsrRefusal {
    /// A member is fenced, shutting down or unregistered, or has another broker epoch.
    Ineligible,
    UnknownTopic,
    UnknownPartition,
    /// A newer leader epoch exists.
    FencedLeaderEpoch,
    /// The partition has changed since the proposal was made.
    StalePartitionEpoch,
    Invalid,
    /// The proposal was accepted, and caused leadership to move to another broker (R3.54).
    NewLeaderElected,
    /// Any error that a retry may fix.
    Unexpected,
}

/// The controller's response to one proposal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AlterPartitionResult {
    /// The leader epoch of the proposal.
    pub leader_epoch: LeaderEpoch,
    /// The partition epoch of the proposal.
    pub partition_epoch: PartitionEpoch,
    pub outcome: Result<LeaderAndIsr, IsrRefusal>,
}

/// A leader's ISR. The confirmed members contain no duplicates.
#[derive(Clone, PartialEq, Eq)]
#[doc(alias = "PartitionState")]
pub struct Isr {
    confirmed: Vec<BrokerId>,
    pending: PendingIsrChange,
}

/// The pending ISR change.
#[derive(Clone, Debug, PartialEq, Eq)]
enum PendingIsrChange {
    None,
    /// The brokers to add.
    Expanding(Vec<BrokerId>, ChangeStatus),
    /// The brokers to remove.
    Shrinking(Vec<BrokerId>, ChangeStatus),
}

/// The status of a pending ISR change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ChangeStatus {
    InFlight,
    /// Rejected with an error that only newer metadata can resolve. The change may even have been applied (R3.56).
    AwaitingMetadata,
}

impl Isr {
    /// Creates a confirmed ISR without a pending change.
    #[must_use]
    pub fn confirmed(members: Vec<BrokerId>) -> Self {
        Self {
            confirmed: members,
            pending: PendingIsrChange::None,
        }
    }

    /// Returns the confirmed ISR. Its size is compared with `min.insync.replicas` before an append and before
    /// the high watermark advances (F-35).
    #[must_use]
    pub fn members(&self) -> &[BrokerId] {
        &self.confirmed
    }

    /// Returns the maximal ISR: the confirmed members and those being added (F-32).
    pub fn maximal(&self) -> impl Iterator<Item = BrokerId> {
        let joining: &[BrokerId] = match &self.pending {
            PendingIsrChange::Expanding(joining, _) => joining,
            PendingIsrChange::None | PendingIsrChange::Shrinking(..) => &[],
        };
        self.confirmed.iter().chain(joining).copied()
    }

    /// Returns true if `broker` is in the maximal ISR.
    #[must_use]
    pub fn maximal_contains(&self, broker: BrokerId) -> bool {
        self.maximal().any(|member| member == broker)
    }

    /// Returns true if no change is pending, so that a new one may be proposed.
    #[must_use]
    pub fn is_committed(&self) -> bool {
        self.pending == PendingIsrChange::None
    }

    /// Starts adding `joining`. Returns the ISR to propose.
    pub(super) fn expand(&mut self, joining: Vec<BrokerId>) -> Vec<BrokerId> {
        assert!(
            self.is_committed(),
            "a partition must have at most one ISR change pending at a time"
        );
        assert!(
            joining.iter().all(|broker| !self.confirmed.contains(broker)),
            "a replica that joins the ISR must not already be in the ISR"
        );
        let proposed_isr = self.confirmed.iter().chain(&joining).copied().collect();
        self.pending = PendingIsrChange::Expanding(joining, ChangeStatus::InFlight);
        proposed_isr
    }

    /// Starts removing `leaving`. Returns the ISR to propose.
    pub(super) fn shrink(&mut self, leaving: Vec<BrokerId>) -> Vec<BrokerId> {
        assert!(
            self.is_committed(),
            "a partition must have at most one ISR change pending at a time"
        );
        let proposed_isr = self
            .confirmed
            .iter()
            .copied()
            .filter(|broker| !leaving.contains(broker))
            .collect();
        self.pending = PendingIsrChange::Shrinking(leaving, ChangeStatus::InFlight);
        proposed_isr
    }

    /// Returns the proposed ISR while its response is outstanding.
    pub(super) fn in_flight(&self) -> Option<Vec<BrokerId>> {
        match &self.pending {
            PendingIsrChange::Expanding(_, ChangeStatus::InFlight) => Some(self.maximal().collect()),
            PendingIsrChange::Shrinking(leaving, ChangeStatus::InFlight) => Some(
                self.confirmed
                    .iter()
                    .copied()
                    .filter(|broker| !leaving.contains(broker))
                    .collect(),
            ),
            PendingIsrChange::None | PendingIsrChange::Expanding(..) | PendingIsrChange::Shrinking(..) => {
                None
            }
        }
    }

    /// Reverts to the confirmed ISR, after a rejection that guarantees that nothing was written.
    pub(super) fn revert(&mut self) {
        self.pending = PendingIsrChange::None;
    }

    /// Keeps the maximal ISR until newer metadata shows the result of the change.
    pub(super) fn await_metadata(&mut self) {
        if let PendingIsrChange::Expanding(_, status) | PendingIsrChange::Shrinking(_, status) =
            &mut self.pending
        {
            *status = ChangeStatus::AwaitingMetadata;
        }
    }
}

impl fmt::Debug for Isr {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{:?}",
            self.confirmed.iter().map(|broker| broker.0).collect::<Vec<_>>()
        )?;
        match &self.pending {
            PendingIsrChange::None => Ok(()),
            PendingIsrChange::Expanding(joining, status) => write!(f, " + {joining:?} {status:?}"),
            PendingIsrChange::Shrinking(leaving, status) => write!(f, " - {leaving:?} {status:?}"),
        }
    }
}
