//! The group epoch and the target assignment of a share group.

use std::collections::BTreeMap;
use std::sync::Arc;

use ids::{PartitionId, TopicId};
use metadata::image::Image;

use super::assignor;
use super::group::ShareGroup;
use crate::consumer_record::{TargetEpoch, hash_bytes};
use crate::context::{GroupContext, Timer};
use crate::share_record::ShareRecord;
use crate::types::{MemberId, Partitions};

impl ShareGroup {
    /// Completes an event: brings the assignment up to date, and responds to the joins that wait for it.
    pub fn finish_event(&mut self, ctx: &mut GroupContext<'_>) {
        self.advance(ctx);
        self.complete_joins(ctx);
    }

    /// Bumps the group epoch if the members or the partitions have changed, and computes a target assignment if one is
    /// due. Does nothing new while the group's records cannot be written.
    pub(super) fn advance(&mut self, ctx: &mut GroupContext<'_>) {
        if self.needs_rebalance || ctx.check_writable(&self.id).is_ok() {
            self.update_epoch(ctx);
            self.update_target(ctx);
        }
    }

    fn update_epoch(&mut self, ctx: &mut GroupContext<'_>) {
        let offset = Some(ctx.image.next_offset);
        if !self.needs_rebalance && self.refreshed_at == offset {
            return;
        }
        self.refreshed_at = offset;
        self.config = ctx.settings.share_group_config(ctx.image, &self.id);
        let subscribers = self.subscribers(ctx.image);
        self.track_partitions(ctx.image, subscribers.keys().copied());
        let partitions = subscribers
            .keys()
            .flat_map(|topic| self.initialized_partitions(*topic));
        let metadata_hash = partitions.fold(0, |hash, partition| {
            let hash = hash_bytes(hash, &partition.topic.0.0.to_be_bytes());
            hash_bytes(hash, &partition.index.0.to_be_bytes())
        });
        if std::mem::take(&mut self.needs_rebalance) || metadata_hash != self.epoch.metadata_hash {
            self.bump_epoch(ctx, metadata_hash);
        }
    }

    fn update_target(&mut self, ctx: &mut GroupContext<'_>) {
        if self.target.epoch == self.epoch.epoch {
            return;
        }
        let timer = Timer::Assignment(self.id.clone());
        let due = self
            .assigned_at
            .map(|at| at.after(self.config.assignment_interval));
        if let Some(due) = due.filter(|due| ctx.at.now < *due && !self.is_empty()) {
            return ctx.timers.set(timer, due);
        }
        ctx.timers.cancel(&timer);
        let targets = self.compute_targets(ctx.image);
        self.assigned_at = targets
            .iter()
            .any(|target| !target.is_empty())
            .then_some(ctx.at.now);
        let members = self.members.iter_mut().zip(targets);
        let changed = members.filter(|((_, member), target)| *member.target != *target);
        let changed = changed.map(|((id, member), target)| {
            member.target = Arc::new(target);
            (id.clone(), Arc::clone(&member.target))
        });
        for (id, target) in changed.collect::<Vec<(MemberId, _)>>() {
            self.record(ShareRecord::Target(id, Some(target)));
        }
        self.target = TargetEpoch {
            epoch: self.epoch.epoch,
            timestamp_ms: ctx.at.wall_ms,
        };
        self.record(ShareRecord::TargetMetadata(Some(self.target)));
    }

    /// Returns the new target of each member, in order. Topics with the same subscribers are balanced together.
    fn compute_targets(&self, image: &Image) -> Vec<Partitions> {
        let mut pools: BTreeMap<Vec<usize>, Vec<PartitionId>> = BTreeMap::new();
        for (topic, members) in self.subscribers(image) {
            pools
                .entry(members)
                .or_default()
                .extend(self.initialized_partitions(topic));
        }
        let previous: Vec<&Partitions> = self.members.values().map(|member| &*member.target).collect();
        let mut targets = vec![Partitions::new(); previous.len()];
        for (members, partitions) in pools {
            let previous: Vec<_> = members.iter().map(|member| previous[*member]).collect();
            for (member, assigned) in members.into_iter().zip(assignor::assign(&partitions, &previous)) {
                targets[member].extend(assigned);
            }
        }
        targets
    }

    /// Returns the existing topics that members subscribe to, each with the positions of those members.
    fn subscribers(&self, image: &Image) -> BTreeMap<TopicId, Vec<usize>> {
        let mut subscribers: BTreeMap<TopicId, Vec<usize>> = BTreeMap::new();
        for (position, member) in self.members.values().enumerate() {
            let names = member.metadata.topic_names.iter();
            for topic in names.filter_map(|name| image.topic_by_name(name.as_str())) {
                subscribers.entry(topic.id).or_default().push(position);
            }
        }
        subscribers
    }

    fn initialized_partitions(&self, topic: TopicId) -> impl Iterator<Item = PartitionId> {
        let indexes = self
            .state
            .initialized
            .get(&topic)
            .into_iter()
            .flat_map(|(_, indexes)| indexes);
        indexes.map(move |index| PartitionId { topic, index: *index })
    }
}
