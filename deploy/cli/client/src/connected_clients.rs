//! Lists the clients that are connected to the brokers.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cli_io::error::CliError;
use findings::snapshot::SlowProducer;
use grpc::v1::{BrokerReport, ClientConnection};
use serde::Serialize;
use wire::ApiKey;
use wire::messages::DescribeBrokerRequest;

use super::broker_report;
use super::client::Client;
use super::connection_config::ConnectionConfig;
use super::fan_out::BrokerFanOut;
use super::slow_producers;

const TIMEOUT: Duration = Duration::from_secs(10);

/// The identity of a client. Its connections to all brokers have the same values.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct ClientIdentity {
    pub client_id: String,
    pub host: String,
    pub principal: String,
    /// `None` if the client is too old to name its library.
    pub library: Option<String>,
    pub version: Option<String>,
}

/// A client with all its connections.
#[derive(Debug, Serialize)]
pub struct ConnectedClient {
    #[serde(flatten)]
    pub identity: ClientIdentity,
    pub brokers: BTreeSet<i32>,
    pub listeners: BTreeSet<String>,
    pub connections: usize,
    /// The age of the oldest connection.
    pub connected_for_ms: u64,
    /// The APIs that the client has used, each with the highest version among its connections.
    pub apis: BTreeMap<String, i32>,
    /// The diskless topics on which its settings slow it down.
    pub slow_on: Vec<SlowProducer>,
}

impl ConnectedClient {
    /// Returns true if the client has used this API on an open connection.
    pub fn uses(&self, api: ApiKey) -> bool {
        self.apis.contains_key(api.name())
    }

    /// Returns true for a broker, a mirror or the `millrace` command. An application may have the same client ID, but these
    /// name their library whenever they send ApiVersions.
    pub fn is_millrace(&self) -> bool {
        let ClientIdentity {
            client_id, library, ..
        } = &self.identity;
        ["millrace", "millrace-replica", "millrace-mirror"].contains(&client_id.as_str())
            && (library.as_deref() == Some("millrace")
                || (library.is_none() && !self.uses(ApiKey::ApiVersions)))
    }

    fn add(&mut self, broker: i32, connection: ClientConnection) {
        self.brokers.insert(broker);
        self.listeners.insert(connection.listener);
        self.connections += 1;
        self.connected_for_ms = self.connected_for_ms.max(connection.age_ms);
        for api in connection.apis {
            let known = i16::try_from(api.key).ok().and_then(ApiKey::from_code);
            let name = known.map_or_else(|| api.key.to_string(), |key| key.name().to_owned());
            let version = self.apis.entry(name).or_insert(api.version);
            *version = api.version.max(*version);
        }
    }
}

/// Returns the clients of all brokers that list them, in order, and a reason for each broker that does not.
///
/// # Errors
/// No broker responds.
pub async fn list(conn_config: &ConnectionConfig) -> Result<(Vec<ConnectedClient>, Vec<String>), CliError> {
    let mut brokers = BrokerFanOut::connect(conn_config, TIMEOUT).await?;
    let mut clients = BTreeMap::new();
    let mut failures = Vec::new();
    let mut slow = Vec::new();
    for (broker, result) in brokers.call_each(brokers.broker_ids(), list_on_broker).await {
        let (connections, reported) = result.map_err(|reason| failures.push(reason)).unwrap_or_default();
        slow.extend(reported);
        for connection in connections {
            let identity = identity(&connection);
            let client = clients
                .entry(identity.clone())
                .or_insert_with(|| ConnectedClient {
                    identity,
                    brokers: BTreeSet::new(),
                    listeners: BTreeSet::new(),
                    connections: 0,
                    connected_for_ms: 0,
                    apis: BTreeMap::new(),
                    slow_on: Vec::new(),
                });
            client.add(broker, connection);
        }
    }
    let mut clients: Vec<ConnectedClient> = clients.into_values().collect();
    slow_producers::deduplicate(&mut slow);
    for producer in slow {
        let is_producer = |client: &&mut ConnectedClient| {
            let identity = &client.identity;
            identity.client_id == producer.client_id
                && identity.host == producer.host
                && client.uses(ApiKey::Produce)
        };
        if let Some(client) = clients.iter_mut().find(is_producer) {
            client.slow_on.push(producer);
        }
    }
    Ok((clients, failures))
}

async fn list_on_broker(
    _: i32,
    client: &mut Client,
) -> Result<(Vec<ClientConnection>, Vec<SlowProducer>), CliError> {
    let request = DescribeBrokerRequest {
        include_clients: true,
        ..Default::default()
    };
    let reason = match broker_report::request(client, &request).await? {
        Some(BrokerReport {
            clients: Some(clients),
            slow_producers,
            ..
        }) => {
            return Ok((
                clients.connections,
                slow_producers.into_iter().map(Into::into).collect(),
            ));
        }
        Some(_) => "its release does not list clients; upgrade it",
        None => {
            "it lists no clients; that needs a Millrace broker, and the Describe permission on the cluster"
        }
    };
    Err(CliError::Failed(reason.to_owned()))
}

fn identity(connection: &ClientConnection) -> ClientIdentity {
    let if_known = |text: &String| Some(text.clone()).filter(|text| !text.is_empty());
    ClientIdentity {
        client_id: connection.client_id.clone(),
        host: connection.host.clone(),
        principal: connection.principal.clone(),
        library: if_known(&connection.software_name),
        version: if_known(&connection.software_version),
    }
}
