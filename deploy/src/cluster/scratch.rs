//! The topic of a load: made with all its replicas in sync, deleted afterwards.

use std::time::Duration;

use host::{Clock as _, OsClock};
use wire::messages::create_topics::{CreatableTopic, CreatableTopicConfig};
use wire::messages::delete_topics::DeleteTopicState;
use wire::messages::{CreateTopicsRequest, DeleteTopicsRequest};

use super::Cluster;
use super::access::Access;
use super::again::{Again, PAUSE};
use super::client::Client;
use super::refusal::refuse;
use crate::outcome::Failure;

/// How long a topic may take to be made, and then to be in sync.
const LIMIT: Duration = Duration::from_secs(30);

/// A new topic for a command, named after it.
///
/// # Errors
/// When it cannot be made, or its replicas do not come in sync.
pub async fn create(
    access: &Access,
    command: &str,
    partitions: i32,
    replication_factor: i16,
) -> Result<String, Failure> {
    let clock = OsClock::new();
    let name = format!("millrace-{command}-{}", clock.wall());
    // What is deleted should give its disk back at once, also where that takes a minute by default.
    let config = |key: &str, value: &str| CreatableTopicConfig {
        name: key.to_owned(),
        value: Some(value.to_owned()),
    };
    let mut configs = vec![config("file.delete.delay.ms", "1000")];
    if 3 <= replication_factor {
        configs.push(config("min.insync.replicas", "2"));
    }
    let topic = CreatableTopic {
        name: name.clone(),
        num_partitions: partitions,
        replication_factor,
        configs,
        ..Default::default()
    };
    let question = CreateTopicsRequest {
        topics: vec![topic],
        timeout_ms: i32::try_from(LIMIT.as_millis()).unwrap_or(i32::MAX),
        validate_only: false,
    };
    let mut client = Client::connect(access).await?;
    let (_, answer) = client.ask(7, &question).await?;
    for result in &answer.topics {
        refuse(result.error_code, result.error_message.as_deref(), &name)?;
    }
    let mut cluster = Cluster::connect(access).await?;
    let look = async || in_sync(&mut cluster, &name, partitions).await;
    let again = Again::every(PAUSE).within(LIMIT);
    match again.settled(look, |in_sync| !in_sync).await {
        true => Ok(name),
        false => Err(Failure::Refused(format!("{name} does not come in sync"))),
    }
}

/// Whether every partition has its leader and all its replicas, as every broker would say.
async fn in_sync(cluster: &mut Cluster, name: &str, partitions: i32) -> bool {
    let Ok(answer) = cluster.metadata(&[name]).await else {
        return false;
    };
    let all: Vec<_> = answer.topics.iter().flat_map(|topic| &topic.partitions).collect();
    i32::try_from(all.len()) == Ok(partitions)
        && all
            .iter()
            .all(|one| 0 <= one.leader_id && one.isr_nodes.len() == one.replica_nodes.len())
}

/// Deletes it.
///
/// # Errors
/// When the cluster refuses.
pub async fn delete(access: &Access, name: &str) -> Result<(), Failure> {
    let question = DeleteTopicsRequest {
        topics: vec![DeleteTopicState {
            name: Some(name.to_owned()),
            ..Default::default()
        }],
        topic_names: vec![name.to_owned()],
        timeout_ms: i32::try_from(LIMIT.as_millis()).unwrap_or(i32::MAX),
    };
    let (_, answer) = Client::connect(access).await?.ask(6, &question).await?;
    for result in &answer.responses {
        refuse(result.error_code, result.error_message.as_deref(), name)?;
    }
    Ok(())
}
