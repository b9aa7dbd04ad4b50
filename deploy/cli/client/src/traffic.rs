//! Asks every broker who writes and reads a topic, and adds up the answers.

use std::collections::BTreeMap;

use cli_io::error::{CliError, ClientError};
use serde::Serialize;
use wire::ErrorCode;
use wire::messages::describe_traffic::{DescribeTrafficRequest, DescribeTrafficResponse, TopicClient};

use super::client::Client;
use super::errors::check_error;
use super::fan_out::BrokerFanOut;

const OWN_CLIENT_ID: &str = "millrace";

/// The traffic of a topic. Rates are per second.
#[derive(Clone, Debug, Default, Serialize)]
pub struct TopicTraffic {
    pub topic: String,
    /// The rates are averages over about this time.
    pub window_ms: i64,
    /// The busiest first. `None` if the user may not see the clients.
    pub producers: Option<Vec<ClientTraffic>>,
    pub consumers: Option<Vec<ClientTraffic>>,
    pub partitions: Vec<PartitionTraffic>,
    /// The partition with the most bytes written per second.
    pub write_skew: Option<Skew>,
    /// The largest partition.
    pub size_skew: Option<Skew>,
    /// Why brokers are missing from the sums.
    pub failures: Vec<String>,
}

/// What one client does in a topic, at all brokers.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct ClientTraffic {
    /// `None` for the sum of the clients that the brokers had no room for.
    pub client_id: Option<String>,
    pub principal: String,
    pub host: String,
    pub connected: bool,
    /// The time since its last record or error.
    pub idle_ms: i64,
    /// `None` for a consumer.
    pub records_per_second: Option<f64>,
    pub bytes_per_second: f64,
    pub errors_per_second: f64,
    /// The totals since the brokers started.
    pub bytes: i64,
    pub errors: i64,
    pub last_error: Option<String>,
}

/// The size and the rates of a partition.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct PartitionTraffic {
    pub partition: i32,
    pub leader: Option<i32>,
    /// The bytes on the leader's disk.
    pub size_bytes: Option<u64>,
    pub records_in_per_second: f64,
    pub bytes_in_per_second: f64,
    pub bytes_out_per_second: f64,
}

/// How far the largest of some partitions exceeds the others.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct Skew {
    pub partition: i32,
    /// Its part of the sum, from 0 to 1.
    pub share: f64,
    /// Its value divided by the mean.
    pub ratio: f64,
}

impl Skew {
    /// Returns `None` without several partitions, or if all have nothing.
    fn of(partitions: &[PartitionTraffic], value: impl Fn(&PartitionTraffic) -> f64) -> Option<Self> {
        let sum: f64 = partitions.iter().map(&value).sum();
        let largest = partitions
            .iter()
            .rev()
            .max_by(|one, other| value(one).total_cmp(&value(other)))?;
        if partitions.len() < 2 || sum <= 0.0 {
            return None;
        }
        let share = value(largest) / sum;
        Some(Self {
            partition: largest.partition,
            share,
            ratio: share * partitions.len() as f64,
        })
    }

    /// Returns a sentence, where `what` names the sum.
    pub fn sentence(self, what: &str) -> String {
        format!(
            "partition {} has {:.0} % of {what}, which is {:.1} times the mean",
            self.partition,
            self.share * 100.0,
            self.ratio
        )
    }
}

/// Returns the traffic at the brokers that respond.
///
/// # Errors
/// The topic does not exist or may not be described, or no broker reports it.
pub async fn describe(brokers: &mut BrokerFanOut, topic: &str) -> Result<TopicTraffic, CliError> {
    let count = brokers.cluster.topic(topic).await?.leaders.len();
    let request = DescribeTrafficRequest {
        topic: topic.to_owned(),
    };
    let ask = async |_, client: &mut Client| {
        let response = match client.call(0, &request).await {
            Ok((_, response)) => response,
            Err(ClientError::UnsupportedApi { .. }) => {
                let message =
                    "it runs Apache Kafka or an earlier release, which does not count traffic by client";
                return Err(CliError::Failed(message.to_owned()));
            }
            Err(error) => return Err(error.into()),
        };
        check_error(response.error_code, None, topic)?;
        Ok(response)
    };
    let mut responses = Vec::new();
    let mut failures = Vec::new();
    for (broker, result) in brokers.call_each(brokers.broker_ids(), ask).await {
        match result {
            Ok(response) => responses.push((broker, response)),
            Err(reason) => failures.push(format!("the traffic of broker {broker} is missing: {reason}")),
        }
    }
    if responses.is_empty() {
        return Err(CliError::Failed(failures.join("\n")));
    }
    Ok(TopicTraffic {
        topic: topic.to_owned(),
        failures,
        ..add_up(count, responses)
    })
}

fn add_up(count: usize, responses: Vec<(i32, DescribeTrafficResponse)>) -> TopicTraffic {
    let mut traffic = TopicTraffic::default();
    let empty = |partition| PartitionTraffic {
        partition,
        ..PartitionTraffic::default()
    };
    traffic.partitions = (0..).take(count).map(empty).collect();
    let mut clients: BTreeMap<_, ClientTraffic> = BTreeMap::new();
    let has_clients = responses.iter().any(|(_, response)| response.has_clients);
    for (broker, response) in responses {
        traffic.window_ms = traffic.window_ms.max(response.window_ms);
        let per_second = |amount: i64| amount as f64 * 1000.0 / response.window_ms.max(1) as f64;
        for reported in response.partitions {
            let index = usize::try_from(reported.partition_index).unwrap_or(usize::MAX);
            let Some(partition) = traffic.partitions.get_mut(index) else {
                continue;
            };
            partition.records_in_per_second += per_second(reported.recent_records_in);
            partition.bytes_in_per_second += per_second(reported.recent_bytes_in);
            partition.bytes_out_per_second += per_second(reported.recent_bytes_out);
            if reported.is_leader {
                partition.leader = Some(broker);
                partition.size_bytes = reported.size_bytes.try_into().ok();
            }
        }
        for client in response.clients {
            let name = (
                client.client_id.clone(),
                client.principal.clone(),
                client.host.clone(),
            );
            let sum = clients
                .entry((client.is_producer, name))
                .or_insert_with(|| ClientTraffic {
                    idle_ms: i64::MAX,
                    ..ClientTraffic::default()
                });
            sum.add(client, per_second);
        }
    }
    if has_clients {
        let (producers, consumers) = clients
            .into_values()
            .partition(|client| client.records_per_second.is_some());
        traffic.producers = Some(busiest_first(producers));
        traffic.consumers = Some(busiest_first(consumers));
    }
    // A partition whose leader is missing would look idle.
    if traffic
        .partitions
        .iter()
        .all(|partition| partition.size_bytes.is_some())
    {
        traffic.write_skew = Skew::of(&traffic.partitions, |partition| partition.bytes_in_per_second);
        traffic.size_skew = Skew::of(&traffic.partitions, |partition| {
            partition.size_bytes.unwrap_or(0) as f64
        });
    }
    traffic
}

impl ClientTraffic {
    fn add(&mut self, client: TopicClient, per_second: impl Fn(i64) -> f64) {
        if client.is_producer {
            *self.records_per_second.get_or_insert(0.0) += per_second(client.recent_records);
        }
        self.bytes_per_second += per_second(client.recent_bytes);
        self.errors_per_second += per_second(client.recent_errors);
        self.bytes = self.bytes.saturating_add(client.total_bytes);
        self.errors = self.errors.saturating_add(client.total_errors);
        if client.recent_errors > 0 || (client.total_errors > 0 && self.last_error.is_none()) {
            self.last_error = Some(ErrorCode(client.last_error).to_string());
        }
        self.connected |= client.is_connected;
        self.idle_ms = self.idle_ms.min(client.idle_ms);
        self.client_id = client.client_id;
        self.principal = client.principal;
        self.host = client.host;
    }

    /// Returns the client ID for a table.
    pub fn name(&self) -> &str {
        match self.client_id.as_deref() {
            None => "(other clients)",
            Some("") => "(no client ID)",
            Some(OWN_CLIENT_ID) => "millrace (its CLI or console)",
            Some(name) => name,
        }
    }

    /// Says whether the client is connected, and when it was last active.
    pub fn state(&self) -> String {
        let idle = cli_io::terminal::times::format_duration(self.idle_ms);
        match (self.connected, self.idle_ms) {
            (true, ..15_000) => "active".to_owned(),
            (true, _) => format!("idle for {idle}"),
            (false, ..15_000) => "just disconnected".to_owned(),
            (false, _) => format!("gone, last active {idle} ago"),
        }
    }
}

fn busiest_first(mut clients: Vec<ClientTraffic>) -> Vec<ClientTraffic> {
    clients.sort_by(|one, other| {
        let by_errors = other.errors_per_second.total_cmp(&one.errors_per_second);
        let by_rate = other.bytes_per_second.total_cmp(&one.bytes_per_second);
        // The console keeps reading the next records of groups.
        let is_ours = |client: &ClientTraffic| client.client_id.as_deref() == Some(OWN_CLIENT_ID);
        let by_kind = is_ours(one).cmp(&is_ours(other));
        by_kind
            .then(by_errors)
            .then(by_rate)
            .then(one.idle_ms.cmp(&other.idle_ms))
    });
    clients
}
