//! The group epoch and the target assignment (G-33, G-34).

use std::collections::BTreeSet;
use std::sync::Arc;

use metadata::image::{Image, Topic};

use super::group::ConsumerGroup;
use crate::assignor::{AssignmentJob, Assignor, ComputedAssignment, MemberSpec};
use crate::consumer_record::{ConsumerRecord, GroupEpoch, TargetEpoch, hash_bytes};
use crate::context::{Effect, GroupContext, Timer};
use crate::group_event::GroupEvent;
use crate::reply::GroupType;
use crate::settings::ConsumerSettings;
use crate::types::TopicName;

impl ConsumerGroup {
    /// Bumps the group epoch if the members or the topics have changed, and computes a target assignment if one is due.
    /// Does nothing new while the group's records cannot be written.
    pub fn advance(&mut self, ctx: &mut GroupContext<'_>) {
        if self.needs_rebalance || ctx.check_writable(&self.id).is_ok() {
            self.update_epoch(ctx);
            self.update_target(ctx);
        }
        self.assert_invariants();
    }

    fn update_epoch(&mut self, ctx: &mut GroupContext<'_>) {
        let offset = Some(ctx.image.next_offset);
        if !self.needs_rebalance && self.refreshed_at == offset {
            return;
        }
        let is_first_refresh = std::mem::replace(&mut self.refreshed_at, offset).is_none();
        self.config = ctx.settings.consumer_group_config(ctx.image, &self.id);
        self.remove_unused_regexes();
        self.needs_rebalance |= is_first_refresh && self.has_incomplete_target(ctx.image);
        let metadata_hash = self.metadata_hash(ctx.image);
        if std::mem::take(&mut self.needs_rebalance) || metadata_hash != self.epoch.metadata_hash {
            let epoch = self.epoch.epoch.next();
            self.epoch = GroupEpoch { epoch, metadata_hash };
            // A new group's first record is replaced. The epoch precedes the changes that cause it, so that a
            // coordinator that loads only some of them still computes a new target.
            self.changes.retain(|change| !change.is_group_epoch());
            self.record(ConsumerRecord::Metadata(Some(self.epoch)));
            self.changes.rotate_right(1);
            let event = GroupEvent::rebalanced(self.epoch.epoch, self.members.len());
            ctx.record_event(&self.id, GroupType::Consumer, event);
        }
    }

    fn update_target(&mut self, ctx: &mut GroupContext<'_>) {
        if self.target.epoch == self.epoch.epoch || (self.running_job.is_some() && !self.is_empty()) {
            return;
        }
        let due = self
            .assigned_at
            .map(|at| at.after(self.config.assignment_interval));
        let timer = Timer::Assignment(self.id.clone());
        if let Some(due) = due.filter(|due| ctx.at.now < *due && !self.is_empty()) {
            return ctx.timers.set(timer, due);
        }
        ctx.timers.cancel(&timer);
        let job = self.assignment_job(ctx);
        self.running_job = Some(job.id);
        let partitions = self.partition_count(ctx.image);
        let is_large = self.members.len() + partitions >= ctx.settings.consumer.offload_size_min;
        if is_large && self.config.offloads_assignor {
            ctx.effects.push(Effect::Assign(Box::new(job)));
        } else {
            self.on_assigned(ctx, job.run());
        }
    }

    fn assignment_job(&self, ctx: &mut GroupContext<'_>) -> AssignmentJob {
        let mut members: Vec<_> = self.members.iter().collect();
        // Static members keep their place when their member IDs change.
        members.sort_by_key(|(_, member)| (member.metadata.instance.is_none(), &member.metadata.instance));
        let specs = members.into_iter().map(|(id, member)| {
            let metadata = &member.metadata;
            let matches = metadata
                .regex
                .as_ref()
                .and_then(|regex| self.resolved_regexes.get(regex));
            let topics = [&metadata.topic_names]
                .into_iter()
                .chain(matches.map(|resolved| &resolved.topics));
            MemberSpec {
                id: id.clone(),
                rack: metadata.rack.clone(),
                topics: topics.cloned().collect(),
                target: Arc::clone(&member.target),
            }
        });
        *ctx.last_job += 1;
        AssignmentJob {
            id: *ctx.last_job,
            group: self.id.clone(),
            epoch: self.epoch.epoch,
            assignor: self.assignor(&ctx.settings.consumer),
            members: specs.collect(),
            image: Arc::clone(ctx.image),
        }
    }

    /// Installs a target assignment, unless its job was cancelled. Members that have left meanwhile are skipped.
    pub fn on_assigned(&mut self, ctx: &GroupContext<'_>, computed: ComputedAssignment) {
        if self.running_job.take_if(|job| *job == computed.job).is_none() {
            return;
        }
        for (id, target) in computed.changed {
            if let Some(member) = self.members.get_mut(&id) {
                let target = Arc::new(target);
                member.target = Arc::clone(&target);
                self.record(ConsumerRecord::Target(id, Some(target)));
            }
        }
        self.target = TargetEpoch {
            epoch: computed.epoch,
            timestamp_ms: ctx.at.wall_ms,
        };
        self.record(ConsumerRecord::TargetMetadata(Some(self.target)));
        self.assigned_at = (!self.is_empty()).then_some(ctx.at.now);
        self.assert_invariants();
    }

    /// Returns the assignor that most members name. A tie goes to the default.
    pub(super) fn assignor(&self, settings: &ConsumerSettings) -> Assignor {
        let votes = |assignor: Assignor| self.index.assignors.get(assignor.name());
        let other = settings
            .other_assignor
            .filter(|other| votes(settings.default_assignor) < votes(*other));
        other.unwrap_or(settings.default_assignor)
    }

    /// Returns the topics that a member subscribes to by name or by regular expression.
    pub fn subscribed_topics(&self) -> BTreeSet<&TopicName> {
        let matches = self
            .resolved_regexes
            .values()
            .flat_map(|resolved| resolved.topics.iter());
        self.index.topic_names.keys().chain(matches).collect()
    }

    /// Returns true if the current target lacks partitions. The replacement of a static member and a downgrade remove a
    /// member without a new epoch, so a log that ends among their records leaves such a target.
    fn has_incomplete_target(&self, image: &Image) -> bool {
        let assigned: usize = self.members.values().map(|member| member.target.len()).sum();
        self.target.epoch == self.epoch.epoch && assigned < self.partition_count(image)
    }

    fn partition_count(&self, image: &Image) -> usize {
        self.existing_topics(image)
            .map(|topic| topic.partitions.len())
            .sum()
    }

    fn existing_topics<'a>(&'a self, image: &'a Image) -> impl Iterator<Item = &'a Arc<Topic>> {
        let names = self.subscribed_topics().into_iter();
        names.filter_map(|name| image.topic_by_name(name.as_str()))
    }

    /// Hashes what the assignors read from the metadata. The hash of no topics is zero.
    pub(super) fn metadata_hash(&self, image: &Image) -> i64 {
        let mut hash = 0;
        for topic in self.existing_topics(image) {
            hash = hash_bytes(hash, &topic.id.0.0.to_be_bytes());
            hash = hash_bytes(hash, &(topic.partitions.len() as u64).to_be_bytes());
            // The racks of the replicas matter only to members that have a rack.
            if self.index.racks.is_empty() {
                continue;
            }
            for (index, partition) in &topic.partitions {
                let racks = partition
                    .replicas
                    .iter()
                    .filter_map(|id| image.brokers.get(id)?.rack.as_ref());
                for rack in racks.collect::<BTreeSet<_>>() {
                    hash = hash_bytes(hash_bytes(hash, &index.0.to_be_bytes()), rack.as_bytes());
                }
            }
        }
        hash
    }
}
