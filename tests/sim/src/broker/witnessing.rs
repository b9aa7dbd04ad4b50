//! The broker as a witness: carries out what [`broker_core::witness`] wants.

use std::time::Duration;

use broker_core::lifecycle::{self, BrokerState};
use broker_core::witness::{Effect, Event, Neighbour};
use metadata::testimony::FailureKind;

use super::Broker;
use super::waits::Errand;
use crate::message::{Ask, NodeId, Told};
use crate::node::{At, Output};

/// As in the broker.
const PATIENCE: Duration = Duration::from_secs(3);

impl Broker {
    pub(super) fn bear_witness(&mut self, at: At, event: Event, out: &mut Vec<Output>) {
        let now = self.now(at);
        for effect in self.witness.step(event, now) {
            match effect {
                Effect::Probe(neighbour) => {
                    let call = self.call();
                    self.errands.insert(call, Errand::Watch(neighbour, at.world));
                    out.push(Output::Ask(
                        call,
                        NodeId::Broker(neighbour.0.0),
                        Ask::AnybodyThere,
                        PATIENCE,
                    ));
                }
                Effect::Report {
                    witness_reports: testimony,
                    is_urgent,
                } => {
                    self.testimony = testimony;
                    if is_urgent {
                        self.live(at, lifecycle::Event::HeartbeatNeeded, out);
                    }
                }
            }
        }
    }

    /// Its port is open from the time at which it serves.
    pub(super) fn is_there(&self) -> Told {
        Told::There(matches!(
            self.phase(),
            BrokerState::Running(..) | BrokerState::ShuttingDown { .. }
        ))
    }

    pub(super) fn neighbour_answered(
        &mut self,
        at: At,
        (neighbour, asked_at): (Neighbour, Duration),
        told: Option<&Told>,
        out: &mut Vec<Output>,
    ) {
        let event = match told {
            Some(Told::There(true)) => Event::ProbeSucceeded(neighbour),
            None if asked_at + PATIENCE <= at.world => {
                Event::ProbeFailed(neighbour, FailureKind::Unresponsive)
            }
            _ => Event::ProbeFailed(neighbour, FailureKind::ClosedPort),
        };
        self.bear_witness(at, event, out);
    }
}
