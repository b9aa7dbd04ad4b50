//! Sends the same request to several brokers concurrently.

use std::collections::BTreeMap;
use std::time::Duration;

use cli_io::error::CliError;
use futures::future::join_all;

use crate::Cluster;
use crate::client::Client;
use crate::connection_config::ConnectionConfig;

/// The timeout for details that a listing can show as unknown.
pub const DETAILS_TIMEOUT: Duration = Duration::from_secs(5);

/// Connections to all brokers, for one inspection of a cluster.
#[derive(Debug)]
pub struct BrokerFanOut {
    /// For requests that any broker can serve.
    pub cluster: Cluster,
    timeout: Duration,
    /// Brokers that did not respond, with the error. An inspection takes several rounds, and waits for each such broker
    /// only once.
    unreachable: BTreeMap<i32, String>,
}

impl BrokerFanOut {
    /// Connects and fetches the broker list. `timeout` applies to each request.
    ///
    /// # Errors
    /// Fails if no broker responds.
    pub async fn connect(conn_config: &ConnectionConfig, timeout: Duration) -> Result<Self, CliError> {
        let mut cluster = Cluster::connect(conn_config).await?;
        cluster.any().set_request_timeout(timeout);
        cluster.metadata(&[]).await?;
        Ok(Self {
            cluster,
            timeout,
            unreachable: BTreeMap::new(),
        })
    }

    /// Sets the timeout of later calls to each broker.
    pub const fn set_timeout(&mut self, timeout: Duration) {
        self.timeout = timeout;
    }

    /// Returns the ids of all brokers.
    pub fn broker_ids(&self) -> Vec<i32> {
        self.cluster.brokers().keys().copied().collect()
    }

    /// Lets the next call try the brokers again that did not respond.
    pub fn forget_unreachable(&mut self) {
        self.unreachable.clear();
    }

    /// Runs `send` against each broker and returns the results by broker id.
    pub async fn call_each<T>(
        &mut self,
        brokers: impl IntoIterator<Item = i32>,
        send: impl AsyncFn(i32, &mut Client) -> Result<T, CliError>,
    ) -> BTreeMap<i32, Result<T, String>> {
        let mut results = BTreeMap::new();
        let mut tasks = Vec::new();
        let send = &send;
        let timeout = self.timeout;
        for broker in brokers {
            if let Some(reason) = self.unreachable.get(&broker) {
                results.insert(broker, Err(reason.clone()));
                continue;
            }
            let client = self.cluster.checkout(broker);
            tasks.push(async move {
                let task = async {
                    let mut client = client.await?;
                    client.set_request_timeout(timeout);
                    Ok::<_, CliError>((send(broker, &mut client).await?, client))
                };
                (broker, task.await)
            });
        }
        for (broker, task) in join_all(tasks).await {
            let response = match task {
                Ok((response, client)) => {
                    self.cluster.checkin(broker, client);
                    Ok(response)
                }
                Err(error) => {
                    let reason = format!("broker {broker}: {error}");
                    if error.is_transient() {
                        self.unreachable.insert(broker, reason.clone());
                    }
                    Err(reason)
                }
            };
            results.insert(broker, response);
        }
        results
    }
}

/// Splits the results of [`BrokerFanOut::call_each`] into the items of all brokers and the reasons of the failures.
pub(crate) fn merge_lists<T>(results: BTreeMap<i32, Result<Vec<T>, String>>) -> (Vec<T>, Vec<String>) {
    let mut items = Vec::new();
    let mut failures = Vec::new();
    for result in results.into_values() {
        match result {
            Ok(listed) => items.extend(listed),
            Err(reason) => failures.push(reason),
        }
    }
    (items, failures)
}
