//! The rule for what the failure of one more broker, disk, rack or controller would cost.

mod facts;
mod fixes;

use std::collections::{BTreeMap, BTreeSet};

use ids::{BrokerId, DirectoryId, PartitionId};
use metadata::image::Image;
use metadata::internal_topics::InternalTopic;
use metadata_history::what_if::{Cost, Failure, Forecast};
use serde::Serialize;
use text::amounts::pluralize;

use super::replication::internal_contents;
use crate::code::Code;
use crate::finding::Finding;
use crate::snapshot::Reports;

/// The number of partitions that a line names.
const NAMED_MAX: usize = 3;

/// The failures that the cluster would not tolerate.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct NextFailures {
    pub checked: Checked,
    pub findings: Vec<(Finding, FailureView)>,
    /// One line for each node whose report is missing.
    pub unknown: Vec<String>,
}

/// The number of failures of each kind that were considered, and of partitions.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
pub struct Checked {
    pub brokers: usize,
    pub disks: usize,
    pub racks: usize,
    pub controllers: usize,
    pub partitions: usize,
}

/// Partition numbers by topic.
pub type PartitionsByTopic = BTreeMap<String, Vec<i32>>;

/// What fails, and what that costs. The last six fields are those of [`metadata_history::what_if::Cost`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct FailureView {
    pub broker: Option<i32>,
    /// The path of the log directory, or its ID if the broker has not reported.
    pub log_dir: Option<String>,
    pub rack: Option<String>,
    pub controller: Option<i32>,
    pub offline: PartitionsByTopic,
    pub read_only: PartitionsByTopic,
    pub lost: PartitionsByTopic,
    pub lost_in_power_failure: PartitionsByTopic,
    pub stops_quorum: bool,
    pub loses_metadata: bool,
}

/// Considers each failure in turn.
pub fn assess(image: &Image, reports: &Reports) -> NextFailures {
    let forecast = Forecast::new(image, &facts::node_facts(image, reports));
    let is_only_disk =
        |failure: &Failure| matches!(failure, Failure::Disk(id, _) if has_one_disk(image, *id));
    let harmful = forecast
        .costs
        .iter()
        .filter(|(failure, cost)| !cost.is_harmless() && !is_only_disk(failure));
    NextFailures {
        checked: checked(image, &forecast),
        findings: harmful
            .map(|(failure, cost)| finding(image, reports, failure, cost))
            .collect(),
        unknown: facts::unknown(image, reports),
    }
}

/// Counts the failures of each kind.
fn checked(image: &Image, forecast: &Forecast) -> Checked {
    let mut checked = Checked {
        partitions: image.topics.values().map(|topic| topic.partitions.len()).sum(),
        ..Checked::default()
    };
    for failure in forecast.costs.keys() {
        match failure {
            Failure::Broker(_) => checked.brokers += 1,
            Failure::Disk(..) => checked.disks += 1,
            Failure::Rack(_) => checked.racks += 1,
            Failure::Controller(_) => checked.controllers += 1,
        }
    }
    checked
}

fn has_one_disk(image: &Image, id: BrokerId) -> bool {
    image
        .brokers
        .get(&id)
        .is_some_and(|broker| broker.directories.len() == 1)
}

fn finding(image: &Image, reports: &Reports, failure: &Failure, cost: &Cost) -> (Finding, FailureView) {
    let mut view = FailureView {
        offline: by_topic(image, &cost.offline),
        read_only: by_topic(image, &cost.read_only),
        lost: by_topic(image, &cost.lost),
        lost_in_power_failure: by_topic(image, &cost.lost_in_power_failure),
        stops_quorum: cost.stops_quorum,
        loses_metadata: cost.loses_metadata,
        ..FailureView::default()
    };
    let (code, subject) = match failure {
        Failure::Broker(id) => {
            view.broker = Some(id.0);
            let disk = if has_one_disk(image, *id) {
                " or its disk"
            } else {
                ""
            };
            (Code::BrokerFailure, format!("broker {id}{disk}"))
        }
        Failure::Disk(id, directory) => {
            view.broker = Some(id.0);
            let path = view.log_dir.insert(path_of(reports, *id, *directory));
            (Code::DiskFailure, format!("the disk of {path} on broker {id}"))
        }
        Failure::Rack(rack) => {
            view.rack = Some(rack.clone());
            (Code::RackFailure, format!("rack {rack}"))
        }
        Failure::Controller(id) => {
            view.controller = Some(id.0);
            (Code::ControllerFailure, format!("controller {id}"))
        }
    };
    let can_lose = !cost.lost.is_empty() || cost.loses_metadata;
    let effect = if can_lose {
        "can lose data"
    } else {
        "causes an outage"
    };
    let mut finding = Finding::new(code, format!("a failure of {subject} {effect}"));
    finding.subject.brokers.extend(view.broker);
    finding.subject.controllers.extend(view.controller);
    let causes = details(image, cost).into_iter().chain(internal_details(&view));
    let finding = causes.fold(finding, Finding::cause);
    (
        fixes::fixes(image, reports, failure, cost)
            .into_iter()
            .fold(finding, Finding::step),
        view,
    )
}

fn path_of(reports: &Reports, broker: BrokerId, directory: DirectoryId) -> String {
    let id = directory.to_string();
    let report = reports.broker(broker.0).and_then(|broker| broker.node.as_ref());
    let reported = report.and_then(|report| report.log_dirs.iter().find(|dir| dir.id == id));
    reported.map_or(id, |dir| dir.path.clone())
}

fn details(image: &Image, cost: &Cost) -> Vec<String> {
    let mut lines = Vec::new();
    if cost.stops_quorum {
        lines.push("stops the controller quorum, and with it all elections and metadata changes".to_owned());
    }
    if cost.loses_metadata {
        lines.push("if it never returns, loses the metadata since the last backup".to_owned());
    }
    let topics = BTreeSet::from_iter(cost.lost.chunk_by(is_same_topic).map(|ids| ids[0].topic));
    let tiered = BTreeSet::from_iter(topics.into_iter().filter(|topic| image.is_tiered(*topic)));
    let (partly_lost, lost): (Vec<_>, Vec<_>) = cost.lost.iter().partition(|id| tiered.contains(&id.topic));
    let lists = [
        ("stops reads and writes of", &cost.offline),
        ("stops writes with acks=all to", &cost.read_only),
        ("if it never returns, loses records of", &lost),
        (
            "if it never returns, loses the records that are not yet in the object store of",
            &partly_lost,
        ),
        (
            "if it only loses power, can lose the newest records of",
            &cost.lost_in_power_failure,
        ),
    ];
    let listed = lists.into_iter().filter(|(_, partitions)| !partitions.is_empty());
    lines.extend(listed.map(|(effect, partitions)| format!("{effect} {}", list(image, partitions))));
    lines
}

/// A coordinator needs to write to its partition, so one that rejects writes stops it too.
fn internal_details(view: &FailureView) -> Vec<String> {
    let line = |topic: InternalTopic| {
        let name = topic.name();
        let stopped =
            [&view.offline, &view.read_only].map(|partitions| partitions.get(name).map_or(0, Vec::len));
        let count: usize = stopped.iter().sum();
        let contents = internal_contents(topic);
        (count > 0).then(|| format!("stops {contents} in {} of {name}", pluralize(count, "partition")))
    };
    InternalTopic::ALL.into_iter().filter_map(line).collect()
}

fn list(image: &Image, partitions: &[PartitionId]) -> String {
    let named = Vec::from_iter(
        partitions
            .iter()
            .take(NAMED_MAX)
            .map(|id| image.partition_name(*id)),
    );
    let more = if named.len() < partitions.len() {
        ", …"
    } else {
        ""
    };
    format!(
        "{} ({}{more})",
        pluralize(partitions.len(), "partition"),
        named.join(", ")
    )
}

fn is_same_topic(one: &PartitionId, other: &PartitionId) -> bool {
    one.topic == other.topic
}

fn by_topic(image: &Image, partitions: &[PartitionId]) -> PartitionsByTopic {
    let entry = |ids: &[PartitionId]| {
        let name = image.topics.get(&ids[0].topic)?.name.clone();
        Some((name, ids.iter().map(|id| id.index.0).collect()))
    };
    partitions.chunk_by(is_same_topic).filter_map(entry).collect()
}
