//! Restarts the logs of followers and of uncleanly elected leaders from the remote log, and reports deletions to the checkers.

use std::sync::Arc;
use std::time::Duration;

use broker_core::offsets::LogStart;
use broker_core::replica_fetcher::LogWriteOutcome;
use ids::{BrokerId, LeaderEpoch, PartitionId};
use metadata::image::Image;
use partition_log::{LogFault, RestartPoint, RetentionLimits};
use remote_log::RemoteError;

use super::diskless::on_log_replaced;
use super::state::{Call, PendingRestart};
use crate::broker::pending::{FollowerWrite, FollowerWriteKind};
use crate::broker::{Broker, Task};
use crate::message::{NodeId, NodeRequest};
use crate::node::{Output, SimTime};
use crate::observation::Observation;
use crate::store::{RetentionCheck, TieringEvent};

/// After this time, the follower fetches again to learn whether it still has to restart.
const RESTART_TIMEOUT: Duration = Duration::from_secs(1);

impl Broker {
    pub(in crate::broker) fn begin_remote_restart(
        &mut self,
        at: SimTime,
        leader: BrokerId,
        (partition, epoch): (PartitionId, LeaderEpoch),
        out: &mut Vec<Output>,
    ) {
        let deadline = self.now(at).after(RESTART_TIMEOUT);
        self.tiering.restarts.insert(
            partition,
            PendingRestart {
                leader,
                epoch,
                leader_local_start: None,
                deadline,
            },
        );
        let request = NodeRequest::LocalStart(partition, epoch);
        self.send_tiering_request(
            NodeId::Broker(leader.0),
            request,
            Call::LocalStart(partition, epoch),
            out,
        );
    }

    pub(super) fn continue_remote_restarts(&mut self, at: SimTime) {
        let now = self.now(at);
        for (partition, restart) in std::mem::take(&mut self.tiering.restarts) {
            let (leader, leader_epoch) = (restart.leader, restart.epoch);
            match self.find_restart_point(at, partition, restart) {
                Ok(point) => {
                    let (due, kind) = (
                        self.next_write_at(at),
                        FollowerWriteKind::RestartFromRemote(point),
                    );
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
                Err(RemoteError::Pending) if now < restart.deadline => {
                    self.tiering.restarts.insert(partition, restart);
                }
                Err(_) => {
                    if let Some(fetcher) = self.fetchers.get_mut(&leader) {
                        fetcher.on_truncated(
                            partition,
                            leader_epoch,
                            LogWriteOutcome::RemoteUnavailable,
                            now,
                        );
                    }
                }
            }
        }
    }

    fn find_restart_point(
        &mut self,
        at: SimTime,
        partition: PartitionId,
        restart: PendingRestart,
    ) -> Result<RestartPoint, RemoteError> {
        let (local, lowest) = self
            .partitions
            .get(&partition)
            .zip(restart.leader_local_start)
            .ok_or(RemoteError::Pending)?;
        let skips_to_end = local.log.log_start() == local.log.log_end()
            && self.config.tiering.is_some_and(|it| it.follows_from_remote_end);
        let mut reader = self.remote_reader(at, partition);
        reader.restart_point(if skips_to_end {
            lowest.max(reader.end())
        } else {
            lowest
        })
    }

    pub(in crate::broker) fn restart_from_remote(
        &mut self,
        at: SimTime,
        partition: PartitionId,
        point: &RestartPoint,
        out: &mut Vec<Output>,
    ) -> Result<(), LogFault> {
        self.lower_checkpoints(
            partition,
            self.partitions[&partition].log.log_start().min(point.offset),
        )?;
        let local = self.partitions.get_mut(&partition).expect("the caller has it");
        let restarted = local.log.restart_from_remote(point);
        on_log_replaced(local);
        self.on_truncated(partition, out);
        self.sync_as_needed(at, partition, restarted?, out);
        Ok(())
    }

    /// Lets an elected replica serve if its log now continues the remote log.
    pub(in crate::broker) fn retry_deferred_leadership(
        &mut self,
        at: SimTime,
        partition: PartitionId,
        image: &Arc<Image>,
        out: &mut Vec<Output>,
    ) {
        if let Some(assignment) = self
            .partitions
            .get(&partition)
            .and_then(|local| local.tiering.deferred_leadership.clone())
        {
            self.apply_assignment(at, assignment, image, out);
        }
    }

    /// Moves the log start offset to where the pointer and the topic's configuration require it.
    pub(in crate::broker) fn align_log_start(
        &mut self,
        at: SimTime,
        partition: PartitionId,
        out: &mut Vec<Output>,
    ) {
        if !self.is_usable(partition) || self.partitions[&partition].tiering.policy.is_none() {
            return;
        }
        let local = self.partitions.get_mut(&partition).expect("it is usable");
        let aligned = local.log.align_log_start();
        let effects = local.replica.on_log_start_moved(LogStart(local.log.log_start()));
        self.apply_effects(at, partition, effects, out);
        if let Err(fault) = aligned {
            self.on_log_fault(partition, &fault, out);
        }
    }

    pub(in crate::broker) fn report_retention_check(
        &self,
        at: SimTime,
        partition: PartitionId,
        out: &mut Vec<Output>,
    ) {
        let local = &self.partitions[&partition];
        if local.tiering.policy.is_none() {
            return;
        }
        let (view, config) = (local.log.view(), local.log.config());
        // Remote records are committed, even if a restarted replica has not learned that from its followers yet.
        let copied_end = self.applied.remote.log(partition).end.min(view.bounds().log_end);
        let high_watermark = view.bounds().high_watermark.max(copied_end);
        out.push(Output::Observe(Observation::Tiering(
            TieringEvent::RetentionChecked(RetentionCheck {
                partition,
                limits: RetentionLimits {
                    bytes: config.retention_bytes,
                    ms: config.retention_ms,
                },
                high_watermark,
                uncommitted_bytes: view
                    .tail(high_watermark)
                    .map_or(view.size_bytes(), |tail| tail.size_bytes),
                wall_ms: at.wall_ms,
            }),
        )));
    }

    pub(super) fn report_log_starts(&mut self, out: &mut Vec<Output>) {
        let broker = self.config.me;
        for (&partition, local) in self
            .partitions
            .iter_mut()
            .filter(|(_, it)| it.tiering.policy.is_some())
        {
            let starts @ (log_start, local_start) = (local.log.log_start(), local.log.view().local_start());
            if local.tiering.reported_starts.replace(starts) != Some(starts) {
                out.push(Output::Observe(Observation::Tiering(TieringEvent::StartMoved {
                    broker,
                    partition,
                    log_start,
                    local_start,
                })));
            }
        }
    }
}
