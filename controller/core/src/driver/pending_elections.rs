//! Unclean elections wait until their candidates have said where their logs end, but not for ever. It is soft state: after a
//! failover the brokers say it again.

use std::collections::BTreeMap;
use std::time::Duration;

use ids::{Moment, PartitionId};
use metadata::image::Image;

use crate::command::{Command, ElectLeaders, ElectionType};
use crate::leaders::unclean_election;
use crate::liveness::LogReports;
use crate::refusal::PartitionName;
use crate::settings::Settings;

/// A candidate that is silent for so long, as one of an older release is, is passed over. Less than a broker waits for an answer.
const LOG_REPORT_TIMEOUT: Duration = Duration::from_secs(2);

/// Who waits for whom.
#[derive(Debug, Default)]
pub(super) struct PendingElections {
    /// Something was decided after which other partitions may wait.
    pub is_stale: bool,
    /// Since when each does.
    waiting_since: BTreeMap<PartitionId, Moment>,
}

impl PendingElections {
    /// The partitions that are to have their election now.
    pub fn take_ready(
        &mut self,
        image: &Image,
        settings: &Settings,
        log_reports: &LogReports,
        now: Moment,
    ) -> Vec<PartitionId> {
        if std::mem::take(&mut self.is_stale) {
            let open = unclean_election::partitions_awaiting_election(image, settings).into_iter();
            self.waiting_since = open
                .map(|id| (id, self.waiting_since.get(&id).copied().unwrap_or(now)))
                .collect();
        }
        let is_ready = |id: &PartitionId, since: &mut Moment| {
            LOG_REPORT_TIMEOUT <= now.since(*since)
                || !unclean_election::is_awaiting_reports(image, log_reports, *id)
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

/// Whether a command is better decided when more has been said.
pub(super) fn must_wait(
    command: &Command,
    waited: Duration,
    image: &Image,
    log_reports: &LogReports,
) -> bool {
    let is_awaited = |id| unclean_election::is_awaiting_reports(image, log_reports, id);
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
