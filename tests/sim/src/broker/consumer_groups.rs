//! The shell's work for consumer groups (KIP-848): offloaded assignments and regular expressions. It also reports the
//! assignments and members of the consumer group and the streams group to the checkers.

use std::sync::Arc;
use std::time::Duration;

use broker_core::coordinator::{self, CoordinatorType, Effect, Record};
use broker_core::group::{
    AssignmentJob, GroupNotice, GroupType, MemberId, Partitions, RegexMatches, Reply, Request,
};
use ids::{LeaderEpoch, PartitionId, PartitionIndex};
use metadata::image::Image;

use super::coordinator_state::{Caller, ReplyAudit};
use super::{Broker, Task};
use crate::consumer_protocol;
use crate::coverage::Mark;
use crate::message::{CONSUMER_GROUP, STREAMS_GROUP};
use crate::node::{Output, SimTime};
use crate::observation::Observation;
use crate::streams_event::{StreamsEvent, active_tasks};

/// The longest that a blocking task takes. Members can join and leave meanwhile.
const BLOCKING_TASK_MAX: Duration = Duration::from_millis(300);

impl Broker {
    /// Starts the tasks that a coordinator's effects ask for, and reports the assignments in its replies.
    pub(super) fn apply_consumer_group_effects(
        &mut self,
        at: SimTime,
        partition: PartitionId,
        effects: &[Effect],
        out: &mut Vec<Output>,
    ) {
        let image = Arc::clone(self.image());
        let Some(coordinators) = &mut self.coordinators else {
            return;
        };
        let Some(slot) = coordinators.runtimes.get(&partition) else {
            return;
        };
        let epoch = slot.context.leader_epoch();
        let mut spawn = |task| {
            let delay = coordinators.rng.duration(Duration::ZERO, BLOCKING_TASK_MAX);
            self.tasks.schedule(at.elapsed + delay, task);
        };
        for effect in effects {
            match effect {
                Effect::Assign(job) => spawn(Task::Assign(partition, epoch, job.clone())),
                Effect::GroupNotice(_, notice) => out.extend(mark_for(notice).map(Output::Mark)),
                Effect::Reply(to, coordinator::Reply::Group(reply)) => {
                    if let Reply::ConsumerHeartbeat(Ok(result)) = reply
                        && !result.regexes_to_resolve.is_empty()
                    {
                        spawn(Task::RegexesResolved(resolve(&image, &result.regexes_to_resolve)));
                    }
                    if let Reply::StreamsHeartbeat(Ok(result)) = reply
                        && let Some(tasks) = &result.tasks
                    {
                        let event = StreamsEvent::Assigned(epoch, result.member.clone(), active_tasks(tasks));
                        out.push(Output::Observe(Observation::Streams(event)));
                    }
                    let caller = slot.waiting.get(to).map(|waiting| &waiting.caller);
                    if let Some((member, partitions)) = assignment_in(reply, caller, &image) {
                        out.push(Output::Observe(Observation::PartitionsAssigned {
                            epoch,
                            member,
                            partitions,
                        }));
                    }
                }
                _ => {}
            }
        }
    }

    /// Runs an assignment job, and passes the result to the coordinator that started it.
    pub(super) fn run_assignment(
        &mut self,
        at: SimTime,
        (partition, epoch): (PartitionId, LeaderEpoch),
        job: AssignmentJob,
        out: &mut Vec<Output>,
    ) {
        let (now, image) = (self.coordinator_now(at), Arc::clone(self.image()));
        let coordinators = self.coordinators.as_mut();
        if let Some(slot) = coordinators.and_then(|it| it.runtime_at(partition, epoch)) {
            let effects = slot.prepare_step(&image).on_assigned(job.run(), now);
            out.push(Output::Mark(Mark::AssignmentOffloaded));
            self.apply_coordinator_effects(at, partition, effects, out);
        }
    }

    /// Passes the matches of regular expressions to the group's coordinator, if this broker still is that.
    pub(super) fn on_regexes_resolved(&mut self, at: SimTime, matches: RegexMatches, out: &mut Vec<Output>) {
        out.push(Output::Mark(Mark::RegexResolved));
        let request = coordinator::Request::Group(Request::RegexesResolved(matches));
        self.submit_to_coordinator(
            at,
            self.group_partition(CONSUMER_GROUP),
            Caller::Task,
            request,
            out,
        );
    }

    /// Reports the members that a coordinator has loaded, if it is that of the consumer group or the streams group.
    pub(super) fn report_loaded_members(&self, partition: PartitionId, out: &mut Vec<Output>) {
        let Some(coordinators) = &self.coordinators else {
            return;
        };
        let Some((slot, stored)) = coordinators
            .runtimes
            .get(&partition)
            .zip(coordinators.stored_members.get(&partition))
        else {
            return;
        };
        let (epoch, config) = (slot.context.leader_epoch(), &coordinators.config);
        if config.consumer_group.is_some() && self.group_partition(CONSUMER_GROUP) == Some(partition) {
            out.push(Output::Observe(Observation::MembersLoaded {
                epoch,
                members: stored.members(),
            }));
        }
        if config.has_streams_group && self.group_partition(STREAMS_GROUP) == Some(partition) {
            out.push(Output::Observe(Observation::Streams(StreamsEvent::Loaded(
                epoch,
                stored.streams.clone(),
            ))));
        }
    }

    /// Reports the members after each appended record that lists some.
    pub(super) fn report_stored_members(
        &mut self,
        (partition, epoch): (PartitionId, LeaderEpoch),
        records: &[Record],
        out: &mut Vec<Output>,
    ) {
        let coordinators = self.coordinators.as_mut();
        let Some(stored) = coordinators.and_then(|it| it.stored_members.get_mut(&partition)) else {
            return;
        };
        for record in records {
            out.extend(stored.replay(record).map(|group_type| {
                Output::Observe(match group_type {
                    GroupType::Streams => {
                        Observation::Streams(StreamsEvent::Stored(epoch, stored.streams.clone()))
                    }
                    _ => Observation::MembersStored {
                        epoch,
                        members: stored.members(),
                    },
                })
            }));
        }
    }

    fn group_partition(&self, group: &str) -> Option<PartitionId> {
        coordinator::local_coordinator_partition(self.image(), self.config.me, CoordinatorType::Groups, group)
    }
}

fn mark_for(notice: &GroupNotice) -> Option<Mark> {
    match notice {
        GroupNotice::Migrated(GroupType::Consumer) => Some(Mark::GroupUpgraded),
        GroupNotice::Migrated(GroupType::Classic) => Some(Mark::GroupDowngraded),
        GroupNotice::MemberFenced(..) => Some(Mark::MemberFenced),
        GroupNotice::Migrated(GroupType::Share | GroupType::Streams)
        | GroupNotice::Rebalanced(_)
        | GroupNotice::StatePartitionsTooLarge
        | GroupNotice::OffsetsCommitted(_) => None,
    }
}

/// Matches regular expressions that consist of a prefix and `.*`.
fn resolve(image: &Image, regexes: &[String]) -> RegexMatches {
    let matches = |regex: &String| {
        let names = image.topic_names.keys();
        let matching = names.filter(|name| name.starts_with(regex.trim_end_matches(".*")));
        (regex.clone(), matching.map(|name| name.as_str().into()).collect())
    };
    RegexMatches {
        group: CONSUMER_GROUP.into(),
        version: image.next_offset.0,
        matches: regexes.iter().map(matches).collect(),
    }
}

/// Returns the member and the partitions if a reply has an assignment of the consumer group.
fn assignment_in(reply: &Reply, caller: Option<&Caller>, image: &Image) -> Option<(MemberId, Partitions)> {
    match (reply, caller?) {
        (Reply::ConsumerHeartbeat(Ok(result)), _) => {
            Some((result.member.clone(), result.assignment.clone()?))
        }
        (Reply::Sync(Ok(synced)), Caller::Client(_, ReplyAudit::Sync(member))) => {
            let named = consumer_protocol::decode_assignment(&synced.assignment);
            let partitions = named.into_iter().filter_map(|(name, index)| {
                let (topic, index) = (image.topic_by_name(&name)?.id, PartitionIndex(index));
                Some(PartitionId { topic, index })
            });
            Some((member.clone(), partitions.collect()))
        }
        _ => None,
    }
}
