//! Notices a copy that does not gain on its log. The copy may be slow, as long as less remains as time passes.

use std::time::Duration;

use ids::Moment;

/// Long enough to even out a producer's bursts.
const PERIOD: Duration = Duration::from_secs(20);

/// The start of the current period.
#[derive(Debug)]
pub(super) struct Gain {
    pub at: Moment,
    pub remaining_bytes: u64,
}

impl Gain {
    /// At the end of a period, starts the next one and returns whether the copy has gained.
    pub(super) fn measure(&mut self, remaining_bytes: u64, now: Moment) -> Option<bool> {
        if now.since(self.at) < PERIOD {
            return None;
        }
        let has_gained = remaining_bytes < self.remaining_bytes;
        *self = Self {
            at: now,
            remaining_bytes,
        };
        Some(has_gained)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slow_copy_gains_also_after_a_burst() {
        let at = |periods| Moment::START.after(PERIOD * periods);
        let mut gain = Gain {
            at: at(0),
            remaining_bytes: 100,
        };
        assert_eq!(gain.measure(200, at(0)), None);
        assert_eq!(gain.measure(99, at(1)), Some(true));
        assert_eq!(gain.measure(500, at(2)), Some(false));
        assert_eq!(gain.measure(499, at(3)), Some(true));
    }
}
