//! Leader elections that a client requests (R3.70, R3.71, R3.74).

use findings::explain::partition_line;
use metadata::record::{LeaderChange, PartitionChanged, Record};
use metadata::security::Operation;

use super::election::{Election, PartitionChangeBuilder};
use super::startup_wait::StartupWait;
use super::unclean_election;
use crate::command::{ElectLeaders, ElectionOutcome, ElectionType, Reply};
use crate::decision::{Decision, DecisionContext};
use crate::election_config::{ElectionConfig, ElectionConfigCache, UncleanPolicy};
use crate::liveness::BrokerLiveness;
use crate::refusal::{PartitionName, Refusal};
use crate::time::check_timeout;

/// Runs the requested elections.
///
/// # Errors
/// The requester is not authorized to alter the cluster, or the timeout has already expired (R0.4). Errors for single
/// partitions are in the reply.
pub fn elect(
    context: &DecisionContext<'_>,
    liveness: &BrokerLiveness,
    command: &ElectLeaders,
) -> Result<Decision, Refusal> {
    context.authorize_cluster(Operation::Alter)?;
    check_timeout(command.timeout_ms)?;
    let mut config = ElectionConfigCache::new(context.image, context.settings);
    let mut records = Vec::new();
    let mut outcomes = Vec::new();
    let mut elect_partition = |topic: &str, partition: i32| {
        let elected = elect_one(
            &StartupWait::new(context, liveness),
            &mut config,
            command.kind,
            &PartitionName(topic.to_owned(), partition),
        );
        let error = match elected {
            Ok(record) => {
                records.push(Record::PartitionChanged(record));
                None
            }
            Err(refusal) => Some(refusal),
        };
        ElectionOutcome {
            topic: topic.to_owned(),
            partition,
            refusal: error,
        }
    };
    match &command.partitions {
        Some(partitions) => {
            // As in Kafka, a partition that appears twice is elected twice.
            outcomes.extend(
                partitions
                    .iter()
                    .map(|(topic, partition)| elect_partition(topic, *partition)),
            );
        }
        None => {
            let all = context
                .image
                .topic_names
                .keys()
                .filter_map(|name| context.image.topic_by_name(name));
            let each = all.flat_map(|topic| topic.partitions.keys().map(|index| (&topic.name, index.0)));
            let is_reported =
                |outcome: &ElectionOutcome| !matches!(outcome.refusal, Some(Refusal::ElectionNotNeeded(_)));
            outcomes.extend(
                each.map(|(topic, index)| elect_partition(topic, index))
                    .filter(is_reported),
            );
        }
    }
    let decision = Decision::with_records(records, Reply::LeadersElected(outcomes))
        .with_reason("leader election requested");
    Ok(match command.partitions {
        Some(_) => decision,
        None => decision.splittable(),
    })
}

fn elect_one(
    wait: &StartupWait<'_>,
    config: &mut ElectionConfigCache<'_>,
    kind: ElectionType,
    name: &PartitionName,
) -> Result<PartitionChanged, Refusal> {
    let image = wait.image;
    let log_reports = &wait.liveness.log_reports;
    let id = name.resolve(image)?;
    let topic = &image.topics[&id.topic];
    let partition = &topic.partitions[&id.index];
    let config = config.for_topic(topic);
    let explanation = || partition_line(image, &topic.name, id.index.0).unwrap_or_default();
    let preferred = partition.replicas.first().copied();
    match kind {
        ElectionType::Preferred if partition.leader != preferred => {
            let change =
                PartitionChangeBuilder::new(id, partition, image, config).with_election(Election::Preferred);
            change
                .build()
                .filter(|record| record.leader == preferred.map(LeaderChange::To))
                .ok_or_else(|| Refusal::PreferredLeaderNotAvailable(explanation()))
        }
        ElectionType::Unclean if partition.leader.is_none() => {
            if let Some(&broker) = wait.starting_brokers(id).first() {
                let partition = name.clone();
                return Err(Refusal::BrokerStarting { partition, broker });
            }
            // The requester accepts the data loss, so the topic's configuration is ignored.
            let unclean = UncleanPolicy::Allowed;
            let elected = unclean_election::elect_partition(
                image,
                log_reports,
                id,
                ElectionConfig { unclean, ..config },
            );
            elected.ok_or_else(|| Refusal::EligibleLeadersNotAvailable(explanation()))
        }
        _ => Err(Refusal::ElectionNotNeeded(name.clone())),
    }
}
