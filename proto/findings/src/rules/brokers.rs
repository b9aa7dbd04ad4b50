//! The rules for brokers that are fenced, rejected or out of reach, and for what could not be queried.

use ids::BrokerId;
use metadata::drain::can_drain;
use metadata::image::{Image, Partition};
use text::amounts::pluralize;

use crate::code::Code;
use crate::filter::Filter;
use crate::finding::{Finding, Reach};
use crate::snapshot::{Role, Snapshot};
use crate::step::{Cost, Step};
use crate::{hosts, replicas};

/// Finds what could not be queried, unless another finding says why.
pub fn unknown(snapshot: &Snapshot<'_>, _: &Filter<'_>) -> Vec<Finding> {
    let reports = snapshot.reports;
    let is_explained = |line: &str| {
        let mut silent = reports
            .brokers()
            .iter()
            .filter(|broker| broker.answers == Some(false));
        silent.any(|broker| line.contains(&format!(" of broker {}: ", broker.id)))
            || reports
                .broker_error
                .as_ref()
                .is_some_and(|error| line.ends_with(error))
    };
    let finding = |line: &String| {
        Finding::new(
            Code::StateUnknown,
            format!("a problem may be missing here, because this is unknown: {line}"),
        )
        .step("try again, as a principal that may describe the cluster and all topics")
    };
    reports
        .unknown
        .iter()
        .filter(|line| !is_explained(line))
        .map(finding)
        .collect()
}

/// Finds the brokers that the controllers reject. The metadata shows such a broker as serving or as fenced.
pub fn rejected(snapshot: &Snapshot<'_>, _: &Filter<'_>) -> Vec<Finding> {
    let all = snapshot
        .reports
        .quorum
        .iter()
        .flat_map(|quorum| &quorum.rejected_brokers);
    all.map(|rejected| {
        let id = rejected.id;
        let summary = format!("the controllers reject broker {id}: it has seen metadata that they do not have");
        Finding::new(Code::BrokerRejected, summary)
            .broker(id)
            .reaching(Reach::Hosted)
            .cause(&rejected.reason)
            .step(
                "keep the broker's disk. If the controllers' newer data exists, as on a disk that is not mounted, put it \
                 back and restart them",
            )
            .last_resort(
                "if it is lost, run `millrace metadata restore`, which shows what is lost, and add --execute to let the \
                 brokers rejoin; if the controllers are empty, give it a backup",
                "the metadata changes that the brokers do not have either, such as those to users and ACLs",
            )
    })
    .collect()
}

/// Finds the brokers that keep their session, but that clients or the metadata do not reach.
pub fn unreachable(snapshot: &Snapshot<'_>, _: &Filter<'_>) -> Vec<Finding> {
    let reports = snapshot.reports;
    let mut findings = Vec::from_iter(reports.broker_error.iter().map(|error| {
        Finding::new(Code::BrokersUnreachable, "no broker responds")
            .cause(error.lines().next().unwrap_or_default())
            .step("start the brokers, or check --bootstrap and --command-config")
    }));
    for broker in reports
        .brokers()
        .iter()
        .filter(|broker| !broker.fenced && !reports.is_rejected(broker.id))
    {
        let id = broker.id;
        let log = || hosts::log(reports, Role::Broker, id);
        let finding = if broker.answers == Some(false) {
            let start = hosts::start(reports, Role::Broker, &[id]);
            Finding::new(
                Code::BrokerUnresponsive,
                format!(
                    "broker {id} is unfenced, but does not respond at {}",
                    broker.endpoint
                ),
            )
            .step(format!(
                "{start}; if it runs, check the network, its advertised.listeners and {}",
                log()
            ))
            .disruptive_step(format!(
                "if it hangs, {}",
                hosts::restart(reports, Role::Broker, &[id])
            ))
        } else if let Some(evidence) = &broker.not_following {
            Finding::new(
                Code::BrokerNotFollowing,
                format!("broker {id} does not follow the controllers: {evidence}"),
            )
            .step(format!(
                "restore its connection to the controllers; {} has the cause",
                log()
            ))
        } else {
            continue;
        };
        findings.push(finding.broker(id).reaching(Reach::Led));
    }
    findings
}

/// Finds the fenced brokers.
pub fn fenced(snapshot: &Snapshot<'_>, _: &Filter<'_>) -> Vec<Finding> {
    let reports = snapshot.reports;
    let mut ids = match snapshot.image() {
        Some(image) => Vec::from_iter(
            image
                .brokers
                .iter()
                .filter(|(_, broker)| broker.fenced)
                .map(|(id, _)| id.0),
        ),
        None => Vec::from_iter(
            reports
                .brokers()
                .iter()
                .filter(|broker| broker.fenced)
                .map(|broker| broker.id),
        ),
    };
    ids.retain(|id| !reports.is_rejected(*id));
    ids.into_iter().map(|id| one_fenced(snapshot, id)).collect()
}

fn one_fenced(snapshot: &Snapshot<'_>, id: i32) -> Finding {
    let mut finding = Finding::new(
        Code::BrokerFenced,
        format!("broker {id} is fenced, so it serves no client"),
    )
    .broker(id)
    .step(replicas::bring_back(snapshot, &[id]));
    let Some(metadata) = snapshot.metadata else {
        return finding;
    };
    if let Some(state) = replicas::broker_unavailability(metadata, BrokerId(id)) {
        finding.since = state.since.as_ref().map(|origin| origin.time.clone());
        // The controller's reason can name partitions, which a view may have to hide.
        finding.causes.push(state);
    }
    if metadata.events.is_starting(BrokerId(id)) {
        return finding
            .cause("the readiness probe on its metrics.listener shows how far it has recovered its logs");
    }
    let replacement = if can_drain(metadata.image, BrokerId(id)) {
        format!("if it is permanently lost, run `millrace broker drain {id}`")
    } else {
        format!("if it is permanently lost, start a new broker with node.id {id} and empty log directories")
    };
    or_replace(finding, snapshot, id, replacement)
}

/// Adds the step that replaces a broker or its disk. It is harmless only if another replica is known to have every record.
pub(super) fn or_replace(
    finding: Finding,
    snapshot: &Snapshot<'_>,
    id: i32,
    text: impl Into<String>,
) -> Finding {
    // Without an active controller, the metadata does not show the latest failures.
    let is_current = snapshot
        .reports
        .quorum
        .as_ref()
        .is_some_and(|quorum| quorum.leader.is_some());
    let image = if is_current { snapshot.image() } else { None };
    match image.map(|image| partitions_at_stake(image, BrokerId(id))) {
        Some(0) => {
            let cost = finding.next.last().map_or(Cost::None, |step| step.cost);
            finding.with_step(Step::new(cost, text))
        }
        Some(count) => finding.last_resort(
            text.into(),
            format!(
                "the committed records that no other replica has, of up to {}",
                pluralize(count, "partition")
            ),
        ),
        None => finding.last_resort(text.into(), "the committed records that no other replica has"),
    }
}

/// Counts the partitions of a broker that have no leader, or no other replica in the ISR.
fn partitions_at_stake(image: &Image, id: BrokerId) -> usize {
    let is_at_stake = |state: &Partition| {
        let has_successor = state.isr.iter().any(|other| *other != id);
        state.leader.is_none() || !has_successor
    };
    let assigned = image.lookup().assigned_to(id);
    let on_disk = assigned.filter(|partition| !image.is_diskless(partition.topic));
    on_disk
        .filter_map(|partition| image.partition(partition))
        .filter(|state| is_at_stake(state))
        .count()
}
