//! A share session with one broker.

use std::collections::{BTreeMap, BTreeSet};

use cli_client::TopicLeaders;
use cli_client::client::Client;
use cli_client::errors::{check_error, collect_errors};
use cli_io::error::CliError;
use ids::Uuid;
use wire::ErrorCode;
use wire::messages::share_fetch::{
    AcknowledgementBatch, FetchPartition, FetchTopic, ForgottenTopic, PartitionData, ShareFetchRequest,
    ShareFetchResponse,
};

const MAX_WAIT_MS: i32 = 500;
const MAX_BYTES: i32 = 50 << 20;
const MAX_RECORDS: i32 = 500;
/// The acquire mode in which a broker exceeds the record limit to finish a batch, and the one in which it does not.
const BATCH_OPTIMIZED: i8 = 0;
const RECORD_LIMIT: i8 = 1;
const CLOSING_EPOCH: i32 = -1;

/// A session for the partitions that one broker leads.
pub struct Session {
    client: Client,
    /// The group ID and the member ID.
    identity: (String, String),
    epoch: i32,
    partitions: BTreeSet<(Uuid, i32)>,
    acknowledgements: BTreeMap<(Uuid, i32), Vec<AcknowledgementBatch>>,
}

impl Session {
    /// Creates a session that its first fetch opens.
    pub const fn new(client: Client, identity: (String, String)) -> Self {
        Self {
            client,
            identity,
            epoch: 0,
            partitions: BTreeSet::new(),
            acknowledgements: BTreeMap::new(),
        }
    }

    /// Adds acknowledgements to the next request.
    pub fn acknowledge(&mut self, partition: (Uuid, i32), batches: Vec<AcknowledgementBatch>) {
        if !batches.is_empty() {
            self.acknowledgements.insert(partition, batches);
        }
    }

    /// Returns true if the next request has acknowledgements.
    pub fn has_acknowledgements(&self) -> bool {
        !self.acknowledgements.is_empty()
    }

    /// Sends the acknowledgements, and fetches from these partitions.
    pub async fn fetch(
        &mut self,
        partitions: BTreeSet<(Uuid, i32)>,
        records_left: u64,
    ) -> Result<ShareFetchResponse, CliError> {
        let forgotten = by_topic(self.partitions.difference(&partitions).copied());
        let limit = i32::try_from(records_left)
            .ok()
            .filter(|left| *left < MAX_RECORDS);
        let request = ShareFetchRequest {
            max_wait_ms: MAX_WAIT_MS,
            min_bytes: 1,
            max_bytes: MAX_BYTES,
            max_records: limit.unwrap_or(MAX_RECORDS),
            batch_size: MAX_RECORDS,
            share_acquire_mode: limit.map_or(BATCH_OPTIMIZED, |_| RECORD_LIMIT),
            forgotten_topics_data: forgotten
                .into_iter()
                .map(|(topic_id, partitions)| ForgottenTopic { topic_id, partitions })
                .collect(),
            ..self.request(self.epoch, &partitions)
        };
        self.partitions = partitions;
        self.epoch = self.epoch.checked_add(1).unwrap_or(1);
        let (_, response) = self.client.call(2, &request).await?;
        if !has_expired(&response) {
            check_error(
                response.error_code,
                response.error_message.as_deref(),
                &self.identity.0,
            )?;
        }
        Ok(response)
    }

    /// Sends the acknowledgements, and releases all other records.
    pub async fn close(&mut self) -> Result<ShareFetchResponse, CliError> {
        let request = self.request(CLOSING_EPOCH, &BTreeSet::new());
        let (_, response) = self.client.call(2, &request).await?;
        if !request.topics.is_empty() {
            check_error(
                response.error_code,
                response.error_message.as_deref(),
                "the last records may be delivered again",
            )?;
        }
        Ok(response)
    }

    fn request(&mut self, epoch: i32, partitions: &BTreeSet<(Uuid, i32)>) -> ShareFetchRequest {
        let mut listed = std::mem::take(&mut self.acknowledgements);
        for partition in partitions.difference(&self.partitions) {
            listed.entry(*partition).or_default();
        }
        let topics = by_topic(listed.into_iter().map(
            |((topic_id, partition_index), acknowledgement_batches)| {
                let partition = FetchPartition {
                    partition_index,
                    acknowledgement_batches,
                };
                (topic_id, partition)
            },
        ));
        ShareFetchRequest {
            group_id: Some(self.identity.0.clone()),
            member_id: Some(self.identity.1.clone()),
            share_session_epoch: epoch,
            topics: topics
                .into_iter()
                .map(|(topic_id, partitions)| FetchTopic { topic_id, partitions })
                .collect(),
            ..Default::default()
        }
    }
}

/// Returns true if the member needs a new session.
pub const fn has_expired(response: &ShareFetchResponse) -> bool {
    matches!(
        response.error_code,
        ErrorCode::SHARE_SESSION_NOT_FOUND | ErrorCode::INVALID_SHARE_SESSION_EPOCH
    )
}

/// Returns an error for each partition whose acknowledgements have failed.
pub fn check_acknowledgements(
    response: &ShareFetchResponse,
    topics: &BTreeMap<Uuid, TopicLeaders>,
) -> Result<(), CliError> {
    collect_errors(partitions_of(response, topics).map(|(topic, data)| {
        let what = format!(
            "printed records of {}-{} may be delivered again",
            topic.name, data.partition_index
        );
        check_error(
            data.acknowledge_error_code,
            data.acknowledge_error_message.as_deref(),
            &what,
        )
    }))
}

/// Returns the partitions of a response with their topics.
pub fn partitions_of<'a>(
    response: &'a ShareFetchResponse,
    topics: &'a BTreeMap<Uuid, TopicLeaders>,
) -> impl Iterator<Item = (&'a TopicLeaders, &'a PartitionData)> {
    response
        .responses
        .iter()
        .filter_map(|topic| Some(std::iter::repeat(topics.get(&topic.topic_id)?).zip(&topic.partitions)))
        .flatten()
}

/// Returns true if the partition has an error that newer metadata may resolve, and any other error as such.
pub fn is_leader_unknown(data: &PartitionData, topic: &str) -> Result<bool, CliError> {
    match data.error_code {
        ErrorCode::NOT_LEADER_OR_FOLLOWER
        | ErrorCode::FENCED_LEADER_EPOCH
        | ErrorCode::KAFKA_STORAGE_ERROR
        | ErrorCode::UNKNOWN_TOPIC_ID
        | ErrorCode::UNKNOWN_TOPIC_OR_PARTITION => Ok(true),
        code => check_error(
            code,
            data.error_message.as_deref(),
            &format!("{topic}-{}", data.partition_index),
        )
        .map(|()| false),
    }
}

fn by_topic<T>(partitions: impl Iterator<Item = (Uuid, T)>) -> BTreeMap<Uuid, Vec<T>> {
    let mut topics: BTreeMap<Uuid, Vec<T>> = BTreeMap::new();
    for (topic_id, partition) in partitions {
        topics.entry(topic_id).or_default().push(partition);
    }
    topics
}
