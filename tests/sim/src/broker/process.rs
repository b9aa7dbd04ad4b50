//! Takes an input of the world, and runs the broker until it waits again.

use std::rc::Rc;
use std::time::Duration;

use broker_core::{lifecycle, metadata_loader};
use host::{Clock as _, WallMs};

use super::lanes::WRITE_MAX;
use super::state::{Broker, Phase, Signal};
use crate::executor::Executor;
use crate::message::StreamMessage;
use crate::node::{Input, Output, Process, SimTime};
use crate::observation::Observation;
use crate::store::TieringEvent;
use crate::watch::log_lines;

/// Far more steps than one instant needs. Turns an endless loop into a failure.
const STEPS_MAX: usize = 100_000;
/// A running broker has a timer at least this often.
const IDLE_MAX: Duration = Duration::from_millis(600);

impl Process for Broker {
    fn handle_input(&mut self, at: SimTime, input: Input) -> Vec<Output> {
        if self.phase == Phase::Exited {
            return Vec::new();
        }
        self.run_at(at, |broker| {
            broker.dispatch(input);
            broker.run_until_idle(at.elapsed);
        })
    }

    fn next_tick(&self) -> Option<Duration> {
        let moments = [
            self.session.lifecycle.next_tick(),
            Some(self.metadata.loader.next_tick()),
            Some(self.coordinator_lane.wake_at()),
        ];
        let timers = [
            self.executor.next_timer(),
            self.lanes.next_step_at(),
            self.cleaner.next_step_at,
        ];
        let moments = moments
            .into_iter()
            .flatten()
            .map(|moment| self.sim_time_of(moment));
        moments.chain(timers.into_iter().flatten()).min()
    }
}

impl Broker {
    /// Sets the clocks, runs `work` inside the executor, and returns the outputs.
    pub(super) fn run_at(&mut self, at: SimTime, work: impl FnOnce(&mut Self)) -> Vec<Output> {
        let idle = at.elapsed - self.sim_time_of(self.clock.now());
        self.clock.advance(idle);
        self.clock.set_wall(WallMs(at.wall_ms));
        self.lanes.disk.delay = self.disk_delay;
        self.executor.blocking_max.set(WRITE_MAX + self.disk_delay);
        self.executor.advance_to(at.elapsed);
        let mut ports = self.ports.lock();
        ports.at = at;
        if idle > IDLE_MAX {
            ports.resumed_at = at.elapsed;
        }
        drop(ports);
        log_lines::clear();
        task::with_executor(Rc::<Executor>::clone(&self.executor), || work(self));
        self.watcher.report_log_lines();
        let mut outputs = std::mem::take(&mut self.ports.lock().outputs);
        if let Some(remote) = &self.components.storage.remote
            && outputs.iter().any(|output| matches!(output, Output::Store(..)))
        {
            let (record_bytes, index_bytes) = remote.cached_bytes();
            let (record_parts, indexed_partitions) = remote.cached_counts();
            outputs.push(Output::Observe(Observation::Tiering(TieringEvent::CacheUsed {
                record_bytes,
                record_parts,
                index_bytes,
                indexed_partitions,
            })));
        }
        // The world forgets a process at its exit.
        if let Some(exit) = outputs
            .iter()
            .position(|output| matches!(output, Output::Exit(_)))
        {
            outputs[exit..].rotate_left(1);
        }
        outputs
    }

    fn dispatch(&mut self, input: Input) {
        match input {
            Input::StreamOpened(key, ..) => self.on_client_connected(key),
            Input::StreamReady(key) if self.session.stream == Some(key) => {
                self.step_lifecycle(lifecycle::Event::SessionOpened)
            }
            Input::Message(key, message) if self.session.stream == Some(key) => {
                self.on_session_message(message)
            }
            Input::Message(key, StreamMessage::Request(request)) => self.on_client_request(key, request),
            Input::Message(key, message) => self.on_metadata_message(key, message),
            Input::StreamClosed(key, _) if self.session.stream == Some(key) => {
                self.session.stream = None;
                self.step_lifecycle(lifecycle::Event::SessionClosed);
            }
            Input::StreamClosed(key, _) => {
                self.connections.remove(&key);
                self.on_metadata_closed(key);
            }
            Input::Request(call, request) => self.on_peer_request(call, request),
            Input::Response(call, response) => self.ports.complete_call(call, response),
            Input::Stop => self.step_lifecycle(lifecycle::Event::ShutdownRequested),
            Input::StreamReady(_) | Input::Tick | Input::Quorum(_) | Input::Client(_) => {}
        }
    }

    fn run_until_idle(&mut self, now: Duration) {
        if self
            .session
            .lifecycle
            .next_tick()
            .is_some_and(|due| due <= self.node.now())
        {
            self.step_lifecycle(lifecycle::Event::Tick);
        }
        if self.metadata.loader.next_tick() <= self.node.now() {
            self.step_loader(metadata_loader::Event::Tick);
        }
        if self.cleaner.next_step_at.is_some_and(|due| due <= now) {
            self.clean(now);
        }
        for _ in 0..STEPS_MAX {
            if self.phase == Phase::Exited || !self.step(now) {
                return;
            }
        }
        panic!("the broker never waits");
    }

    /// Does one piece of work. Tasks come first, so that the checkers learn of a reply before anything follows from it.
    fn step(&mut self, now: Duration) -> bool {
        if self.executor.run_one() {
            return true;
        }
        if let Ok(signal) = self.signals.try_recv() {
            self.on_signal(signal);
            return true;
        }
        if let Ok(input) = self.session.inputs.try_recv() {
            self.on_lifecycle_input(input);
            return true;
        }
        self.lanes.step(now) || self.coordinator_lane.poll()
    }

    fn on_signal(&mut self, signal: Signal) {
        match signal {
            Signal::LaneApplied(lane, next_offset) => {
                self.metadata.lane_offsets[lane] = next_offset;
                self.step_loader(metadata_loader::Event::LaneApplied { lane, next_offset });
            }
            Signal::Appended(key, request) => self.on_appended(key, request),
            Signal::Completed(key, request, response) => self.on_completed(key, request, response),
            Signal::Exit(exit) => self.exit(exit),
        }
    }
}
