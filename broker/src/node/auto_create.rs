//! Topics that are made because clients named them: which are being made now, and why others were not.
//!
//! Must not: ask for a topic. Whoever answers the client does.

use std::collections::BTreeSet;

use ids::Moment;
use observe::log_limiter::KeyedLogLimiter;
use parking_lot::Mutex;

/// So many topics are asked for at a time because clients named them; one command creates no more partitions (R2.2).
const IN_FLIGHT_MAX: usize = 10_000;

/// What this broker has asked for because clients named it.
#[derive(Debug, Default)]
#[doc(alias = "AutoTopicCreationManager")]
pub struct AutoTopicCreations {
    in_flight: Mutex<BTreeSet<String>>,
    /// Why topics were not made.
    log_failure: Mutex<KeyedLogLimiter<String>>,
}

impl AutoTopicCreations {
    /// Those of the names that are not being made yet. They count as being made until [`Self::finish`].
    pub fn begin<'a>(&self, names: impl IntoIterator<Item = &'a str>) -> Vec<String> {
        let mut in_flight = self.in_flight.lock();
        let mut capacity = IN_FLIGHT_MAX.saturating_sub(in_flight.len());
        let mut started = Vec::new();
        for name in names {
            if capacity == 0 {
                // Whoever named it asks again.
                break;
            }
            if in_flight.insert(name.to_owned()) {
                started.push(name.to_owned());
                capacity -= 1;
            }
        }
        started
    }

    /// These were made, or refused.
    pub fn finish(&self, names: &[String]) {
        let mut in_flight = self.in_flight.lock();
        for name in names {
            in_flight.remove(name);
        }
    }

    /// Topics were refused because of this. Returns, where that is to be told now, how often it was since it was told last.
    pub fn log_failure(&self, reason: &str, now: Moment) -> Option<u64> {
        self.log_failure.lock().record(reason.to_owned(), now)
    }
}
