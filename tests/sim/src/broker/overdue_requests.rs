//! Reports requests that wait for a coordinator beyond their timeout.

use std::time::Duration;

use broker_core::coordinator::Request;
use broker_core::group;

use super::Broker;
use crate::node::{Output, SimTime};
use crate::observation::Observation;

/// The longest that a rebalance of simulated members takes: their rebalance timeout twice, and a session timeout.
const REBALANCE_MAX: Duration = Duration::from_secs(7);
/// A disk that needs longer than this for its queued writes is slow.
const DISK_BACKLOG_MAX: Duration = Duration::from_millis(100);

/// Returns the time within which a coordinator must respond to a request.
pub(super) fn timeout_of(request: &Request, write_timeout: Duration) -> Duration {
    match request {
        Request::Group(
            group::Request::Join(_) | group::Request::Sync(_) | group::Request::ShareHeartbeat(_),
        ) => REBALANCE_MAX + write_timeout,
        _ => write_timeout,
    }
}

impl Broker {
    /// Reports the most overdue request of each coordinator partition.
    pub(super) fn report_overdue_requests(&mut self, at: SimTime, out: &mut Vec<Output>) {
        let Some(coordinators) = &mut self.coordinators else {
            return;
        };
        if at.elapsed + DISK_BACKLOG_MAX < self.disk_free_at {
            coordinators.last_stalled = self.disk_free_at;
        }
        for (partition, runtime) in &coordinators.runtimes {
            let deadlines = runtime
                .waiting
                .values()
                .map(|it| it.since.max(coordinators.last_stalled) + it.timeout);
            if let Some(overdue_by) = deadlines
                .min()
                .and_then(|deadline| at.elapsed.checked_sub(deadline))
            {
                let (by, partition) = (self.incarnation, *partition);
                out.push(Output::Observe(Observation::RequestOverdue {
                    by,
                    partition,
                    overdue_by,
                }));
            }
        }
    }
}
