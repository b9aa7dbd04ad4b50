//! Extracts from the nodes' reports what the forecast needs, and lists the nodes that have not reported.

use std::collections::BTreeSet;

use ids::{BrokerId, ControllerId};
use metadata::image::Image;
use metadata_history::what_if::{NodeFacts, Voter};

use crate::rules::settings::is_enabled_on_a_controller;
use crate::snapshot::{ControllerView, Reports};

const UNCHECKED: &str = "its clock, certificates and settings are not checked";
const OLDER_RELEASE: &str = "runs a release that sends no report";

/// Returns the facts. A broker that has not reported is not assumed to fsync.
pub fn node_facts(image: &Image, reports: &Reports) -> NodeFacts {
    let voter = |controller: &ControllerView| {
        let voter = Voter {
            is_available: !controller.is_failed() && controller.quarantine.is_none(),
            rack: rack_of(image, controller),
        };
        Some((ControllerId(controller.id?), voter))
    };
    let voters = reports.voters().filter(|controller| !controller.learns);
    let syncing = reports.brokers().iter().filter(|broker| {
        let report = broker.node.as_ref();
        report.is_some_and(|report| report.setting("log.flush.interval.messages") == Some("1"))
    });
    let brokers = reports.brokers().iter();
    NodeFacts {
        voters: voters.filter_map(voter).collect(),
        syncing_brokers: syncing.map(|broker| BrokerId(broker.id)).collect(),
        allows_unclean_elections: is_enabled_on_a_controller(reports, "unclean.leader.election.enable"),
        unusable: brokers
            .map(|broker| (BrokerId(broker.id), broker.unusable_replicas.clone()))
            .collect(),
    }
}

/// A controller has no rack of its own. It is in that of the brokers on its host, if they agree.
fn rack_of(image: &Image, controller: &ControllerView) -> Option<String> {
    let (host, _) = controller.address.as_ref()?.rsplit_once(':')?;
    let host = host.trim_matches(['[', ']']);
    let on_host = (image.brokers.values())
        .filter(|broker| broker.endpoints.iter().any(|endpoint| endpoint.host == host));
    let mut racks = BTreeSet::from_iter(on_host.map(|broker| broker.rack.clone()));
    if racks.len() == 1 {
        racks.pop_first()?
    } else {
        None
    }
}

/// Returns one line for each node whose report is missing.
pub fn unknown(image: &Image, reports: &Reports) -> Vec<String> {
    let mut lines = Vec::new();
    if reports
        .quorum
        .as_ref()
        .is_none_or(|quorum| quorum.leader.is_none())
    {
        lines.push("no controller is active, so the metadata may be out of date".to_owned());
    }
    for (id, registered) in &image.brokers {
        let reason = match reports.broker(id.0) {
            _ if registered.fenced => "is fenced",
            Some(broker) if broker.node.is_some() => continue,
            Some(broker) if broker.release.is_some() => OLDER_RELEASE,
            Some(broker) if broker.answers == Some(true) => "sends no report to this principal",
            _ => "does not respond",
        };
        lines.push(format!("broker {id} {reason}, so {UNCHECKED}"));
    }
    for controller in reports.voters().filter(|controller| controller.node.is_none()) {
        let reason = match controller.release {
            Some(_) => OLDER_RELEASE,
            None => "does not respond",
        };
        lines.push(format!(
            "controller {} {reason}, so {UNCHECKED}",
            controller.name()
        ));
    }
    lines
}
