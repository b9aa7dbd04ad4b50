//! Turns the forecast into findings.

use std::collections::BTreeSet;

use cli_io::terminal::table::pluralize;
use ids::{BrokerId, DirectoryId, PartitionId};
use metadata::image::Image;
use metadata::internal_topics::InternalTopic;
use metadata_history::what_if::{Cost, Failure, Forecast};

use super::fixes::fixes;
use super::inputs::Inputs;
use super::report::{Checked, FailureView, Finding, PartitionsByTopic};
use crate::status::nodes::Risk;
use crate::status::replication::internal_contents;

/// The number of partitions that a line names.
const NAMED_MAX: usize = 3;

/// Counts the failures of each kind.
pub fn checked(image: &Image, forecast: &Forecast) -> Checked {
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

/// Returns a finding for what is unavailable already, and one for each failure that the cluster would not tolerate.
pub fn findings(inputs: &Inputs<'_>, forecast: &Forecast) -> Vec<Finding> {
    let mut findings = Vec::new();
    if !forecast.unavailable.is_empty() {
        let partitions = list(inputs.image, &forecast.unavailable);
        let risk = Risk {
            text: format!("already without a leader or rejecting writes: {partitions}"),
            fix: "run `millrace explain` for the causes and the next steps".to_owned(),
        };
        findings.push(Finding::from_risk("unavailable_partitions", risk));
    }
    for (failure, cost) in &forecast.costs {
        let is_only_disk = matches!(failure, Failure::Disk(id, _) if has_one_disk(inputs.image, *id));
        if !cost.is_harmless() && !is_only_disk {
            findings.push(finding(inputs, failure, cost));
        }
    }
    findings
}

fn has_one_disk(image: &Image, id: BrokerId) -> bool {
    image
        .brokers
        .get(&id)
        .is_some_and(|broker| broker.directories.len() == 1)
}

fn finding(inputs: &Inputs<'_>, failure: &Failure, cost: &Cost) -> Finding {
    let image = inputs.image;
    let mut view = FailureView {
        offline: by_topic(image, &cost.offline),
        read_only: by_topic(image, &cost.read_only),
        lost: by_topic(image, &cost.lost),
        lost_in_power_failure: by_topic(image, &cost.lost_in_power_failure),
        stops_quorum: cost.stops_quorum,
        loses_metadata: cost.loses_metadata,
        ..FailureView::default()
    };
    let (kind, subject) = match failure {
        Failure::Broker(id) => {
            view.broker = Some(id.0);
            let disk = if has_one_disk(image, *id) {
                " or its disk"
            } else {
                ""
            };
            ("broker_failure", format!("broker {id}{disk}"))
        }
        Failure::Disk(id, directory) => {
            view.broker = Some(id.0);
            let path = view.log_dir.insert(path_of(inputs, *id, *directory));
            ("disk_failure", format!("the disk of {path} on broker {id}"))
        }
        Failure::Rack(rack) => {
            view.rack = Some(rack.clone());
            ("rack_failure", format!("rack {rack}"))
        }
        Failure::Controller(id) => {
            view.controller = Some(id.0);
            ("controller_failure", format!("controller {id}"))
        }
    };
    let can_lose = !cost.lost.is_empty() || cost.loses_metadata;
    let effect = if can_lose {
        "can lose data"
    } else {
        "causes an outage"
    };
    Finding {
        kind,
        summary: format!("a failure of {subject} {effect}"),
        details: [details(image, cost), internal_details(&view)].concat(),
        fixes: fixes(inputs, failure, cost),
        failure: Some(view),
    }
}

fn path_of(inputs: &Inputs<'_>, broker: BrokerId, directory: DirectoryId) -> String {
    let id = directory.to_string();
    let report = inputs.broker(broker).and_then(|broker| broker.node.as_ref());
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
