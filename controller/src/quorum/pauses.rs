//! Detects the periods in which this process did not run, because it was stopped or got no processor time.
//!
//! A starved process needs many such periods for one round trip, so fixed timeouts would always expire. This module
//! must not decide which timeouts are extended.

use std::collections::VecDeque;
use std::time::Duration;

use openraft::type_config::TypeConfigExt;
use parking_lot::Mutex;

use crate::quorum::types::{RaftInstant, TypeConfig};

const SAMPLE_INTERVAL: Duration = Duration::from_millis(25);
/// Shorter delays are normal on a busy machine, and fit within the default timeouts.
const PAUSE_MIN: Duration = Duration::from_millis(40);
/// A process that was paused for a quarter of this window is starved.
const WINDOW: Duration = Duration::from_secs(6);
/// A round trip waits for a pause at each end, and a request may need several time slices at each.
const PAUSES_PER_ROUND_TRIP: u32 = 8;
/// The largest extension of a timeout. It bounds the failover time of a starved quorum.
pub const ALLOWANCE_MAX: Duration = Duration::from_secs(6);

/// A period in which the process did not run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Pause {
    pub end: RaftInstant,
    pub length: Duration,
}

/// The recent pauses of this process.
#[derive(Debug, Default)]
pub struct PauseDetector(Mutex<Samples>);

#[derive(Debug, Default)]
struct Samples {
    /// `None` until sampling starts.
    last: Option<RaftInstant>,
    pauses: VecDeque<Pause>,
}

impl PauseDetector {
    /// Samples the clock. Runs until it is dropped.
    pub async fn run(&self) {
        self.0.lock().last = Some(TypeConfig::now());
        loop {
            tokio::time::sleep(SAMPLE_INTERVAL).await;
            self.0.lock().sample();
        }
    }

    /// Returns the time to add to a timeout. It is zero unless the process is starved.
    pub fn allowance(&self) -> Duration {
        let mut samples = self.0.lock();
        samples.sample();
        let mut lengths: Vec<Duration> = samples.pauses.iter().map(|pause| pause.length).collect();
        if lengths.iter().sum::<Duration>() < WINDOW / 4 {
            return Duration::ZERO;
        }
        // The longest pause is ignored, because a single pause does not predict another.
        lengths.sort_unstable();
        let repeated = lengths.iter().rev().nth(1).copied().unwrap_or_default();
        (repeated * PAUSES_PER_ROUND_TRIP).min(ALLOWANCE_MAX)
    }

    /// Returns the last pause that overlaps the given period.
    pub fn last_pause_in(&self, start: RaftInstant, end: RaftInstant) -> Option<Pause> {
        let mut samples = self.0.lock();
        samples.sample();
        let overlaps = |pause: &&Pause| start < pause.end && pause.end < end + pause.length;
        samples.pauses.iter().rfind(overlaps).copied()
    }
}

impl Samples {
    /// Every query samples too, because after a pause any task may run before the sampling task.
    fn sample(&mut self) {
        let Some(last) = &mut self.last else {
            return;
        };
        let now = TypeConfig::now();
        let length = (now - std::mem::replace(last, now)).saturating_sub(SAMPLE_INTERVAL);
        if length >= PAUSE_MIN {
            self.pauses.push_back(Pause { end: now, length });
        }
        while self.pauses.front().is_some_and(|pause| now - pause.end > WINDOW) {
            self.pauses.pop_front();
        }
    }
}

#[cfg(test)]
pub mod tests {
    use futures::FutureExt;

    use super::*;

    /// Returns a detector that has started sampling, but whose task does not run.
    pub fn started() -> PauseDetector {
        let detector = PauseDetector::default();
        detector.run().now_or_never();
        detector
    }

    /// Lets time pass in equal steps, with a sample after each.
    pub async fn advance(detector: &PauseDetector, steps: u32, step_ms: u64) {
        for _ in 0..steps {
            tokio::time::advance(Duration::from_millis(step_ms)).await;
            detector.0.lock().sample();
        }
    }

    #[tokio::test(start_paused = true)]
    async fn repeated_pauses_extend_timeouts_until_they_end() {
        let detector = started();
        advance(&detector, 30, 125).await;
        assert_eq!(detector.allowance(), Duration::from_millis(800));
        advance(&detector, 3, 2_000).await;
        assert_eq!(detector.allowance(), ALLOWANCE_MAX);
        advance(&detector, 250, 25).await;
        assert_eq!(detector.allowance(), Duration::ZERO);
    }

    #[tokio::test(start_paused = true)]
    async fn one_long_pause_or_a_few_short_ones_extend_nothing() {
        let stopped_once = started();
        let busy = started();
        advance(&busy, 5, 200).await;
        assert_eq!(busy.allowance(), Duration::ZERO);
        tokio::time::advance(Duration::from_secs(4)).await;
        assert_eq!(stopped_once.allowance(), Duration::ZERO);
    }
}
