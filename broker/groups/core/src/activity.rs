//! Summarizes a group that is in use.

use ids::{Offset, PartitionId, PartitionIndex};
use metadata::image::Image;

use crate::active_group::{ACTIVE_FOR, ActiveGroup, ActiveOffset};
use crate::any_group::{Group, Membership};
use crate::classic_member::ClassicGroupMember;
use crate::classic_state::GroupState;
use crate::consumer_protocol::CONSUMER_PROTOCOL_TYPE;
use crate::context::GroupContext;
use crate::record::OffsetValue;
use crate::reply::Reply;
use crate::types::{ReplyId, TopicName};

/// A client may list any number of assignors.
const ASSIGNORS_MAX: usize = 10;

/// Replies with the groups that are in use.
pub(super) fn reply_active<'a>(
    ctx: &mut GroupContext<'_>,
    to: ReplyId,
    groups: impl Iterator<Item = &'a Group>,
) {
    let active = groups
        .filter_map(|group| group.activity(ctx.image, ctx.at.wall_ms))
        .collect();
    ctx.reply(to, Reply::ListActive(active));
}

impl Group {
    /// Returns `None` for a group that is not in use, and for a share group, which has no committed offsets.
    fn activity(&self, image: &Image, now_ms: i64) -> Option<ActiveGroup> {
        let recent_ms = now_ms.saturating_sub(ACTIVE_FOR.as_millis().try_into().unwrap_or(i64::MAX));
        let (members, empty_since_ms) = match &self.membership {
            Membership::Classic(classic) if classic.protocol_type.is_empty() => (0, None),
            Membership::Classic(classic) => (classic.members.len(), Some(classic.state_timestamp_ms)),
            Membership::Consumer(consumer) => (consumer.member_count(), consumer.empty_since_ms()),
            Membership::Streams(streams) => (streams.member_count(), streams.empty_since_ms()),
            Membership::Share(_) => return None,
        };
        let is_recent = |value: &OffsetValue| !value.is_mirrored && recent_ms <= value.commit_timestamp_ms;
        let had_members = members > 0 || empty_since_ms.is_some_and(|since_ms| recent_ms <= since_ms);
        if !had_members && !self.offsets.values().any(is_recent) {
            return None;
        }
        let mut active = ActiveGroup {
            group: self.id.clone(),
            members,
            ..ActiveGroup::default()
        };
        self.add_subscriptions(&mut active);
        for ((name, index), value) in &self.offsets {
            if let Some(topic) = image.topic_by_name(name.as_str())
                && value.offset >= 0
                && value.topic.is_none_or(|id| id == topic.id)
            {
                active.offsets.push(ActiveOffset {
                    partition: PartitionId {
                        topic: topic.id,
                        index: PartitionIndex(*index),
                    },
                    offset: Offset(value.offset),
                    is_recent: is_recent(value),
                });
            }
        }
        Some(active)
    }

    fn add_subscriptions(&self, active: &mut ActiveGroup) {
        match &self.membership {
            Membership::Classic(classic) => {
                let members = classic.members.values();
                active.topics = members.flat_map(ClassicGroupMember::topics).collect();
                active.is_rebalancing = !matches!(classic.state, GroupState::Empty | GroupState::Stable);
                if classic.protocol_type == CONSUMER_PROTOCOL_TYPE {
                    let names = classic.shared_protocols().into_iter().take(ASSIGNORS_MAX);
                    active.common_assignors = names.map(str::to_owned).collect();
                }
            }
            Membership::Consumer(consumer) => {
                active.topics = consumer.subscribed_topics().into_iter().cloned().collect();
                active.remote_assignors = consumer.remote_assignors();
                let names = consumer.shared_protocols().take(ASSIGNORS_MAX);
                active.common_assignors = names.cloned().collect();
            }
            Membership::Streams(streams) => {
                let names = streams.topics_in_use().into_iter();
                active.topics = names.flat_map(str::from_utf8).map(TopicName::from).collect();
            }
            Membership::Share(_) => {}
        }
    }
}
