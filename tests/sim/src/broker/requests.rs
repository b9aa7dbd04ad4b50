//! Sends the clients' Produce, Fetch and ShareFetch messages through the shipped handlers, in the Kafka protocol.

use std::collections::BTreeMap;
use std::sync::Arc;

use broker::components::Components;
use broker_core::fetch::IsolationLevel;
use broker_core::offsets::HighWatermark;
use broker_core::produce::Acks;
use broker_requests::context::ConnectionContext;
use broker_requests::dispatch::Dispatcher;
use bytes::Bytes;
use ids::{LeaderEpoch, Offset, PartitionId, PartitionIndex, ProducerId, TopicId};
use local_log::AbortedTransaction;
use metadata::image::Image;
use share_groups_core::{AcknowledgeType, AcquireMode, AcquiredRecords};
use transactions_core::TransactionVersion;
use wire::batch::BatchHeader;
use wire::messages::fetch::{FetchPartition, FetchRequest, FetchTopic};
use wire::messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use wire::messages::share_fetch::{self, AcknowledgementBatch, ShareFetchRequest};
use wire::{ApiVersion, ErrorCode, Request};

use super::handlers;
use crate::coverage::Mark;
use crate::frames;
use crate::message::{
    ClientError, FetchedData, PartitionInfo, ResponseBody, SHARE_GROUP, ShareFetch, ShareFetched, TxnIdentity,
};
use crate::observation::Observation;
use crate::plan::Plan;
use crate::ports::Ports;
use crate::setup::{FETCH_WAIT_MS, PARTITION_BYTES_MAX};
use crate::timeline::Fact;
use crate::watch::Watcher;

/// The `timeout.ms` of every Produce request.
const PRODUCE_TIMEOUT_MS: i32 = 1500;

/// What the task of one request works with.
pub(super) struct RequestScope {
    pub dispatcher: Arc<Dispatcher>,
    pub components: Arc<Components>,
    pub connection: ConnectionContext,
    pub ports: Ports,
    pub watcher: Watcher,
    pub plan: Arc<Plan>,
    /// Lets the connection start its next Produce request.
    pub on_appended: Box<dyn Fn() + Send + Sync>,
}

impl RequestScope {
    /// Returns the image that the broker has published.
    pub fn image(&self) -> Arc<Image> {
        Arc::clone(&self.components.node.published.load().image)
    }

    /// Returns `None` if the broker closes the connection.
    async fn call<R: Request>(&self, version: i16, request: R) -> Option<R::Response> {
        let state = handlers::start(
            &self.dispatcher,
            &self.connection,
            frames::request(version, &request),
        );
        let frame = frames::read_response(&handlers::finish(state, &self.on_appended).await?)?;
        let (_, response) =
            wire::frame::parse_response::<R>(ApiVersion(version), frame).expect("a response must decode");
        Some(response)
    }

    /// Lists the partitions of the topics that a kind of client uses.
    pub fn metadata(&self, is_listed: fn(&str) -> bool) -> ResponseBody {
        let image = self.image();
        let mut partitions = BTreeMap::new();
        for topic in image.topics.values().filter(|topic| is_listed(&topic.name)) {
            for (index, state) in &topic.partitions {
                let info = PartitionInfo {
                    topic: topic.name.clone(),
                    leader: state.leader,
                    leader_epoch: state.leader_epoch,
                    replicas: state.replicas.clone(),
                };
                partitions.insert(
                    PartitionId {
                        topic: topic.id,
                        index: *index,
                    },
                    info,
                );
            }
        }
        ResponseBody::Metadata(image.next_offset, partitions)
    }

    /// Sends one batch to the broker's Produce handler.
    pub async fn produce(
        &self,
        partition: PartitionId,
        batch: Bytes,
        writer: Option<TxnIdentity>,
        acks: Acks,
    ) -> Option<Result<Offset, ClientError>> {
        let record_count = BatchHeader::parse(&batch).map_or(0, |header| header.record_count);
        let topic = TopicProduceData {
            name: self
                .image()
                .topics
                .get(&partition.topic)
                .map(|topic| topic.name.clone())
                .unwrap_or_default(),
            topic_id: partition.topic.0,
            partition_data: vec![PartitionProduceData {
                index: partition.index.0,
                records: batch.into(),
            }],
        };
        // From version 12 on, the broker adds the partition to the transaction.
        let version = if writer
            .as_ref()
            .is_some_and(|writer| writer.version != TransactionVersion::Two)
        {
            11
        } else {
            13
        };
        let request = ProduceRequest {
            transactional_id: writer.map(|writer| writer.id.as_str().to_owned()),
            acks: if acks == Acks::All { -1 } else { 1 },
            timeout_ms: PRODUCE_TIMEOUT_MS,
            topic_data: vec![topic],
        };
        self.ports.note_replica(Fact::ProduceArrived, partition);
        let arrived_at = self.ports.now();
        let result = self
            .call(version, request)
            .await?
            .responses
            .pop()?
            .partition_responses
            .pop()?;
        if result.error_code.is_error() {
            if (self.ports.now() - arrived_at).as_millis() >= 100 {
                self.ports.note_replica(Fact::ProduceFailedAfterWait, partition);
            }
            return Some(Err(self.write_error(result.error_code)));
        }
        let is_committed = acks == Acks::All || self.image().is_diskless(partition.topic);
        if is_committed && let Some(handle) = self.components.node.partitions.get(partition) {
            let epoch = handle.snapshot.load().view.leader_epoch;
            let end = Offset(result.base_offset + i64::from(record_count));
            self.ports.observe(Observation::Acknowledged {
                partition,
                epoch,
                end,
            });
        }
        Some(Ok(Offset(result.base_offset)))
    }

    /// Classifies the error of a write as Kafka's producer does.
    pub fn write_error(&self, code: ErrorCode) -> ClientError {
        match code {
            ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER => self.ports.mark(Mark::SequenceRefused),
            ErrorCode::TRANSACTION_ABORTABLE | ErrorCode::INVALID_PRODUCER_EPOCH => {
                self.ports.mark(Mark::NotInTransaction)
            }
            _ if self.components.node.wal.is_backlogged() => self.ports.mark(Mark::WalBacklogged),
            ErrorCode::NOT_ENOUGH_REPLICAS => self.ports.mark(Mark::NotEnoughReplicas),
            _ => {}
        }
        match code {
            ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER => ClientError::OutOfOrderSequence,
            _ if code.is_retriable() => ClientError::Retriable(code),
            _ => ClientError::Refused(code),
        }
    }

    /// Reads one partition through the broker's Fetch handler.
    pub async fn fetch(
        &self,
        partition: PartitionId,
        offset: Offset,
        leader_epoch: Option<LeaderEpoch>,
        isolation: IsolationLevel,
    ) -> Option<Result<FetchedData, ClientError>> {
        let request = fetch_request(partition, offset, leader_epoch, isolation);
        let data = self.call(16, request).await?.responses.pop()?.partitions.pop()?;
        let log = self
            .components
            .node
            .partitions
            .get(partition)
            .map(|handle| handle.log.clone());
        let log = match (data.error_code, log) {
            (ErrorCode::NONE, Some(log)) => log,
            (ErrorCode::OFFSET_OUT_OF_RANGE, Some(log)) => {
                let log_start = log
                    .bounds()
                    .log_start
                    .max(self.image().remote.log(partition).start);
                return Some(Err(ClientError::OffsetOutOfRange { log_start }));
            }
            (code, log) => {
                if code == ErrorCode::KAFKA_STORAGE_ERROR && log.is_some_and(|log| log.is_damaged()) {
                    self.ports.mark(Mark::DamagedReadFailed);
                }
                return Some(Err(ClientError::Retriable(code)));
            }
        };
        let aborted = data
            .aborted_transactions
            .into_iter()
            .flatten()
            .map(|aborted| AbortedTransaction {
                producer: ProducerId(aborted.producer_id),
                first_offset: Offset(aborted.first_offset),
            });
        let fetched = FetchedData {
            batches: data.records.bytes().cloned().unwrap_or_default(),
            aborted: aborted.collect(),
            high_watermark: HighWatermark(Offset(data.high_watermark)),
        };
        self.watcher.on_served(partition, &fetched.batches);
        if offset < log.local_start() && !fetched.batches.is_empty() {
            self.ports.mark(if fetched.aborted.is_empty() {
                Mark::RemoteRead
            } else {
                Mark::RemoteAbortRead
            });
        }
        Some(Ok(fetched))
    }

    /// The inner result is `None` if the request does not fit its session.
    pub async fn share_fetch(&self, fetch: ShareFetch) -> Option<Option<ShareFetched>> {
        let response = self.call(2, share_fetch_request(&fetch)).await?;
        if response.error_code.is_error() {
            return Some(None);
        }
        let mut fetched = ShareFetched::default();
        for topic in response.responses {
            for data in topic.partitions {
                let partition = PartitionId {
                    topic: TopicId(topic.topic_id),
                    index: PartitionIndex(data.partition_index),
                };
                if let Some(records) = data.records.bytes() {
                    self.watcher.on_served(partition, records);
                }
                let has_acknowledgements = fetch.acknowledgements.iter().any(|(id, _)| *id == partition);
                if has_acknowledgements && !data.acknowledge_error_code.is_error() {
                    fetched.confirmed.push(partition);
                }
                for records in data.acquired_records {
                    let offsets = Offset(records.first_offset)..Offset(records.last_offset + 1);
                    fetched.acquired.push((
                        partition,
                        AcquiredRecords {
                            offsets,
                            delivery_count: records.delivery_count,
                        },
                    ));
                }
            }
        }
        Some(Some(fetched))
    }
}

fn fetch_request(
    partition: PartitionId,
    offset: Offset,
    leader_epoch: Option<LeaderEpoch>,
    isolation: IsolationLevel,
) -> FetchRequest {
    let fetched = FetchPartition {
        partition: partition.index.0,
        current_leader_epoch: leader_epoch.map_or(-1, |epoch| epoch.0),
        fetch_offset: offset.0,
        partition_max_bytes: PARTITION_BYTES_MAX,
        ..Default::default()
    };
    FetchRequest {
        max_wait_ms: FETCH_WAIT_MS,
        min_bytes: 1,
        isolation_level: i8::from(isolation == IsolationLevel::ReadCommitted),
        topics: vec![FetchTopic {
            topic_id: partition.topic.0,
            partitions: vec![fetched],
            ..Default::default()
        }],
        ..Default::default()
    }
}

fn share_fetch_request(fetch: &ShareFetch) -> ShareFetchRequest {
    let mut batches: BTreeMap<PartitionId, Vec<AcknowledgementBatch>> =
        fetch.partitions.iter().map(|id| (*id, Vec::new())).collect();
    let mut is_renewal = false;
    for (partition, acknowledgements) in &fetch.acknowledgements {
        for acknowledgement in acknowledgements {
            is_renewal |= acknowledgement.kind == AcknowledgeType::Renew;
            batches.entry(*partition).or_default().push(AcknowledgementBatch {
                first_offset: acknowledgement.offsets.start.0,
                last_offset: acknowledgement.offsets.end.0 - 1,
                acknowledge_types: vec![acknowledgement.kind as i8],
            });
        }
    }
    let topics = batches
        .into_iter()
        .map(|(partition, acknowledgement_batches)| share_fetch::FetchTopic {
            topic_id: partition.topic.0,
            partitions: vec![share_fetch::FetchPartition {
                partition_index: partition.index.0,
                acknowledgement_batches,
            }],
        });
    let (share_acquire_mode, batch_size) = match fetch.mode {
        AcquireMode::BatchOptimized(size) => (0, size as i32),
        AcquireMode::RecordLimit => (1, 0),
    };
    ShareFetchRequest {
        group_id: Some(SHARE_GROUP.to_owned()),
        member_id: Some(fetch.member.as_str().to_owned()),
        share_session_epoch: fetch.epoch.0,
        // A request that renews locks must not fetch.
        max_bytes: if is_renewal { 0 } else { i32::MAX },
        max_records: if is_renewal { 0 } else { fetch.records_max },
        batch_size,
        share_acquire_mode,
        is_renew_ack: is_renewal,
        topics: topics.collect(),
        ..Default::default()
    }
}
