//! The broker's event loop: dispatches each input and each due task.

use std::time::Duration;

use broker_core::{lifecycle, metadata_loader, witness};
use ids::PartitionId;
use remote_log::Outcome;

use super::coordinator_state::Coordinators;
use super::partition::LocalPartition;
use super::{Broker, Task};
use crate::node::{Input, Output, Process, SimTime};

/// Far more steps than one instant needs. Turns an endless loop into a failure before it exhausts memory.
const STEPS_MAX: usize = 100_000;

impl Broker {
    fn run_task(&mut self, at: SimTime, task: Task, out: &mut Vec<Output>) {
        match task {
            Task::Lane(lane, image) => self.apply_to_lane(at, lane, image, out),
            Task::Produce(handle, guard) => self.append(at, handle, guard, out),
            Task::FollowerWrite(work) => self.apply_log_write(at, work, out),
            Task::Sync(partition, job) => self.sync(at, partition, &job, out),
            Task::RetryOpen(partition) => self.retry_open(at, partition, out),
            Task::Checkpoint => {
                self.retry_deletions(out);
                self.checkpoint_all(out);
                self.tasks
                    .schedule(at.elapsed + self.config.checkpoint_interval, Task::Checkpoint);
            }
            Task::Clean => self.clean(at, out),
            Task::Retention => self.apply_retention(at, out),
            Task::MoveLogs => self.run_log_mover(at, out),
            Task::UpdateCoordinators => self.update_coordinators(at, out),
            Task::LoadCoordinator(partition, leader_epoch) => {
                self.load_coordinator(at, partition, leader_epoch, out)
            }
            Task::SendWrites(partition, leader_epoch) => self.send_writes(at, partition, leader_epoch),
            Task::AppendWrites(partition, leader_epoch, built) => {
                self.append_writes(at, (partition, leader_epoch), *built, out)
            }
            Task::Assign(partition, epoch, job) => self.run_assignment(at, (partition, epoch), *job, out),
            Task::RegexesResolved(matches) => self.on_regexes_resolved(at, matches, out),
            Task::AppendMarker(call, partition, marker) => {
                self.append_marker(at, call, partition, marker, out)
            }
            Task::MarkerResult(owner, marker_result) => self.on_marker_result(at, owner, marker_result, out),
            Task::EncodeWal(ticket, job) => {
                self.complete_wal_step(at, ticket, Outcome::Encoded(job.run()), out)
            }
            Task::LogCommand(ticket, leadership, command) => {
                self.on_log_command(at, ticket, leadership, command, out)
            }
            Task::PollMirror => self.poll_mirror(at, out),
            Task::Mirror(partition, number, task) => self.run_mirror_task(at, (partition, number), task, out),
            Task::Share(task) => self.run_share_task(at, task, out),
            Task::WriteTimeout(waiter) => self.on_write_timeout(at, waiter, out),
        }
    }

    fn tick(&mut self, at: SimTime, out: &mut Vec<Output>) {
        let mut steps = 0;
        while !self.stopped
            && let Some((_, task)) = self.tasks.pop_due(at.elapsed)
        {
            steps += 1;
            assert!(steps < STEPS_MAX, "one moment ends");
            self.run_task(at, task, out);
        }
        let now = self.now(at);
        if self.lifecycle.next_tick().is_some_and(|due| due <= now) {
            self.step_lifecycle(at, lifecycle::Event::Tick, out);
        }
        if self.loader.next_tick() <= now {
            self.step_loader(at, metadata_loader::Event::Tick, out);
        }
        if self.witness.next_tick().is_some_and(|due| due <= now) {
            self.step_witness(at, witness::Event::Tick, out);
        }
        let is_due = |local: &LocalPartition| local.replica.next_tick().is_some_and(|due| due <= now);
        let due: Vec<PartitionId> = self
            .partitions
            .iter()
            .filter(|(_, local)| is_due(local))
            .map(|(id, _)| *id)
            .collect();
        for partition in due {
            if let Some(local) = self.partitions.get_mut(&partition) {
                let effects = local.replica.tick(now);
                self.apply_effects(at, partition, effects, out);
            }
        }
        if self.held_produces.iter().any(|existing| existing.until <= now) {
            self.retry_held(at, out);
        }
        self.expire(at, out);
        self.tick_coordinators(at, out);
        self.report_overdue_requests(at, out);
    }
}

impl Process for Broker {
    fn handle_input(&mut self, at: SimTime, input: Input) -> Vec<Output> {
        let mut out = Vec::new();
        if self.stopped {
            return out;
        }
        self.compensate_pause(at);
        match input {
            Input::StreamOpened(key, _, _) => self.on_client_connected(key, &mut out),
            Input::StreamReady(key) => {
                if self.session == Some(key) {
                    self.step_lifecycle(at, lifecycle::Event::SessionOpened, &mut out);
                }
            }
            Input::Message(key, message) => self.on_message(at, key, message, &mut out),
            Input::StreamClosed(key, _) => self.on_stream_closed(at, key, &mut out),
            Input::Request(call, request) => self.on_node_request(at, call, request, &mut out),
            Input::Response(call, response) if self.tiering.has_call(call) => {
                self.on_tiering_response(at, call, response, &mut out)
            }
            Input::Response(call, response) => self.on_response(at, call, response, &mut out),
            Input::Tick => self.tick(at, &mut out),
            Input::Stop => self.step_lifecycle(at, lifecycle::Event::ShutdownRequested, &mut out),
            Input::Quorum(_) | Input::Client(_) => {}
        }
        if !self.stopped {
            self.report_directories(at, &mut out);
        }
        if !self.stopped {
            self.drive_share_partitions(at, &mut out);
            self.drive_tiering(at, &mut out);
            self.send_due(at, &mut out);
        }
        // Drop any output after the process has exited.
        if let Some(exit) = out.iter().position(|output| matches!(output, Output::Exit(_))) {
            out.truncate(exit + 1);
        }
        out
    }

    fn next_tick(&self) -> Option<Duration> {
        if self.stopped {
            return None;
        }
        let moments = [
            self.lifecycle.next_tick(),
            self.witness.next_tick(),
            Some(self.loader.next_tick()),
            self.partitions
                .values()
                .filter_map(|local| local.replica.next_tick())
                .min(),
            self.next_send_at(),
            self.share.next_tick(),
            self.tiering.next_tick(),
            self.coordinators.as_ref().and_then(Coordinators::next_tick),
            self.held_produces.iter().map(|existing| existing.until).min(),
            self.delayed_produces
                .values()
                .map(|(pending, ..)| pending.deadline())
                .min(),
        ];
        let moments = moments
            .into_iter()
            .flatten()
            .map(|moment| self.sim_time_of(moment));
        let delayed = self.delayed_fetches.iter().map(|delayed| delayed.deadline).min();
        moments.chain(delayed).chain(self.tasks.next_at()).min()
    }
}
