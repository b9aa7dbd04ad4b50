//! A broker's graceful shutdown takes the restart lease in the same decision that removes the broker from its ISRs.

use metadata::feature::RequiredLevel;
use metadata::restart::ClusterNode;

use super::lease;
use crate::brokers::heartbeat::heartbeat as plain_heartbeat;
use crate::command::{AcquireRestartLease, Heartbeat, Reply, VoterHealth};
use crate::decision::{Decision, DecisionContext, check_broker_epoch};
use crate::liveness::BrokerLiveness;
use crate::refusal::Refusal;

/// Handles the heartbeat of a broker that wants to shut down once it has the lease.
///
/// # Errors
/// The broker is not registered with this epoch.
pub fn heartbeat(
    context: &DecisionContext<'_>,
    liveness: &BrokerLiveness,
    command: &Heartbeat,
) -> Result<Decision, Refusal> {
    let broker = check_broker_epoch(context.image, command.broker, command.epoch)?;
    if !broker.is_active() || !RequiredLevel::FOR_RESTARTS.is_met(context.image) {
        return plain_heartbeat(context, liveness, command);
    }
    let request = AcquireRestartLease {
        node: ClusterNode::Broker(command.broker),
        tool: None,
        isr_margin: 0,
        quorum: VoterHealth::default(),
    };
    let lease = lease::acquire(context, liveness, &request)?;
    if matches!(lease.reply, Reply::LeaseDenied(_)) {
        // The broker keeps serving, so its reports on its disks still apply.
        let serving = Heartbeat {
            want_shutdown: false,
            ..command.clone()
        };
        return Ok(Decision {
            reply: lease.reply,
            ..plain_heartbeat(context, liveness, &serving)?
        });
    }
    let mut decision = plain_heartbeat(context, liveness, command)?;
    decision.records.splice(..0, lease.records);
    Ok(decision)
}
