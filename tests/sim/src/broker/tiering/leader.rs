//! Executes the steps of a partition leader's task.

use std::sync::Arc;
use std::time::Duration;

use ids::{LeaderEpoch, Moment, Offset, PartitionId};
use partition_log::{LogExcerpt, LogFault, RestartPoint, ScratchEnvironment};
use remote_log::format::CopyJob;
use remote_log::{CompactionStep, LeaderContext, LeaderStep, LocalLog, Outcome, StoreRequest};

use super::state::Waiter;
use crate::broker::Broker;
use crate::coverage::Mark;
use crate::node::{Output, SimTime};
use crate::observation::Observation;
use crate::store::{StoreCall, TieringEvent};

/// The wait of a task whose replica is offline or in another leader epoch.
const REPLICA_WAIT: Duration = Duration::from_millis(200);

impl Broker {
    pub(super) fn step_leader_task(&mut self, at: SimTime, partition: PartitionId, out: &mut Vec<Output>) {
        let (now, is_usable) = (self.now(at), self.is_usable(partition));
        let running = self
            .tiering
            .leaders
            .get_mut(&partition)
            .expect("the caller has it");
        let epoch = running.epoch;
        running.scratch.take_if(|_| !running.task.is_compacting());
        let local = self
            .partitions
            .get(&partition)
            .filter(|it| is_usable && it.replica.assignment().state.leader_epoch == epoch);
        let Some(local) = local else {
            running.wakes_at = Some(now.after(REPLICA_WAIT));
            return;
        };
        let step = running.task.next_step(&mut LeaderContext {
            partition,
            image: &self.applied,
            policy: local.tiering.policy.unwrap_or_default(),
            local: LocalLog::from(&local.log.view()),
            is_serving: local.tiering.deferred_leadership.is_none(),
            is_store_verified: self.tiering.collector.is_store_verified(&self.applied),
            packs: self.tiering.wal.as_ref().and_then(|it| it.status().packs),
            cache: &mut self.tiering.cache,
            now,
            wall_ms: at.wall_ms,
            random: self.rng.next_u64(),
        });
        running.wakes_at = match step {
            LeaderStep::Wait(until) => Some(until),
            _ => None,
        };
        let outcome = self
            .execute_leader_step(at, (partition, epoch), step, out)
            .unwrap_or_else(|fault| {
                if !matches!(fault, LogFault::Corrupt { .. }) {
                    self.on_log_fault(partition, &fault, out);
                }
                Some(Outcome::Rejected)
            });
        if let Some(outcome) = outcome {
            self.complete_step(at, Waiter::Leader(partition, epoch), outcome, out);
        }
    }

    /// Returns the outcome of a step that needs only the local log.
    fn execute_leader_step(
        &mut self,
        at: SimTime,
        (partition, epoch): (PartitionId, LeaderEpoch),
        step: LeaderStep,
        out: &mut Vec<Output>,
    ) -> Result<Option<Outcome>, LogFault> {
        let now = self.now(at);
        let local = self.partitions.get_mut(&partition).expect("the caller has it");
        let waiter = Waiter::Leader(partition, epoch);
        match step {
            LeaderStep::Wait(_) => {}
            LeaderStep::Inspect(from) => return Ok(Some(Outcome::Inspected(local.log.view().tail(from)?))),
            LeaderStep::Copy(job) => {
                let Some(excerpt) = local.log.view().excerpt(job.from, job.max_bytes)? else {
                    return Ok(Some(Outcome::Rejected));
                };
                self.upload_segment(job, excerpt, epoch, now);
            }
            LeaderStep::Read(job) => {
                out.push(Output::Mark(Mark::MergedFromLocalLog));
                let excerpt = local.log.view().excerpt(job.from, job.max_bytes)?;
                return Ok(Some(excerpt.map_or(Outcome::Rejected, Outcome::Excerpt)));
            }
            LeaderStep::ReadProducers(offset) => {
                out.push(Output::Mark(Mark::ProducersKept));
                return Ok(Some(Outcome::Read(
                    local.log.view().producer_snapshot_at(offset)?,
                )));
            }
            LeaderStep::Roll => {
                local.log.roll_for_flush(Self::wall(at))?;
                self.sync_soon(at, partition, out);
                return Ok(Some(Outcome::Done));
            }
            LeaderStep::Pack(item) => self.tiering.packs.push(item, waiter, now),
            LeaderStep::Store(request) => self.tiering.enqueue(StoreCall::Request(request), waiter),
            LeaderStep::Commit(change) => {
                self.report_retention_check(at, partition, out);
                out.push(Output::Observe(Observation::Tiering(
                    TieringEvent::CommitRequested(change),
                )));
                self.tiering.commits.push(change, waiter);
            }
            LeaderStep::Restart(point) if local.log.can_restart_at(&point) => {
                self.restart_as_leader(at, partition, &point, out)?;
                return Ok(Some(Outcome::Done));
            }
            LeaderStep::Restart(_) => return Ok(Some(Outcome::Rejected)),
            LeaderStep::Compact(step) => {
                return Ok(Some(
                    self.compact(at, partition, step, out)
                        .unwrap_or(Outcome::Rejected),
                ));
            }
            LeaderStep::Evict => {
                out.push(Output::Mark(Mark::RemoteLogCompacted));
                self.evict_flushed(partition)?;
                return Ok(Some(Outcome::Done));
            }
            LeaderStep::RestoreEpochs(epochs) => {
                local.log.restore_remote_epochs(&epochs)?;
                out.push(Output::Mark(Mark::RemoteEpochsRestored));
                return Ok(Some(Outcome::Done));
            }
        }
        Ok(None)
    }

    fn restart_as_leader(
        &mut self,
        at: SimTime,
        partition: PartitionId,
        point: &RestartPoint,
        out: &mut Vec<Output>,
    ) -> Result<(), LogFault> {
        self.restart_from_remote(at, partition, point, out)?;
        out.push(Output::Mark(Mark::LeaderRestartedFromRemote));
        let now = self.now(at);
        let local = self.partitions.get_mut(&partition).expect("the caller has it");
        let assignment = local
            .tiering
            .deferred_leadership
            .take()
            .expect("only such a leader restarts");
        let effects = local.replica.apply_assignment(assignment, now);
        self.apply_effects(at, partition, effects, out);
        Ok(())
    }

    /// Returns the partitions whose leader cannot recover its remote log, each with its local start.
    pub fn blocked_recoveries(&self) -> impl Iterator<Item = (PartitionId, Offset)> + '_ {
        let leaders = self.tiering.leaders.iter();
        let blocked = leaders.filter(|(id, running)| {
            running.task.problem().is_some() && self.applied.is_remote_log_stale(**id)
        });
        blocked.filter_map(|(id, _)| Some((*id, self.partitions.get(id)?.log.view().local_start())))
    }

    fn upload_segment(&mut self, job: CopyJob, excerpt: LogExcerpt, epoch: LeaderEpoch, now: Moment) {
        let (parts, segment) = job.encode(excerpt);
        let (key, waiter) = (job.key(), Waiter::Copy(job.partition, epoch, Box::new(segment)));
        match job.is_packed {
            true => self.tiering.packs.push(job.pack_item(parts), waiter, now),
            false => self
                .tiering
                .enqueue(StoreCall::Request(StoreRequest::Put { key, parts }), waiter),
        }
    }

    fn compact(
        &mut self,
        at: SimTime,
        partition: PartitionId,
        step: CompactionStep,
        out: &mut Vec<Output>,
    ) -> Option<Outcome> {
        let log = &self.partitions[&partition].log;
        let env = ScratchEnvironment {
            parent: log.view(),
            topic: partition.topic,
            config: log.config().clone(),
            limits: self.config.cleaner?,
            entropy: Arc::clone(&self.dirs.host().entropy),
            now: Self::wall(at),
        };
        step.execute(&mut self.tiering.leaders.get_mut(&partition)?.scratch, &env)
            .inspect_err(|error| {
                let event = TieringEvent::CompactionFailed(partition, error.to_string());
                out.push(Output::Observe(Observation::Tiering(event)));
            })
            .ok()
    }

    pub(super) fn evict_flushed(&mut self, partition: PartitionId) -> Result<(), LogFault> {
        let local = self.partitions.get_mut(&partition).expect("the caller has it");
        for path in local
            .log
            .evict_flushed()?
            .iter()
            .flat_map(|segment| &segment.paths)
        {
            // The next start removes a file that stays.
            drop(self.dirs.host().disk.remove_file(path));
        }
        Ok(())
    }

    /// Describes work that this broker has yet to do as a leader.
    pub fn unfinished_tiering(&self) -> Option<String> {
        self.tiering.leaders.iter().find_map(|(id, running)| {
            let (local, remote) = (self.partitions.get(id)?, self.applied.remote.log(*id));
            let tail = local
                .log
                .view()
                .tail(remote.end.max(local.log.log_start()))
                .ok()?;
            let has_backlog = local.tiering.policy?.copy_lag.is_some() && tail.closed.is_some();
            let is_unfinished = has_backlog
                || local.tiering.deferred_leadership.is_some()
                || self.applied.is_remote_log_stale(*id);
            is_unfinished.then(|| {
                format!(
                    "the remote log of {id} lags behind {:?}: {:?}",
                    local.log.bounds(),
                    running.task
                )
            })
        })
    }
}
