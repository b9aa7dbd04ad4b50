//! What stands in the way of another level, and what the change writes. The controller decides by it, and the command line
//! shows by it beforehand.

use std::collections::BTreeMap;
use std::fmt;

use crate::dump::dump;
use crate::feature::{ELIGIBLE_LEADER_REPLICAS, MIN_IN_SYNC_REPLICAS, Need, Ranges, first_release, shown};
use crate::image::Image;
use crate::moves::{ALL, CORDONED};
use crate::record::{ConfigResource, LevelRange, Record};
use ids::ControllerId;

/// What each controller runs; `None` of one that was not heard.
pub type Controllers = BTreeMap<ControllerId, Option<Ranges>>;

/// A node because of which a level cannot be finalised (R4.80).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Blocker {
    /// `broker 2`.
    pub node: String,
    /// Why, and what to do.
    pub why: String,
}

impl fmt::Display for Blocker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.node, self.why)
    }
}

/// Every registered broker, fenced ones too, and every controller that cannot run a level.
#[must_use]
pub fn blockers(image: &Image, controllers: &Controllers, name: &str, level: i16) -> Vec<Blocker> {
    let lacks = |ranges: &Ranges| {
        let listed = ranges.iter().find(|(listed, _)| listed == name);
        let range = listed.map_or(LevelRange { min: 0, max: 0 }, |(_, range)| *range);
        let runs = match listed {
            None => format!("does not know {name}"),
            Some(_) => format!(
                "runs {name} {} to {}",
                shown(name, range.min),
                shown(name, range.max)
            ),
        };
        (!range.contains(level)).then(|| format!("{runs}: start it with a newer release"))
    };
    let brokers = image.brokers.iter().filter_map(|(id, broker)| {
        let if_gone = match broker.fenced {
            true => format!(", or if it is gone for good, `millrace broker drain {id}`"),
            false => String::new(),
        };
        let why = lacks(&broker.features)? + &if_gone;
        Some((format!("broker {id}"), why))
    });
    let controllers = controllers.iter().filter_map(|(id, ranges)| {
        let why = match ranges {
            Some(ranges) => lacks(ranges)?,
            None if level <= image.feature_level(name) || lacks(&first_release()).is_none() => return None,
            None => format!(
                "does not answer, so its release is not known: start it, or `millrace controller remove {id}`"
            ),
        };
        Some((format!("controller {id}"), why))
    });
    brokers
        .chain(controllers)
        .map(|(node, why)| Blocker { node, why })
        .collect()
}

/// Records of one kind that a lower level cannot say.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Loss {
    /// Their kind.
    pub need: Need,
    /// As a snapshot holds them.
    pub records: Vec<Record>,
}

impl fmt::Display for Loss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({})", self.need.what, self.records.len())
    }
}

impl Loss {
    /// The records that take them out of the metadata; `None` where nothing can.
    #[must_use]
    pub fn given_up(&self, image: &Image) -> Option<Vec<Record>> {
        let mut undoing = Vec::new();
        for mut record in self.records.iter().cloned() {
            match &mut record {
                Record::AclAdded(acl) => record = Record::AclRemoved(acl.clone()),
                Record::QuotaSet { rate, .. } => *rate = None,
                Record::ScramCredentialSet { credential, .. } => *credential = None,
                Record::DirectoriesCordoned { broker, directories } => {
                    directories.clear();
                    let resource = ConfigResource::Broker(*broker);
                    if image
                        .config(&resource, CORDONED)
                        .is_some_and(|given| given.trim() != ALL)
                    {
                        undoing.push(configured(resource, CORDONED, None));
                    }
                }
                _ => return None,
            }
            undoing.push(record);
        }
        Some(undoing)
    }
}

/// What of an image a feature cannot say any more once it is lowered to `level`.
#[must_use]
pub fn losses(image: &Image, name: &str, level: i16) -> Vec<Loss> {
    let is_left =
        |need: &Need| need.feature == name && level < need.level && need.level <= image.feature_level(name);
    if !Need::ALL.iter().any(is_left) {
        return Vec::new();
    }
    // Nothing of topics needs a level, and there may be a million partitions.
    let mut rest = image.clone();
    rest.topics.clear();
    let mut lost: BTreeMap<Need, Vec<Record>> = BTreeMap::new();
    for record in dump(&rest) {
        if let Some(need) = Need::of(&record).iter().find(|need| is_left(need)) {
            lost.entry(*need).or_default().push(record);
        }
    }
    lost.into_iter()
        .map(|(need, records)| Loss { need, records })
        .collect()
}

/// The records that set a level. Eligible leader replicas begin with one `min.insync.replicas` for all brokers: `minimum`,
/// unless there is one (R3.37).
#[must_use]
pub fn records(image: &Image, name: &str, level: i16, minimum: u32) -> Vec<Record> {
    let mut records = Vec::new();
    if name == ELIGIBLE_LEADER_REPLICAS && 0 < level {
        let has_one = |resource: &ConfigResource| image.config(resource, MIN_IN_SYNC_REPLICAS).is_some();
        if !has_one(&ConfigResource::ClusterDefault) {
            let minimum = Some(minimum.to_string());
            records.push(configured(
                ConfigResource::ClusterDefault,
                MIN_IN_SYNC_REPLICAS,
                minimum,
            ));
        }
        let own = image
            .configs
            .keys()
            .filter(|it| matches!(it, ConfigResource::Broker(_)) && has_one(it));
        records.extend(own.map(|resource| configured(resource.clone(), MIN_IN_SYNC_REPLICAS, None)));
    }
    let name = name.to_owned();
    records.push(Record::FeatureLevelSet { name, level });
    records
}

fn configured(resource: ConfigResource, key: &str, value: Option<String>) -> Record {
    let key = key.to_owned();
    Record::ConfigChanged { resource, key, value }
}

/// Whether a level was lowered on the way. What was written before may hold what an older release cannot read: whoever comes
/// later must begin with a snapshot.
#[must_use]
pub fn is_lowered(before: &Image, after: &Image) -> bool {
    before
        .features
        .iter()
        .any(|(name, level)| after.feature_level(name) < *level)
}
