//! Requests for what somebody may not do: counted by what was wanted, and told when it begins and then once a minute. A client
//! that tries again and again must not fill a disk with what is told of him.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use host::Clock;
use ids::Moment;
use parking_lot::Mutex;
use tracing::warn;

use crate::gathered::Gathered;
use crate::log_limiter::{KeyedLogLimiter, LogInterval, LogLimiter};
use crate::metrics::Metrics;

/// So much of a name is told. Only topics have names that are never longer.
const NAME_CHARS_MAX: usize = 249;

/// What was denied to this process' clients.
pub struct Denials {
    clock: Arc<dyn Clock>,
    held: Arc<Mutex<Held>>,
}

/// One denial, in Kafka's words.
#[derive(Clone, Copy, Debug)]
pub struct Denied<'a> {
    /// To whom.
    pub principal: &'a str,
    /// Where he is.
    pub from: IpAddr,
    /// What he wanted to do.
    pub operation: &'static str,
    /// To what kind of resource.
    pub resource_type: &'static str,
    /// To which.
    pub name: &'a str,
}

struct Held {
    /// By operation and type of resource.
    counts: BTreeMap<(&'static str, &'static str), u64>,
    causes: KeyedLogLimiter<Cause>,
    /// All that there was no room for.
    others: LogLimiter,
}

impl Default for Held {
    fn default() -> Self {
        Self {
            counts: BTreeMap::new(),
            causes: KeyedLogLimiter::default(),
            others: LogLimiter::new(Moment::START, LogInterval::MINUTE),
        }
    }
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Cause {
    principal: String,
    from: IpAddr,
    operation: &'static str,
    resource_type: &'static str,
    name: String,
}

/// How often it was, where that is to be told now.
#[derive(Debug, PartialEq, Eq)]
enum Told {
    This(u64),
    Others(u64),
    Nothing,
}

impl Denials {
    /// None yet. Shown as `millrace_requests_denied_total`.
    #[must_use]
    pub fn new(metrics: &Metrics, clock: Arc<dyn Clock>) -> Denials {
        let held: Arc<Mutex<Held>> = Arc::default();
        let shown = Arc::clone(&held);
        metrics.gathered(move |gathered| shown.lock().show(gathered));
        Denials { clock, held }
    }

    /// There was one.
    pub fn note(&self, denied: Denied<'_>) {
        let told = self.held.lock().note(denied, self.clock.now());
        let Denied {
            principal,
            from,
            operation,
            resource_type,
            name,
        } = denied;
        match told {
            Told::This(times) => {
                let name = shortened(name);
                warn!(principal, %from, operation, resource_type, name, times, "not allowed");
            }
            Told::Others(times) => warn!(times, "not allowed: more than can be told one by one"),
            Told::Nothing => {}
        }
    }
}

/// As much of a name as is told, with nothing in it that would begin another line.
fn shortened(name: &str) -> String {
    name.chars()
        .take(NAME_CHARS_MAX)
        .flat_map(char::escape_debug)
        .collect()
}

impl Held {
    fn note(&mut self, denied: Denied<'_>, now: Moment) -> Told {
        let what = (denied.operation, denied.resource_type);
        *self.counts.entry(what).or_default() += 1;
        let cause = Cause {
            principal: denied.principal.to_owned(),
            from: denied.from,
            operation: denied.operation,
            resource_type: denied.resource_type,
            name: denied.name.chars().take(NAME_CHARS_MAX).collect(),
        };
        match self.causes.limiter(cause, now) {
            Some(limiter) => limiter.record(now).map_or(Told::Nothing, Told::This),
            None => self.others.record(now).map_or(Told::Nothing, Told::Others),
        }
    }

    fn show(&self, gathered: &mut Gathered) {
        for ((operation, resource_type), count) in &self.counts {
            gathered.counter_of(
                "millrace_requests_denied_total",
                "What clients asked for and may not do, by operation and type of resource.",
                &[("operation", operation), ("resource_type", resource_type)],
                *count,
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::log_limiter::KEYS_MAX;

    fn at(seconds: u64) -> Moment {
        Moment::default().after(Duration::from_secs(seconds))
    }

    fn denied(name: &str) -> Denied<'_> {
        Denied {
            principal: "User:alice",
            from: IpAddr::from([10, 0, 0, 7]),
            operation: "READ",
            resource_type: "TOPIC",
            name,
        }
    }

    #[test]
    fn the_same_is_told_when_it_begins_and_then_once_a_minute_with_how_often_it_was() {
        let mut held = Held::default();
        let told: Vec<(u64, u64)> = (0..200)
            .filter_map(|second| match held.note(denied("orders"), at(second)) {
                Told::This(times) => Some((second, times)),
                _ => None,
            })
            .collect();
        assert_eq!(told, [(0, 1), (60, 60), (120, 60), (180, 60)]);
        assert_eq!(held.note(denied("returns"), at(200)), Told::This(1));
        assert_eq!(held.counts[&("READ", "TOPIC")], 201);
    }

    #[test]
    fn whoever_makes_up_names_takes_no_more_than_so_much_memory_and_is_told_in_one_line() {
        let mut held = Held::default();
        let name = |n: usize| format!("{n}{}", "x".repeat(30_000));
        for n in 0..KEYS_MAX {
            assert_eq!(held.note(denied(&name(n)), at(1)), Told::This(1));
        }
        assert_eq!(held.note(denied("one more"), at(1)), Told::Others(1));
        assert_eq!(held.note(denied("another"), at(2)), Told::Nothing);
        assert_eq!(held.causes.keys().count(), KEYS_MAX);
        assert!(held.causes.keys().all(|cause| cause.name.len() <= NAME_CHARS_MAX));
        assert_eq!(held.note(denied("one more"), at(61)), Told::This(1));
        assert_eq!(held.causes.keys().count(), 1);
    }

    #[test]
    fn a_name_begins_no_line_of_its_own() {
        assert_eq!(shortened("a\nERROR b"), "a\\nERROR b");
    }
}
