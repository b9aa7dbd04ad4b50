//! The cluster as producers and consumers see it: partition leaders, and one connection per broker.

use std::collections::BTreeMap;
use std::pin::pin;
use std::time::Duration;

use cli_io::address::Address;
use cli_io::error::{CliError, ClientError};
use futures::future::{Either, select};
use ids::Uuid;
use wire::messages::metadata::{MetadataResponse, MetadataResponseTopic};
use wire::{ApiVersion, ErrorCode, Request};

use super::client::Client;
use super::connection_config::ConnectionConfig;
use super::describe::metadata_request;
use super::errors::{check_authenticated, check_error, only_entry};
use super::retry::{RETRY_BACKOFF, Retry};
use super::timeout::timeout;

/// The time to wait for one broker before also sending the request to another.
const HEDGE_DELAY: Duration = Duration::from_millis(500);

/// How often an unknown topic is looked up again. Brokers learn of a new topic within milliseconds of each other, and a
/// mistyped name should still fail quickly.
const UNKNOWN_TOPIC_RETRIES: usize = 20;

/// A topic and the leaders of its partitions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TopicLeaders {
    pub name: String,
    /// The topic ID; zero if the broker is too old to return it.
    pub id: Uuid,
    /// The leader of each partition, if it has one.
    pub leaders: BTreeMap<i32, Option<i32>>,
}

impl TopicLeaders {
    /// Returns the leader of a partition.
    pub fn leader(&self, partition: i32) -> Option<i32> {
        self.leaders.get(&partition).copied().flatten()
    }

    /// Checks that the topic has this partition.
    ///
    /// # Errors
    /// A message with the valid range.
    pub fn check_partition(&self, partition: i32) -> Result<(), CliError> {
        if self.leaders.contains_key(&partition) {
            return Ok(());
        }
        let name = &self.name;
        let last = self.leaders.keys().next_back().copied().unwrap_or(-1);
        Err(CliError::Failed(format!(
            "{name} has no partition {partition}, only 0 to {last}; `millrace topic describe {name}` shows them"
        )))
    }
}

/// Connections to the brokers of a cluster, opened on first use.
#[derive(Debug)]
pub struct Cluster {
    conn_config: ConnectionConfig,
    /// The first broker that responded, used for requests that any broker can serve.
    any_client: Client,
    brokers: BTreeMap<i32, Address>,
    idle_clients: BTreeMap<i32, Client>,
}

impl Cluster {
    /// Connects to the first broker that responds.
    ///
    /// # Errors
    /// No broker responds.
    pub async fn connect(conn_config: &ConnectionConfig) -> Result<Self, ClientError> {
        Ok(Self {
            conn_config: conn_config.clone(),
            any_client: Client::connect(conn_config).await?,
            brokers: BTreeMap::new(),
            idle_clients: BTreeMap::new(),
        })
    }

    /// Returns the connection settings.
    pub const fn conn_config(&self) -> &ConnectionConfig {
        &self.conn_config
    }

    /// Returns the client for requests that any broker can serve.
    pub const fn any(&mut self) -> &mut Client {
        &mut self.any_client
    }

    /// Returns the brokers by ID, as of the last metadata request.
    pub const fn brokers(&self) -> &BTreeMap<i32, Address> {
        &self.brokers
    }

    /// Refreshes the broker list and returns the leaders of a topic's partitions.
    ///
    /// # Errors
    /// No broker responds, or the topic does not exist.
    pub async fn topic(&mut self, name: &str) -> Result<TopicLeaders, CliError> {
        let response = self.metadata(&[name]).await?;
        self.leaders_in(name, &response)
    }

    /// Like [`Cluster::topic`], but retries for about two seconds if the topic is unknown. The broker may not have
    /// applied the creation of a topic that another broker or a controller has already confirmed.
    ///
    /// # Errors
    /// No broker responds, or the topic does not exist.
    pub async fn wait_for_topic(
        &mut self,
        name: &str,
        mut on_unknown: impl FnMut(),
    ) -> Result<TopicLeaders, CliError> {
        let mut retry = Retry::every(RETRY_BACKOFF).max_retries(UNKNOWN_TOPIC_RETRIES);
        loop {
            let response = self.metadata(&[name]).await?;
            let code = response.topics.first().map(|topic| topic.error_code);
            if code != Some(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION) || retry.is_exhausted() {
                return self.leaders_in(name, &response);
            }
            on_unknown();
            retry.backoff().await;
        }
    }

    fn leaders_in(&self, name: &str, response: &MetadataResponse) -> Result<TopicLeaders, CliError> {
        let topic = only_entry(&response.topics, name)?;
        if topic.error_code != ErrorCode::LEADER_NOT_AVAILABLE {
            check_error(topic.error_code, None, name)?;
        }
        Ok(topic_leaders(name, topic, &self.brokers))
    }

    /// Refreshes the broker list and returns the metadata of these topics.
    ///
    /// # Errors
    /// No broker responds.
    pub async fn metadata(&mut self, names: &[&str]) -> Result<MetadataResponse, CliError> {
        let (_, response) = self.call_any(12, &metadata_request(names)).await?;
        check_authenticated(&response)?;
        for broker in &response.brokers {
            if let Ok(port) = u16::try_from(broker.port) {
                let host = broker.host.clone();
                self.brokers.insert(broker.node_id, Address { host, port });
            }
        }
        // The connection to a lost host stays open.
        self.idle_clients.retain(|id, client| {
            let mut listed = response.brokers.iter();
            listed.any(|broker| broker.node_id == *id) && self.brokers.get(id) == Some(client.address())
        });
        Ok(response)
    }

    /// Sends a request that any broker can serve and that is safe to send twice. If the usual broker is down or slow,
    /// another replaces it.
    ///
    /// # Errors
    /// No broker responds.
    pub async fn call_any<R: Request>(
        &mut self,
        max_version: i16,
        request: &R,
    ) -> Result<(ApiVersion, R::Response), ClientError> {
        let others = self.conn_config.with_brokers(self.known_addresses());
        let hedge = pin!(async {
            let mut other = Client::connect(&others).await?;
            other
                .call(max_version, request)
                .await
                .map(|response| (other, response))
        });
        let (other, response) = {
            let mut primary = pin!(self.any_client.call(max_version, request));
            let winner = match timeout(HEDGE_DELAY, &mut primary).await {
                Ok(response) => Either::Left((response, hedge)),
                Err(_) => select(primary, hedge).await,
            };
            match winner {
                Either::Left((Err(ClientError::NoResponse { .. }), hedge)) => hedge.await?,
                Either::Left((response, _)) => return response,
                Either::Right((Ok(found), _)) => found,
                Either::Right((Err(_), primary)) => return primary.await,
            }
        };
        self.any_client = other;
        Ok(response)
    }

    /// Returns all known broker addresses, with the usual broker last.
    pub(crate) fn known_addresses(&self) -> Vec<Address> {
        let mut all = self.conn_config.brokers.clone();
        all.extend(
            self.brokers
                .values()
                .filter(|item| !self.conn_config.brokers.contains(item))
                .cloned(),
        );
        all.sort_by_key(|item| item == self.any_client.address());
        all
    }

    /// Takes the connection to a broker. Return it with [`Cluster::checkin`] if it still works. Several checkouts can
    /// be awaited concurrently.
    ///
    /// # Errors
    /// The broker is unknown or unreachable.
    pub fn checkout(&mut self, broker: i32) -> impl Future<Output = Result<Client, CliError>> + use<> {
        let open = self.idle_clients.remove(&broker);
        let conn_config = self
            .brokers
            .get(&broker)
            .map(|address| self.conn_config.with_brokers(vec![address.clone()]));
        let others = if open.is_none() {
            self.known_addresses()
        } else {
            Vec::new()
        };
        async move {
            match (open, conn_config) {
                (Some(client), _) => Ok(client),
                (None, Some(conn_config)) => {
                    let mut client = Client::connect(&conn_config).await?;
                    client.set_advertised_by(others);
                    Ok(client)
                }
                (None, None) => Err(CliError::Failed(format!(
                    "unknown broker {broker}; `millrace status` lists the brokers"
                ))),
            }
        }
    }

    /// Connects to the first of the known brokers that responds, and returns its ID. Use it for a request that must name
    /// the broker that receives it.
    ///
    /// # Errors
    /// No broker responds.
    pub async fn connect_to_responsive(&self) -> Result<(i32, Client), CliError> {
        let addresses = self.brokers.values().cloned().collect();
        let client = Client::connect(&self.conn_config.with_brokers(addresses)).await?;
        let found = self
            .brokers
            .iter()
            .find(|(_, address)| *address == client.address());
        Ok((*found.expect("the client has one of these addresses").0, client))
    }

    /// Returns a connection to the pool.
    pub fn checkin(&mut self, broker: i32, client: Client) {
        self.idle_clients.insert(broker, client);
    }
}

/// Extracts a topic's leaders from a Metadata response. A leader without an address counts as none.
fn topic_leaders(
    name: &str,
    topic: &MetadataResponseTopic,
    brokers: &BTreeMap<i32, Address>,
) -> TopicLeaders {
    let leader = |id: i32| brokers.contains_key(&id).then_some(id);
    let leaders = topic.partitions.iter();
    TopicLeaders {
        name: name.to_owned(),
        id: topic.topic_id,
        leaders: leaders
            .map(|item| (item.partition_index, leader(item.leader_id)))
            .collect(),
    }
}
