//! The coordinator's part of `millrace explain group`: the group's state, and why it is not stable.

mod activity;
mod causes;
mod sentences;
mod share;
mod streams;
#[cfg(test)]
mod tests;

use std::time::Duration;

use causes::RebalanceCause;
use cli_client::Cluster;
use cli_client::connection_config::ConnectionConfig;
use cli_client::group_activity;
use cli_client::groups::{self, GroupDescription};
use cli_client::share_groups::{self, SharePartition};
use cli_client::timeout::timeout;
use cli_io::address::Address;
use cli_io::error::CliError;
use cli_io::terminal::list::first_lines;
use cli_io::terminal::shell_operand;
use findings::Fact;
use findings::explain::{Explanation, Health};
use host::{Clock, OsClock};
use serde::Serialize;
pub use share::is_stalled;
use wire::messages::share_group_describe::DescribedGroup;

/// Timeout for describing a group.
const COORDINATOR_TIMEOUT: Duration = Duration::from_secs(5);

/// The number of causes that are put into words. A rebalance of a large group has one for nearly every member.
const SENTENCES_MAX: usize = 20;

/// A group's state and all causes of its rebalance, for `--json`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct GroupReport {
    #[serde(rename = "type")]
    kind: &'static str,
    state: String,
    causes: Vec<RebalanceCause>,
    /// Present for a share group.
    #[serde(skip_serializing_if = "Option::is_none")]
    partitions: Option<Vec<SharePartition>>,
}

/// Adds what the coordinator reports to an explanation, or else why it reports nothing.
pub async fn add_state(
    explanation: &mut Explanation,
    conn_config: &ConnectionConfig,
    name: &str,
) -> Option<GroupReport> {
    match describe(conn_config, name).await {
        Ok((description, _)) => Some(add_report(explanation, conn_config, name, &description).await),
        Err(reason) => {
            explanation.facts.push(Fact::new(reason.to_string()));
            None
        }
    }
}

/// Explains a group without the metadata history, which Apache Kafka's controllers do not serve.
///
/// # Errors
/// Fails if the coordinator does not describe the group.
pub async fn explain_without_controllers(
    conn_config: &ConnectionConfig,
    name: &str,
) -> Result<(Explanation, GroupReport), CliError> {
    let (description, coordinator) = describe(conn_config, name).await?;
    let mut explanation = Explanation::new(
        Health::Healthy,
        Fact::new(format!(
            "group {name} is coordinated by the broker at {coordinator}"
        )),
    );
    let report = add_report(&mut explanation, conn_config, name, &description).await;
    Ok((explanation, report))
}

async fn describe(
    conn_config: &ConnectionConfig,
    name: &str,
) -> Result<(GroupDescription, Address), CliError> {
    let query = async {
        let (description, coordinator) =
            groups::describe(&mut Cluster::connect(conn_config).await?, name).await?;
        description.check(name).map(|()| (description, coordinator))
    };
    let described = timeout(COORDINATOR_TIMEOUT, query).await;
    described.map_err(|_| CliError::Failed("the group coordinator is not responding".to_owned()))?
}

async fn add_report(
    explanation: &mut Explanation,
    conn_config: &ConnectionConfig,
    name: &str,
    description: &GroupDescription,
) -> GroupReport {
    let state_index = explanation.facts.len();
    let mut report = add_description(explanation, description);
    if description.state() == "Stable" {
        explanation.facts[state_index].text += &format!(
            "; run `millrace group describe {}` to see the lag",
            shell_operand(name)
        );
    }
    if let GroupDescription::Share(group) = description {
        report.partitions = add_share_state(explanation, conn_config, group).await;
    }
    let query = async { group_activity::describe(&mut Cluster::connect(conn_config).await?, name).await };
    if let Ok(Ok(Some(found))) = timeout(COORDINATOR_TIMEOUT, query).await {
        activity::add(explanation, name, found, OsClock::new().wall().0);
    }
    report
}

async fn add_share_state(
    explanation: &mut Explanation,
    conn_config: &ConnectionConfig,
    group: &DescribedGroup,
) -> Option<Vec<SharePartition>> {
    let name = &group.group_id;
    let query = async { share_groups::partitions(&mut Cluster::connect(conn_config).await?, name).await };
    let (lines, next_step) = match timeout(COORDINATOR_TIMEOUT, query).await {
        Ok(Ok(partitions)) => {
            add_share_partitions(explanation, group, &partitions);
            return Some(partitions);
        }
        Ok(Err(reason)) => (vec![reason.to_string()], None),
        Err(_) => (
            vec!["the group's offsets cannot be read, so a share coordinator or a partition leader is not responding".to_owned()],
            Some("run `millrace explain topic __share_group_state`".to_owned()),
        ),
    };
    explanation.facts.extend(lines.into_iter().map(Fact::new));
    explanation.hint = explanation.hint.take().or(next_step);
    None
}

/// Adds the records that hold back the partitions of a share group.
pub fn add_share_partitions(
    explanation: &mut Explanation,
    group: &DescribedGroup,
    partitions: &[SharePartition],
) {
    let (lines, next_step) = share::explain(group, partitions, SENTENCES_MAX);
    explanation.facts.extend(lines.into_iter().map(Fact::new));
    explanation.hint = explanation.hint.take().or(next_step);
}

/// Adds the group's state, and the causes of its rebalance.
pub fn add_description(explanation: &mut Explanation, description: &GroupDescription) -> GroupReport {
    let causes = causes::causes(description);
    let (state, default_step) = sentences::state(description);
    let mut lines = vec![state];
    let described = causes.iter().map(sentences::cause);
    lines.extend(first_lines(described, SENTENCES_MAX, "; --json lists all causes"));
    explanation.facts.extend(lines.into_iter().map(Fact::new));
    explanation.hint = (explanation.hint.take())
        .or_else(|| causes.iter().find_map(sentences::next_step))
        .or_else(|| default_step.map(str::to_owned));
    GroupReport {
        kind: description.kind(),
        state: description.state().to_owned(),
        causes,
        partitions: None,
    }
}
