//! The recent events, the progress and the findings of groups, as their coordinators report them.

use std::collections::BTreeMap;

use cli_io::error::{CliError, ClientError};
use cli_io::terminal::times::{format_duration, format_time};
use findings::Finding;
use grpc::{Message as _, v1};
use serde::Serialize;
use wire::messages::describe_group_activity::{self as api, DescribeGroupActivityRequest};

use super::Cluster;
use super::client::Client;
use super::coordinator::{self, CoordinatorKey};
use super::errors::check_error;
use super::fan_out::BrokerFanOut;

/// What a coordinator knows about a group beyond Kafka's description.
#[derive(Clone, Debug, Default, Serialize)]
pub struct GroupActivity {
    pub topics: Vec<TopicProgress>,
    pub findings: Vec<Finding>,
    /// Oldest first.
    #[serde(skip)]
    pub events: Vec<GroupEvent>,
}

/// A join, a leave, a rejection or a rebalance.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct GroupEvent {
    pub time: String,
    pub time_ms: i64,
    pub kind: String,
    /// How often a rejection was repeated.
    pub count: i32,
    pub member: Option<String>,
    pub instance: Option<String>,
    pub client: Option<String>,
    pub host: Option<String>,
    pub reason: Option<String>,
    /// The timeout that has expired.
    pub timeout_ms: Option<i64>,
}

/// How well a group keeps up with a topic.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct TopicProgress {
    pub topic: String,
    pub lag: i64,
    /// The age of the oldest unread record.
    pub time_behind_ms: Option<i64>,
    pub trend: String,
    pub produced_per_second: Option<f64>,
    pub committed_per_second: Option<f64>,
}

/// The trends, from the worst to the best.
const TRENDS: [&str; 7] = [
    "stalled",
    "falling-behind",
    "stopped",
    "steady",
    "catching-up",
    "unknown",
    "keeping-up",
];

impl GroupActivity {
    /// Returns the worst trend of the group's topics.
    pub fn trend(&self) -> Option<&'static str> {
        let is_present = |trend: &&str| self.topics.iter().any(|topic| topic.trend == *trend);
        TRENDS.into_iter().find(is_present)
    }

    /// Returns the age of the oldest record that the group has not read.
    pub fn time_behind_ms(&self) -> Option<i64> {
        self.topics.iter().filter_map(|topic| topic.time_behind_ms).max()
    }
}

impl GroupEvent {
    /// Returns true if a healthy group has no such events.
    pub fn is_failure(&self) -> bool {
        !["joined", "rejoined", "left", "replaced", "rebalanced"].contains(&self.kind.as_str())
    }

    /// Names the client as its operators know it. A member ID is mostly a UUID.
    pub fn who(&self) -> Option<String> {
        let host = self.host.as_ref()?.trim_start_matches('/');
        let name = self.instance.as_ref().or(self.client.as_ref());
        Some(format!("{} at {host}", name.map_or("a client", String::as_str)))
    }

    /// Returns the reason, with the timeout and the number of repetitions.
    pub fn details(&self) -> String {
        let mut parts = Vec::from_iter(self.reason.clone());
        parts.extend(
            self.timeout_ms
                .map(|timeout_ms| format!("(timeout {timeout_ms} ms)")),
        );
        if self.count > 1 {
            parts.push(format!("({} times)", self.count));
        }
        parts.join(" ")
    }
}

impl TopicProgress {
    /// Returns the trend in words, with the time behind and the rates.
    pub fn sentence(&self) -> String {
        let mut text = match self.trend.as_str() {
            "unknown" => "no trend yet".to_owned(),
            "steady" => "not catching up".to_owned(),
            "stalled" => "stalled: its members hang, wait for a transaction or fail to commit".to_owned(),
            "stopped" => "stopped: no consumer commits".to_owned(),
            other => other.replace('-', " "),
        };
        if let Some(age_ms) = self.time_behind_ms.filter(|age_ms| *age_ms >= 1000) {
            text += &format!(", {} behind", format_duration(age_ms));
        }
        if let Some((produced, committed)) = self.produced_per_second.zip(self.committed_per_second)
            && produced + committed > 0.0
        {
            text += &format!("; {produced:.1} records/s are written and {committed:.1} committed");
            if self.trend == "catching-up" && produced < committed {
                let left_ms = self.lag as f64 / (committed - produced) * 1000.0;
                text += &format!(", so it needs about {} more", format_duration(left_ms as i64));
            }
        }
        text
    }
}

/// Asks a group's coordinator. Returns `None` if that runs Apache Kafka or an earlier release.
///
/// # Errors
/// The coordinator does not respond, or returns an error.
pub async fn describe(cluster: &mut Cluster, group: &str) -> Result<Option<GroupActivity>, CliError> {
    let request = DescribeGroupActivityRequest {
        group_id: Some(group.to_owned()),
    };
    let key = CoordinatorKey::Group(group);
    let response = match coordinator::call(cluster, key, 0, &request, |_, response| response.error_code).await
    {
        Ok(result) => result.response,
        Err(CliError::Client(ClientError::UnsupportedApi { .. })) => return Ok(None),
        Err(error) => return Err(error),
    };
    check_error(response.error_code, None, group)?;
    Ok(response.groups.into_iter().next().map(GroupActivity::from))
}

/// Asks every broker for its groups, without their events. A broker that fails adds none.
pub async fn describe_all(brokers: &mut BrokerFanOut) -> BTreeMap<String, GroupActivity> {
    let request = DescribeGroupActivityRequest::default();
    let ask = async |_, client: &mut Client| Ok(client.call(0, &request).await?.1.groups);
    let groups = brokers
        .call_each(brokers.broker_ids(), ask)
        .await
        .into_values()
        .flatten()
        .flatten();
    groups
        .map(|group| (group.group_id.clone(), group.into()))
        .collect()
}

impl From<api::GroupActivity> for GroupActivity {
    fn from(group: api::GroupActivity) -> Self {
        let findings = group.findings.into_iter().flat_map(v1::Finding::decode);
        Self {
            topics: group.topics.into_iter().map(to_progress).collect(),
            findings: findings.map(Finding::from).collect(),
            events: group.events.into_iter().map(to_event).collect(),
        }
    }
}

fn to_event(event: api::GroupActivityEvent) -> GroupEvent {
    let unless_empty = |text: String| Some(text).filter(|text| !text.is_empty());
    let has_expired = event.kind.ends_with("-timeout") && event.timeout_ms >= 0;
    GroupEvent {
        time: format_time(event.time_ms),
        time_ms: event.time_ms,
        kind: event.kind,
        count: event.count,
        member: unless_empty(event.member_id),
        instance: event.instance_id,
        client: unless_empty(event.client_id),
        host: unless_empty(event.client_host),
        reason: unless_empty(event.reason),
        timeout_ms: has_expired.then_some(event.timeout_ms),
    }
}

fn to_progress(topic: api::GroupTopicProgress) -> TopicProgress {
    let per_second =
        |count: i64| (topic.window_ms > 0).then(|| count as f64 * 1000.0 / topic.window_ms as f64);
    TopicProgress {
        lag: topic.lag,
        time_behind_ms: Some(topic.time_behind_ms).filter(|age_ms| *age_ms >= 0),
        produced_per_second: per_second(topic.produced),
        committed_per_second: per_second(topic.consumed),
        trend: topic.trend,
        topic: topic.name,
    }
}
