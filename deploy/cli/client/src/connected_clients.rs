//! Lists the clients that are connected to the brokers.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cli_io::error::CliError;
use millrace_proto::v1::ClientConnection;
use serde::Serialize;
use wire::ApiKey;
use wire::messages::DescribeQuorumRequest;

use super::broker_report;
use super::client::Client;
use super::connection_config::ConnectionConfig;
use super::fan_out::BrokerFanOut;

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
}

impl ConnectedClient {
    /// Returns true if the client has used this API on an open connection.
    pub fn uses(&self, api: ApiKey) -> bool {
        self.apis.contains_key(api.name())
    }

    /// Returns true for a broker, a mirror or the `millrace` command.
    pub fn is_millrace(&self) -> bool {
        ["millrace", "millrace-replica", "millrace-mirror"].contains(&self.identity.client_id.as_str())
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
    for (broker, result) in brokers.call_each(brokers.broker_ids(), list_on_broker).await {
        for connection in result.map_err(|reason| failures.push(reason)).unwrap_or_default() {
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
                });
            client.add(broker, connection);
        }
    }
    Ok((clients.into_values().collect(), failures))
}

async fn list_on_broker(_: i32, client: &mut Client) -> Result<Vec<ClientConnection>, CliError> {
    let request = DescribeQuorumRequest {
        include_broker_report: true,
        include_clients: true,
        ..Default::default()
    };
    let reason = match broker_report::request(client, &request)
        .await?
        .map(|report| report.clients)
    {
        Some(Some(clients)) => return Ok(clients.connections),
        Some(None) => "its release does not list clients; upgrade it",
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
