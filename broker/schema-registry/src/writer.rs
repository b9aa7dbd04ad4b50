//! Makes the registry's changes at the leader of its topic.
//!
//! An ID cannot be given out twice, because a request is decided on a state that has every record of the leader's log, and its
//! records are appended only in the same leader epoch.

use std::sync::Arc;
use std::time::Duration;

use broker_coordinator::wait_for_high_watermark;
use broker_core::produce::{Acks, ProduceRefusal, WaitOutcome};
use broker_partitions::delayed_produce::{AppendState, DelayedProduce};
use broker_partitions::event::{AppendOptions, Event};
use broker_partitions::partition_handle::PartitionHandle;
use broker_state::Node;
use ids::{LeaderEpoch, PartitionId};
use local_log::{AppendError, AppendOrigin, AppendRefusal};
use metadata::image::Image;
use metadata::record::ConfigResource;
use metadata::schema_registry::{SCHEMAS_TOPIC, is_protected};
use schema_registry::api::Request;
use schema_registry::{ApiError, ErrorKind, Record, Registry};
use tracing::warn;
use wire::batch::{Batch, BatchBuilder};
use wire::codec::Codec;

use super::client::SchemaClient;
use super::follower::{Follower, RegistryCopy};
use super::topic::{self, SchemasTopic};
use super::{checker, losses};

const STEP_TIMEOUT: Duration = Duration::from_secs(5);

/// The leader's log at a moment when all of it is committed.
struct LogEnd {
    handle: Arc<PartitionHandle>,
    epoch: LeaderEpoch,
    copy: Arc<RegistryCopy>,
}

/// Decides a request and commits its records. The caller must run one change at a time, and each to its end.
///
/// # Errors
/// After [`ErrorKind::NoLeader`] nothing was appended, and after [`ErrorKind::Timeout`] the records may still be committed.
pub async fn write(
    node: &Arc<Node>,
    follower: &Follower,
    client: &SchemaClient,
    request: &Request,
) -> Result<String, ApiError> {
    let end = end_after_losses(node, follower).await?;
    let reply = checker::decide(node, &end.copy.registry, client, request).await?;
    if !reply.records.is_empty() {
        commit(node, &end, &reply.records).await?;
    }
    Ok(reply.body)
}

/// Returns true if this broker leads the topic, and [`record_loss`] has something to write.
pub fn has_unrecorded_loss(node: &Node, follower: &Follower, registry: &Registry) -> bool {
    let image = Arc::clone(&node.published.load().image);
    match SchemasTopic::find(&image) {
        Ok(Some(topic)) if topic.leader == Some(node.id) => {
            !loss_records(node, follower, topic.partition, registry).is_empty()
        }
        _ => false,
    }
}

/// Keeps the IDs of lost records from being given out again. It counts as a change for [`write`].
///
/// # Errors
/// As for [`write`].
pub async fn record_loss(node: &Node, follower: &Follower) -> Result<(), ApiError> {
    end_after_losses(node, follower).await.map(drop)
}

async fn end_after_losses(node: &Node, follower: &Follower) -> Result<LogEnd, ApiError> {
    loop {
        let end = read_to_end(node, follower).await?;
        let records = loss_records(node, follower, end.handle.id, &end.copy.registry);
        if records.is_empty() {
            return Ok(end);
        }
        commit(node, &end, &records).await?;
        warn!(
            topic = SCHEMAS_TOPIC,
            "the topic may have lost records, so new schema IDs skip a range, or wait for an import if no schema is left"
        );
    }
}

fn loss_records(
    node: &Node,
    follower: &Follower,
    partition: PartitionId,
    registry: &Registry,
) -> Vec<Record> {
    let events = losses::events(&node.published.load().image, partition);
    registry.records_after_loss(&events, &follower.seen_ids.get(), node.clock.wall().0)
}

fn not_ready(node: &Node, reason: &str) -> ApiError {
    ErrorKind::NoLeader.because(format!(
        "broker {} cannot write to {SCHEMAS_TOPIC}: {reason}; run `millrace status`",
        node.id
    ))
}

/// A restore or a client can remove the config. It is repaired within seconds.
fn syncs_each_record(image: &Image) -> bool {
    let overrides = image
        .configs
        .get(&ConfigResource::Topic(SCHEMAS_TOPIC.to_owned()));
    let count = overrides.and_then(|overrides| overrides.get("flush.messages"));
    count.is_some_and(|count| count.trim() == "1")
}

async fn read_to_end(node: &Node, follower: &Follower) -> Result<LogEnd, ApiError> {
    let image = Arc::clone(&node.published.load().image);
    topic::check_writable(&image)?;
    let handle = SchemasTopic::find(&image)?.and_then(|topic| node.partitions.get(topic.partition));
    let handle = handle
        .filter(|handle| handle.is_leader())
        .ok_or_else(|| not_ready(node, "it is not the leader"))?;
    if !is_protected(&image, SCHEMAS_TOPIC) || !syncs_each_record(&image) {
        return Err(not_ready(node, "the controller has not protected the topic yet"));
    }
    let epoch = handle.snapshot.load().view.leader_epoch;
    let end = handle.log.bounds().log_end;
    let is_committed = task::timeout(STEP_TIMEOUT, wait_for_high_watermark(&handle, epoch, end)).await;
    if is_committed.ok() != Some(true) {
        return Err(not_ready(node, "earlier records are not replicated"));
    }
    let copy = follower
        .catch_up(STEP_TIMEOUT)
        .await
        .map_err(|error| not_ready(node, &error.message))?;
    if copy.topic != Some(handle.id.topic) || copy.next_offset != end.0 {
        return Err(not_ready(node, "its log has changed"));
    }
    // The metadata of this leader epoch tells whether it began with a loss.
    let published = node.published.load();
    let state = published.image.partition(handle.id);
    if state.is_none_or(|state| state.leader_epoch != epoch) {
        return Err(not_ready(node, "its leader epoch has changed"));
    }
    Ok(LogEnd { handle, epoch, copy })
}

async fn commit(node: &Node, end: &LogEnd, records: &[Record]) -> Result<(), ApiError> {
    match append(node, &end.handle, end.epoch, records).await {
        Some(AppendState::Appended {
            outcome: WaitOutcome::Replicated,
            ..
        }) => Ok(()),
        // Unlike a failover, this does not end within seconds.
        Some(AppendState::Rejected {
            refusal: refusal @ ProduceRefusal::NotEnoughReplicas { .. },
            ..
        }) => Err(ErrorKind::Store.because(format!(
            "cannot write to {SCHEMAS_TOPIC}: {refusal}; run `millrace status`"
        ))),
        Some(AppendState::Rejected { refusal, .. }) => Err(not_ready(node, &refusal.to_string())),
        Some(AppendState::Failed {
            error: AppendError::Rejected(refusal @ AppendRefusal::BatchTooLarge { .. }),
            ..
        }) => {
            Err(ErrorKind::TooLarge.because(format!("{refusal}; raise max.message.bytes of {SCHEMAS_TOPIC}")))
        }
        Some(AppendState::Failed { error, .. }) => {
            Err(ErrorKind::Store.because(format!("cannot write to {SCHEMAS_TOPIC}: {error}")))
        }
        _ => Err(ErrorKind::Timeout.because(
            "the change was not replicated in time, but may still take effect; run `millrace status`",
        )),
    }
}

async fn append(
    node: &Node,
    handle: &PartitionHandle,
    epoch: LeaderEpoch,
    records: &[Record],
) -> Option<AppendState> {
    let mut builder = BatchBuilder::new(Codec::None);
    let now = node.clock.wall().0;
    for record in records {
        builder.append(now, Some(&record.key), record.value.as_deref(), &[]);
    }
    let delayed = Arc::new(DelayedProduce::new(vec![handle.id]));
    handle.lane.send(Event::Append {
        partition: handle.id,
        batch: Batch::parse(&builder.build()).expect("the builder makes a valid batch"),
        options: AppendOptions {
            acks: Acks::All,
            origin: AppendOrigin::Coordinator,
            leader_epoch: Some(epoch),
            transaction: None,
            client: None,
        },
        delayed_produce: (Arc::clone(&delayed), 0),
    });
    node.partitions
        .await_completion(&delayed, STEP_TIMEOUT, node.outages())
        .await;
    delayed.take().pop()
}
