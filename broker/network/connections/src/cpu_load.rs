//! Decides when the broker is too busy for one network thread at a time.
//!
//! It goes by CPU time, not by elapsed time: a broker that waits for a processor gains nothing from more threads.

use std::sync::Arc;
use std::time::Duration;

use host::Clock;
use ids::Moment;
use task::{RunQueue, StallWatchdog};

/// The shortest time over which the load is measured.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(200);
/// Above this share of one core, requests would often wait for each other.
const BUSY_CORES: f64 = 0.7;

/// Starts the queue for the network tasks.
pub fn start_run_queue(watchdog: &Arc<StallWatchdog>, clock: &Arc<dyn Clock>) -> Arc<RunQueue> {
    let clock = Arc::clone(clock);
    let mut load = CpuLoad::new(clock.now(), host::process_cpu_time());
    let is_busy = move || load.is_busy(clock.now(), host::process_cpu_time);
    RunQueue::start(watchdog, Box::new(is_busy))
}

/// The latest sample of the process's CPU time.
struct CpuLoad {
    sampled_at: Moment,
    cpu_time: Duration,
    is_busy: bool,
}

impl CpuLoad {
    fn new(now: Moment, cpu_time: Duration) -> CpuLoad {
        CpuLoad {
            sampled_at: now,
            cpu_time,
            is_busy: false,
        }
    }

    /// Calls `read_cpu_time` only if a sample is due, because that is a system call.
    fn is_busy(&mut self, now: Moment, read_cpu_time: impl FnOnce() -> Duration) -> bool {
        let elapsed = now.since(self.sampled_at);
        if elapsed >= SAMPLE_INTERVAL {
            let cpu_time = read_cpu_time();
            self.is_busy = cpu_time.saturating_sub(self.cpu_time) > elapsed.mul_f64(BUSY_CORES);
            self.sampled_at = now;
            self.cpu_time = cpu_time;
        }
        self.is_busy
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_broker_is_busy_while_it_uses_most_of_a_core() {
        let at = |millis| Moment::START.after(Duration::from_millis(millis));
        let used = |millis| move || Duration::from_millis(millis);
        let mut load = CpuLoad::new(at(0), Duration::from_millis(5_000));

        assert!(!load.is_busy(at(1_000), used(5_600)));
        assert!(load.is_busy(at(2_000), used(6_400)));
        assert!(load.is_busy(at(2_001), || unreachable!("no sample is due")));
        assert!(!load.is_busy(at(3_000), used(6_500)));
    }
}
