//! Checks that this cluster can create the topics of a planned mirror, as its controller would try to.

use std::collections::BTreeMap;

use cli_client::client::Client;
use cli_client::coordinator::OFFSETS_TOPIC;
use cli_client::describe::{self, BROKER_RESOURCE, configs_request};
use cli_client::fan_out::BrokerFanOut;
use cli_client::{diskless, policies};
use cli_io::error::CliError;
use cli_io::terminal::table::pluralize;
use config::policy_checker::PolicyChecker;
use config::{Scope, catalogue};
use metadata::diskless::DISKLESS_ENABLE;
use metadata::mirror::MirrorSettings;
use mirror::configs::{ConfigLevel, SourceConfig};
use wire::ErrorCode;
use wire::messages::create_topics::{
    CreatableTopic, CreatableTopicConfigs, CreatableTopicResult, CreateTopicsRequest,
};

use super::differences::summarize;
use super::effective_configs::Configs;

/// The size of one request, below the controller's limit. A policy's total of partitions is checked within a request.
const TOPICS_MAX: usize = 1_000;
const PARTITIONS_MAX: i32 = 10_000;
const OFFSETS_FACTOR: &str = "offsets.topic.replication.factor";
/// The errors that the mirror would get too. Others, such as a missing permission, concern only the caller.
const BLOCKING_ERRORS: [ErrorCode; 6] = [
    ErrorCode::INVALID_CONFIG,
    ErrorCode::INVALID_PARTITIONS,
    ErrorCode::INVALID_REPLICATION_FACTOR,
    ErrorCode::INVALID_REQUEST,
    ErrorCode::INVALID_TOPIC_EXCEPTION,
    ErrorCode::POLICY_VIOLATION,
];

/// The result of the checks.
#[derive(Default)]
pub(super) struct Creation {
    /// The effective configs that each copy would have, if they are known.
    pub configs: BTreeMap<String, Option<Configs>>,
    pub warnings: Vec<String>,
    pub blockers: Vec<String>,
}

/// Validates the copies, which have the source's replication factors.
pub(super) async fn check(
    local: &mut BrokerFanOut,
    mut copies: Vec<CreatableTopic>,
    settings: &MirrorSettings,
) -> Result<Creation, CliError> {
    let mut creation = Creation::default();
    let brokers = brokers_with_disks(local).await?;
    let client = local.cluster.any();
    let highest = copies.iter().map(|copy| copy.replication_factor).max();
    if let Some(replicas) = highest.filter(|count| brokers < *count && settings.replication_factor.is_none())
    {
        creation.warnings.push(format!(
            "the source has up to {replicas} replicas, but this cluster has only {}",
            pluralize(brokers, "broker")
        ));
    }
    let default = default_factor(client, &copies).await?;
    for copy in &mut copies {
        copy.replication_factor = match settings.replication_factor {
            Some(factor) => factor.try_into().unwrap_or(i16::MAX),
            None => copy.replication_factor.max(default).min(brokers.max(1)),
        };
    }
    let mut rejected: BTreeMap<String, Vec<String>> = BTreeMap::new();
    let mut unchecked = Vec::new();
    for result in validate(client, &copies).await? {
        let configs = result.configs.filter(|configs| !configs.is_empty());
        creation
            .configs
            .insert(result.name.clone(), configs.map(planned_configs));
        match result.error_code {
            // The plan reports the names that are taken.
            ErrorCode::NONE | ErrorCode::TOPIC_ALREADY_EXISTS => {}
            code if BLOCKING_ERRORS.contains(&code) => {
                let reason = result.error_message.unwrap_or_else(|| code.to_string());
                rejected.entry(reason).or_default().push(result.name);
            }
            _ => unchecked.push(result.name),
        }
    }
    for (reason, name) in broken_team_policies(client, &copies, &creation.configs).await {
        rejected.entry(reason).or_default().push(name);
    }
    for (reason, names) in rejected {
        let noun = if names.len() == 1 { "topic" } else { "topics" };
        creation.blockers.push(format!(
            "{noun} {} cannot be created here: {reason}",
            summarize(&names)
        ));
    }
    if !unchecked.is_empty() {
        creation.warnings.push(format!(
            "{}: could not check that this cluster accepts their configs, which needs Create",
            summarize(&unchecked)
        ));
    }
    Ok(creation)
}

/// Returns the reason why no committed offset could be stored, if the offsets topic is missing and needs more brokers.
pub(super) async fn offsets_blocker(local: &mut BrokerFanOut) -> Option<String> {
    let topics = describe::describe_topics(local.cluster.any(), &[OFFSETS_TOPIC.to_owned()]).await;
    if topics.is_ok() {
        return None;
    }
    let configured = async |id: i32, client: &mut Client| {
        let request = configs_request(
            BROKER_RESOURCE,
            [id.to_string()],
            Some(&[OFFSETS_FACTOR.to_owned()]),
        );
        let results = client.call(4, &request).await?.1.results;
        let mut configs = results.into_iter().flat_map(|result| result.configs);
        Ok(configs.find_map(|config| config.value?.parse::<i16>().ok()))
    };
    let factors = local.call_each(local.broker_ids(), configured).await;
    let factor = factors.into_values().flatten().flatten().min()?;
    let brokers = brokers_with_disks(local).await.ok()?;
    (brokers < factor).then(|| {
        format!(
            "committed offsets cannot be stored here: {OFFSETS_FACTOR} is {factor}, but this cluster has only {}; start \
             more brokers, or lower that key",
            pluralize(brokers, "broker")
        )
    })
}

/// Counts the brokers as the controller does for a mirror: with the fenced ones, and without the ephemeral ones.
async fn brokers_with_disks(local: &mut BrokerFanOut) -> Result<i16, CliError> {
    let registered = describe::describe_cluster(local.cluster.any())
        .await?
        .brokers
        .len();
    let is_ephemeral = async |id, client: &mut Client| diskless::is_ephemeral(client, id).await;
    let responses = local.call_each(local.broker_ids(), is_ephemeral).await;
    let ephemeral = responses
        .values()
        .filter(|response| **response == Ok(true))
        .count();
    Ok(registered
        .saturating_sub(ephemeral)
        .try_into()
        .unwrap_or(i16::MAX))
}

/// Returns the controller's `default.replication.factor`, which only the validation of a topic shows.
async fn default_factor(client: &mut Client, copies: &[CreatableTopic]) -> Result<i16, CliError> {
    let with_default = |copy: &CreatableTopic| CreatableTopic {
        replication_factor: -1,
        ..copy.clone()
    };
    let probes: Vec<CreatableTopic> = copies.iter().take(1).map(with_default).collect();
    Ok(match validate(client, &probes).await?.first() {
        Some(result) if result.error_code == ErrorCode::INVALID_REPLICATION_FACTOR => i16::MAX,
        Some(result) => result.replication_factor,
        None => 1,
    })
}

async fn validate(
    client: &mut Client,
    mut topics: &[CreatableTopic],
) -> Result<Vec<CreatableTopicResult>, CliError> {
    let mut results = Vec::new();
    while !topics.is_empty() {
        let mut partitions = 0_i32;
        let fitting = topics.iter().take(TOPICS_MAX).take_while(|topic| {
            partitions = partitions.saturating_add(topic.num_partitions);
            partitions <= PARTITIONS_MAX
        });
        let (chunk, rest) = topics.split_at(fitting.count().max(1));
        let request = CreateTopicsRequest {
            topics: chunk.to_vec(),
            timeout_ms: 15_000,
            validate_only: true,
        };
        results.extend(client.call(7, &request).await?.1.topics);
        topics = rest;
    }
    Ok(results)
}

/// Returns each broken rule with its topic. A policy that names principals may not apply to the caller's validation, but it
/// does apply to a mirror.
async fn broken_team_policies(
    client: &mut Client,
    copies: &[CreatableTopic],
    configs: &BTreeMap<String, Option<Configs>>,
) -> Vec<(String, String)> {
    let views = policies::describe(client)
        .await
        .ok()
        .flatten()
        .unwrap_or_default();
    let count = |number: i32| usize::try_from(number).unwrap_or(0);
    let mut broken = Vec::new();
    for (name, view) in views
        .iter()
        .filter(|(_, view)| !view.policy.principals.is_empty())
    {
        let checker = PolicyChecker::new(&view.policy);
        for copy in copies.iter().filter(|copy| checker.covers(&copy.name)) {
            let Some(Some(effective)) = configs.get(&copy.name) else {
                continue;
            };
            let mut results = vec![
                checker.check_name(&copy.name),
                checker.check_partitions(count(copy.num_partitions)),
            ];
            if !effective
                .iter()
                .any(|config| config.key == DISKLESS_ENABLE && config.value == "true")
            {
                results.push(checker.check_replication_factor(count(copy.replication_factor.into())));
            }
            results.extend(effective.iter().filter_map(|config| {
                let value = catalogue()
                    .find(Scope::Topic, &config.key)?
                    .parse(&config.value)
                    .ok()?;
                Some(checker.check_config(&config.key, &value))
            }));
            let rules = results.into_iter().filter_map(Result::err);
            broken
                .extend(rules.map(|rule| (format!("policy {name:?} is broken: {rule}"), copy.name.clone())));
        }
    }
    broken
}

fn planned_configs(configs: Vec<CreatableTopicConfigs>) -> Configs {
    let known = configs.into_iter().filter_map(|config| {
        Some(SourceConfig {
            key: config.name,
            value: config.value?,
            level: ConfigLevel::from_number(config.config_source),
        })
    });
    known.collect()
}
