//! Delays an unclean election until its candidates have reported their log ends and its starting brokers serve, each up
//! to a timeout. The wait for a recovery quorum has no timeout. This is soft state: brokers report again after a failover.

use std::collections::BTreeMap;
use std::time::Duration;

use ids::{Moment, PartitionId};
use metadata::image::Image;

use crate::command::{Command, ElectLeaders, ElectionType};
use crate::election_config::ElectionConfigCache;
use crate::leaders::startup_wait::{self, StartupWait};
use crate::leaders::unclean_election;
use crate::liveness::BrokerLiveness;
use crate::refusal::PartitionName;
use crate::settings::Settings;

/// A candidate that does not report within this time, such as a broker of an older release, is skipped. Shorter than a
/// broker's request timeout.
const LOG_REPORT_TIMEOUT: Duration = Duration::from_secs(2);

/// The partitions that wait for log reports before an unclean election.
#[derive(Debug, Default)]
pub(super) struct PendingElections {
    /// Set after a decision that may have changed the set of waiting partitions.
    pub is_stale: bool,
    waiting_since: BTreeMap<PartitionId, Moment>,
}

impl PendingElections {
    /// Removes and returns the partitions that are ready for their election.
    pub fn take_ready(
        &mut self,
        image: &Image,
        settings: &Settings,
        liveness: &mut BrokerLiveness,
        now: Moment,
    ) -> Vec<PartitionId> {
        if std::mem::take(&mut self.is_stale) {
            liveness
                .startups
                .set_electable(startup_wait::electable_partitions(image), now);
            let open = unclean_election::partitions_awaiting_election(image, settings).into_iter();
            self.waiting_since = open
                .map(|id| (id, self.waiting_since.get(&id).copied().unwrap_or(now)))
                .collect();
        }
        let wait = StartupWait {
            image,
            settings,
            liveness,
            now,
        };
        let log_reports = &liveness.log_reports;
        if self.waiting_since.is_empty() {
            return Vec::new();
        }
        let mut config = ElectionConfigCache::new(image, settings);
        let mut is_ready = |id: &PartitionId, since: &mut Moment| {
            if wait.expects_broker(*id) {
                // The broker gets the full time to report once it serves.
                *since = now;
                return false;
            }
            let has_waited = now.since(*since) >= LOG_REPORT_TIMEOUT
                || !unclean_election::is_awaiting_reports(image, log_reports, *id);
            has_waited && unclean_election::can_elect(image, &mut config, log_reports, *id)
        };
        let mut ready = Vec::new();
        self.waiting_since.retain(|id, since| {
            let ready_now = is_ready(id, since);
            ready.extend(ready_now.then_some(*id));
            !ready_now
        });
        ready
    }
}

/// Returns true if the command should wait for more log reports, or for a broker that may be starting. The caller
/// repeats a request that has to wait longer.
pub(super) fn must_wait(command: &Command, waited: Duration, wait: &StartupWait<'_>) -> bool {
    let image = wait.image;
    let log_reports = &wait.liveness.log_reports;
    let is_awaited =
        |id| unclean_election::is_awaiting_reports(image, log_reports, id) || wait.expects_broker(id);
    waited < LOG_REPORT_TIMEOUT
        && match command {
            Command::PreviewElection(name) => name.resolve(image).is_ok_and(is_awaited),
            Command::ElectLeaders(ElectLeaders {
                kind: ElectionType::Unclean,
                partitions,
                ..
            }) => match partitions {
                None => image.lookup().leaderless().any(is_awaited),
                Some(named) => named.iter().any(|(topic, index)| {
                    PartitionName(topic.clone(), *index)
                        .resolve(image)
                        .is_ok_and(is_awaited)
                }),
            },
            _ => false,
        }
}
