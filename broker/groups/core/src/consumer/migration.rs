//! Converts a classic group into a consumer group and back, while its members keep their partitions (G-40).
//!
//! A group is classic as long as its classic record exists. So an upgrade deletes that record last and a downgrade
//! writes it first, and a conversion that needs several writes still takes effect at once.

use std::sync::Arc;

use super::group::{ConsumerGroup, Member};
use crate::classic::ClassicGroup;
use crate::classic_member::ClassicGroupMember;
use crate::classic_state::GroupState;
use crate::consumer_protocol::{self, CONSUMER_PROTOCOL_TYPE};
use crate::consumer_record::{ClassicMetadata, ConsumerRecord, CurrentAssignment, MemberMetadata};
use crate::context::{GroupContext, GroupNotice, Timer};
use crate::record::{MemberValue, Record};
use crate::refusal::Refusal;
use crate::reply::GroupType;
use crate::request::ConsumerHeartbeat;
use crate::tombstones;
use crate::types::{InstanceId, MemberId, Partitions};

/// A classic member's parsed metadata and assignment.
struct ParsedMember {
    metadata: MemberMetadata,
    assigned: Partitions,
    /// What a cooperative member owned when it last joined.
    owned_at_join: Partitions,
}

impl ConsumerGroup {
    /// Creates the consumer group that replaces a classic group, and ends the classic group's pending requests.
    pub fn upgrade(
        ctx: &mut GroupContext<'_>,
        classic: &mut ClassicGroup,
        joining: &ConsumerHeartbeat,
    ) -> Result<Self, Refusal> {
        let parsed = parse_members(ctx, classic).map_err(Refusal::UpgradeNotPossible)?;
        let takes_a_place = classic.members.contains_key(&joining.member)
            || joining
                .instance
                .as_ref()
                .is_some_and(|instance| classic.static_members.contains_key(instance));
        if parsed.len() >= ctx.settings.consumer.members_max && !takes_a_place {
            return Err(Refusal::ConsumerGroupFull);
        }
        let mut group = if parsed.is_empty() {
            Self::new(ctx, classic.id.clone())
        } else {
            Self::at_epoch(ctx, classic.id.clone(), classic.generation)
        };
        classic.dissolve(ctx);
        let assigned: Partitions = parsed
            .iter()
            .flat_map(|(_, member)| member.assigned.iter().copied())
            .collect();
        for (id, member) in parsed {
            // During a rebalance, a cooperative member owns partitions that are in no assignment.
            let partitions = member
                .assigned
                .iter()
                .chain(member.owned_at_join.difference(&assigned));
            let target: Partitions = partitions
                .filter(|partition| !group.owned.contains(partition))
                .copied()
                .collect();
            let current = CurrentAssignment {
                epoch: classic.generation,
                previous_epoch: classic.generation,
                assigned: target
                    .iter()
                    .map(|partition| (*partition, classic.generation))
                    .collect(),
                ..CurrentAssignment::default()
            };
            let metadata = member.metadata;
            let target = Arc::new(target);
            group.insert_member(
                &id,
                Member {
                    metadata,
                    current,
                    target,
                    revoking_since: None,
                },
            );
            group.renew_session(ctx, &id);
        }
        group.changes.push(tombstones::for_group(group.id.clone()));
        if !group.is_empty() {
            group.needs_rebalance = true;
            ctx.notify(&group.id, GroupNotice::Migrated(GroupType::Consumer));
        }
        Ok(group)
    }

    /// Returns the classic group that replaces this group, if the current event removed its last member with the
    /// consumer protocol. The records of the downgrade are added to this group's changes.
    pub fn downgrade(&mut self, ctx: &mut GroupContext<'_>) -> Option<ClassicGroup> {
        let (departed, instance) = self.departed.take()?;
        let is_all_classic = !self.is_empty() && self.index.classic_members == self.members.len();
        if !is_all_classic
            || !ctx.settings.consumer.allows_downgrade
            || self.members.len() > ctx.settings.members_max
        {
            return None;
        }
        let mut classic = self.to_classic(ctx);
        let record = self.downgrade_record(&classic, departed, instance);
        // Classic members work in a consumer group too, so a group that is too large for one record stays as it is.
        if ctx.batch_limit.count_fitting([record.size_bytes()].into_iter()) == 0 {
            return None;
        }
        self.changes.push(record);
        self.dissolve(ctx);
        for id in classic.members.keys() {
            classic.reschedule_heartbeat(ctx, id);
        }
        classic.maybe_rebalance(ctx);
        ctx.notify(&self.id, GroupNotice::Migrated(GroupType::Classic));
        Some(classic)
    }

    /// Cancels the group's timers, and adds tombstones for all of its records to its changes.
    pub fn dissolve(&mut self, ctx: &mut GroupContext<'_>) {
        self.record(ConsumerRecord::Metadata(None));
        self.record(ConsumerRecord::TargetMetadata(None));
        while let Some(id) = self.members.keys().next().cloned() {
            self.take_member(ctx, &id);
        }
        self.remove_unused_regexes();
        ctx.timers.cancel(&Timer::Assignment(self.id.clone()));
        self.assert_invariants();
    }

    fn to_classic(&self, ctx: &GroupContext<'_>) -> ClassicGroup {
        let mut group = ClassicGroup::new(self.id.clone(), ctx.at.wall_ms);
        for (id, member) in &self.members {
            let Some(classic) = &member.metadata.classic else {
                continue;
            };
            let subscription = classic
                .protocols
                .first()
                .map_or(&[][..], |protocol| &protocol.metadata);
            let converted = ClassicGroupMember {
                id: id.clone(),
                instance: member.metadata.instance.clone(),
                client: member.metadata.client.clone(),
                session_timeout_ms: classic.session_timeout_ms,
                rebalance_timeout_ms: member.metadata.rebalance_timeout_ms,
                protocols: classic.protocols.clone(),
                assignment: consumer_protocol::encode_assignment(
                    subscription,
                    member.current.owned(),
                    ctx.image,
                ),
                awaiting_join: None,
                awaiting_sync: None,
                is_new: false,
            };
            group.members.insert(id.clone(), converted);
        }
        group.static_members = self.index.instances.clone();
        group.state = GroupState::Stable;
        group.generation = self.target.epoch;
        group.protocol_type = CONSUMER_PROTOCOL_TYPE.to_owned();
        group.leader = group.members.keys().next().cloned();
        group.protocol = group.select_protocol();
        group
    }

    /// The record still lists the member that left, as the record of any classic group does until its next rebalance.
    /// After a failover, that member's session expires and starts the rebalance that reassigns its partitions.
    fn downgrade_record(
        &self,
        classic: &ClassicGroup,
        departed: MemberId,
        instance: Option<InstanceId>,
    ) -> Record {
        let mut record = classic.metadata_record(|member| member.assignment.clone());
        if let Record::Group {
            value: Some(value), ..
        } = &mut record
            && let Some(other) = value.members.first()
            && !self.members.contains_key(&departed)
        {
            value.members.push(MemberValue {
                member: departed,
                // A classic member may have replaced the static member.
                instance: instance.filter(|instance| !self.index.instances.contains_key(instance)),
                session_timeout_ms: other.session_timeout_ms,
                subscription: other.subscription.clone(),
                ..MemberValue::default()
            });
        }
        record
    }
}

/// Parses the members of a classic group, or returns the reason why the group cannot be upgraded.
fn parse_members(
    ctx: &GroupContext<'_>,
    classic: &ClassicGroup,
) -> Result<Vec<(MemberId, ParsedMember)>, &'static str> {
    const MALFORMED: &str = "a member's subscription or assignment is malformed";
    if classic.members.is_empty() {
        return Ok(Vec::new());
    } else if !ctx.settings.consumer.allows_upgrade {
        return Err("group.consumer.migration.policy does not allow it while the group has members");
    } else if classic.protocol_type != CONSUMER_PROTOCOL_TYPE {
        return Err("its members are not consumers");
    } else if classic.members.len() > ctx.settings.consumer.members_max {
        return Err("it is larger than group.consumer.max.size");
    }
    let parse = |member: &ClassicGroupMember| {
        let preferred = member.protocols.first().ok_or(MALFORMED)?;
        let subscription =
            consumer_protocol::parse_subscription(&preferred.metadata, ctx.image).ok_or(MALFORMED)?;
        let assignment =
            consumer_protocol::parse_assignment(&member.assignment, ctx.image).ok_or(MALFORMED)?;
        if assignment.has_user_data {
            return Err("its members use a custom assignor");
        }
        let metadata = MemberMetadata {
            instance: member.instance.clone(),
            rack: subscription.rack,
            client: member.client.clone(),
            topic_names: Arc::new(subscription.topics),
            rebalance_timeout_ms: member.rebalance_timeout_ms,
            classic: Some(ClassicMetadata {
                session_timeout_ms: member.session_timeout_ms,
                protocols: member.protocols.clone(),
            }),
            ..MemberMetadata::default()
        };
        let assigned = assignment.partitions;
        let owned_at_join = subscription.owned;
        Ok((
            member.id.clone(),
            ParsedMember {
                metadata,
                assigned,
                owned_at_join,
            },
        ))
    };
    classic.members.values().map(parse).collect()
}
