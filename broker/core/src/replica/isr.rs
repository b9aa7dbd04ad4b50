//! The in-sync set of a led partition: what the controller has confirmed, and the one change that is on its way
//! (F-32). Until a change is settled the *maximal* set counts: the wider of the two, for a replica may already, or
//! still, be elected as a member of either.

use std::fmt;

use ids::{BrokerEpoch, BrokerId, LeaderEpoch, PartitionEpoch, PartitionId};

/// A wish of the leader for the in-sync set (R3.50). The recovery state that goes with it is always *recovered*: a
/// leader does nothing special after an unclean election (R3.18).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IsrProposal {
    /// Which partition.
    pub partition: PartitionId,
    /// The leadership under which it is made.
    pub leader_epoch: LeaderEpoch,
    /// The state of the partition on which it builds.
    pub partition_epoch: PartitionEpoch,
    /// Every member, the leader included.
    pub isr: Vec<IsrMember>,
}

/// A member of a proposed in-sync set.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct IsrMember {
    /// Which broker.
    pub broker: BrokerId,
    /// The incarnation that fetched; unknown before its first fetch of this leadership (`-1` on the wire).
    pub epoch: Option<BrokerEpoch>,
}

/// The controller's state of a partition after an accepted proposal (R3.53).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeaderAndIsr {
    /// Who leads.
    pub leader: Option<BrokerId>,
    /// Under which epoch.
    pub leader_epoch: LeaderEpoch,
    /// The confirmed in-sync set.
    pub isr: Vec<BrokerId>,
    /// The epoch of this state.
    pub epoch: PartitionEpoch,
}

/// Why a proposal was not accepted, for this partition (R3.51, R3.55).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IsrRefusal {
    /// A member is fenced, leaving, unregistered or another incarnation.
    Ineligible,
    /// It was never sent, as another change of the partition is under way.
    NotAttempted,
    /// The topic is gone.
    UnknownTopic,
    /// The partition is gone.
    UnknownPartition,
    /// There is a newer leadership.
    FencedLeaderEpoch,
    /// The partition has changed since.
    StalePartitionEpoch,
    /// The controller finds the proposal impossible.
    Invalid,
    /// It was accepted, and with it the leadership moved away (R3.54).
    NewLeaderElected,
    /// Anything that another attempt may cure.
    Unexpected,
}

/// The answer to one proposal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AlterPartitionResult {
    /// The leadership of the proposal.
    pub leader_epoch: LeaderEpoch,
    /// The partition epoch of the proposal.
    pub partition_epoch: PartitionEpoch,
    /// What the controller said.
    pub outcome: Result<LeaderAndIsr, IsrRefusal>,
}

/// A leader's in-sync set. Confirmed members never include the same broker twice.
#[derive(Clone, PartialEq, Eq)]
#[doc(alias = "PartitionState")]
pub struct Isr {
    confirmed: Vec<BrokerId>,
    pending: PendingIsrChange,
}

/// The change that is on its way.
#[derive(Clone, Debug, PartialEq, Eq)]
enum PendingIsrChange {
    None,
    /// These would join.
    Expanding(Vec<BrokerId>, ChangeStatus),
    /// These would leave.
    Shrinking(Vec<BrokerId>, ChangeStatus),
}

/// How far a change has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ChangeStatus {
    /// Proposed, not answered.
    InFlight,
    /// Refused for a reason that only newer metadata can settle: it may even have been carried out (R3.56).
    AwaitingMetadata,
}

impl Isr {
    /// A confirmed set without a change under way.
    #[must_use]
    pub fn confirmed(members: Vec<BrokerId>) -> Self {
        Self {
            confirmed: members,
            pending: PendingIsrChange::None,
        }
    }

    /// The set that the controller has confirmed; what min.insync.replicas is compared with before an append
    /// and before the watermark moves (F-35).
    #[must_use]
    pub fn members(&self) -> &[BrokerId] {
        &self.confirmed
    }

    /// Everyone who is, or may already be, in sync (F-32).
    pub fn maximal(&self) -> impl Iterator<Item = BrokerId> {
        let joining: &[BrokerId] = match &self.pending {
            PendingIsrChange::Expanding(joining, _) => joining,
            PendingIsrChange::None | PendingIsrChange::Shrinking(..) => &[],
        };
        self.confirmed.iter().chain(joining).copied()
    }

    /// Whether `broker` is, or may already be, in sync.
    #[must_use]
    pub fn maximal_contains(&self, broker: BrokerId) -> bool {
        self.maximal().any(|member| member == broker)
    }

    /// Whether nothing is under way, so that a change may be proposed.
    #[must_use]
    pub fn is_committed(&self) -> bool {
        self.pending == PendingIsrChange::None
    }

    /// Proposes that `joining` become members; returns the set to propose.
    pub(super) fn expand(&mut self, joining: Vec<BrokerId>) -> Vec<BrokerId> {
        assert!(self.is_committed(), "only one ISR change is pending at a time");
        assert!(
            joining.iter().all(|broker| !self.confirmed.contains(broker)),
            "only replicas outside the ISR can join it"
        );
        let proposed_isr = self.confirmed.iter().chain(&joining).copied().collect();
        self.pending = PendingIsrChange::Expanding(joining, ChangeStatus::InFlight);
        proposed_isr
    }

    /// Proposes that `leaving` be dropped; returns the set to propose.
    pub(super) fn shrink(&mut self, leaving: Vec<BrokerId>) -> Vec<BrokerId> {
        assert!(self.is_committed(), "only one ISR change is pending at a time");
        let proposed_isr = self
            .confirmed
            .iter()
            .copied()
            .filter(|broker| !leaving.contains(broker))
            .collect();
        self.pending = PendingIsrChange::Shrinking(leaving, ChangeStatus::InFlight);
        proposed_isr
    }

    /// The set that is proposed and not answered yet.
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

    /// Back to the confirmed set: the proposal was refused before anything was written.
    pub(super) fn revert(&mut self) {
        self.pending = PendingIsrChange::None;
    }

    /// Keeps the maximal set until newer metadata tells what became of the change.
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
