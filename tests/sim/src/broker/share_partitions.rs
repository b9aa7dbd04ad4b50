//! Loads and drives share partitions, and carries their calls and those of the group coordinator to the share coordinator.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use broker_core::coordinator::{self, CoordinatorType, Effect};
use broker_core::group::{ShareStateJob, ShareStateResult};
use broker_core::share::{
    ChangeId, DeadLetters, EpochStarts, Operation, PruneStep, Refusal, Reply, Request, SharePartition,
    SharePartitionKey,
};
use ids::{LeaderEpoch, Offset, PartitionId};

use super::coordinator_state::Caller;
use super::pending::InFlight;
use super::share_calls::{CallOrigin, ShareCall};
use super::share_state::{LedPartition, RunningJob, ShareTask};
use super::{Broker, Task};
use crate::coverage::Mark;
use crate::message::{CallKey, NodeId, NodeRequest, SHARE_GROUP};
use crate::node::{Output, SimTime};
use crate::observation::Observation;
use crate::share_event::ShareEvent;
use crate::store::TieringEvent;

const CALL_TIMEOUT: Duration = Duration::from_secs(1);
const RETRY_BACKOFF: Duration = Duration::from_millis(50);
/// The time that a write to the dead-letter topic takes. The topic itself is not simulated.
const DEAD_LETTER_DELAY: Duration = Duration::from_millis(20);

impl Broker {
    /// Returns the share-partition start offset, if this broker has the share partition in memory.
    #[must_use]
    pub fn share_start_offset(&self, partition: PartitionId) -> Option<Offset> {
        Some(
            self.share
                .partitions
                .get(&partition)?
                .active
                .as_ref()?
                .in_flight_offsets()
                .start,
        )
    }

    pub(super) fn led_epoch(&self, partition: PartitionId) -> Option<LeaderEpoch> {
        let view = self.partitions.get(&partition)?.replica.view();
        coordinator::is_leader_in_epoch(&view, view.leader_epoch).then_some(view.leader_epoch)
    }

    /// Starts to load a share partition that this broker leads, unless it is in memory.
    pub(super) fn load_share_partition(&mut self, at: SimTime, partition: PartitionId) {
        let Some(epoch) = self
            .led_epoch(partition)
            .filter(|_| !self.share.partitions.contains_key(&partition))
        else {
            return;
        };
        let led = LedPartition {
            number: self.next_id(),
            epoch,
            active: None,
            stored: ChangeId::default(),
            members: BTreeSet::new(),
            is_writing_letters: false,
        };
        let epochs = self.partitions[&partition].log.view().epochs();
        let starts = EpochStarts::new(epochs.entries().iter().map(|entry| (entry.epoch, entry.start)));
        self.tasks.schedule(
            at.elapsed,
            call_task(partition, led.number, Operation::Read(epoch, starts)),
        );
        self.share.partitions.insert(partition, led);
    }

    /// Does what the task of each share partition does in the real broker. Runs after every input.
    pub(super) fn drive_share_partitions(&mut self, at: SimTime, out: &mut Vec<Output>) {
        let now = self.now(at);
        let mut partitions = std::mem::take(&mut self.share.partitions);
        partitions.retain(|id, led| {
            let is_idle = led.members.is_empty() && led.active.iter().all(SharePartition::is_settled);
            self.led_epoch(*id) == Some(led.epoch) && !is_idle
        });
        self.share.partitions = partitions;
        self.complete_share_fetches(at, out);
        for (id, led) in &mut self.share.partitions {
            let Some(partition) = &mut led.active else {
                continue;
            };
            partition.tick(now);
            if let Some(update) = partition.start_write(now) {
                self.tasks
                    .schedule(at.elapsed, call_task(*id, led.number, Operation::Write(update)));
            }
            let letters = partition.next_dead_letters();
            if !letters.is_empty() && !std::mem::replace(&mut led.is_writing_letters, true) {
                let task = Task::Share(ShareTask::DeadLetters(*id, led.number, letters));
                self.tasks.schedule(at.elapsed + DEAD_LETTER_DELAY, task);
            }
        }
    }

    pub(super) fn run_share_task(&mut self, at: SimTime, task: ShareTask, out: &mut Vec<Output>) {
        match task {
            ShareTask::Send(call) => self.send_share_call(at, call, out),
            ShareTask::DeadLetters(partition, number, letters) => {
                self.write_dead_letters(partition, number, &letters, out)
            }
            ShareTask::Prune(partition, before) => self.prune(at, partition, before, out),
        }
    }

    /// Starts the jobs of a group coordinator, and the pruning of a share coordinator.
    pub(super) fn apply_share_effects(&mut self, at: SimTime, id: PartitionId, effects: &[Effect]) {
        for effect in effects {
            let Some(slot) = self.coordinators.as_mut().and_then(|it| it.runtimes.get_mut(&id)) else {
                return;
            };
            match effect {
                Effect::ChangeShareState(job) => {
                    let epoch = slot.context.leader_epoch();
                    self.start_job(at, (id, epoch), job);
                }
                Effect::Prune(PruneStep::Mark) => {
                    slot.prune_offset = self
                        .partitions
                        .get(&id)
                        .map_or(Offset::ZERO, |local| local.log.log_end());
                }
                Effect::Prune(PruneStep::Delete) => {
                    self.tasks
                        .schedule(at.elapsed, Task::Share(ShareTask::Prune(id, slot.prune_offset)));
                }
                _ => {}
            }
        }
    }

    /// Passes another broker's call to the share coordinator.
    pub(super) fn on_share_request(
        &mut self,
        at: SimTime,
        call: CallKey,
        request: Request,
        out: &mut Vec<Output>,
    ) {
        let key = request.key.coordinator_key();
        let id = coordinator::local_coordinator_partition(
            self.image(),
            self.config.me,
            CoordinatorType::Share,
            &key,
        );
        self.submit_to_coordinator(
            at,
            id,
            Caller::ShareClient(call),
            coordinator::Request::Share(request),
            out,
        );
    }

    /// Handles the reply to a call, or its absence.
    pub(super) fn on_share_reply(
        &mut self,
        at: SimTime,
        call: ShareCall,
        reply: Option<Reply>,
        out: &mut Vec<Output>,
    ) {
        let (id, now) = (call.request.key.partition, self.now(at));
        let number = match call.origin {
            CallOrigin::Job(number) => return self.on_job_reply(at, number, &call.request, reply, out),
            CallOrigin::Partition(number) => number,
        };
        let config = self
            .coordinators
            .as_ref()
            .and_then(|it| it.config.share_config.clone());
        let Some(led) = self
            .share
            .partitions
            .get_mut(&id)
            .filter(|led| led.number == number)
        else {
            return;
        };
        match (reply, &mut led.active, config.zip(self.partitions.get(&id))) {
            (None | Some(Err(Refusal::WriteFailed(_) | Refusal::UnknownPartition)), ..) => {
                self.tasks
                    .schedule(at.elapsed + RETRY_BACKOFF, Task::Share(ShareTask::Send(call)));
            }
            (Some(Ok(_)), Some(partition), _) => led.stored = partition.on_written(),
            (Some(Ok(Some(stored))), None, Some((config, local))) => {
                led.active = Some(SharePartition::new(
                    config,
                    &stored,
                    led.epoch,
                    local.log.log_start(),
                    now,
                ));
            }
            (reply, ..) => {
                out.extend(
                    (reply == Some(Err(Refusal::FencedLeaderEpoch)))
                        .then_some(Output::Mark(Mark::ShareLeaderFenced)),
                );
                self.share.partitions.remove(&id);
            }
        }
    }

    fn send_share_call(&mut self, at: SimTime, call: ShareCall, out: &mut Vec<Output>) {
        let key = call.request.key.coordinator_key();
        let leader = coordinator::coordinator_partition(self.image(), CoordinatorType::Share, &key)
            .and_then(|(_, it)| it.leader);
        let Some(leader) = leader else {
            return self.on_share_reply(at, call, None, out);
        };
        let (key, request) = (self.new_call_key(), NodeRequest::ShareState(call.request.clone()));
        self.in_flight.insert(key, InFlight::ShareState(call));
        out.push(Output::Request(
            key,
            NodeId::Broker(leader.0),
            request,
            CALL_TIMEOUT,
        ));
    }

    fn start_job(&mut self, at: SimTime, coordinator: (PartitionId, LeaderEpoch), job: &ShareStateJob) {
        let number = self.next_id();
        let result = ShareStateResult {
            job: job.id,
            group: job.group.clone(),
            failed: BTreeSet::new(),
        };
        self.share.jobs.insert(
            number,
            RunningJob {
                coordinator,
                result,
                calls_left: job.changes.len(),
            },
        );
        for request in Request::for_job(job) {
            let origin = CallOrigin::Job(number);
            self.schedule_soon(at, Task::Share(ShareTask::Send(ShareCall { request, origin })));
        }
    }

    fn on_job_reply(
        &mut self,
        at: SimTime,
        number: u64,
        request: &Request,
        reply: Option<Reply>,
        out: &mut Vec<Output>,
    ) {
        let mut job = self
            .share
            .jobs
            .remove(&number)
            .expect("a job waits for all of its calls");
        if reply.is_none_or(|reply| reply.is_err_and(|refusal| !request.is_settled_by(refusal))) {
            job.result.failed.insert(request.key.partition);
        }
        job.calls_left -= 1;
        if 0 < job.calls_left {
            self.share.jobs.insert(number, job);
            return;
        }
        let (now, image, (id, epoch)) = (
            self.coordinator_now(at),
            Arc::clone(self.image()),
            job.coordinator,
        );
        if let Some(slot) = self.coordinators.as_mut().and_then(|it| it.runtime_at(id, epoch)) {
            let effects = slot.prepare_step(&image).on_share_state_changed(job.result, now);
            self.apply_coordinator_effects(at, id, effects, out);
        }
    }

    fn write_dead_letters(
        &mut self,
        id: PartitionId,
        number: u64,
        letters: &[DeadLetters],
        out: &mut Vec<Output>,
    ) {
        let Some(led) = self
            .share
            .partitions
            .get_mut(&id)
            .filter(|led| led.number == number)
        else {
            return;
        };
        led.is_writing_letters = false;
        led.active
            .iter_mut()
            .for_each(|partition| partition.on_dead_letters_written(letters));
        out.push(Output::Mark(Mark::DeadLetterWritten));
        let events = letters
            .iter()
            .map(|it| ShareEvent::DeadLettered((id, it.offsets.clone())));
        out.extend(events.map(|event| Output::Observe(Observation::Share(event))));
    }

    fn prune(&mut self, at: SimTime, id: PartitionId, before: Offset, out: &mut Vec<Output>) {
        let Some(local) = self.partitions.get_mut(&id) else {
            return;
        };
        let Ok(start) = local.replica.validate_delete_records(before.0) else {
            return;
        };
        // The log start offset also moves if the disk then fails.
        let event = TieringEvent::RecordsDeleted(id, start.0);
        out.push(Output::Observe(Observation::Tiering(event)));
        if local.log.increment_log_start(start.0).is_ok() {
            out.push(Output::Mark(Mark::ShareStatePruned));
            let effects = local.replica.on_log_start_moved(start);
            self.apply_effects(at, id, effects, out);
        }
    }
}

fn call_task(partition: PartitionId, number: u64, operation: Operation) -> Task {
    let key = SharePartitionKey {
        group: SHARE_GROUP.into(),
        partition,
    };
    Task::Share(ShareTask::Send(ShareCall {
        request: Request { key, operation },
        origin: CallOrigin::Partition(number),
    }))
}
