//! Applies the replica fetchers' appends and truncations to follower logs.

use broker_core::offsets::{HighWatermark, LogEnd, LogStart};
use broker_core::replica::AppendedFetch;
use broker_core::replica_fetcher::{self, Effect, LogWriteOutcome};
use broker_core::truncation_loss::LogBeforeTruncation;
use bytes::Bytes;
use ids::{BrokerId, LeaderEpoch, PartitionId};
use partition_log::{AppendError, AppendRefusal, LogFault};

use super::pending::{FollowerWrite, FollowerWriteKind};
use super::{Broker, Task};
use crate::coverage::Mark;
use crate::node::{Output, SimTime};
use crate::observation::Observation;

impl Broker {
    /// Starts fetching a partition from `leader`, replacing any previous fetcher.
    pub(super) fn start_fetching(
        &mut self,
        at: SimTime,
        partition: PartitionId,
        leader: BrokerId,
        leader_epoch: LeaderEpoch,
    ) {
        self.stop_fetching(partition);
        let Some(hosted) = self.partitions.get(&partition) else {
            return;
        };
        let (local, high_watermark) = (hosted.local_log(), hosted.high_watermark());
        let backoff_max = std::time::Duration::from_millis(1000);
        let fetcher = self
            .fetchers
            .entry(leader)
            .or_insert_with(|| replica_fetcher::ReplicaFetcher::new(leader, backoff_max));
        let effects = fetcher.add_partition(partition, leader_epoch, local, high_watermark);
        self.schedule_log_writes(at, leader, effects, Bytes::new());
    }

    pub(super) fn stop_fetching(&mut self, partition: PartitionId) {
        self.fetchers
            .values_mut()
            .for_each(|fetcher| fetcher.remove_partition(partition));
    }

    /// Schedules a fetcher's log writes. `batches` belongs to an append. The caller sends any requests.
    pub(super) fn schedule_log_writes(
        &mut self,
        at: SimTime,
        leader: BrokerId,
        effects: Vec<Effect>,
        batches: Bytes,
    ) {
        for effect in effects {
            let (partition, leader_epoch, kind) = match effect {
                Effect::Append {
                    partition,
                    leader_epoch,
                    at,
                    high_watermark,
                    last_stable,
                    log_start,
                } => {
                    let batches = batches.clone();
                    (
                        partition,
                        leader_epoch,
                        FollowerWriteKind::Append {
                            at,
                            batches,
                            high_watermark,
                            last_stable,
                            log_start,
                        },
                    )
                }
                Effect::TruncateTo {
                    partition,
                    leader_epoch,
                    to,
                } => (partition, leader_epoch, FollowerWriteKind::Truncate(to)),
                Effect::TruncateFullyAndStartAt {
                    partition,
                    leader_epoch,
                    start,
                } => (partition, leader_epoch, FollowerWriteKind::TruncateFully(start)),
                Effect::FetchLatestOffset { .. }
                | Effect::FetchEarliestOffset { .. }
                | Effect::RestartFromRemote { .. } => continue,
            };
            let due = self.next_write_at(at);
            self.tasks.schedule(
                due,
                Task::FollowerWrite(FollowerWrite {
                    leader,
                    partition,
                    leader_epoch,
                    kind,
                }),
            );
        }
    }

    pub(super) fn apply_log_write(&mut self, at: SimTime, write: FollowerWrite, out: &mut Vec<Output>) {
        let FollowerWrite {
            leader,
            partition,
            leader_epoch,
            kind,
        } = write;
        let Some(local) = self.partitions.get_mut(&partition) else {
            return;
        };
        // The role may have changed since the fetcher decided.
        if local.replica.check_follower_epoch(leader_epoch).is_err() {
            return;
        }
        let is_append = matches!(kind, FollowerWriteKind::Append { .. });
        let done = match kind {
            FollowerWriteKind::Append {
                at: end,
                batches,
                high_watermark,
                last_stable,
                log_start,
            } => {
                if local.log.log_end() != end.0 {
                    Ok(LogWriteOutcome::OffsetMismatch(local.local_log()))
                } else {
                    self.append_fetched(
                        at,
                        partition,
                        leader_epoch,
                        &batches,
                        (high_watermark, last_stable, log_start),
                        out,
                    )
                }
            }
            FollowerWriteKind::RestartFromRemote(point)
                if local.log.can_restart_at(&point) && local.log.log_end() <= point.offset =>
            {
                out.push(Output::Mark(Mark::FollowerRestartedFromRemote));
                self.restart_from_remote(at, partition, &point, out)
                    .map(|()| self.done_outcome(partition))
            }
            FollowerWriteKind::RestartFromRemote(_) => Ok(LogWriteOutcome::RemoteUnavailable),
            FollowerWriteKind::Truncate(to) => self.truncate(at, partition, to, out),
            FollowerWriteKind::TruncateFully(start) => self.truncate_fully(at, partition, start, out),
        };
        let outcome = done.unwrap_or_else(|fault| {
            self.on_log_fault(partition, &fault, out);
            match fault {
                LogFault::DiskFull { .. } => LogWriteOutcome::DiskFull,
                _ => LogWriteOutcome::Failed,
            }
        });
        let now = self.now(at);
        let Some(fetcher) = self.fetchers.get_mut(&leader) else {
            return;
        };
        match is_append {
            true => fetcher.on_appended(partition, leader_epoch, outcome, now),
            false => fetcher.on_truncated(partition, leader_epoch, outcome, now),
        }
    }

    fn truncate(
        &mut self,
        at: SimTime,
        partition: PartitionId,
        to: LogEnd,
        out: &mut Vec<Output>,
    ) -> Result<LogWriteOutcome, LogFault> {
        let local = self.partitions.get_mut(&partition).expect("the caller has it");
        if local.log.log_end() > to.0 {
            out.push(Output::Mark(Mark::RecordsTruncated));
        }
        out.push(Output::Mark(Mark::FollowerTruncated));
        self.lower_checkpoints(partition, to.0)?;
        self.keep_committed(at, partition, to.0, out);
        let local = self.partitions.get_mut(&partition).expect("the caller has it");
        let truncated = local.log.truncate_to(to.0);
        // Update the replica's log end even if the truncation failed partway.
        let end = local.log.log_end();
        local.replica.on_truncated(LogEnd(end));
        self.on_truncated(partition, out);
        let sync = truncated?;
        // Truncation removes whole batches, so the end may be below the target.
        self.lower_checkpoints(partition, end)?;
        self.sync_as_needed(at, partition, sync, out);
        Ok(self.done_outcome(partition))
    }

    /// Copies the records from `from` on if they may be committed, and reports what the truncation is about to remove.
    fn keep_committed(
        &mut self,
        at: SimTime,
        partition: PartitionId,
        from: ids::Offset,
        out: &mut Vec<Output>,
    ) {
        let local = self.partitions.get_mut(&partition).expect("the caller has it");
        let bounds = local.log.bounds();
        let before = LogBeforeTruncation {
            high_watermark: bounds.high_watermark,
            log_end: bounds.log_end,
            last_epoch: super::log_end_position(&local.log).last_epoch,
            recovered_end: None,
        };
        let assignment = local.replica.assignment();
        let leader_epoch = assignment.state.leader_epoch;
        let is_kept = before.may_lose_committed(from, assignment.possibly_unclean_epoch());
        // As in the broker, a failure to copy does not stop the truncation.
        if is_kept && let Ok(Some(_)) = local.log.keep_tail(from, u64::MAX, Self::wall(at)) {
            out.push(Output::Mark(Mark::TruncatedRecordsKept));
        }
        let epochs = local.log.view().epochs();
        let removed = (from.0.max(bounds.log_start.0)..bounds.log_end.0).map(ids::Offset);
        let records = removed.filter_map(|offset| Some((offset, epochs.epoch_for_offset(offset)?)));
        out.push(Output::Observe(Observation::Truncating {
            partition,
            leader_epoch,
            records: records.collect(),
            is_kept,
        }));
    }

    fn truncate_fully(
        &mut self,
        at: SimTime,
        partition: PartitionId,
        start: LogStart,
        out: &mut Vec<Output>,
    ) -> Result<LogWriteOutcome, LogFault> {
        self.lower_checkpoints(partition, start.0)?;
        let local = self.partitions.get_mut(&partition).expect("the caller has it");
        let truncated = local.log.truncate_fully_and_start_at(start.0);
        local.replica.on_truncated_fully(start);
        self.on_truncated(partition, out);
        self.sync_as_needed(at, partition, truncated?, out);
        out.push(Output::Mark(Mark::LogFullyTruncated));
        Ok(self.done_outcome(partition))
    }

    /// Lowers the checkpoints before a truncation, so that they do not claim that later appends are durable.
    pub(super) fn lower_checkpoints(
        &mut self,
        partition: PartitionId,
        to: ids::Offset,
    ) -> Result<(), LogFault> {
        if !self.owns_log_dir(partition) {
            return Ok(());
        }
        let local = &self.partitions[&partition];
        if to < local.log.log_start() {
            return self.dirs.forget(&local.name, local.dir);
        }
        let point = local.log.recovery_point().min(to);
        self.dirs.lower_recovery_point(&local.name, local.dir, point)
    }

    fn done_outcome(&self, partition: PartitionId) -> LogWriteOutcome {
        LogWriteOutcome::Done(self.partitions[&partition].local_log())
    }

    fn append_fetched(
        &mut self,
        at: SimTime,
        partition: PartitionId,
        leader_epoch: LeaderEpoch,
        batches: &Bytes,
        (high_watermark, last_stable, log_start): (HighWatermark, ids::Offset, LogStart),
        out: &mut Vec<Output>,
    ) -> Result<LogWriteOutcome, LogFault> {
        let now = self.now(at);
        let local = self.partitions.get_mut(&partition).expect("the caller has it");
        let fetch_offset = local.log.log_end();
        if !batches.is_empty() {
            let epoch = leader_epoch;
            let appended = match local.log.append_as_follower(batches, epoch, Self::wall(at)) {
                Ok(appended) => appended,
                Err(AppendError::Rejected(refusal)) => {
                    if matches!(refusal, AppendRefusal::Corrupt { .. }) {
                        out.push(Output::Mark(Mark::CorruptionRejectedByFollower));
                    }
                    return Ok(LogWriteOutcome::CorruptRecords);
                }
                Err(AppendError::Fault(fault)) => {
                    local.replica.on_truncated(LogEnd(local.log.log_end()));
                    return Err(fault);
                }
            };
            let effects = local.replica.on_appended(LogEnd(appended.log_end), now);
            self.sync_as_needed(at, partition, appended.sync, out);
            self.apply_effects(at, partition, effects, out);
        }
        let local = self.partitions.get_mut(&partition).expect("the caller has it");
        let fetch = AppendedFetch {
            fetch_offset,
            leader_log_start: log_start,
            leader_last_stable: last_stable,
            leader_high_watermark: high_watermark,
            oldest_open_transaction: local.log.oldest_open_transaction(),
        };
        if local.replica.must_copy_log_again(&fetch) {
            return self.truncate_fully(at, partition, log_start, out);
        }
        let effects = local.replica.apply_leader_offsets(high_watermark, log_start);
        self.apply_effects(at, partition, effects, out);
        Ok(self.done_outcome(partition))
    }
}
