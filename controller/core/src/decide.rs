//! From a command to a decision, by the subject that it belongs to. This file alone knows them all.

use crate::access::{alter_client_quotas, alter_user_scram_credentials, create_acls, delete_acls};
use crate::brokers::{assignment, fencing, heartbeat, producer_ids, registration, unregistration};
use crate::command::Command;
use crate::configs::alter_configs;
use crate::decision::{Decision, View};
use crate::features::{gate, update_features};
use crate::leaders::{alter_partition, best_log, elect_leaders, preferred};
use crate::liveness::Liveness;
use crate::reassignment;
use crate::refusal::Refusal;
use crate::topics::{create_partitions, create_topics, delete_topics};

/// Decides one command.
///
/// # Errors
/// Why the command is not carried out; nothing is changed then.
pub fn decide(view: &View<'_>, liveness: &Liveness, command: &Command) -> Result<Decision, Refusal> {
    let decision = by_subject(view, liveness, command)?;
    gate::admit(view.image, &decision.records)?;
    Ok(decision)
}

fn by_subject(view: &View<'_>, liveness: &Liveness, command: &Command) -> Result<Decision, Refusal> {
    match command {
        Command::RegisterBroker(command) => registration::register(view, liveness, command),
        Command::Heartbeat(command) => heartbeat::heartbeat(view, liveness, command),
        Command::SessionLapsed { broker, epoch }
        | Command::StreamBroken { broker, epoch }
        | Command::WitnessedGone { broker, epoch }
        | Command::TookLeave { broker, epoch } => fencing::fence_gone(view, *broker, *epoch),
        Command::CreateTopics(command) => create_topics::create(view, command),
        Command::DeleteTopics(command) => delete_topics::delete(view, command),
        Command::AlterPartition(command) => alter_partition::alter(view, liveness, command),
        Command::AllocateProducerIds { broker, epoch } => producer_ids::allocate(view, *broker, *epoch),
        Command::AssignDirectories(command) => assignment::assign(view, command),
        Command::ElectPreferredLeaders => Ok(preferred::elect(view)),
        Command::CreatePartitions(command) => create_partitions::create(view, command),
        Command::AlterConfigs(command) => alter_configs::alter(view, command),
        Command::ElectLeaders(command) => elect_leaders::elect(view, &liveness.logs, command),
        Command::CreateAcls(command) => create_acls::create(view, command),
        Command::DeleteAcls(command) => delete_acls::delete(view, command),
        Command::AlterClientQuotas(command) => alter_client_quotas::alter(view, command),
        Command::AlterUserScramCredentials(command) => alter_user_scram_credentials::alter(view, command),
        Command::Reassign(command) => reassignment::alter(view, command),
        Command::UpdateFeatures(command) => update_features::update(view, command),
        Command::ElectBestLogs(partitions) => Ok(best_log::elect(view, &liveness.logs, partitions)),
        Command::PreviewElection(name) => best_log::preview(view, &liveness.logs, name),
        Command::UnregisterBroker(broker) => unregistration::unregister(view, *broker),
    }
}
