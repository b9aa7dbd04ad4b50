//! A cluster as clients that move records see it: who leads which partition, and one connection to each broker.

use std::collections::BTreeMap;
use std::pin::pin;
use std::time::Duration;

use futures::future::{Either, select};
use ids::Uuid;
use tokio::time::timeout;
use wire::messages::MetadataRequest;
use wire::messages::metadata::{MetadataRequestTopic, MetadataResponse, MetadataResponseTopic};
use wire::{ApiVersion, ErrorCode, Request};

use super::access::Access;
use super::client::Client;
use super::refusal::refuse;
use crate::address::Address;
use crate::outcome::{ClientError, Failure};

/// How long one broker is waited for alone, with a question that every broker can answer.
const HEAD_START: Duration = Duration::from_millis(500);

/// A topic and the leaders of its partitions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Topic {
    /// Its name.
    pub name: String,
    /// Its id; zero where the broker is too old to say it.
    pub id: Uuid,
    /// By partition: the leader, where there is one.
    pub leaders: BTreeMap<i32, Option<i32>>,
}

impl Topic {
    /// Who leads a partition.
    pub fn leader(&self, partition: i32) -> Option<i32> {
        self.leaders.get(&partition).copied().flatten()
    }

    /// Whether it has this partition.
    ///
    /// # Errors
    /// With those that it has, where it has not.
    pub fn expect_partition(&self, partition: i32) -> Result<(), Failure> {
        if self.leaders.contains_key(&partition) {
            return Ok(());
        }
        let name = &self.name;
        let last = self.leaders.keys().next_back().copied().unwrap_or(-1);
        Err(Failure::Refused(format!(
            "{name} has no partition {partition}, only 0 to {last}; `millrace topic describe {name}` shows them"
        )))
    }
}

/// Connections to the brokers of a cluster, made when they are first needed.
#[derive(Debug)]
pub struct Cluster {
    access: Access,
    /// Whoever answered first; asked for what every broker knows.
    first: Client,
    brokers: BTreeMap<i32, Address>,
    open: BTreeMap<i32, Client>,
}

impl Cluster {
    /// Connects to the first of these that answers.
    ///
    /// # Errors
    /// When none does.
    pub async fn connect(access: &Access) -> Result<Self, ClientError> {
        Ok(Self {
            access: access.clone(),
            first: Client::connect(access).await?,
            brokers: BTreeMap::new(),
            open: BTreeMap::new(),
        })
    }

    /// How its brokers are reached.
    pub const fn access(&self) -> &Access {
        &self.access
    }

    /// Whoever answers what every broker can.
    pub const fn any(&mut self) -> &mut Client {
        &mut self.first
    }

    /// The brokers, by number, as of the last question.
    pub const fn brokers(&self) -> &BTreeMap<i32, Address> {
        &self.brokers
    }

    /// Asks who is there and who leads the partitions of a topic.
    ///
    /// # Errors
    /// When no broker answers, or the topic does not exist.
    pub async fn topic(&mut self, name: &str) -> Result<Topic, Failure> {
        let answer = self.metadata(&[name]).await?;
        let topic = answer.topics.first();
        let topic = topic.ok_or_else(|| Failure::Refused(format!("{name}: the answer is empty")))?;
        if topic.error_code != ErrorCode::LEADER_NOT_AVAILABLE {
            refuse(topic.error_code, None, name)?;
        }
        Ok(described(name, topic, &self.brokers))
    }

    /// Asks who is there, and about these topics.
    ///
    /// # Errors
    /// When no broker answers.
    pub async fn metadata(&mut self, names: &[&str]) -> Result<MetadataResponse, Failure> {
        let topic = |name: &&str| MetadataRequestTopic {
            name: Some((*name).to_owned()),
            ..Default::default()
        };
        let question = MetadataRequest {
            topics: Some(names.iter().map(topic).collect()),
            allow_auto_topic_creation: false,
            ..Default::default()
        };
        let (_, answer) = self.ask_any(12, &question).await?;
        for broker in &answer.brokers {
            if let Ok(port) = u16::try_from(broker.port) {
                let host = broker.host.clone();
                self.brokers.insert(broker.node_id, Address { host, port });
            }
        }
        Ok(answer)
    }

    /// Asks what every broker can answer, and may be asked twice. Where the usual one is gone or silent, another takes its place.
    ///
    /// # Errors
    /// When none answers.
    pub async fn ask_any<R: Request>(
        &mut self,
        newest: i16,
        question: &R,
    ) -> Result<(ApiVersion, R::Response), ClientError> {
        let others = self.access.to(self.known());
        let elsewhere = pin!(async {
            let mut other = Client::connect(&others).await?;
            other.ask(newest, question).await.map(|answer| (other, answer))
        });
        let (other, answer) = {
            let mut usual = pin!(self.first.ask(newest, question));
            let sooner = match timeout(HEAD_START, &mut usual).await {
                Ok(answer) => Either::Left((answer, elsewhere)),
                Err(_) => select(usual, elsewhere).await,
            };
            match sooner {
                Either::Left((Err(ClientError::NoAnswer { .. }), elsewhere)) => elsewhere.await?,
                Either::Left((answer, _)) => return answer,
                Either::Right((Ok(found), _)) => found,
                Either::Right((Err(_), usual)) => return usual.await,
            }
        };
        self.first = other;
        Ok(answer)
    }

    /// Where brokers are; the usual one last.
    fn known(&self) -> Vec<Address> {
        let mut all = self.access.brokers.clone();
        all.extend(
            self.brokers
                .values()
                .filter(|one| !self.access.brokers.contains(one))
                .cloned(),
        );
        all.sort_by_key(|one| one == self.first.address());
        all
    }

    /// The connection to a broker, to be given back with [`Cluster::give_back`] when it still serves. Several can be waited for
    /// at once.
    ///
    /// # Errors
    /// When the broker is unknown or cannot be reached.
    pub fn take(&mut self, broker: i32) -> impl Future<Output = Result<Client, Failure>> + use<> {
        let open = self.open.remove(&broker);
        let access = self
            .brokers
            .get(&broker)
            .map(|address| self.access.to(vec![address.clone()]));
        async move {
            match (open, access) {
                (Some(client), _) => Ok(client),
                (None, Some(access)) => Ok(Client::connect(&access).await?),
                (None, None) => Err(Failure::Refused(format!(
                    "broker {broker} is not known; `millrace status` shows the brokers"
                ))),
            }
        }
    }

    /// Takes a connection back for the next who needs it.
    pub fn give_back(&mut self, broker: i32, client: Client) {
        self.open.insert(broker, client);
    }
}

/// What Metadata says of a topic. A leader without an address is as good as none.
fn described(name: &str, topic: &MetadataResponseTopic, brokers: &BTreeMap<i32, Address>) -> Topic {
    let leader = |id: i32| brokers.contains_key(&id).then_some(id);
    let leaders = topic.partitions.iter();
    Topic {
        name: name.to_owned(),
        id: topic.topic_id,
        leaders: leaders
            .map(|one| (one.partition_index, leader(one.leader_id)))
            .collect(),
    }
}
