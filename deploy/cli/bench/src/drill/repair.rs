//! The part of `broker-loss` that waits for the balancer.

use std::time::Duration;

use cli_client::client::Client;
use cli_client::connection_config::ConnectionConfig;
use cli_client::describe;
use cli_client::diskless::diskless_topics;
use cli_client::options::ControllerArgs;
use cli_client::quorum_status;
use cli_client::retry::Retry;
use cli_io::error::CliError;
use cli_io::terminal::table::pluralize;
use findings::snapshot::BalancerView;
use metadata::balancer::{BalancerMode, Goal};

use super::health::HealthyCluster;

const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Follows the repair of a lost broker.
pub struct RepairWatch<'a> {
    pub at: &'a ControllerArgs,
    pub timeout: Duration,
}

impl RepairWatch<'_> {
    /// Checks that the cluster would repair the loss of this broker, or of any one.
    pub async fn check(
        &self,
        conn_config: &ConnectionConfig,
        cluster: &HealthyCluster,
        broker: Option<i32>,
    ) -> Result<(), CliError> {
        let reject = |reason: &str| Err(CliError::Failed(format!("the drill was not started: {reason}")));
        if let Some(topic) = irreparable_topic(conn_config, cluster, broker).await? {
            return reject(&format!(
                "topic {topic} cannot be repaired, because it has one replica, or one on every broker; change its replication factor"
            ));
        }
        // A new mode shows with the next plan.
        let is_idle = |found: &Result<Option<BalancerView>, CliError>| !matches!(found, Ok(Some(balancer)) if balancer.is_acting());
        let retry = Retry::every(POLL_INTERVAL).with_timeout(6 * POLL_INTERVAL);
        let balancer = retry
            .poll_while(async || self.balancer(conn_config).await, is_idle)
            .await?;
        match balancer {
            Some(balancer) if balancer.is_acting() => Ok(()),
            Some(balancer) if balancer.mode == BalancerMode::Off.name() && !balancer.waits.is_empty() => {
                reject(&balancer.waits.join("; "))
            }
            _ => {
                reject("the balancer does not repair; run `millrace config set brokers balancer.mode=repair`")
            }
        }
    }

    /// Waits until no partition has a replica on the broker, and all are in sync.
    ///
    /// # Errors
    /// Fails if the balancer reports that it cannot repair a partition, or after the timeout.
    pub async fn wait(&self, conn_config: &ConnectionConfig, lost: i32) -> Result<(), CliError> {
        let mut retry = Retry::every(POLL_INTERVAL).with_timeout(self.timeout);
        loop {
            let mut reason = match unrepaired(conn_config, lost).await {
                Ok(0) => return Ok(()),
                Ok(count) => format!(
                    "{} not fully replicated without broker {lost}",
                    pluralize(count, "partition")
                ),
                Err(error) => error.to_string(),
            };
            if let Ok(Some(balancer)) = self.balancer(conn_config).await {
                if let Some(unmet) = balancer
                    .problems()
                    .find(|unmet| unmet.goal == Goal::Repair.name())
                    && balancer.running.is_empty()
                {
                    return Err(CliError::Failed(unmet.describe()));
                }
                reason = format!(
                    "{reason}; balancer: {}; {}",
                    balancer.summary(),
                    balancer.waits.join("; ")
                );
            }
            if retry.is_exhausted() {
                return Err(CliError::Failed(format!(
                    "--repair-timeout has passed with {reason}"
                )));
            }
            retry.backoff_with_reason(async || reason).await;
        }
    }

    async fn balancer(&self, conn_config: &ConnectionConfig) -> Result<Option<BalancerView>, CliError> {
        let controllers = self.at.query(conn_config).await?.run().await;
        Ok(quorum_status::summarize(&controllers).balancer)
    }
}

async fn irreparable_topic(
    conn_config: &ConnectionConfig,
    cluster: &HealthyCluster,
    broker: Option<i32>,
) -> Result<Option<String>, CliError> {
    let is_irreparable = |replicas: &[i32]| {
        broker.is_none_or(|id| replicas.contains(&id)) && [1, cluster.brokers.len()].contains(&replicas.len())
    };
    let topics = cluster.topics.iter().filter(|topic| {
        topic
            .partitions
            .iter()
            .any(|partition| is_irreparable(&partition.replicas))
    });
    let names: Vec<String> = topics.map(|topic| topic.name.clone()).collect();
    let diskless = diskless_topics(&mut Client::connect(conn_config).await?, names.clone()).await?;
    Ok(names.into_iter().find(|name| !diskless.contains(name)))
}

async fn unrepaired(conn_config: &ConnectionConfig, lost: i32) -> Result<usize, CliError> {
    let topics = describe::describe_all_topics(&mut Client::connect(conn_config).await?).await?;
    let partitions = topics.iter().flat_map(|topic| &topic.partitions);
    Ok(partitions
        .filter(|partition| {
            partition.replicas.contains(&lost) || partition.in_sync.len() < partition.replicas.len()
        })
        .count())
}
