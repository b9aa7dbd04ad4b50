//! A model of a client and its handlers around one connection's pipeline, with a deliberately simple second
//! implementation of the ordering rules.

use std::collections::BTreeMap;

use broker_core::pipeline::{
    Effect, Event, Pipeline, PipelineLimits, Pipelining, RequestId, RequestKind, RequestOutcome,
};
use proptest::prelude::*;

/// An event on the connection. It is skipped if it is not possible.
#[derive(Clone, Copy, Debug)]
pub enum Step {
    /// The client sends a request of this size. It is read if the pipeline accepts one.
    Arrive(RequestKind, usize),
    /// The n-th running Produce has appended.
    Append(usize),
    /// The n-th running request completes.
    End(usize, RequestOutcome),
    /// The oldest outgoing response is written.
    Write,
}

pub fn script(count: usize) -> impl Strategy<Value = Vec<Step>> {
    let kind = prop_oneof![3 => Just(RequestKind::Produce), 1 => Just(RequestKind::Barrier)];
    let outcome = prop_oneof![9 => Just(RequestOutcome::Respond), 2 => Just(RequestOutcome::NoResponse), 1 => Just(RequestOutcome::Close)];
    let one = prop_oneof![
        4 => (kind, 1..40usize).prop_map(|(kind, bytes)| Step::Arrive(kind, bytes)),
        4 => (0..4usize).prop_map(Step::Append),
        4 => (0..4usize, outcome).prop_map(|(nth, outcome)| Step::End(nth, outcome)),
        4 => Just(Step::Write),
    ];
    prop::collection::vec(one, 1..count)
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Waiting,
    Running,
    Appended,
    Ended(RequestOutcome),
    Writing,
    Done,
}

/// Runs a script with and without pipelining. Returns the violated rule as an error.
pub fn check(script: &[Step]) -> Result<(), String> {
    run(
        script,
        Pipelining::Produce(PipelineLimits {
            requests: 4,
            bytes: 100,
        }),
    )?;
    run(script, Pipelining::None)
}

struct Connection {
    pipeline: Pipeline,
    pipelining: Pipelining,
    requests: BTreeMap<RequestId, (RequestKind, State)>,
    closed: bool,
}

fn run(script: &[Step], pipelining: Pipelining) -> Result<(), String> {
    let pipeline = Pipeline::new(pipelining);
    let mut connection = Connection {
        pipeline,
        pipelining,
        requests: BTreeMap::new(),
        closed: false,
    };
    for step in script {
        connection.step(*step)?;
    }
    connection.finish()
}

impl Connection {
    fn step(&mut self, step: Step) -> Result<(), String> {
        let event = match step {
            Step::Arrive(kind, bytes) => {
                if !self.pipeline.can_read_request() {
                    return Ok(());
                }
                self.requests
                    .insert(self.pipeline.next_request(), (kind, State::Waiting));
                Event::Arrived { kind, bytes }
            }
            Step::Append(nth) => {
                let Some(id) = self.nth(nth, |kind, state| {
                    kind == RequestKind::Produce && state == State::Running
                }) else {
                    return Ok(());
                };
                self.set(id, State::Appended);
                Event::Appended(id)
            }
            Step::End(nth, outcome) => {
                let running = |_, state| matches!(state, State::Running | State::Appended);
                let Some(id) = self.nth(nth, running) else {
                    return Ok(());
                };
                self.set(id, State::Ended(outcome));
                Event::Completed(id, outcome)
            }
            Step::Write => {
                let Some(id) = self.nth(0, |_, state| state == State::Writing) else {
                    return Ok(());
                };
                self.set(id, State::Done);
                Event::Sent(id)
            }
        };
        for effect in self.pipeline.step(event) {
            self.effect(effect)?;
        }
        Ok(())
    }

    fn nth(&self, nth: usize, fits: impl Fn(RequestKind, State) -> bool) -> Option<RequestId> {
        let fitting = self
            .requests
            .iter()
            .filter(|(_, (kind, state))| fits(*kind, *state));
        fitting.map(|(id, _)| *id).nth(nth)
    }

    fn set(&mut self, id: RequestId, state: State) {
        self.requests.get_mut(&id).unwrap().1 = state;
    }

    fn effect(&mut self, effect: Effect) -> Result<(), String> {
        if self.closed {
            return Err("nothing follows a close".to_owned());
        }
        match effect {
            Effect::Start(id) => {
                self.check_start(id)?;
                self.set(id, State::Running);
            }
            Effect::Send(id) => {
                if self.requests[&id].1 != State::Ended(RequestOutcome::Respond) {
                    return Err(format!("only a request that has a response is sent: {id:?}"));
                }
                let unsent = |state: &State| {
                    !matches!(
                        state,
                        State::Writing | State::Done | State::Ended(RequestOutcome::NoResponse)
                    )
                };
                if self.requests.range(..id).any(|(_, (_, state))| unsent(state)) {
                    return Err(format!("responses leave in request order: {id:?}"));
                }
                self.set(id, State::Writing);
            }
            Effect::Close => {
                let closing = self.nth(0, |_, state| state == State::Ended(RequestOutcome::Close));
                let closing = closing.ok_or("only a request closes a connection")?;
                let unsent =
                    |state: &State| !matches!(state, State::Done | State::Ended(RequestOutcome::NoResponse));
                if self
                    .requests
                    .range(..closing)
                    .any(|(_, (_, state))| unsent(state))
                {
                    return Err("earlier responses are sent before a close".to_owned());
                }
                self.closed = true;
            }
        }
        Ok(())
    }

    fn check_start(&self, id: RequestId) -> Result<(), String> {
        let kind = self.requests[&id].0;
        for (earlier, (earlier_kind, state)) in self.requests.range(..id) {
            let out = matches!(state, State::Done | State::Ended(RequestOutcome::NoResponse));
            let overlaps = matches!(self.pipelining, Pipelining::Produce(_))
                && kind == RequestKind::Produce
                && *earlier_kind == RequestKind::Produce;
            if !overlaps && !out {
                return Err(format!("a barrier stands alone: {id:?} beside {earlier:?}"));
            }
            if matches!(state, State::Waiting | State::Running) {
                return Err(format!(
                    "no batch overtakes another: {id:?} before {earlier:?} is appended"
                ));
            }
        }
        Ok(())
    }

    /// Completes all remaining requests.
    fn finish(mut self) -> Result<(), String> {
        for _ in 0..3 * self.requests.len() {
            self.step(Step::End(0, RequestOutcome::Respond))?;
            self.step(Step::Write)?;
        }
        let open = self.nth(0, |_, state| {
            !matches!(state, State::Done | State::Ended(RequestOutcome::NoResponse))
        });
        match open {
            Some(id) if !self.closed => Err(format!("every request comes to its end: {id:?} did not")),
            _ => Ok(()),
        }
    }
}
