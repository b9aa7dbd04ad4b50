//! Cordoned log directories, in which a broker accepts no new replicas (R3.83).

use metadata::feature::RequiredLevel;
use metadata::image::{Broker, Image};
use metadata::record::Record;

use crate::command::Heartbeat;

/// Returns a record if the heartbeat changes the cordoned directories and the feature levels allow it. At lower levels
/// the rest of the heartbeat still applies.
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
