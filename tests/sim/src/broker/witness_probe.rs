//! The broker as a witness: executes the effects of [`broker_core::witness`].

use std::time::Duration;

use broker_core::lifecycle::{self, BrokerState};
use broker_core::witness::{Effect, Event, Neighbour};
use metadata::witness_report::FailureKind;

use super::Broker;
use super::pending::InFlight;
use crate::message::{NodeId, NodeRequest, NodeResponse};
use crate::node::{Output, SimTime};

/// The same value as in the real broker.
const PROBE_TIMEOUT: Duration = Duration::from_secs(3);

impl Broker {
    pub(super) fn step_witness(&mut self, at: SimTime, event: Event, out: &mut Vec<Output>) {
        let now = self.now(at);
        for effect in self.witness.step(event, now) {
            match effect {
                Effect::Probe(neighbour) => {
                    let call = self.new_call_key();
                    self.in_flight
                        .insert(call, InFlight::Probe(neighbour, at.elapsed));
                    out.push(Output::Request(
                        call,
                        NodeId::Broker(neighbour.0.0),
                        NodeRequest::Probe,
                        PROBE_TIMEOUT,
                    ));
                }
                Effect::Report {
                    witness_reports,
                    is_urgent,
                } => {
                    self.witness_reports = witness_reports;
                    if is_urgent {
                        self.step_lifecycle(at, lifecycle::Event::HeartbeatNeeded, out);
                    }
                }
            }
        }
    }

    /// Answers a probe. The port counts as open once the broker serves.
    pub(super) fn probe_response(&self) -> NodeResponse {
        NodeResponse::Probe(matches!(
            self.phase(),
            BrokerState::Running(..) | BrokerState::ShuttingDown { .. }
        ))
    }

    pub(super) fn on_probe_response(
        &mut self,
        at: SimTime,
        (neighbour, sent_at): (Neighbour, Duration),
        response: Option<&NodeResponse>,
        out: &mut Vec<Output>,
    ) {
        let event = match response {
            Some(NodeResponse::Probe(true)) => Event::ProbeSucceeded(neighbour),
            None if sent_at + PROBE_TIMEOUT <= at.elapsed => {
                Event::ProbeFailed(neighbour, FailureKind::Unresponsive)
            }
            _ => Event::ProbeFailed(neighbour, FailureKind::ClosedPort),
        };
        self.step_witness(at, event, out);
    }
}
