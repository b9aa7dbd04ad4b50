//! Grants, denies and releases restart leases.

use ids::BrokerId;
use metadata::feature::RequiredLevel;
use metadata::record::Record;
use metadata::restart::{ClusterNode, RestartLease};

use super::safety::{self, BrokerRestart};
use crate::command::{AcquireRestartLease, LeaseDenial, Reply};
use crate::decision::{Decision, DecisionContext};
use crate::features::gate;
use crate::liveness::BrokerLiveness;
use crate::mutants::{self, Mutant};
use crate::refusal::Refusal;

/// The maximum length of a tool's name.
const TOOL_BYTES_MAX: usize = 512;

/// Grants the lease, or replies with a denial. A holder is checked again, because the cluster may have degraded since.
///
/// # Errors
/// The feature level is too low, or the request is invalid.
pub fn acquire(
    context: &DecisionContext<'_>,
    liveness: &BrokerLiveness,
    command: &AcquireRestartLease,
) -> Result<Decision, Refusal> {
    let image = context.image;
    let node = command.node;
    gate::require_levels(image, &[RequiredLevel::FOR_RESTARTS])?;
    if command
        .tool
        .as_ref()
        .is_some_and(|tool| tool.len() > TOOL_BYTES_MAX)
    {
        return Err(Refusal::InvalidRequest(format!(
            "the name of a lease holder is limited to {TOOL_BYTES_MAX} bytes"
        )));
    }
    let epoch_of = |id: BrokerId| {
        image
            .brokers
            .get(&id)
            .map(|broker| broker.epoch)
            .ok_or(Refusal::BrokerNotRegistered(id))
    };
    let broker_epoch = node.broker().map(epoch_of).transpose()?;
    let is_shutting_down = command.tool.is_none();
    if let Some(objection) = objection(context, liveness, command) {
        let denial = LeaseDenial {
            node,
            is_shutting_down,
            reason: objection + &describe_holders(context, command),
        };
        let reply = if is_shutting_down && is_cluster_stopping(context, liveness, command) {
            Reply::ClusterStopping(denial)
        } else {
            Reply::LeaseDenied(denial)
        };
        return Ok(Decision::new(reply));
    }
    let tool = command
        .tool
        .clone()
        .or_else(|| image.restarts.leases.get(&node)?.tool.clone());
    let records = vec![Record::RestartLeaseSet {
        node,
        lease: Some(RestartLease { tool, broker_epoch }),
    }];
    Ok(Decision::with_records(records, Reply::Done))
}

/// Releases the node's lease, unless `tool` is given and did not take it.
#[must_use]
pub fn release(context: &DecisionContext<'_>, node: ClusterNode, tool: Option<&str>) -> Decision {
    let held = context
        .image
        .restarts
        .leases
        .get(&node)
        .filter(|lease| tool.is_none() || lease.tool.as_deref() == tool);
    let mut records = Vec::new();
    if held.is_some() {
        records.push(Record::RestartLeaseSet { node, lease: None });
    }
    Decision::with_records(records, Reply::Done)
}

fn objection(
    context: &DecisionContext<'_>,
    liveness: &BrokerLiveness,
    command: &AcquireRestartLease,
) -> Option<String> {
    let image = context.image;
    let settings = context.settings;
    let leases = &context.image.restarts.leases;
    match (leases.get(&command.node), &command.tool) {
        (Some(held), Some(_)) if held.tool != command.tool => {
            return Some(format!("it is already restarting for {}", held.purpose()));
        }
        (Some(_), None) if mutants::is_selected(Mutant::LeaseNotCheckedAtShutdown) => return None,
        _ => {}
    }
    let is_holder = |node| leases.contains_key(&node) && !mutants::is_selected(Mutant::LeaseIgnoresHolders);
    match command.node {
        ClusterNode::Controller(id) => safety::quorum_objection(&command.quorum, id, |other| {
            is_holder(ClusterNode::Controller(other))
        }),
        ClusterNode::Broker(id) => {
            let mut staying = liveness.dependable_brokers(image, settings, context.now);
            staying.retain(|other| !is_holder(ClusterNode::Broker(*other)));
            let restart = BrokerRestart {
                broker: id,
                staying,
                unusable: liveness.unusable_replicas(id, image.brokers.get(&id)?.epoch),
                margin: command.isr_margin.max(settings.restart_isr_margin),
            };
            restart.objection(image)
        }
    }
}

/// Names the other nodes of the same role that hold a lease.
fn describe_holders(context: &DecisionContext<'_>, command: &AcquireRestartLease) -> String {
    let is_peer = |node: ClusterNode| {
        node != command.node && node.broker().is_some() == command.node.broker().is_some()
    };
    let holders = context
        .image
        .restarts
        .leases
        .iter()
        .filter(|(node, _)| is_peer(**node));
    let clauses: Vec<String> = holders
        .map(|(node, lease)| format!("; {node} holds a restart lease for {}", lease.purpose()))
        .collect();
    clauses.concat()
}

/// Returns true if no broker, or no voter, wants to keep running. Waiting would then only delay the stop of the whole
/// cluster. A tool's lease shows that a node is expected back, so it rules this out.
fn is_cluster_stopping(
    context: &DecisionContext<'_>,
    liveness: &BrokerLiveness,
    command: &AcquireRestartLease,
) -> bool {
    let image = context.image;
    let leases = &context.image.restarts.leases;
    let is_stopping = |node| {
        node == command.node
            || liveness
                .restarts
                .waiters(context.now)
                .any(|waiter| waiter.node == node && waiter.is_shutting_down)
    };
    let mut brokers = image
        .brokers
        .iter()
        .filter(|(_, broker)| broker.is_active())
        .map(|(id, _)| ClusterNode::Broker(*id));
    let mut voters = command
        .quorum
        .available
        .iter()
        .map(|id| ClusterNode::Controller(*id));
    let is_controller = command.node.broker().is_none();
    leases.values().all(|lease| lease.tool.is_none())
        && (brokers.all(is_stopping)
            || (is_controller && voters.all(|node| is_stopping(node) || leases.contains_key(&node))))
}
