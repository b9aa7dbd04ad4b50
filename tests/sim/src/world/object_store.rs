//! The way of a request to the object store and back, and the faults of the store.

use std::time::Duration;

use remote_log::{Outcome, StoreRequest};

use super::tiering_state::StoreArrival;
use super::{World, WorldEvent};
use crate::coverage::Mark;
use crate::message::{CallKey, NodeId, NodeResponse};
use crate::observation::Observation;
use crate::plan::{Fault, FaultKind};
use crate::rng::Rng;
use crate::store::{Damage, StoreCall, StoreError};

const REQUEST_TIMEOUT: Duration = Duration::from_millis(500);
/// Long enough for an election, a sweep and a deletion to happen before a delayed request takes effect.
const DELAY_MAX: Duration = Duration::from_secs(7);

/// The things that can happen to a request.
#[derive(Clone, Copy)]
enum Handling {
    Served,
    Throttled,
    RequestLost,
    ResponseLost,
    /// It takes effect, and the response is an error.
    FailedAfterEffect,
    /// It takes effect after its timeout.
    Delayed,
    /// It is served, and takes effect once more much later.
    Repeated,
}

impl World {
    pub(super) fn send_to_store(&mut self, key: CallKey, call: StoreCall) {
        self.calls.insert(key);
        self.queue
            .schedule(self.now + REQUEST_TIMEOUT, WorldEvent::CallTimeout(key));
        let handling = self.choose_handling(key.caller);
        let sent_at = self.now;
        let arrival = |responds_to| {
            WorldEvent::Store(Box::new(StoreArrival {
                call: call.clone(),
                sent_at,
                responds_to,
            }))
        };
        let soon = self.now + self.store_latency();
        match handling {
            Handling::Served | Handling::Repeated => self.queue.schedule(soon, arrival(Some(key))),
            Handling::ResponseLost | Handling::FailedAfterEffect => self.queue.schedule(soon, arrival(None)),
            Handling::Throttled | Handling::RequestLost | Handling::Delayed => {}
        }
        match handling {
            // Status 409 says that another write of the key is in progress, which may yet fail.
            Handling::Throttled if self.is_conflict(&call) => {
                self.coverage.hit(Mark::StoreConflict);
                self.respond_from_store(key, Ok(Outcome::Exists));
            }
            Handling::Throttled => self.respond_from_store(key, Err(StoreError::Throttled)),
            Handling::FailedAfterEffect => self.respond_from_store(key, Err(StoreError::Failed)),
            Handling::Delayed | Handling::Repeated => {
                let late = self.now + self.tiering.rng.duration(REQUEST_TIMEOUT, DELAY_MAX);
                self.tiering.late_until = self.tiering.late_until.max(late);
                self.queue.schedule(late, arrival(None));
            }
            Handling::Served | Handling::RequestLost | Handling::ResponseLost => {}
        }
    }

    pub(super) fn on_store_arrival(&mut self, arrival: StoreArrival) {
        self.track_wal_request(&arrival.call);
        let tiering = &mut self.tiering;
        let (outcome, change) =
            tiering
                .store
                .execute(arrival.call, arrival.sent_at..self.now, &mut tiering.rng);
        if let Some(change) = change {
            if arrival.sent_at + REQUEST_TIMEOUT < self.now {
                self.coverage.hit(Mark::StoreChangedLate);
            }
            self.observe(&Observation::Tiering(change));
        }
        if let Some(key) = arrival.responds_to {
            self.respond_from_store(key, Ok(outcome));
        }
    }

    /// Starts an outage, or a period in which half of the requests go wrong.
    pub(super) fn disturb_store(&mut self, fault: Fault) -> String {
        self.tiering.faults.push(fault);
        let target = self
            .store_fault_target(fault)
            .map_or("all brokers".to_owned(), |node| format!("{node:?}"));
        format!("{} for {target}, for {:?}", fault.kind.name(), fault.duration)
    }

    /// Damages about a fifth of the objects, so that readers meet some of them.
    pub(super) fn damage_objects(&mut self, fault: Fault) -> Option<String> {
        let store = &mut self.tiering.store;
        let mut rng = Rng::new(fault.entropy, "damage");
        for (key, bytes) in &store.bucket.objects {
            if !bytes.is_empty() && rng.per_mille(200) {
                let position = rng.below(bytes.len() as u64) as usize;
                let damage = *rng.pick(&[
                    Damage::Changed(position),
                    Damage::Truncated(position),
                    Damage::Missing,
                ]);
                store.damaged.insert(key.clone(), damage);
            }
        }
        (!store.damaged.is_empty()).then(|| format!("{} objects are damaged", store.damaged.len()))
    }

    /// Returns the only broker that a fault affects, or `None` if it affects all.
    fn store_fault_target(&self, fault: Fault) -> Option<NodeId> {
        fault
            .entropy
            .is_multiple_of(2)
            .then(|| NodeId::Broker(self.pick_broker(fault.entropy)))
    }

    fn choose_handling(&mut self, caller: NodeId) -> Handling {
        let is_active = |kind| {
            let mut faults = self
                .tiering
                .faults
                .iter()
                .filter(|fault| fault.kind == kind && self.now < fault.at + fault.duration);
            faults.any(|fault| self.store_fault_target(*fault).is_none_or(|node| node == caller))
        };
        let is_down = is_active(FaultKind::StoreOutage);
        let failed_per_mille = if is_active(FaultKind::FlakyStore) {
            500
        } else {
            self.plan.tiering.map_or(0, |plan| plan.failed_per_mille)
        };
        let choices: &[Handling] = if self.healed {
            &[Handling::Served]
        } else if is_down {
            &[Handling::Throttled, Handling::RequestLost, Handling::Delayed]
        } else if self.tiering.rng.per_mille(failed_per_mille) {
            &[
                Handling::Throttled,
                Handling::RequestLost,
                Handling::ResponseLost,
                Handling::FailedAfterEffect,
                Handling::Delayed,
                Handling::Repeated,
            ]
        } else {
            &[Handling::Served]
        };
        *self.tiering.rng.pick(choices)
    }

    fn is_conflict(&mut self, call: &StoreCall) -> bool {
        let is_conditional = matches!(call, StoreCall::Request(StoreRequest::Create { .. }));
        is_conditional && self.plan.diskless().is_some() && self.tiering.rng.per_mille(300)
    }

    fn store_latency(&mut self) -> Duration {
        let longest = self
            .plan
            .tiering
            .expect("only a tiered run has a store")
            .latency_max;
        self.tiering.rng.duration(Duration::from_micros(200), longest)
    }

    fn respond_from_store(&mut self, key: CallKey, result: Result<Outcome, StoreError>) {
        let at = self.now + self.store_latency();
        self.queue.schedule(
            at,
            WorldEvent::Response(key, NodeResponse::Store(Box::new(result))),
        );
    }
}
