//! A partition that leads: what producers, and this broker's own coordinators, append to its log, and their answers.
//!
//! Must not: decide who may append; [`broker_core::replica`] does.

use std::sync::Arc;

use broker_core::fetch::WakeReason;
use broker_core::offsets::LogEnd;
use broker_core::produce::{Acks, ProduceRefusal, WaitOutcome};
use ids::LeaderEpoch;
use partition_log::{
    AppendError, AppendInfo, AppendOrigin, AppendOutcome, AppendRefusal, LeaderAppendParams, SyncAction,
};
use wire::batch::Batch;

use super::super::event::Wish;
use super::super::shared::Shared;
use super::super::ticket::{PartState, Ticket};
use super::super::told::{Told, Waits};
use super::{Owned, Unanswered};

impl Owned {
    /// Appends a producer's batch.
    pub fn append(
        &mut self,
        shared: &Shared,
        waits: &mut Waits,
        batch: &Batch,
        wish: Wish,
        ticket: (Arc<Ticket>, usize),
    ) {
        let (acks, began) = (wish.acks, shared.clock.now());
        let leader_epoch = match self.admits(batch, wish) {
            Ok(epoch) => epoch,
            Err(refusal) => {
                self.hosted.traffic.produce_refused();
                let log_start = Some(self.log.log_start());
                ticket
                    .0
                    .report(ticket.1, PartState::NotAdmitted { refusal, log_start });
                return;
            }
        };
        self.used(shared);
        let how = LeaderAppendParams {
            leader_epoch,
            now: shared.wall(),
            origin: wish.origin,
        };
        let appended = self
            .settle_recovery_point(shared)
            .map_err(AppendError::Fault)
            .and_then(|()| self.log.append_as_leader(wish.transaction, batch, how));
        ticket.0.wrote_for(shared.clock.now().since(began));
        match appended {
            Ok(appended) => {
                self.count(appended);
                let unanswered = Unanswered {
                    appended,
                    acks,
                    ticket,
                };
                match appended.sync {
                    // Order among the answers of one log is the order of its offsets.
                    SyncAction::None | SyncAction::Background if self.unanswered.is_empty() => {
                        self.settle(shared, waits, unanswered);
                    }
                    _ => self.unanswered.push_back(unanswered),
                }
                self.write_back(shared);
                if appended.sync == SyncAction::Background {
                    self.sync_in_background(shared);
                }
            }
            Err(error) => {
                self.count_failure(&error, batch);
                let log_start = self.log.log_start();
                if let AppendError::Fault(fault) = &error {
                    self.faulted(shared, waits, "an append failed", fault);
                }
                ticket.0.report(ticket.1, PartState::Failed { error, log_start });
            }
        }
    }

    fn count(&self, appended: AppendInfo) {
        match appended.outcome {
            AppendOutcome::Written => {
                let records = appended.last_offset.next().0 - appended.first_offset.0;
                let bytes = u64::from(appended.size_bytes);
                self.hosted
                    .traffic
                    .produced(u64::try_from(records).unwrap_or(0), bytes);
            }
            AppendOutcome::Duplicate => self.hosted.traffic.produce_refused(),
        }
    }

    /// As Kafka, only what no client expects counts as a failure.
    fn count_failure(&self, error: &AppendError, batch: &Batch) {
        let traffic = &self.hosted.traffic;
        match error {
            AppendError::Rejected(AppendRefusal::BatchTooLarge { .. }) => {
                traffic.too_large(batch.header.size() as u64);
            }
            AppendError::Rejected(_) => traffic.produce_failed(),
            AppendError::Fault(_) => traffic.produce_refused(),
        }
    }

    fn admits(&self, batch: &Batch, wish: Wish) -> Result<LeaderEpoch, ProduceRefusal> {
        let is_repeated = || wish.origin == AppendOrigin::Client && self.log.is_duplicate(batch);
        match wish.under {
            Some(under) => self
                .replica
                .validate_append_in_epoch(under, wish.acks, is_repeated),
            None => self.replica.validate_append(wish.acks, is_repeated),
        }
    }

    /// Whether there are appends that are answered after a sync.
    pub fn awaits_sync(&self) -> bool {
        !self.unanswered.is_empty()
    }

    /// Syncs, then answers what waited for it. Where something had run out, that goes on waiting.
    pub fn sync_and_answer(&mut self, shared: &Shared, waits: &mut Waits) {
        if self.sync_again.is_some_and(|at| shared.now() < at) {
            return;
        }
        let began = shared.clock.now();
        if let Err(fault) = self.make_durable(shared) {
            return self.not_durable(shared, waits, &fault);
        }
        let took = shared.clock.now().since(began);
        while let Some(unanswered) = self.unanswered.pop_front() {
            unanswered.ticket.0.wrote_for(took);
            self.settle(shared, waits, unanswered);
        }
    }

    /// What waits for a sync is not told that it is durable any more: whoever sent it asks again. It is in the log all the same.
    pub(super) fn give_up_answers(&mut self, shared: &Shared, waits: &mut Waits) {
        while let Some(Unanswered { appended, ticket, .. }) = self.unanswered.pop_front() {
            let error = AppendError::Fault(self.sync_is_owed());
            let log_start = self.log.log_start();
            ticket.0.report(ticket.1, PartState::Failed { error, log_start });
            self.grew(shared, waits, appended);
        }
    }

    /// The leader holds it: tell the replica, and whoever wants to know no more than that.
    fn settle(&mut self, shared: &Shared, waits: &mut Waits, unanswered: Unanswered) {
        let Unanswered {
            appended,
            acks,
            ticket: (ticket, place),
        } = unanswered;
        let end = appended.last_offset.next();
        if acks == Acks::All {
            let waiter = shared.waiter();
            waits.insert(waiter, Told::Producer(Arc::clone(&ticket), place));
            ticket.report(place, PartState::Waiting { appended, waiter });
            self.grew(shared, waits, appended);
            let effects = match appended.outcome {
                AppendOutcome::Written => self.replica.await_replication(waiter, end),
                AppendOutcome::Duplicate => self.replica.await_duplicate_replication(waiter, end),
            };
            self.carry_out(shared, waits, effects);
        } else {
            let outcome = WaitOutcome::Replicated;
            ticket.report(place, PartState::Appended { appended, outcome });
            self.grew(shared, waits, appended);
        }
    }

    fn grew(&mut self, shared: &Shared, waits: &mut Waits, appended: AppendInfo) {
        if appended.outcome != AppendOutcome::Written {
            return;
        }
        let end = LogEnd(appended.last_offset.next());
        let effects = self.replica.on_appended(end, shared.now());
        self.carry_out(shared, waits, effects);
        self.hosted.waits.wake(WakeReason::Appended);
    }
}
