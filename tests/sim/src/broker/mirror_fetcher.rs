//! Executes the steps of [`MirrorPartition`] against the simulated source and the local log.

use std::time::Duration;

use broker_core::offsets::LogStart;
use broker_core::replica::Role;
use controller_core::command::Command;
use ids::{LeaderEpoch, Offset, PartitionId};
use metadata::mirror::{MirrorAction, MirrorCommand, MirrorState};
use mirror::{LocalEnd, MirrorPartition, Step, Write};
use partition_log::{AppendError, FirstBatch};
use remote_log::Appended;
use wire::batch::Batches;

use super::mirror_state::{MirrorLinks, MirrorTask, MirroredLeader};
use super::pending::InFlight;
use super::{Broker, Task};
use crate::controller;
use crate::coverage::Mark;
use crate::message::{MIRROR, NodeRequest};
use crate::node::{Output, SimTime};
use crate::observation::Observation;
use crate::store::TieringEvent;

const POLL_INTERVAL: Duration = Duration::from_millis(60);

impl Broker {
    /// Starts the next step of every mirrored partition, and aborts the transactions that a promotion has left open.
    pub(super) fn poll_mirror(&mut self, at: SimTime, out: &mut Vec<Output>) {
        self.tasks.schedule(at.elapsed + POLL_INTERVAL, Task::PollMirror);
        let mut previous = std::mem::take(&mut self.mirrored);
        for id in self.partitions.keys().copied().collect::<Vec<_>>() {
            self.abort_mirrored_transactions(at, id, out);
            let Some(epoch) = self.mirrored_epoch(id) else {
                continue;
            };
            let leader = previous.remove(&id).filter(|it| it.epoch == epoch);
            let mut leader = leader.unwrap_or_else(|| MirroredLeader {
                epoch,
                number: self.next_id(),
                state: MirrorPartition::new(
                    self.applied.mirrors.topics[&id.topic].source_id,
                    self.applied.mirrors.copy_started_ms(id),
                ),
                has_task: false,
            });
            if !leader.has_task
                && let Some(task) = self.start_mirror_step(at, id, &mut leader, out)
            {
                let latency_max = Duration::from_millis(*self.rng.pick(&[1, 5, 20, 20, 300]));
                let due = at.elapsed + self.rng.duration(Duration::ZERO, latency_max);
                self.tasks.schedule(due, Task::Mirror(id, leader.number, task));
                leader.has_task = true;
            }
            self.follow_log_start(at, id, &leader, out);
            self.mirrored.insert(id, leader);
        }
    }

    /// Returns the leader epoch if this broker must mirror the partition.
    fn mirrored_epoch(&self, id: PartitionId) -> Option<LeaderEpoch> {
        let (mirrors, replica) = (&self.applied.mirrors, &self.partitions.get(&id)?.replica);
        let (_, mirror) = mirrors.owner_of(id.topic)?;
        let is_running = mirror.state == MirrorState::Running && !mirrors.stopped.contains_key(&id);
        (is_running && matches!(replica.role(), Role::Leader(_)))
            .then(|| replica.assignment().state.leader_epoch)
    }

    fn links(&self) -> MirrorLinks {
        self.config.mirror.clone().expect("the run has a mirror")
    }

    fn start_mirror_step(
        &mut self,
        at: SimTime,
        id: PartitionId,
        leader: &mut MirroredLeader,
        out: &mut Vec<Output>,
    ) -> Option<MirrorTask> {
        let (now, links) = (self.now(at), self.links());
        let source = links.source.borrow();
        if leader.state.needs_metadata(now) {
            return Some(MirrorTask::Metadata(source.metadata(
                id.index,
                at.elapsed,
                &mut self.rng,
            )));
        }
        let source_id = self.applied.mirrors.topics[&id.topic].source_id;
        let log_of = |broker| source.served_log((source_id, id.index), broker, at.elapsed);
        let bounds = self.partitions[&id].log.bounds();
        let (step_id, step) = leader.state.next_step(bounds, now);
        match step {
            Step::Wait => None,
            Step::ListOffsets(broker) => Some(MirrorTask::Offsets(
                step_id,
                log_of(broker).map(|it| it.offsets.clone()),
            )),
            Step::Fetch {
                leader,
                offset,
                last_fetched_epoch,
            } => {
                let bytes_max = *self.rng.pick(&[1, 250, 700]);
                let fetched = log_of(leader).map(|it| it.fetch(offset, last_fetched_epoch, bytes_max));
                Some(MirrorTask::Fetched(step_id, fetched))
            }
            Step::Write(write) if write.awaits_followers && bounds.high_watermark < write.log_end => None,
            Step::Write(write) => Some(MirrorTask::Write(step_id, write)),
            Step::Stop(cause) => {
                self.send_mirror_action(MirrorAction::Stop(vec![(id, leader.epoch, cause)]), out);
                None
            }
            Step::DescribeTombstoneRetention => {
                Some(MirrorTask::TombstoneRetention(source.tombstone_retention()))
            }
            Step::MarkStale(_) if self.applied.mirrors.stale.contains_key(&id) => {
                leader.state.on_stale_recorded();
                None
            }
            Step::MarkStale(from) => {
                self.send_mirror_action(MirrorAction::MarkStale(vec![(id, leader.epoch, from)]), out);
                None
            }
        }
    }

    pub(super) fn run_mirror_task(
        &mut self,
        at: SimTime,
        (id, number): (PartitionId, u64),
        task: MirrorTask,
        out: &mut Vec<Output>,
    ) {
        let is_current = self.mirrored.get(&id).is_some_and(|it| it.number == number);
        let Some(mut leader) = is_current.then(|| self.mirrored.remove(&id)).flatten() else {
            return;
        };
        let (now, state) = (self.now(at), &mut leader.state);
        match task {
            MirrorTask::Metadata(found) => state.on_metadata(found, now),
            MirrorTask::Offsets(step_id, Err(problem)) | MirrorTask::Fetched(step_id, Err(problem)) => {
                state.on_failed(step_id, problem, now)
            }
            MirrorTask::Offsets(step_id, Ok(offsets)) => {
                if let Some(local) = self.local_end(id) {
                    state.on_offsets(step_id, offsets, local, (now, at.wall_ms));
                }
            }
            MirrorTask::Fetched(step_id, Ok(fetched)) => {
                state.on_fetched(step_id, fetched, (now, at.wall_ms))
            }
            MirrorTask::TombstoneRetention(retention) => state.on_tombstone_retention(retention, now),
            MirrorTask::Write(step_id, write) => {
                let result = self.append_mirrored(at, (id, leader.epoch), &write, out);
                state.on_written(step_id, result, now);
            }
        }
        leader.has_task = false;
        self.mirrored.insert(id, leader);
    }

    /// Returns `None` if the last batch cannot be read.
    fn local_end(&self, id: PartitionId) -> Option<LocalEnd> {
        let log = &self.partitions.get(&id)?.log;
        let (view, offset) = (log.view(), log.log_end());
        let last_batch = if log.log_start() == offset {
            None
        } else if view.local_start() == offset {
            Some(*self.links().remote_batches.borrow().get(&(id, offset))?)
        } else {
            let slice = view
                .read(Offset(offset.0 - 1), offset, 0, FirstBatch::Always)
                .ok()??;
            Some(Batches::new(slice.read().ok()?.into()).next()?.ok()?.header)
        };
        Some(LocalEnd { offset, last_batch })
    }

    fn append_mirrored(
        &mut self,
        at: SimTime,
        (partition, epoch): (PartitionId, LeaderEpoch),
        write: &Write,
        out: &mut Vec<Output>,
    ) -> Result<Offset, String> {
        let local = self.partitions.get_mut(&partition).ok_or("the replica is gone")?;
        (local
            .replica
            .check_wal_backlog(self.tiering.is_wal_backlogged(), || false))
        .and_then(|()| local.replica.validate_mirror_append(epoch))
        .map_err(|refusal| refusal.to_string())?;
        if local.log.log_end() != write.log_end {
            return Err("the log has another end offset".to_owned());
        }
        let result = local.log.append_mirrored(&write.batches, epoch, Self::wall(at));
        if let Err(AppendError::Fault(fault)) = &result {
            self.on_log_fault(partition, fault, out);
        }
        let appended = result.map_err(|error| error.to_string())?;
        let (by, end) = (self.incarnation, appended.log_end);
        let written = Appended {
            partition,
            leader_epoch: epoch,
            offsets: write.log_end..end,
            size_bytes: appended.size_bytes,
            is_urgent: false,
        };
        self.push_to_wal(&written, out);
        out.push(Output::Observe(Observation::Appended {
            by,
            partition,
            epoch,
            end,
        }));
        self.sync_as_needed(at, partition, appended.sync, out);
        self.on_leader_appended(at, partition, end, out);
        Ok(end)
    }

    fn follow_log_start(
        &mut self,
        at: SimTime,
        id: PartitionId,
        leader: &MirroredLeader,
        out: &mut Vec<Output>,
    ) {
        if let Some(local) = self.partitions.get_mut(&id)
            && let Some(start) = leader.state.next_log_start(local.log.bounds())
            && local.replica.validate_mirror_append(leader.epoch).is_ok()
        {
            out.push(Output::Observe(Observation::Tiering(
                TieringEvent::RecordsDeleted(id, start),
            )));
            if let Ok(start) = local.log.increment_log_start(start) {
                out.push(Output::Mark(Mark::MirrorLogStartMoved));
                let effects = local.replica.on_log_start_moved(LogStart(start));
                self.apply_effects(at, id, effects, out);
            }
        }
    }

    fn send_mirror_action(&mut self, action: MirrorAction, out: &mut Vec<Output>) {
        let Some(active) = self.active else { return };
        let command = Box::new(MirrorCommand {
            mirror: MIRROR.to_owned(),
            source_cluster_id: String::new(),
            action,
        });
        let command = Box::new(Command::AlterMirror { command, entropy: 0 });
        let request = NodeRequest::Command(command, Some(Box::new(self.lineage())));
        self.send_request(controller::node(active), request, InFlight::MirrorAction, out);
    }

    fn abort_mirrored_transactions(&mut self, at: SimTime, id: PartitionId, out: &mut Vec<Output>) {
        let local = self
            .partitions
            .get(&id)
            .filter(|it| it.replica.aborts_mirrored_transactions());
        let markers: Vec<_> = local
            .iter()
            .flat_map(|it| it.log.mirrored_abort_markers())
            .collect();
        for marker in markers {
            let batch = marker.to_batch(at.wall_ms);
            if let Ok((_, end)) = self.append_as_coordinator(at, (id, None), &batch, None, out) {
                out.push(Output::Mark(Mark::MirroredTransactionAborted));
                self.on_leader_appended(at, id, end, out);
            }
        }
    }
}
