//! A group of any type: its committed offsets, and its members under one of the rebalance protocols.
//!
//! Offsets, expiry, deletion and listing work on [`Group`], so a new type of group only adds a [`Membership`] variant
//! and supports the queries below. A group keeps its offsets when its type changes.

use std::collections::{BTreeMap, BTreeSet};

use super::classic::ClassicGroup;
use super::consumer::ConsumerGroup;
use super::consumer_protocol::CONSUMER_PROTOCOL_TYPE;
use super::context::GroupContext;
use super::record::OffsetValue;
use super::refusal::Refusal;
use super::reply::{GroupListing, GroupType};
use super::request::{OffsetCommit, TxnCommit};
use super::share::ShareGroup;
use super::streams::StreamsGroup;
use super::types::{Epoch, GroupId, MemberId, TopicName};
use crate::classic_state::GroupState;

/// The members of a group. A group that only stores offsets is an empty classic group.
#[derive(Clone, Debug)]
pub(super) enum Membership {
    Classic(Box<ClassicGroup>),
    Consumer(Box<ConsumerGroup>),
    Share(Box<ShareGroup>),
    Streams(Box<StreamsGroup>),
}

/// A group in a shard.
#[derive(Clone, Debug)]
pub(super) struct Group {
    pub id: GroupId,
    pub membership: Membership,
    pub offsets: BTreeMap<(TopicName, i32), OffsetValue>,
    /// True once a record of the group is committed. Only then is it visible to administrators (G-2).
    pub is_persisted: bool,
}

/// Which of a group's offsets may expire (G-55).
pub(super) struct OffsetUsage<'a> {
    pub subscribed: BTreeSet<&'a [u8]>,
    /// When the last member left, in ms since 1970.
    pub empty_since_ms: Option<i64>,
}

impl Group {
    /// Creates a group without members and offsets.
    pub fn new(id: GroupId, wall_ms: i64) -> Self {
        Self {
            membership: Membership::Classic(Box::new(ClassicGroup::new(id.clone(), wall_ms))),
            id,
            offsets: BTreeMap::new(),
            is_persisted: false,
        }
    }

    /// Returns the members if the group is a classic group.
    pub fn classic(&mut self) -> Option<&mut ClassicGroup> {
        match &mut self.membership {
            Membership::Classic(classic) => Some(classic),
            _ => None,
        }
    }

    /// Returns the members if the group is a consumer group.
    pub fn consumer(&mut self) -> Option<&mut ConsumerGroup> {
        match &mut self.membership {
            Membership::Consumer(consumer) => Some(consumer),
            _ => None,
        }
    }

    /// Returns the members if the group is a share group.
    pub fn share(&mut self) -> Option<&mut ShareGroup> {
        match &mut self.membership {
            Membership::Share(share) => Some(share),
            _ => None,
        }
    }

    /// Returns the members if the group is a streams group.
    pub fn streams(&mut self) -> Option<&mut StreamsGroup> {
        match &mut self.membership {
            Membership::Streams(streams) => Some(streams),
            _ => None,
        }
    }

    /// Returns true if the group has no members. It may have handed out member IDs.
    pub fn is_empty(&self) -> bool {
        match &self.membership {
            Membership::Classic(classic) => classic.state == GroupState::Empty,
            Membership::Consumer(consumer) => consumer.is_empty(),
            Membership::Share(share) => share.is_empty(),
            Membership::Streams(streams) => streams.is_empty(),
        }
    }

    /// Returns true if the group has no members, no offsets and no committed record.
    pub fn is_removable(&self) -> bool {
        let is_unused = match &self.membership {
            Membership::Classic(classic) => {
                classic.members.is_empty() && classic.pending_join_members.is_empty()
            }
            Membership::Consumer(_) | Membership::Share(_) | Membership::Streams(_) => false,
        };
        is_unused && self.offsets.is_empty() && !self.is_persisted
    }

    /// Turns an empty consumer group or streams group into an empty classic group, and queues tombstones for its former
    /// records.
    pub fn reset_to_classic(&mut self, ctx: &mut GroupContext<'_>) {
        let (tombstones, since) = match &mut self.membership {
            Membership::Consumer(consumer) if consumer.is_empty() => {
                consumer.dissolve(ctx);
                (consumer.take_changes(), consumer.empty_since_ms())
            }
            Membership::Streams(streams) if streams.is_empty() => {
                streams.dissolve();
                (streams.take_changes(), streams.empty_since_ms())
            }
            _ => return,
        };
        ctx.enqueue(&self.id, tombstones);
        self.membership = Self::new(self.id.clone(), since.unwrap_or_default()).membership;
    }

    /// Returns the group's entry for ListGroups.
    pub fn listing(&self) -> GroupListing {
        let (group_type, protocol_type, state) = match &self.membership {
            Membership::Classic(classic) => {
                (GroupType::Classic, &*classic.protocol_type, classic.state.name())
            }
            Membership::Consumer(consumer) => (
                GroupType::Consumer,
                CONSUMER_PROTOCOL_TYPE,
                consumer.state().name(),
            ),
            Membership::Share(share) => (GroupType::Share, GroupType::Share.name(), share.state_name()),
            Membership::Streams(streams) => (
                GroupType::Streams,
                GroupType::Streams.name(),
                streams.state_name(),
            ),
        };
        GroupListing {
            group: self.id.clone(),
            group_type,
            protocol_type: protocol_type.to_owned(),
            state,
        }
    }

    /// Checks that the sender may commit offsets. A commit also renews a classic member's session (G-24).
    pub fn validate_offset_commit(
        &self,
        ctx: &mut GroupContext<'_>,
        commit: &OffsetCommit,
        txn_commit: Option<TxnCommit>,
    ) -> Result<(), Refusal> {
        match &self.membership {
            Membership::Classic(classic) => {
                classic.validate_offset_commit(commit, txn_commit)?;
                classic.reschedule_heartbeat(ctx, &commit.member);
                Ok(())
            }
            Membership::Consumer(consumer) => consumer.validate_offset_commit(commit, txn_commit),
            Membership::Streams(streams) => streams.validate_offset_commit(commit, txn_commit),
            Membership::Share(_) => Err(Refusal::GroupNotFound),
        }
    }

    /// Checks the member epoch of a member's OffsetFetch (G-52).
    pub fn validate_offset_fetch(&self, member: &MemberId, epoch: Epoch) -> Result<(), Refusal> {
        match &self.membership {
            Membership::Consumer(consumer) => consumer.validate_offset_fetch(member, epoch),
            Membership::Streams(streams) => streams.validate_offset_fetch(member, epoch),
            Membership::Classic(_) | Membership::Share(_) => Ok(()),
        }
    }

    /// Returns the topics whose offsets must not be deleted, or `None` if any topic may be subscribed (G-53).
    pub fn subscribed_topics(&self) -> Result<Option<BTreeSet<&[u8]>>, Refusal> {
        match &self.membership {
            Membership::Classic(classic)
                if !self.is_empty() && classic.protocol_type != CONSUMER_PROTOCOL_TYPE =>
            {
                Err(Refusal::NonEmptyGroup)
            }
            Membership::Classic(classic) => Ok(classic.subscribed_topics()),
            Membership::Consumer(consumer) => Ok(consumer.topics_in_use()),
            Membership::Streams(streams) => Ok(Some(streams.topics_in_use())),
            Membership::Share(_) => Err(Refusal::GroupNotFound),
        }
    }

    /// Returns `None` if any offset may be in use: during a classic rebalance, or if the subscriptions are unknown.
    /// A share group never expires.
    pub fn offset_usage(&self) -> Option<OffsetUsage<'_>> {
        let empty_since_ms = match &self.membership {
            Membership::Classic(classic) if classic.state == GroupState::Stable => None,
            Membership::Classic(classic) if self.is_empty() && classic.pending_join_members.is_empty() => {
                Some(classic.state_timestamp_ms)
            }
            Membership::Classic(_) | Membership::Share(_) => return None,
            Membership::Consumer(consumer) => consumer.empty_since_ms(),
            Membership::Streams(streams) => streams.empty_since_ms(),
        };
        let subscribed = self.subscribed_topics().ok()??;
        Some(OffsetUsage {
            subscribed,
            empty_since_ms,
        })
    }
}
