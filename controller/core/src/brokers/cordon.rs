//! Log directories that a broker wants no new replicas in (R3.83).

use metadata::feature::RequiredLevel;
use metadata::image::{Broker, Image};
use metadata::record::Record;

use crate::command::Heartbeat;

/// The record of what a heartbeat says, if that is news and the levels allow it. Below them the heartbeat counts all the same.
pub(super) fn cordon_record(image: &Image, broker: &Broker, heartbeat: &Heartbeat) -> Option<Record> {
    let mut directories = heartbeat.cordoned_directories.clone()?;
    directories.retain(|id| broker.directories.contains(id));
    directories.sort_unstable();
    directories.dedup();
    let is_allowed = RequiredLevel::FOR_DIRECTORY_CORDONS
        .iter()
        .all(|required| required.is_met(image));
    (is_allowed && directories != broker.cordoned).then_some(Record::DirectoriesCordoned {
        broker: heartbeat.broker,
        directories,
    })
}
