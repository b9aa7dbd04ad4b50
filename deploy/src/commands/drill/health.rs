//! Whether a cluster can take a blow: every node is there and has caught up, and every partition has all its replicas.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::try_join_all;
use tokio::time::timeout;

use crate::address::Address;
use crate::cluster::access::Access;
use crate::cluster::again::Again;
use crate::cluster::ask::{self, TopicView};
use crate::cluster::client::Client;
use crate::cluster::voters;
use crate::outcome::Failure;

const LOOK_EVERY: Duration = Duration::from_millis(200);
/// A healthy cluster answers everything in less.
const LOOK_MAX: Duration = Duration::from_secs(10);
const MIN_IN_SYNC: &str = "min.insync.replicas";

/// A cluster in which all is well.
#[derive(Clone, Debug)]
pub struct Healthy {
    pub cluster_id: String,
    pub brokers: BTreeMap<i32, Address>,
    /// The voters, each with its host.
    pub controllers: BTreeMap<i32, String>,
    pub active: i32,
    topics: Vec<TopicView>,
}

/// Waits until all is well.
///
/// # Errors
/// What is not, when the time is over.
pub async fn within(access: &Access, limit: Duration) -> Result<Healthy, Failure> {
    let mut again = Again::every(LOOK_EVERY).within(limit);
    let mut since = None;
    loop {
        let seen = timeout(LOOK_MAX, look(access, &mut since)).await;
        match seen.unwrap_or_else(|_| Err(ill("a broker or the active controller does not answer"))) {
            Ok(healthy) => return Ok(healthy),
            Err(failure) if again.is_over() => return Err(failure),
            Err(failure) => again.after(async || failure.to_string()).await,
        }
    }
}

fn ill(why: impl Into<String>) -> Failure {
    Failure::Refused(why.into())
}

/// `since` is the first look by the active controller's clock: one that has just been stopped had caught up a moment ago.
async fn look(access: &Access, since: &mut Option<i64>) -> Result<Healthy, Failure> {
    let mut client = Client::connect(access).await?;
    let cluster = ask::cluster(&mut client).await?;
    let mut brokers = BTreeMap::new();
    for broker in cluster.brokers {
        if broker.fenced {
            return Err(ill(format!("broker {} is fenced", broker.id)));
        }
        brokers.insert(broker.id, broker.endpoint.parse::<Address>().map_err(ill)?);
    }
    let ways: Vec<Access> = brokers
        .values()
        .map(|address| access.to(vec![address.clone()]))
        .collect();
    try_join_all(ways.iter().map(Client::connect)).await?;
    let topics = ask::all_topics(&mut client).await?;
    for topic in &topics {
        let mut partitions = topic.partitions.iter();
        if let Some(short) = partitions.find(|it| it.leader.is_none() || it.in_sync.len() < it.replicas.len())
        {
            return Err(ill(format!(
                "{}-{} lacks an in-sync replica",
                topic.name, short.partition
            )));
        }
    }
    let (log, nodes) = voters::describe(&mut client).await?;
    let own = log
        .current_voters
        .iter()
        .find(|it| it.replica_id == log.leader_id);
    let own = own.ok_or_else(|| ill("no controller is active"))?;
    let since = *since.get_or_insert(own.last_caught_up_timestamp);
    if let Some(late) = log
        .current_voters
        .iter()
        .find(|it| it.last_caught_up_timestamp < since)
    {
        return Err(ill(format!("controller {} has not caught up", late.replica_id)));
    }
    let host = |id: i32| {
        let listener = nodes
            .iter()
            .find(|node| node.node_id == id)
            .and_then(|node| node.listeners.first());
        (id, listener.map(|it| it.host.clone()).unwrap_or_default())
    };
    Ok(Healthy {
        cluster_id: cluster.cluster_id,
        brokers,
        controllers: log.current_voters.iter().map(|it| host(it.replica_id)).collect(),
        active: log.leader_id,
        topics,
    })
}

impl Healthy {
    /// The topics that cannot be written whole while one of these brokers is away.
    ///
    /// # Errors
    /// When their configurations cannot be asked for.
    pub async fn needing(&self, access: &Access, brokers: &[i32]) -> Result<Vec<String>, Failure> {
        let names: Vec<String> = self.topics.iter().map(|topic| topic.name.clone()).collect();
        if names.is_empty() || brokers.is_empty() {
            return Ok(Vec::new());
        }
        let configs =
            ask::topic_configs(&mut Client::connect(access).await?, &names, Some(&[MIN_IN_SYNC])).await?;
        let needs_one = |topic: &&TopicView| {
            let minimum = configs
                .get(&topic.name)
                .and_then(|own| own.get(MIN_IN_SYNC)?.value.as_ref()?.parse().ok());
            let mut held = topic
                .partitions
                .iter()
                .filter(|it| it.replicas.iter().any(|id| brokers.contains(id)));
            held.any(|it| it.replicas.len() <= minimum.unwrap_or(1))
        };
        Ok(self
            .topics
            .iter()
            .filter(needs_one)
            .map(|topic| topic.name.clone())
            .collect())
    }
}
