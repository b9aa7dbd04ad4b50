//! Notices the brokers that exit again soon after each start. Between two exits such a broker leads its partitions and has
//! not failed for long, so no snapshot of the cluster shows it.

use std::collections::BTreeMap;
use std::time::Duration;

use ids::{BrokerId, IncarnationId, Moment};

use crate::code::Code;
use crate::finding::Finding;

/// A process that has kept its session for this long ends the loop.
const STABLE_AFTER: Duration = Duration::from_secs(30);
/// Fewer starts may be one crash and one mistake of the operator.
const STARTS_MIN: u32 = 3;
const FAILURE_BYTES_MAX: usize = 500;

/// The recent starts of each broker, as the active controller sees them.
#[derive(Debug, Default)]
pub struct CrashLoops(BTreeMap<BrokerId, Starts>);

#[derive(Debug)]
struct Starts {
    count: u32,
    incarnation: IncarnationId,
    last_at: Moment,
    /// A process that was killed or has panicked names none.
    last_failure: Option<String>,
}

impl CrashLoops {
    /// Notes a request to register. A process may repeat it.
    pub fn on_registration(&mut self, broker: BrokerId, incarnation: IncarnationId, now: Moment) {
        let starts = self.0.entry(broker).or_insert(Starts {
            count: 1,
            incarnation,
            last_at: now,
            last_failure: None,
        });
        if starts.incarnation != incarnation {
            starts.count = starts.count.saturating_add(1);
            starts.incarnation = incarnation;
            starts.last_at = now;
        }
    }

    /// Notes that the latest process of a broker still runs.
    pub fn on_heartbeat(&mut self, broker: BrokerId, now: Moment) {
        let is_stable = |starts: &Starts| STABLE_AFTER <= now.since(starts.last_at);
        if self.0.get(&broker).is_some_and(is_stable) {
            self.0.remove(&broker);
        }
    }

    /// Notes that a broker has announced its exit. Without a failure, it was asked to stop.
    pub fn on_exit(&mut self, broker: BrokerId, failure: Option<&str>) {
        let Some(failure) = failure else {
            self.0.remove(&broker);
            return;
        };
        if let Some(starts) = self.0.get_mut(&broker) {
            starts.last_failure = Some(failure[..failure.floor_char_boundary(FAILURE_BYTES_MAX)].to_owned());
        }
    }

    /// Returns the finding of a broker that is in a loop. The rules add its step.
    pub fn finding(&self, broker: BrokerId) -> Option<Finding> {
        let starts = self.0.get(&broker).filter(|starts| STARTS_MIN <= starts.count)?;
        let summary = match &starts.last_failure {
            Some(failure) => format!("broker {broker} keeps exiting: {failure}"),
            None => format!(
                "broker {broker} keeps exiting without a message, as when it is killed for lack of memory"
            ),
        };
        let finding = Finding::new(Code::BrokerCrashLooping, summary).broker(broker.0);
        Some(finding.cause(format!(
            "it has started {} times in a row without running for {} s",
            starts.count,
            STABLE_AFTER.as_secs()
        )))
    }
}
