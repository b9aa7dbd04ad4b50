//! Topics that are made because clients named them: which are being made now, and why others were not.
//!
//! Must not: ask for a topic. Whoever answers the client does.

use std::collections::BTreeSet;

use ids::Moment;
use observe::log_limiter::KeyedLogLimiter;
use parking_lot::Mutex;

/// So many topics are asked for at a time because clients named them; one command creates no more partitions (R2.2).
const UNDER_WAY_MAX: usize = 10_000;

/// What this broker has asked for because clients named it.
#[derive(Debug, Default)]
pub struct Creations {
    under_way: Mutex<BTreeSet<String>>,
    /// Why topics were not made.
    refused: Mutex<KeyedLogLimiter<String>>,
}

impl Creations {
    /// Those of the names that are not being made yet. They count as being made until [`Self::end`].
    pub fn begin<'a>(&self, names: impl IntoIterator<Item = &'a str>) -> Vec<String> {
        let mut under_way = self.under_way.lock();
        let mut room = UNDER_WAY_MAX.saturating_sub(under_way.len());
        let mut begun = Vec::new();
        for name in names {
            if room == 0 {
                // Whoever named it asks again.
                break;
            }
            if under_way.insert(name.to_owned()) {
                begun.push(name.to_owned());
                room -= 1;
            }
        }
        begun
    }

    /// These were made, or refused.
    pub fn end(&self, names: &[String]) {
        let mut under_way = self.under_way.lock();
        for name in names {
            under_way.remove(name);
        }
    }

    /// Topics were refused because of this. Returns, where that is to be told now, how often it was since it was told last.
    pub fn refused(&self, why: &str, now: Moment) -> Option<u64> {
        self.refused.lock().record(why.to_owned(), now)
    }
}
