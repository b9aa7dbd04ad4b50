//! The process of one node, and the inputs that wait while it is paused.

use std::collections::VecDeque;
use std::time::Duration;

use crate::node::{Input, Process, SimTime};

/// The state of one node in the world.
pub(super) struct NodeSlot<P> {
    pub boot: u32,
    pub process: Option<P>,
    pub paused_until: Duration,
    /// The end of a stall that affects only a controller's driver.
    pub busy_until: Duration,
    /// Inputs that arrived during a pause, in order.
    pub stalled: VecDeque<Input>,
    /// The earliest scheduled tick.
    pub tick_at: Option<Duration>,
    pub wall_offset_ms: i64,
}

impl<P> NodeSlot<P> {
    /// Creates the slot of a node that has never started.
    pub fn empty() -> Self {
        Self {
            boot: 0,
            process: None,
            paused_until: Duration::ZERO,
            busy_until: Duration::ZERO,
            stalled: VecDeque::new(),
            tick_at: None,
            wall_offset_ms: 0,
        }
    }

    /// Creates the slot of a process that runs from the beginning.
    pub fn running(process: P) -> Self {
        Self {
            process: Some(process),
            ..Self::empty()
        }
    }
}

pub(super) enum Admission {
    Gone(Input),
    /// The input was queued. For the first queued input, holds the time to resume.
    Stalled(Option<Duration>),
    Ready(i64, Input),
}

pub(super) fn admit<P>(slot: Option<&mut NodeSlot<P>>, boot: u32, now: Duration, input: Input) -> Admission {
    match slot {
        Some(slot) if slot.boot == boot && slot.process.is_some() => {
            if slot.paused_until <= now && slot.stalled.is_empty() {
                return Admission::Ready(slot.wall_offset_ms, input);
            }
            let is_first = slot.stalled.is_empty();
            slot.stalled.push_back(input);
            Admission::Stalled(is_first.then_some(slot.paused_until))
        }
        _ => Admission::Gone(input),
    }
}

/// Returns the end of a process's pause and, if the pause is over, its queued inputs.
pub(super) fn take_stalled<P>(
    slot: Option<&mut NodeSlot<P>>,
    boot: u32,
    now: Duration,
) -> (Duration, VecDeque<Input>) {
    match slot {
        Some(slot) if slot.boot == boot && slot.paused_until <= now => {
            if slot.busy_until == slot.paused_until {
                slot.stalled
                    .make_contiguous()
                    .sort_by_key(Input::busy_driver_priority);
            }
            (slot.paused_until, std::mem::take(&mut slot.stalled))
        }
        Some(slot) if slot.boot == boot => (slot.paused_until, VecDeque::new()),
        _ => (Duration::ZERO, VecDeque::new()),
    }
}

/// Passes an input to a process. Returns its outputs and any tick to schedule.
pub(super) fn step<P: Process>(
    slot: Option<&mut NodeSlot<P>>,
    at: SimTime,
    input: Input,
) -> (Vec<crate::node::Output>, Option<Duration>) {
    let Some(slot) = slot else {
        return (Vec::new(), None);
    };
    let Some(process) = &mut slot.process else {
        return (Vec::new(), None);
    };
    let outputs = process.handle_input(at, input);
    // An overdue tick must not keep time from advancing.
    let next_tick = process
        .next_tick()
        .map(|next| next.max(at.elapsed + Duration::from_micros(100)));
    let tick = next_tick.filter(|next_tick| slot.tick_at.is_none_or(|scheduled| *next_tick < scheduled));
    if tick.is_some() {
        slot.tick_at = tick;
    }
    (outputs, tick)
}
