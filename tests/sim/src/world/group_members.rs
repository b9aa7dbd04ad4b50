//! Group members: their creation, their crashes and their convergence checks.

use std::collections::{BTreeMap, BTreeSet};

use ids::{BrokerId, PartitionId};

use super::{NodeSlot, World};
use crate::client::{ConsumerMember, GroupClient, Member};
use crate::message::{CONSUMER_GROUP, NodeId};
use crate::node::{ClientCommand, Input};
use crate::plan::Fault;

/// The client ID of the consumer group's first member. It is a multiple of 4, so that member subscribes to every topic.
const FIRST_CONSUMER_MEMBER: u32 = 240;

impl World {
    pub(super) fn populate_members(&mut self, brokers: &[BrokerId]) {
        let Some(groups) = &self.plan.groups else {
            return;
        };
        let config = groups.member_config;
        let seed = self.plan.order_seed();
        let group_sizes = groups.members.iter().enumerate();
        let classic = group_sizes.flat_map(|(group, count)| std::iter::repeat_n(group, *count));
        for (id, group) in (200..).zip(classic) {
            let member = Member::new(id, &format!("group-{group}"), brokers.to_vec(), config, seed);
            self.members
                .insert(id, NodeSlot::running(GroupClient::Classic(Box::new(member))));
        }
        let Some(group) = groups.consumer_group else {
            return;
        };
        for id in (FIRST_CONSUMER_MEMBER..).take(group.members) {
            let member = ConsumerMember::new(id, brokers.to_vec(), config, group.protocols, seed);
            self.members
                .insert(id, NodeSlot::running(GroupClient::Consumer(Box::new(member))));
        }
    }

    /// Restarts a member of the consumer group without a revocation or a leave.
    pub(super) fn crash_member(&mut self, fault: Fault) -> Option<String> {
        let count = self.plan.groups.as_ref()?.consumer_group?.members;
        let id = FIRST_CONSUMER_MEMBER + u32::try_from(fault.entropy % count as u64).ok()?;
        self.deliver_to_node(NodeId::Client(id), Input::Client(ClientCommand::Restart));
        Some(format!("client {id} crashes and restarts"))
    }

    /// Describes a group that is not stable, or in which a partition does not have exactly one owner.
    pub(super) fn unsettled_group(&self) -> Option<String> {
        let mut shared: BTreeMap<&str, Vec<PartitionId>> = BTreeMap::new();
        let mut epochs = BTreeSet::new();
        for (id, slot) in &self.members {
            let settled = match slot.process.as_ref()? {
                GroupClient::Classic(member) => {
                    member.settled().map(|owned| (member.group(), owned.to_vec()))
                }
                GroupClient::Consumer(member) => member.settled().map(|(epoch, owned)| {
                    epochs.insert(epoch);
                    (CONSUMER_GROUP, owned.iter().copied().collect())
                }),
                GroupClient::Share(_) | GroupClient::Streams(_) => continue,
            };
            let Some((group, owned)) = settled else {
                return Some(format!("client {id} is not settled in its group"));
            };
            shared.entry(group).or_default().extend(owned);
        }
        if epochs.len() > 1 {
            return Some(format!(
                "the members of {CONSUMER_GROUP} have the epochs {epochs:?}"
            ));
        }
        let all = self.live_partitions();
        let uneven = shared.into_iter().find(|(_, partitions)| {
            partitions.len() != all.len() || !all.iter().all(|partition| partitions.contains(partition))
        });
        uneven.map(|(group, partitions)| format!("{group} works at {partitions:?}"))
    }
}
