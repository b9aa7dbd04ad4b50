//! The group epoch and the target assignment of a streams group (Z-3, Z-5).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ids::Moment;
use metadata::image::Image;

use super::group::StreamsGroup;
use super::member::Member;
use crate::consumer_record::{TargetEpoch, hash_bytes};
use crate::context::{GroupContext, Timer};
use crate::group_event::GroupEvent;
use crate::reply::GroupType;
use crate::streams_record::{StreamsGroupEpoch, StreamsRecord};
use crate::task_assignor::{self, AssignorConfig, MemberSpec};
use crate::tasks::{TaskRole, tasks_in_role};
use crate::topology::{self, Layout, Topology};
use crate::types::{Epoch, MemberId};

impl StreamsGroup {
    /// Bumps the group epoch if an input of the assignor has changed, and computes a target assignment if one is due.
    /// Does nothing new while the group's records cannot be written.
    pub fn advance(&mut self, ctx: &mut GroupContext<'_>) {
        if self.needs_rebalance || ctx.check_writable(&self.id).is_ok() {
            self.refresh(ctx);
            self.update_epoch(ctx);
            self.update_target(ctx);
        }
        self.assert_invariants();
    }

    /// Reads the configuration and the topics from a new image.
    pub(super) fn refresh(&mut self, ctx: &GroupContext<'_>) {
        let offset = Some(ctx.image.next_offset);
        let Some(topology) = self.topology.clone() else {
            self.refreshed_at = None;
            return;
        };
        if self.refreshed_at == offset {
            return;
        }
        let is_first_refresh = self.refreshed_at.is_none();
        self.refreshed_at = offset;
        self.config = ctx.settings.streams_group_config(ctx.image, &self.id);
        self.layout = topology::configure(&topology, ctx.image).map_err(Arc::new);
        let inputs = StreamsGroupEpoch {
            epoch: self.epoch.epoch,
            metadata_hash: metadata_hash(&topology, ctx.image),
            validated_topology_epoch: self.layout.is_ok().then_some(topology.epoch),
            assignment_configs: self.assignment_configs(),
        };
        // The next member starts an epoch in any case, and a new one would restart the retention of the offsets.
        if !self.is_empty() && (inputs != self.epoch || (is_first_refresh && self.has_incomplete_target())) {
            self.needs_rebalance = true;
            self.endpoints = None;
        }
        self.epoch = inputs;
    }

    fn update_epoch(&mut self, ctx: &mut GroupContext<'_>) {
        if std::mem::take(&mut self.needs_rebalance) {
            self.epoch.epoch = self.epoch.epoch.next();
            // A new group's first record is replaced. The epoch precedes the changes that cause it, so that a
            // coordinator that loads only some of them still computes a new target.
            self.changes.retain(|change| !change.is_group_epoch());
            self.record(StreamsRecord::Metadata(Some(self.epoch.clone())));
            self.changes.rotate_right(1);
            let event = GroupEvent::rebalanced(self.epoch.epoch, self.members.len());
            ctx.record_event(&self.id, GroupType::Streams, event);
        }
    }

    /// Lets the instances that start together all join before the first tasks are assigned.
    pub(super) fn delay_first_assignment(&mut self, ctx: &GroupContext<'_>) {
        let delay = ctx
            .settings
            .streams_group_config(ctx.image, &self.id)
            .initial_rebalance_delay;
        self.next_assignment = Some((ctx.at.now.after(delay), "streams.initial.rebalance.delay.ms"));
    }

    fn update_target(&mut self, ctx: &mut GroupContext<'_>) {
        if self.target.epoch == self.epoch.epoch {
            return;
        }
        let timer = Timer::Assignment(self.id.clone());
        if let Some((due, _)) = self.next_assignment
            && ctx.at.now < due
            && !self.is_empty()
        {
            return ctx.timers.set(timer, due);
        }
        ctx.timers.cancel(&timer);
        self.assign(ctx.at.now);
        self.target = TargetEpoch {
            epoch: self.epoch.epoch,
            timestamp_ms: ctx.at.wall_ms,
        };
        self.record(StreamsRecord::TargetMetadata(Some(self.target)));
        let next = ctx.at.now.after(self.config.timing.assignment_interval);
        self.next_assignment = Some((next, "streams.assignment.interval.ms"));
    }

    fn assign(&mut self, now: Moment) {
        let specs: Vec<_> = self
            .members
            .values()
            .map(|member| self.spec(member, now))
            .collect();
        let config = AssignorConfig {
            standby_replicas: self.config.standby_replicas,
            warmup_replicas: self.config.warmup_replicas,
            rack_aware_tags: &self.config.rack_aware_tags,
        };
        let targets = task_assignor::assign(
            self.layout.iter().flat_map(Layout::tasks).collect(),
            &specs,
            config,
        );
        let mut changed = Vec::new();
        for ((id, member), target) in self.members.iter_mut().zip(targets) {
            if *member.target != target {
                member.target = Arc::new(target);
                changed.push(StreamsRecord::Target(
                    id.clone(),
                    Some(Arc::clone(&member.target)),
                ));
            }
        }
        for record in changed {
            self.record(record);
        }
    }

    fn spec<'a>(&self, member: &'a Member, now: Moment) -> MemberSpec<'a> {
        let assigned = member.current.assigned.keys();
        let candidates = assigned.clone().chain(member.task_offsets.keys());
        MemberSpec {
            process: &member.metadata.process,
            tags: &member.metadata.tags,
            previous: &member.target,
            running: if member.current.epoch >= Epoch::JOIN {
                assigned.collect()
            } else {
                Default::default()
            },
            offsets: &member.task_offsets,
            caught_up: candidates
                .filter(|task| member.is_caught_up(task, &self.config, now))
                .collect(),
            can_warm_up: !member.is_old_client,
        }
    }

    /// Returns true if the next assignment would move a task to this member, which has been warming it up.
    pub(super) fn has_warmed_up(&self, ctx: &GroupContext<'_>, id: &MemberId) -> bool {
        let member = &self.members[id];
        let is_ready = |task| member.is_old_client || member.is_caught_up(task, &self.config, ctx.at.now);
        self.target.epoch == self.epoch.epoch && tasks_in_role(&member.target, TaskRole::Warmup).any(is_ready)
    }

    /// Returns true if the current target lacks tasks. The replacement of a static member removes a member without a
    /// new epoch, so a log that ends among its records leaves such a target.
    fn has_incomplete_target(&self) -> bool {
        let roles = || self.members.values().flat_map(|member| member.target.values());
        let active = roles().filter(|role| **role == TaskRole::Active).count();
        let copies = roles().count() - active;
        let tasks = || self.layout.iter().flat_map(Layout::tasks);
        let stateful = tasks().filter(|(_, is_stateful)| *is_stateful).count();
        let processes: BTreeSet<_> = self
            .members
            .values()
            .map(|member| &member.metadata.process)
            .collect();
        let standbys = stateful
            * self
                .config
                .standby_replicas
                .min(processes.len().saturating_sub(1));
        self.target.epoch == self.epoch.epoch && (active < tasks().count() || copies < standbys)
    }

    fn assignment_configs(&self) -> BTreeMap<String, String> {
        let config = &self.config;
        let configs = [
            ("num.standby.replicas", config.standby_replicas.to_string()),
            ("num.warmup.replicas", config.warmup_replicas.to_string()),
            ("rack.aware.assignment.tags", config.rack_aware_tags.join(",")),
        ];
        let set = configs.into_iter().filter(|(_, value)| !value.is_empty());
        set.map(|(key, value)| (key.to_owned(), value)).collect()
    }
}

/// Hashes the IDs and the partition counts of the topics that exist.
fn metadata_hash(topology: &Topology, image: &Image) -> i64 {
    let topics = topology
        .topics()
        .filter_map(|name| image.topic_by_name(name.as_str()));
    topics.fold(0, |hash, topic| {
        let hash = hash_bytes(hash, &topic.id.0.0.to_be_bytes());
        hash_bytes(hash, &(topic.partitions.len() as u64).to_be_bytes())
    })
}
