//! The same question to several brokers at once.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::join_all;

use crate::cluster::Cluster;
use crate::cluster::client::Client;
use crate::cluster::connection_config::ConnectionConfig;
use crate::error::CliError;

/// The brokers of a cluster, for one look at it.
#[derive(Debug)]
pub struct BrokerFanOut {
    /// For what any of them can answer.
    pub cluster: Cluster,
    timeout: Duration,
    /// Who did not answer, and why. A look takes several rounds, and waits for each of these once.
    unreachable: BTreeMap<i32, String>,
}

impl BrokerFanOut {
    /// Connects, and asks who is there. Each answer may take as long as `patience`.
    ///
    /// # Errors
    /// When no broker answers.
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

    /// Their numbers.
    pub fn broker_ids(&self) -> Vec<i32> {
        self.cluster.brokers().keys().copied().collect()
    }

    /// By broker: what it answers, or why it does not.
    pub async fn call_each<T>(
        &mut self,
        brokers: impl IntoIterator<Item = i32>,
        send: impl AsyncFn(i32, &mut Client) -> Result<T, CliError>,
    ) -> BTreeMap<i32, Result<T, String>> {
        let (mut results, mut tasks) = (BTreeMap::new(), Vec::new());
        let (send, timeout) = (&send, self.timeout);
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
