//! Writes a share partition's dead letters (H-14). While the dead-letter topic is unavailable, the write is retried. If the
//! topic is misconfigured, the records are archived without a dead letter, as in Kafka, so that the group does not stall.

use std::sync::Arc;
use std::time::Duration;

use broker_network::peers::broker_client::BrokerAddress;
use broker_state::Node;
use broker_topics::new_topics;
use config::keys;
use ids::PartitionIndex;
use local_log::TopicPartition;
use metadata::image::Image;
use share_groups_core::{DEAD_LETTER_TOPIC_KEY, DeadLetters, is_dead_letter_topic};
use tracing::warn;
use wire::ErrorCode;

use super::dead_letter_batch::{self, Letter};
use super::handle::SharePartitionHandle;
use super::registry::ShareRegistry;

const RETRY_BACKOFF: Duration = Duration::from_millis(200);
const TIMEOUT: Duration = Duration::from_secs(10);

enum Failure {
    Retriable(String),
    Misconfigured(String),
}

/// Writes the first of these letters, or more. Returns those that can be archived.
pub async fn write(
    share: &Arc<ShareRegistry>,
    handle: &SharePartitionHandle,
    due: Vec<DeadLetters>,
) -> Vec<DeadLetters> {
    let group = &handle.key.group;
    let partition = &handle.replica.name;
    let started_at = share.node.now();
    let outages = share.node.outages();
    let id = handle.key.partition;
    loop {
        let began = share.node.now();
        let error = "dead letters wait for their topic";
        let result = outages
            .watch(id, handle.activity(), error, attempt(share, handle, &due))
            .await;
        if let Err(Failure::Misconfigured(why) | Failure::Retriable(why)) = &result {
            let error = format!("cannot write dead letters: {why}");
            outages.record_wait(id, handle.activity(), error.into(), began);
        }
        match result {
            Ok(written) => return written,
            Err(Failure::Misconfigured(why)) => {
                let records: i64 = due
                    .iter()
                    .map(|range| range.offsets.end.0 - range.offsets.start.0)
                    .sum();
                share
                    .node
                    .metrics
                    .share
                    .dropped_dead_letters
                    .inc_by(records.unsigned_abs());
                if let Some(times) = share.should_warn(&why, share.node.now()) {
                    let first_offset = due[0].offsets.start.0;
                    warn!(%group, %partition, first_offset, records, times, "archiving records without a dead letter: {why}");
                }
                return due;
            }
            Err(Failure::Retriable(why)) => {
                if share.node.now().since(started_at) > TIMEOUT
                    && share.should_warn(&why, share.node.now()).is_some()
                {
                    warn!(%group, %partition, "cannot write dead letters, and retrying: {why}");
                }
                task::sleep(RETRY_BACKOFF).await;
            }
        }
    }
}

async fn attempt(
    share: &Arc<ShareRegistry>,
    handle: &SharePartitionHandle,
    due: &[DeadLetters],
) -> Result<Vec<DeadLetters>, Failure> {
    let image = Arc::clone(&share.node.published.load().image);
    let Some(config) = share.config(&image, &handle.key.group).dead_letters else {
        return Ok(due.to_vec());
    };
    let source_index = handle.key.partition.index;
    let (address, destination) = find_destination(&share.node, &image, &config.topic, source_index).await?;
    let mut letters = read_letters(share, handle, due, config.copies_records).await?;
    while letters.iter().any(|letter| letter.is_sent) {
        let source = (&handle.key.group, &handle.replica.name);
        let batch =
            dead_letter_batch::encode(destination.clone(), source, &letters, share.node.clock.wall().0);
        let has_left =
            |image: &Image| leader_address(&share.node, image, &destination).as_ref() != Some(&address);
        let code = tokio::select! {
            biased;
            result = share.dead_letter_queues.call(address.clone(), batch, TIMEOUT) => result.unwrap_or(ErrorCode::NETWORK_EXCEPTION),
            () = share.node.wait_for_image(has_left) => ErrorCode::NOT_LEADER_OR_FOLLOWER,
        };
        match code {
            ErrorCode::NONE => break,
            ErrorCode::MESSAGE_TOO_LARGE | ErrorCode::RECORD_LIST_TOO_LARGE if shrink(&mut letters) => {}
            ErrorCode::MESSAGE_TOO_LARGE | ErrorCode::RECORD_LIST_TOO_LARGE | ErrorCode::INVALID_RECORD => {
                return Err(Failure::Misconfigured(format!(
                    "{destination} rejects them with {code}; check its max.message.bytes, and that it is not compacted"
                )));
            }
            ErrorCode::POLICY_VIOLATION
            | ErrorCode::INVALID_TIMESTAMP
            | ErrorCode::INVALID_TOPIC_EXCEPTION
            | ErrorCode::TOPIC_AUTHORIZATION_FAILED => {
                return Err(Failure::Misconfigured(format!(
                    "{destination} rejects them with {code}; check that brokers may write to it, and that no mirror owns it"
                )));
            }
            _ => {
                return Err(Failure::Retriable(format!(
                    "{destination} responds with {code}; run `millrace status`"
                )));
            }
        }
    }
    let sent = letters.iter().filter(|letter| letter.is_sent).count();
    share.node.metrics.share.dead_letters.inc_by(sent as u64);
    Ok(letters.into_iter().map(|letter| letter.source).collect())
}

async fn read_letters(
    share: &Arc<ShareRegistry>,
    handle: &SharePartitionHandle,
    due: &[DeadLetters],
    copies_records: bool,
) -> Result<Vec<Letter>, Failure> {
    let share = Arc::clone(share);
    let replica = Arc::clone(&handle.replica);
    let list_from = move |offset, limits| {
        let log = share.tiered_log(&replica);
        let listed = log.list_batches(offset..replica.log.bounds().log_end, limits);
        match listed {
            _ if offset < replica.log.bounds().log_start => Ok(None),
            Ok(Some(listed)) => Ok(Some(listed.list)),
            Ok(None) => Err("waiting for the object store".to_owned()),
            Err(ErrorCode::CORRUPT_MESSAGE) => Ok(None),
            Err(code) => Err(format!("reading the records fails with {code}")),
        }
    };
    let due = due.to_vec();
    let read = task::run_blocking(move || dead_letter_batch::read_letters(list_from, &due, copies_records));
    read.await.map_err(Failure::Retriable)
}

/// Halves a batch, or removes a part of its only letter. Returns false if nothing is left to remove.
fn shrink(letters: &mut Vec<Letter>) -> bool {
    if let [only] = letters.as_mut_slice() {
        return only.shrink();
    }
    letters.truncate(letters.len() / 2);
    true
}

async fn find_destination(
    node: &Arc<Node>,
    image: &Image,
    name: &str,
    source: PartitionIndex,
) -> Result<(BrokerAddress, TopicPartition), Failure> {
    let prefix = node
        .dynamic_config(image, keys::ERRORS_DEADLETTERQUEUE_TOPIC_NAME_PREFIX)
        .unwrap_or_default();
    if name.starts_with("__") || !name.starts_with(&prefix) {
        return Err(Failure::Misconfigured(format!(
            "the name {name:?} must start with {prefix:?} (errors.deadletterqueue.topic.name.prefix), and not with \"__\""
        )));
    }
    let Some(topic) = image.topic_by_name(name) else {
        if !node.dynamic_config(image, keys::ERRORS_DEADLETTERQUEUE_AUTO_CREATE_TOPICS_ENABLE) {
            return Err(Failure::Misconfigured(format!(
                "the topic {name:?} does not exist; create it with {DEAD_LETTER_TOPIC_KEY}=true"
            )));
        }
        let configs = [
            (DEAD_LETTER_TOPIC_KEY, "true"),
            ("message.timestamp.type", "CreateTime"),
        ];
        let created = new_topics::create_ordinary(node, name, &configs).await;
        created.map_err(|reason| {
            Failure::Misconfigured(format!("cannot create the topic {name:?}: {reason}"))
        })?;
        return Err(Failure::Retriable(format!("the topic {name:?} is being created")));
    };
    if !is_dead_letter_topic(image, name) {
        return Err(Failure::Misconfigured(format!(
            "the topic {name:?} needs {DEAD_LETTER_TOPIC_KEY}=true"
        )));
    }
    let count = i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX);
    let destination = TopicPartition {
        topic: name.to_owned(),
        partition: source.0 % count.max(1),
    };
    match leader_address(node, image, &destination) {
        Some(address) => Ok((address, destination)),
        None => Err(Failure::Retriable(format!(
            "{destination} has no leader; run `millrace status`"
        ))),
    }
}

fn leader_address(node: &Node, image: &Image, partition: &TopicPartition) -> Option<BrokerAddress> {
    let state = image
        .topic_by_name(&partition.topic)?
        .partitions
        .get(&PartitionIndex(partition.partition))?;
    BrokerAddress::from_image(image, state.leader?, &node.settings.inter_broker_listener)
}
