//! Sends the requests of tiered storage to the store and to the controller, and passes their outcomes on.

use std::time::Duration;

use broker_core::fetch::WakeReason;
use controller_core::command::{Command, Reply};
use controller_core::refusal::Refusal;
use ids::Moment;
use remote_log::{Outcome, RequestKind};

use super::state::{Call, StartedRequest, Waiter};
use crate::broker::Broker;
use crate::controller;
use crate::coverage::Mark;
use crate::message::{CallKey, NodeId, NodeRequest, NodeResponse};
use crate::node::{Output, SimTime};
use crate::observation::Observation;
use crate::store::{StoreCall, StoreError, TieringEvent};

/// The concurrent requests of each kind. It is below the number of partitions, so that requests wait.
const POOL_SIZE: usize = 4;
/// Room for all unconfirmed objects of a write-ahead log, their second attempts, and a takeover.
const WAL_POOL_SIZE: usize = 16;
const REQUEST_TIMEOUT: Duration = Duration::from_secs(1);

impl Broker {
    pub(super) fn send_store_requests(&mut self, now: Moment, out: &mut Vec<Output>) {
        while let Some((request, senders)) = self.tiering.packs.take_due(now, || self.rng.next_u64()) {
            self.tiering
                .enqueue(StoreCall::Request(request), Waiter::Pack(senders));
        }
        for download in self.tiering.cache.take_downloads() {
            let (record_bytes, index_bytes) = (
                self.tiering.cache.record_bytes(),
                self.tiering.cache.index_bytes(),
            );
            out.push(Output::Observe(Observation::Tiering(TieringEvent::CacheUsed {
                record_bytes,
                index_bytes,
            })));
            self.tiering
                .enqueue(StoreCall::Request(download.request()), Waiter::Download(download));
        }
        for index in 0..self.tiering.pools.len() {
            let size = if index == RequestKind::Wal as usize {
                WAL_POOL_SIZE
            } else {
                POOL_SIZE
            };
            while let Some(pool) = self
                .tiering
                .pools
                .get_mut(index)
                .filter(|pool| !pool.waiting.is_empty())
                && let Some(number) = pool.health.try_start(size, now)
                && let Some((call, waiter)) = pool.waiting.pop_front()
            {
                let (key, kind) = (self.new_call_key(), call.kind());
                self.tiering.calls.insert(
                    key,
                    Call::Store(Box::new(StartedRequest { kind, number, waiter })),
                );
                out.push(Output::Store(key, call));
            }
        }
    }

    pub(super) fn send_remote_commit(&mut self, at: SimTime, out: &mut Vec<Output>) {
        let Some((changes, waiters)) = self.tiering.commits.take_due(self.now(at)) else {
            return;
        };
        let Some((active, epoch)) = self.active.zip(self.lifecycle.epoch()) else {
            return self.on_remote_commit_response(at, waiters, None, out);
        };
        let command = Command::CommitRemote {
            broker: self.config.me,
            epoch,
            changes,
        };
        let request = NodeRequest::Command(Box::new(command), Some(Box::new(self.lineage())));
        self.send_tiering_request(controller::node(active), request, Call::Commit(waiters), out);
    }

    pub(super) fn send_tiering_request(
        &mut self,
        to: NodeId,
        request: NodeRequest,
        call: Call,
        out: &mut Vec<Output>,
    ) {
        let key = self.new_call_key();
        self.tiering.calls.insert(key, call);
        out.push(Output::Request(key, to, request, REQUEST_TIMEOUT));
    }

    pub(in crate::broker) fn on_tiering_response(
        &mut self,
        at: SimTime,
        key: CallKey,
        response: Option<NodeResponse>,
        out: &mut Vec<Output>,
    ) {
        match (self.tiering.calls.remove(&key), response) {
            (Some(Call::Store(request)), Some(NodeResponse::Store(result))) => {
                self.on_store_response(at, *request, *result, out)
            }
            (Some(Call::Store(request)), _) => {
                self.on_store_response(at, *request, Err(StoreError::Failed), out)
            }
            (Some(Call::Commit(waiters)), Some(NodeResponse::Command(result))) => {
                self.on_remote_commit_response(at, waiters, Some(*result), out)
            }
            (Some(Call::Commit(waiters)), _) => self.on_remote_commit_response(at, waiters, None, out),
            (Some(Call::LocalStart(partition, epoch)), Some(NodeResponse::LocalStart(start))) => {
                if let Some(restart) = self
                    .tiering
                    .restarts
                    .get_mut(&partition)
                    .filter(|it| it.epoch == epoch)
                {
                    restart.leader_local_start = start;
                }
            }
            (Some(Call::LocalStart(..)) | None, _) => {}
        }
    }

    fn on_store_response(
        &mut self,
        at: SimTime,
        request: StartedRequest,
        result: Result<Outcome, StoreError>,
        out: &mut Vec<Output>,
    ) {
        let now = self.now(at);
        let health = &mut self.tiering.pools[request.kind as usize].health;
        match result {
            Ok(outcome) => {
                health.on_success();
                health.finish(request.number);
                self.complete_step(at, request.waiter, outcome, out);
            }
            Err(error) => {
                if error == StoreError::Throttled {
                    health.on_throttled();
                }
                let backoff = health.on_failure(format!("{error:?}"), now, self.rng.next_u64());
                self.tiering
                    .backoffs
                    .schedule(now.after(backoff).since_start(), request);
            }
        }
    }

    pub(super) fn end_backoffs(&mut self, at: SimTime, out: &mut Vec<Output>) {
        while let Some((_, request)) = self.tiering.backoffs.pop_due(self.now(at).since_start()) {
            self.tiering.pools[request.kind as usize]
                .health
                .finish(request.number);
            self.complete_step(at, request.waiter, Outcome::Failed, out);
        }
    }

    fn on_remote_commit_response(
        &mut self,
        at: SimTime,
        waiters: Vec<Waiter>,
        reply: Option<Result<Reply, Refusal>>,
        out: &mut Vec<Output>,
    ) {
        for (index, waiter) in waiters.into_iter().enumerate() {
            let outcome = match &reply {
                Some(Ok(Reply::RemoteCommitted(accepted))) if accepted[index] => Outcome::Done,
                None | Some(Err(Refusal::NotActive | Refusal::Unavailable(_))) => Outcome::Failed,
                Some(_) => Outcome::Rejected,
            };
            if outcome == Outcome::Rejected && matches!(waiter, Waiter::Leader(..)) {
                out.push(Output::Mark(Mark::RemoteCommitRejected));
            }
            self.complete_step(at, waiter, outcome, out);
        }
    }

    pub(super) fn complete_step(
        &mut self,
        at: SimTime,
        waiter: Waiter,
        outcome: Outcome,
        out: &mut Vec<Output>,
    ) {
        let now = self.now(at);
        match waiter {
            Waiter::Pack(senders) => {
                for (sender, position) in senders {
                    let packed = (outcome == Outcome::Done).then_some(Outcome::Packed(position));
                    self.complete_step(at, sender, packed.unwrap_or(Outcome::Failed), out);
                }
            }
            Waiter::Copy(partition, epoch, segment) => {
                let outcome = match outcome {
                    Outcome::Done => Outcome::Copied(*segment),
                    Outcome::Packed(position) => Outcome::Copied(segment.packed_at(position)),
                    failed => failed,
                };
                self.complete_step(at, Waiter::Leader(partition, epoch), outcome, out);
            }
            Waiter::Leader(partition, epoch) => {
                if let Some(running) = self
                    .tiering
                    .leaders
                    .get_mut(&partition)
                    .filter(|it| it.epoch == epoch)
                {
                    running.task.complete(outcome, now);
                    running.wakes_at = Some(now);
                }
            }
            Waiter::Wal(ticket) => {
                if let Some(wal) = &mut self.tiering.wal {
                    wal.complete(ticket, outcome, now);
                }
                self.tiering.wal_polled_with = None;
            }
            Waiter::Collector => {
                self.tiering.collector.complete(outcome, now);
                self.tiering.collector_wakes_at = Some(now);
            }
            Waiter::Download(download) => {
                let (partition, downloaded) = (download.partition(), download.verify(outcome));
                out.extend(
                    downloaded
                        .unreadable()
                        .map(|_| Output::Mark(Mark::ObjectUnreadable)),
                );
                self.tiering.cache.complete(downloaded, now);
                self.tiering.wake_leader(partition, now);
                self.wake_fetches(at, partition, WakeReason::HighWatermarkMoved, out);
            }
        }
    }
}
