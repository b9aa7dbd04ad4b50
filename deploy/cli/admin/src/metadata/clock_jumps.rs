//! Finds the places where the times in the metadata history are unreliable, because a controller's clock jumped or is
//! ahead. Offsets are not affected.

use cli_io::terminal::times::{format_duration, format_time};
use metadata_history::history::Step;

/// Clocks of different machines may differ by this much without a warning.
const SKEW_MAX_MS: i64 = 2_000;
/// The maximum number of jumps that are listed. The most recent ones are kept.
const LISTED_MAX: usize = 4;

/// The clock jumps in the steps seen so far.
#[derive(Debug, Default)]
pub struct ClockJumps {
    /// The offset and time of the last dated step.
    last: Option<(i64, i64)>,
    jumps: Vec<String>,
}

impl ClockJumps {
    /// Processes the next step of the history.
    pub fn on_step(&mut self, step: &Step) {
        if let Some(origin) = &step.origin {
            let provenance = &origin.provenance;
            self.on_change(origin.offset.0, provenance.wall_time_ms, provenance.clock_jump_ms);
        }
    }

    fn on_change(&mut self, offset: i64, time_ms: i64, recorded_jump_ms: i64) {
        let elapsed_ms = self.last.map(|(_, last_ms)| time_ms.saturating_sub(last_ms));
        // A decision that spans several batches repeats its time and its jump.
        let recorded = Some(recorded_jump_ms).filter(|jump| *jump != 0 && elapsed_ms != Some(0));
        // A failover, a restart or an older release records no jump.
        let observed = elapsed_ms.filter(|elapsed| *elapsed < -SKEW_MAX_MS);
        if let Some(jump_ms) = recorded.or(observed) {
            self.jumps.push(format!(
                "the controllers' clock jumped {} by {} before offset {offset} ({})",
                if jump_ms < 0 { "backwards" } else { "forwards" },
                format_duration(jump_ms.saturating_abs()),
                format_time(time_ms)
            ));
        }
        self.last = Some((offset, time_ms));
    }

    /// Returns the warning for a command that selects by time, if one is needed. `now_ms` is this machine's time.
    ///
    /// Every jump is reported, whatever time was requested: the history does not show which side of a jump had the
    /// right time, or for how long.
    pub fn warning(&self, now_ms: i64) -> Option<String> {
        let omitted = self.jumps.len().saturating_sub(LISTED_MAX);
        let mut lines = self.jumps[omitted..].to_vec();
        lines.extend((omitted > 0).then(|| format!("earlier jumps: {omitted}")));
        let future = self
            .last
            .filter(|(_, time_ms)| now_ms.saturating_add(SKEW_MAX_MS) < *time_ms);
        lines.extend(future.map(|(offset, time_ms)| {
            format!(
                "the change at offset {offset} is dated {}, which is {} ahead of this machine's clock",
                format_time(time_ms),
                format_duration(time_ms.saturating_sub(now_ms))
            )
        }));
        (!lines.is_empty()).then(|| {
            format!(
                "warning: {}; a time may select the wrong point, so use an offset from `millrace metadata log`",
                lines.join("; ")
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: i64 = 3_600_000;

    /// Returns the warning at hour 100 for changes given as (time, recorded jump).
    fn warning(changes: &[(i64, i64)]) -> Option<String> {
        let mut jumps = ClockJumps::default();
        for (offset, (time_ms, jump_ms)) in (0..).zip(changes) {
            jumps.on_change(offset, *time_ms, *jump_ms);
        }
        jumps.warning(100 * HOUR)
    }

    #[test]
    fn idle_time_and_small_skew_are_not_jumps() {
        assert_eq!(warning(&[(HOUR, 0), (90 * HOUR, 0), (90 * HOUR - 300, 0)]), None);
    }

    #[test]
    fn a_recorded_jump_is_reported_once() {
        let text = warning(&[(HOUR, 0), (9 * HOUR, 7 * HOUR), (9 * HOUR, 7 * HOUR)]).unwrap();

        assert_eq!(text.matches("jumped forwards").count(), 1, "{text}");
        assert!(text.contains("before offset 1 "), "{text}");
    }

    #[test]
    fn times_that_go_backwards_are_reported_without_a_recorded_jump() {
        let text = warning(&[(5 * HOUR, 0), (2 * HOUR, 0)]).unwrap();

        assert!(text.contains("jumped backwards"), "{text}");
    }

    #[test]
    fn a_change_in_the_future_is_reported() {
        let text = warning(&[(HOUR, 0), (200 * HOUR, 0)]).unwrap();

        assert!(text.contains("offset 1 is dated"), "{text}");
    }
}
