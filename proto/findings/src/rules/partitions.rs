//! The rules for partitions that lack a leader or in-sync replicas, or have lost records.
//!
//! One broker affects thousands of partitions, so those that need the same steps share a finding.

use std::collections::BTreeMap;

use ids::PartitionId;
use metadata::feature::MIN_ISR_CONFIG;
use metadata::image::Partition;
use metadata::record::ConfigResource;
use metadata_history::events::Event;
use text::shell::shell_operand;

use super::leaderless;
use super::partition_group::{Group, parse_name, sorted};
use crate::code::Code;
use crate::filter::Filter;
use crate::finding::{Fact, Finding};
use crate::snapshot::{Metadata, Role, Snapshot, UnhealthyPartition};
use crate::{hosts, replicas};

/// Finds the partitions that are leaderless, reject writes or are under-replicated.
pub fn unhealthy(snapshot: &Snapshot<'_>, filter: &Filter<'_>) -> Vec<Finding> {
    let found = replicas::unhealthy(snapshot, filter);
    let mut groups = BTreeMap::new();
    for (code, partition) in &found {
        let involved = match code {
            Code::PartitionLeaderless => leaderless::Situation::of(snapshot, partition).into_key(),
            Code::PartitionStoreFailing => (0, partition.in_sync.clone()),
            _ => (0, lagging(partition)),
        };
        let group = groups
            .entry((*code, sorted(&partition.offline), involved))
            .or_insert_with(|| Group {
                code: *code,
                first: partition,
                partitions: Vec::new(),
            });
        group.partitions.push((&partition.topic, partition.partition));
    }
    let finding = |group: &Group<'_>| match group.code {
        Code::PartitionLeaderless => leaderless::finding(snapshot, group),
        Code::PartitionStoreFailing => failing_store(group),
        _ => short_isr(snapshot, group),
    };
    groups.values().map(finding).collect()
}

/// Returns the replicas that are online, but not in the ISR.
fn lagging(partition: &UnhealthyPartition) -> Vec<i32> {
    let mut ids = sorted(&partition.replicas);
    ids.retain(|id| !partition.in_sync.contains(id) && !partition.offline.contains(id));
    ids
}

fn failing_store(group: &Group<'_>) -> Finding {
    let leader = hosts::named(Role::Broker, &group.first.in_sync);
    let state = [
        "is diskless and acknowledges no writes",
        "are diskless and acknowledge no writes",
    ];
    let mut finding = group.finding(state, &format!("{leader} cannot write to the object store"));
    finding.subject.brokers.extend(&group.first.in_sync);
    finding.step(format!(
        "repair the store; `millrace store check --config FILE` with the file of {leader} names the fault"
    ))
}

fn short_isr(snapshot: &Snapshot<'_>, group: &Group<'_>) -> Finding {
    let first = group.first;
    let lagging = lagging(first);
    let mut reasons = Vec::new();
    let mut steps = Vec::new();
    if !first.offline.is_empty() {
        reasons.push(replicas::why_offline(snapshot, &first.offline));
        steps.push(replicas::bring_back(snapshot, &first.offline));
    }
    if !lagging.is_empty() {
        let brokers = hosts::named(Role::Broker, &lagging);
        let have = if lagging.len() == 1 { "has" } else { "have" };
        reasons.push(format!("{brokers} {have} not caught up"));
        steps.push(format!(
            "wait until {brokers} {have} caught up; otherwise check the disks, the network between the brokers and the \
             replication throttles"
        ));
    }
    let state = match group.code {
        Code::PartitionUnderMinIsr => ["rejects writes with acks=all", "reject writes with acks=all"],
        _ => ["is under-replicated", "are under-replicated"],
    };
    let mut finding = group
        .finding(state, &reasons.join(", and "))
        .step(steps.join("; also "));
    finding.subject.brokers.extend(lagging);
    if let Some(metadata) = snapshot.metadata
        && let Some((id, state)) = replicas::lookup(metadata.image, &first.topic, first.partition)
    {
        add_isr_causes(&mut finding, metadata, group, id, state);
    }
    finding
}

fn add_isr_causes(
    finding: &mut Finding,
    metadata: Metadata<'_>,
    group: &Group<'_>,
    id: PartitionId,
    state: &Partition,
) {
    let changed = metadata.events.last_origin(&Event::Isr(id));
    finding.since = Fact::since("", changed).since.map(|origin| origin.time);
    if let (Code::PartitionUnderMinIsr, Some(needed)) = (group.code, group.first.min_in_sync) {
        let own = ConfigResource::Topic(group.first.topic.clone());
        let is_own = metadata.image.config(&own, MIN_ISR_CONFIG).is_some();
        let resource = if is_own {
            own
        } else {
            ConfigResource::ClusterDefault
        };
        let text = format!(
            "{} has too few in-sync replicas: {MIN_ISR_CONFIG} is {needed}, and the ISR has {}",
            metadata.image.partition_name(id),
            state.isr.len()
        );
        finding.causes.push(Fact::since(
            text,
            metadata.events.config_origin(resource, MIN_ISR_CONFIG),
        ));
    }
    finding.causes.extend(replicas::out_of_isr(metadata, id, state));
}

/// Finds the losses that no operator has acknowledged.
pub fn losses(snapshot: &Snapshot<'_>, _: &Filter<'_>) -> Vec<Finding> {
    let mut findings = Vec::new();
    for loss in &snapshot.reports.losses {
        let step = format!(
            "if a node has started without its disk, keep that disk, which may have the records. Once they are replaced or \
             given up, run `millrace loss acknowledge {}`",
            shell_operand(&loss.name)
        );
        let mut finding = Finding::new(Code::RecordsLost, loss.describe())
            .partitions(parse_name(&loss.name))
            .step(step);
        finding.since = Some(loss.time.clone());
        findings.push(finding);
    }
    findings
}
