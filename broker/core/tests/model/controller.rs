//! The model controller: leaders, the ISR, and validation of ISR proposals (R3.51). Elections are clean.

use std::collections::BTreeMap;
use std::sync::Arc;

use broker_core::replica::{
    AlterPartitionResult, IsrEligibility, IsrProposal, IsrRefusal, LeaderAndIsr, MinIsr, ReplicaAssignment,
    ReplicaRegistration,
};
use ids::{
    BrokerEpoch, BrokerId, DirectoryId, LeaderEpoch, Offset, PartitionEpoch, PartitionId, PartitionIndex,
    StorageMode, TopicId, Uuid,
};
use metadata::image::Partition;
use metadata::record::LeaderRecovery;

pub const PARTITION: PartitionId = PartitionId {
    topic: TopicId(Uuid(500)),
    index: PartitionIndex(0),
};

pub struct Controller {
    pub state: Partition,
    pub min_isr: usize,
    registrations: BTreeMap<BrokerId, ReplicaRegistration>,
    next_broker_epoch: BrokerEpoch,
}

impl Controller {
    pub fn new(min_isr: usize) -> Self {
        let brokers: Vec<BrokerId> = (0..3).map(BrokerId).collect();
        let active = |id: &BrokerId| {
            (
                *id,
                ReplicaRegistration {
                    epoch: BrokerEpoch(i64::from(id.0)),
                    eligibility: IsrEligibility::Active,
                },
            )
        };
        Self {
            state: Partition {
                replicas: brokers.clone(),
                directories: vec![DirectoryId::UNASSIGNED; 3],
                isr: brokers.clone(),
                elr: Vec::new(),
                last_known_leader: None,
                last_known_elr: Vec::new(),
                last_unclean_epoch: None,
                retained_min_isr: None,
                adding_replicas: Vec::new(),
                removing_replicas: Vec::new(),
                leader: Some(BrokerId(0)),
                recovery: LeaderRecovery::Recovered,
                leader_epoch: LeaderEpoch(0),
                epoch: PartitionEpoch(0),
            },
            min_isr,
            registrations: brokers.iter().map(active).collect(),
            next_broker_epoch: BrokerEpoch(10),
        }
    }

    pub fn assignment(&self, me: BrokerId) -> ReplicaAssignment {
        ReplicaAssignment {
            storage_mode: StorageMode::Local,
            stored_log_start: Offset::ZERO,
            is_mirror: false,
            is_promoted: false,
            recopy_epoch: None,
            rollback_epoch: None,
            partition: PARTITION,
            me,
            state: Arc::new(self.state.clone()),
            min_isr: MinIsr(self.min_isr),
            registrations: self.registrations.clone(),
        }
    }

    fn is_active(&self, broker: BrokerId) -> bool {
        self.registrations[&broker].eligibility == IsrEligibility::Active
    }

    fn set_leader(&mut self, leader: Option<BrokerId>) {
        self.state.leader = leader;
        self.state.leader_epoch = self.state.leader_epoch.next();
        self.state.epoch = self.state.epoch.next();
    }

    pub fn elect(&mut self, nth: usize) {
        let members: Vec<BrokerId> = self
            .state
            .isr
            .iter()
            .copied()
            .filter(|member| self.is_active(*member))
            .collect();
        if let Some(member) = members.get(nth)
            && self.state.leader != Some(*member)
        {
            self.set_leader(Some(*member));
        }
    }

    /// Fences a broker. The last ISR member stays in the ISR, to record which replica has all the data (R3.17).
    pub fn fence(&mut self, broker: BrokerId) {
        self.registrations.get_mut(&broker).unwrap().eligibility = IsrEligibility::Fenced;
        if self.state.isr.contains(&broker) && self.state.isr.len() > 1 {
            self.state.isr.retain(|member| *member != broker);
            self.state.epoch = self.state.epoch.next();
        }
        if self.state.leader == Some(broker) {
            let next = self
                .state
                .isr
                .iter()
                .copied()
                .find(|member| self.is_active(*member));
            self.set_leader(next);
        }
    }

    pub fn register(&mut self, broker: BrokerId) {
        self.next_broker_epoch = self.next_broker_epoch.next();
        self.registrations.insert(
            broker,
            ReplicaRegistration {
                epoch: self.next_broker_epoch,
                eligibility: IsrEligibility::Active,
            },
        );
        if self.state.leader.is_none() && self.state.isr.contains(&broker) {
            self.set_leader(Some(broker));
        }
    }

    /// Handles an ISR proposal and returns the response.
    pub fn alter_partition(&mut self, sender: BrokerId, proposal: IsrProposal) -> AlterPartitionResult {
        let outcome = self.validate(sender, &proposal);
        let IsrProposal {
            leader_epoch,
            partition_epoch,
            ..
        } = proposal;
        AlterPartitionResult {
            leader_epoch,
            partition_epoch,
            outcome,
        }
    }

    fn validate(&mut self, sender: BrokerId, proposal: &IsrProposal) -> Result<LeaderAndIsr, IsrRefusal> {
        let state = &mut self.state;
        if proposal.leader_epoch < state.leader_epoch {
            return Err(IsrRefusal::FencedLeaderEpoch);
        }
        if state.leader != Some(sender) {
            return Err(IsrRefusal::Invalid);
        }
        if proposal.partition_epoch < state.epoch {
            return Err(IsrRefusal::StalePartitionEpoch);
        }
        let fits = |broker: BrokerId, epoch: Option<BrokerEpoch>| {
            let registered = self.registrations[&broker];
            registered.eligibility == IsrEligibility::Active
                && epoch.is_none_or(|given| given == registered.epoch)
        };
        if !proposal
            .isr
            .iter()
            .all(|member| fits(member.broker, member.epoch))
        {
            return Err(IsrRefusal::Ineligible);
        }
        state.isr = proposal.isr.iter().map(|member| member.broker).collect();
        state.epoch = state.epoch.next();
        Ok(LeaderAndIsr {
            leader: state.leader,
            leader_epoch: state.leader_epoch,
            isr: state.isr.clone(),
            epoch: state.epoch,
        })
    }
}
