//! The same question to several brokers at once.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::join_all;

use crate::cluster::Cluster;
use crate::cluster::access::Access;
use crate::cluster::client::Client;
use crate::outcome::Failure;

/// The brokers of a cluster, for one look at it.
#[derive(Debug)]
pub struct Brokers {
    /// For what any of them can answer.
    pub cluster: Cluster,
    patience: Duration,
    /// Who did not answer, and why. A look takes several rounds, and waits for each of these once.
    silent: BTreeMap<i32, String>,
}

impl Brokers {
    /// Connects, and asks who is there. Each answer may take as long as `patience`.
    ///
    /// # Errors
    /// When no broker answers.
    pub async fn connect(access: &Access, patience: Duration) -> Result<Self, Failure> {
        let mut cluster = Cluster::connect(access).await?;
        cluster.any().wait_at_most(patience);
        cluster.metadata(&[]).await?;
        Ok(Self {
            cluster,
            patience,
            silent: BTreeMap::new(),
        })
    }

    /// Their numbers.
    pub fn all(&self) -> Vec<i32> {
        self.cluster.brokers().keys().copied().collect()
    }

    /// By broker: what it answers, or why it does not.
    pub async fn each<T>(
        &mut self,
        brokers: impl IntoIterator<Item = i32>,
        ask: impl AsyncFn(i32, &mut Client) -> Result<T, Failure>,
    ) -> BTreeMap<i32, Result<T, String>> {
        let (mut told, mut turns) = (BTreeMap::new(), Vec::new());
        let (ask, patience) = (&ask, self.patience);
        for broker in brokers {
            if let Some(why) = self.silent.get(&broker) {
                told.insert(broker, Err(why.clone()));
                continue;
            }
            let client = self.cluster.take(broker);
            turns.push(async move {
                let turn = async {
                    let mut client = client.await?;
                    client.wait_at_most(patience);
                    Ok::<_, Failure>((ask(broker, &mut client).await?, client))
                };
                (broker, turn.await)
            });
        }
        for (broker, turn) in join_all(turns).await {
            let answer = match turn {
                Ok((answer, client)) => {
                    self.cluster.give_back(broker, client);
                    Ok(answer)
                }
                Err(failure) => {
                    let why = format!("broker {broker}: {failure}");
                    if failure.is_passing() {
                        self.silent.insert(broker, why.clone());
                    }
                    Err(why)
                }
            };
            told.insert(broker, answer);
        }
        told
    }
}
