//! Executes the steps of the [`remote_log::WalManager`], and reports the appends of diskless leaders to it.

use std::time::Duration;

use broker_core::coordinator::TRANSACTION_STATE_TOPIC;
use ids::{LeaderEpoch, PartitionId};
use partition_log::{AppendInfo, AppendOutcome};
use remote_log::{Appended, LocalReplica, LogCommand, Outcome, RemoteError, WalContext, WalStep, WalTicket};
use wire::batch::Batch;

use super::state::Waiter;
use crate::broker::{Broker, Task};
use crate::node::{Output, SimTime};
use crate::observation::Observation;
use crate::store::{StoreCall, TieringEvent};

/// After this time, the other partitions of a takeover continue without the one whose manifest does not arrive.
const RESTART_TIMEOUT: Duration = Duration::from_secs(2);

impl Broker {
    pub(in crate::broker) fn report_to_wal(
        &mut self,
        (partition, leader_epoch): (PartitionId, LeaderEpoch),
        batch: &Batch,
        appended: AppendInfo,
        out: &mut Vec<Output>,
    ) {
        if appended.outcome == AppendOutcome::Written {
            let written = Appended {
                partition,
                leader_epoch,
                offsets: appended.first_offset..appended.last_offset.next(),
                size_bytes: appended.size_bytes,
                is_urgent: batch.header.attributes.is_control()
                    || self.partitions[&partition].name.topic == TRANSACTION_STATE_TOPIC,
            };
            self.push_to_wal(&written, out);
        }
    }

    pub(in crate::broker) fn push_to_wal(&mut self, written: &Appended, out: &mut Vec<Output>) {
        if let Some(wal) = &mut self.tiering.wal
            && self.partitions[&written.partition]
                .replica
                .assignment()
                .is_diskless()
        {
            out.push(Output::Observe(Observation::Tiering(
                TieringEvent::AppendAdmitted(wal.status()),
            )));
            wal.on_appended(written);
            self.tiering.wal_polled_with = None;
        }
    }

    pub(in crate::broker) fn request_leadership_check(&mut self, check: remote_log::LeadershipCheck) {
        if let Some(wal) = &mut self.tiering.wal {
            wal.check_leadership(check);
            self.tiering.wal_polled_with = None;
        }
    }

    /// Polls the manager after an append, an outcome or a new image, and when its timer is due.
    pub(super) fn drive_wal(&mut self, at: SimTime, out: &mut Vec<Output>) {
        self.continue_wal_restarts(at, out);
        let (now, image, tiering) = (self.now(at), self.loader.published(), &mut self.tiering);
        let Some(wal) = &mut tiering.wal else { return };
        let is_unchanged = tiering.wal_polled_with.replace(image.next_offset) == Some(image.next_offset);
        if is_unchanged && wal.next_poll_at().is_none_or(|due| now < due) {
            return;
        }
        let replicas = |id| {
            let local = self.partitions.get(&id).filter(|it| it.is_served())?;
            let assignment = local.replica.assignment();
            Some(LocalReplica {
                leader_epoch: assignment.state.leader_epoch,
                is_serving: assignment.is_local_leader(),
                log: local.log.view(),
            })
        };
        let steps = wal.poll(WalContext {
            image,
            replicas: &replicas,
            is_store_verified: tiering.collector.is_store_verified(&self.applied),
            is_disk_full: !self.full.is_empty(),
            now,
        });
        for (ticket, step) in steps {
            self.start_wal_step(at, ticket, step);
        }
        self.continue_wal_restarts(at, out);
    }

    fn start_wal_step(&mut self, at: SimTime, ticket: WalTicket, step: WalStep) {
        let task = match step {
            WalStep::Store(request) => {
                return self
                    .tiering
                    .enqueue(StoreCall::Request(request), Waiter::Wal(ticket));
            }
            WalStep::Commit(change) => return self.tiering.commits.push(change, Waiter::Wal(ticket)),
            WalStep::Restart(id, epoch) => {
                let deadline = self.now(at).after(RESTART_TIMEOUT);
                return self.tiering.wal_restarts.push((ticket, id, epoch, deadline));
            }
            WalStep::Encode(job) => Task::EncodeWal(ticket, job),
            WalStep::Log(id, epoch, command) => Task::LogCommand(ticket, (id, epoch), command),
        };
        let due = self.next_write_at(at);
        self.tasks.schedule(due, task);
    }

    fn continue_wal_restarts(&mut self, at: SimTime, out: &mut Vec<Output>) {
        for restart @ (ticket, id, epoch, deadline) in std::mem::take(&mut self.tiering.wal_restarts) {
            let mut reader = self.remote_reader(at, id);
            match reader.restart_point(reader.end()) {
                Ok(point) => {
                    self.start_wal_step(at, ticket, WalStep::Log(id, epoch, LogCommand::Restart(point)))
                }
                Err(RemoteError::Pending) if self.now(at) < deadline => {
                    self.tiering.wal_restarts.push(restart)
                }
                Err(_) => self.complete_wal_step(at, ticket, Outcome::Failed, out),
            }
        }
    }

    pub(in crate::broker) fn complete_wal_step(
        &mut self,
        at: SimTime,
        ticket: WalTicket,
        outcome: Outcome,
        out: &mut Vec<Output>,
    ) {
        self.complete_step(at, Waiter::Wal(ticket), outcome, out);
    }

    /// Describes a takeover that has failed.
    pub fn failed_takeover(&self) -> Option<String> {
        let (id, reason) = self.tiering.wal.as_ref()?.status().problems.pop_first()?;
        Some(format!("the takeover of {id} fails: {reason}"))
    }
}
