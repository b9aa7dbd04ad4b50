//! Unclean elections wait until their candidates have said where their logs end, but not for ever. It is soft state: after a
//! failover the brokers say it again.

use std::collections::BTreeMap;
use std::time::Duration;

use ids::{Moment, PartitionId};
use metadata::image::Image;

use crate::command::{Command, ElectLeaders, ElectionKind};
use crate::leaders::best_log;
use crate::liveness::Logs;
use crate::refusal::PartitionName;
use crate::settings::Settings;

/// A candidate that is silent for so long, as one of an older release is, is passed over. Less than a broker waits for an answer.
const PATIENCE: Duration = Duration::from_secs(2);

/// Who waits for whom.
#[derive(Debug, Default)]
pub(super) struct Inquiries {
    /// Something was decided after which other partitions may wait.
    pub is_stale: bool,
    /// Since when each does.
    since: BTreeMap<PartitionId, Moment>,
}

impl Inquiries {
    /// The partitions that are to have their election now.
    pub fn ripe(&mut self, image: &Image, settings: &Settings, logs: &Logs, now: Moment) -> Vec<PartitionId> {
        if std::mem::take(&mut self.is_stale) {
            let open = best_log::open(image, settings).into_iter();
            self.since = open
                .map(|id| (id, self.since.get(&id).copied().unwrap_or(now)))
                .collect();
        }
        let is_ripe = |id: &PartitionId, since: &mut Moment| {
            PATIENCE <= now.since(*since) || !best_log::is_awaited(image, logs, *id)
        };
        let mut ripe = Vec::new();
        self.since.retain(|id, since| {
            let goes = is_ripe(id, since);
            ripe.extend(goes.then_some(*id));
            !goes
        });
        ripe
    }
}

/// Whether a command is better decided when more has been said.
pub(super) fn must_wait(command: &Command, waited: Duration, image: &Image, logs: &Logs) -> bool {
    let is_awaited = |id| best_log::is_awaited(image, logs, id);
    waited < PATIENCE
        && match command {
            Command::PreviewElection(name) => name.find(image).is_ok_and(is_awaited),
            Command::ElectLeaders(ElectLeaders {
                kind: ElectionKind::Unclean,
                partitions,
                ..
            }) => match partitions {
                None => image.lookup().leaderless().any(is_awaited),
                Some(named) => named.iter().any(|(topic, index)| {
                    PartitionName(topic.clone(), *index)
                        .find(image)
                        .is_ok_and(is_awaited)
                }),
            },
            _ => false,
        }
}
