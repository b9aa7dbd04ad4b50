//! Dispatches each command to the module that decides it. This is the only file that knows all subjects.

use crate::balancer;
use crate::brokers::{assignment, fencing, heartbeat, producer_ids, registration, unregistration};
use crate::command::Command;
use crate::configs::alter_configs;
use crate::decision::{Decision, DecisionContext};
use crate::diskless;
use crate::features::{gate, update_features};
use crate::leaders::{alter_partition, elect_leaders, preferred, unclean_election};
use crate::liveness::BrokerLiveness;
use crate::losses;
use crate::mirror;
use crate::policies;
use crate::reassignment;
use crate::refusal::Refusal;
use crate::remote_log;
use crate::restart::{expiry, lease, maintenance, shutdown};
use crate::rollback::{accept, deferred, rejoin, reset, retention};
use crate::security::{
    alter_client_quotas, alter_user_scram_credentials, create_acls, delegation_tokens, delete_acls,
};
use crate::topics::{create_partitions, create_topics, delete_topics};

/// Decides one command.
///
/// # Errors
/// The reason why the command is rejected. Nothing is changed in that case.
pub fn decide(
    context: &DecisionContext<'_>,
    liveness: &BrokerLiveness,
    command: &Command,
) -> Result<Decision, Refusal> {
    let mut decision = dispatch(context, liveness, command)?;
    diskless::leaders::add_elections(context.image, &mut decision);
    gate::check_records(context.image, &decision.records)?;
    Ok(decision)
}

fn dispatch(
    context: &DecisionContext<'_>,
    liveness: &BrokerLiveness,
    command: &Command,
) -> Result<Decision, Refusal> {
    match command {
        Command::RegisterBroker(command) => registration::register(context, liveness, command),
        Command::Heartbeat(command) if command.want_shutdown && command.wants_restart_lease => {
            shutdown::heartbeat(context, liveness, command)
        }
        Command::Heartbeat(command) => heartbeat::heartbeat(context, liveness, command),
        Command::SessionExpired { broker, epoch }
        | Command::StreamBroken { broker, epoch }
        | Command::WitnessedFailure { broker, epoch }
        | Command::SessionClosed { broker, epoch } => fencing::fence_broker(context, *broker, *epoch),
        Command::CreateTopics(command) => create_topics::create(context, command),
        Command::DeleteTopics(command) => delete_topics::delete(context, command),
        Command::AlterPartition(command) => alter_partition::alter(context, liveness, command),
        Command::AllocateProducerIds { broker, epoch } => {
            producer_ids::allocate(context, *broker, *epoch, liveness.min_producer_id)
        }
        Command::AssignDirectories(command) => assignment::assign(context, command),
        Command::ElectPreferredLeaders => Ok(preferred::elect(context)),
        Command::CreatePartitions(command) => create_partitions::create(context, command),
        Command::AlterConfigs(command) => alter_configs::alter(context, command),
        Command::ElectLeaders(command) => elect_leaders::elect(context, liveness, command),
        Command::CreateAcls(command) => create_acls::create(context, command),
        Command::DeleteAcls(command) => delete_acls::delete(context, command),
        Command::AlterClientQuotas(command) => alter_client_quotas::alter(context, command),
        Command::AlterUserScramCredentials(command) => alter_user_scram_credentials::alter(context, command),
        Command::AlterPartitionReassignments(command) => reassignment::alter(context, command),
        Command::AlterDelegationToken(command) => delegation_tokens::alter(context, command),
        Command::RemoveExpiredTokens => Ok(delegation_tokens::remove_expired(context)),
        Command::AlterPolicy(command) => policies::alter(context, command),
        Command::UpdateFeatures(command) => update_features::update(context, command),
        Command::ElectUncleanLeaders(ids) => Ok(unclean_election::elect(context, &liveness.log_reports, ids)),
        Command::PreviewElection(name) => unclean_election::preview(context, liveness, name),
        Command::UnregisterBroker(broker) => unregistration::unregister(context, *broker),
        Command::RejoinBroker(command) => rejoin::rejoin(context, liveness, command),
        Command::AcquireRestartLease(command) => lease::acquire(context, liveness, command),
        Command::ReleaseRestartLease { node, tool } => Ok(lease::release(context, *node, tool.as_deref())),
        Command::EndRestartLeases => Ok(expiry::end_leases(context, liveness)),
        Command::SetMaintenance { broker, is_on } => maintenance::set(context, *broker, *is_on),
        Command::EnforceMaintenance => Ok(maintenance::enforce(context)),
        Command::PlaceDisklessLeaders { balances } => Ok(diskless::leaders::place(context.image, *balances)),
        Command::ExpireHandovers(ids) => Ok(diskless::leaders::expire_handovers(context.image, ids)),
        Command::CommitRemote {
            broker,
            epoch,
            changes,
        } => remote_log::commit(context.image, *broker, *epoch, changes),
        Command::AlterMirror { command, entropy } => mirror::alter(context, command, *entropy),
        Command::ReportLoad(report) => balancer::commit::acknowledge(context, report),
        Command::ApplyBalancerSteps(steps) => Ok(balancer::commit::apply(context, steps)),
        Command::RecordRollback => reset::record_recovery(context),
        Command::AcceptRollback(command) => accept::accept(context, liveness, command),
        Command::ResumeRetention => Ok(retention::resume(context.image)),
        Command::AcknowledgeLosses(command) => Ok(losses::acknowledge(context.image, command)),
        Command::ReplaceRemoteLog { partition, log } => remote_log::replace(context.image, *partition, log),
        Command::ElectDeferredLeaders => Ok(deferred::elect(context)),
    }
}
