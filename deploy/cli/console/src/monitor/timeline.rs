//! Keeps the latest steps of the metadata history in bounded memory.

use std::collections::VecDeque;

use metadata::delta::Delta;
use metadata_history::history::Step;

/// The budget for all steps. Their images share whatever the steps have not changed, so the sizes are estimates.
const BYTES_MAX: usize = 24 << 20;
const STEP_BYTES: usize = 12 << 10;
const PARTITION_BYTES: usize = 500;

/// The latest steps, oldest first.
#[derive(Debug, Default)]
pub struct Timeline {
    pub steps: VecDeque<Step>,
    bytes: usize,
}

impl Timeline {
    /// Appends a step, unless it is routine bookkeeping, and drops the oldest steps.
    pub fn record(&mut self, step: Step) {
        if is_bookkeeping(&step.delta) {
            return;
        }
        self.bytes += estimated_bytes(&step);
        while let Some(oldest) = self.steps.pop_front_if(|_| self.bytes > BYTES_MAX) {
            self.bytes -= estimated_bytes(&oldest);
        }
        self.steps.push_back(step);
    }

    /// Returns true if the timeline begins with the creation of the cluster.
    pub fn is_complete(&self) -> bool {
        self.steps
            .front()
            .is_none_or(|first| first.before.is_empty() && first.origin.is_some())
    }
}

/// Brokers with an object store commit up to once a second, which would soon displace every other step.
fn is_bookkeeping(delta: &Delta) -> bool {
    delta.brokers.is_empty()
        && delta.partitions.is_empty()
        && delta.topics_deleted.is_empty()
        && delta.configs.is_empty()
        && delta.features.is_empty()
        && delta.security.is_none()
        && delta.restarts.is_none()
        && delta.mirrors.is_none()
        && delta.losses.is_none()
}

fn estimated_bytes(step: &Step) -> usize {
    let deleted: usize = step
        .delta
        .topics_deleted
        .values()
        .map(|topic| topic.partitions.len())
        .sum();
    STEP_BYTES + PARTITION_BYTES * (step.delta.partitions.len() + deleted)
}
