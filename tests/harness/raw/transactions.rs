//! Transaction requests, sent one at a time in the version that a test chooses.
//!
//! Transaction version 2 exists only in the compact encoding, so these requests use the broker's own codec. The
//! conformance probes parse the same responses without it.

use anyhow::{Context, Result, bail, ensure};
use bytes::Bytes;
use wire::messages::{
    add_offsets_to_txn as add_offsets, add_partitions_to_txn as add, describe_producers,
    describe_transactions, end_txn, fetch, find_coordinator, init_producer_id, list_offsets,
    list_transactions, offset_fetch, produce, txn_offset_commit as stage,
};
use wire::{ApiVersion, CorrelationId, ErrorCode, Request, frame};

use super::batch::Batch;
use super::bytes::{Reader, Writer};
use super::{Connection, RawResponse};

/// The transactional bit of a batch's attributes.
const TRANSACTIONAL: i16 = 0x10;

/// A topic name and partition index.
pub type TopicPartition<'a> = (&'a str, i32);

/// The identity of a transactional producer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TxnIdentity {
    pub transactional_id: String,
    /// −1 until one is assigned.
    pub producer_id: i64,
    pub epoch: i16,
}

impl TxnIdentity {
    /// Creates an identity that has no producer id yet.
    pub fn named(name: &str) -> TxnIdentity {
        TxnIdentity {
            transactional_id: name.to_owned(),
            producer_id: -1,
            epoch: -1,
        }
    }

    fn with_id_and_epoch(&self, id: i64, epoch: i16) -> TxnIdentity {
        let name = self.transactional_id.clone();
        TxnIdentity {
            transactional_id: name,
            producer_id: id,
            epoch,
        }
    }
}

/// The outcome of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(alias = "TransactionResult")]
pub enum TxnResult {
    Commit,
    Abort,
}

/// `isolation.level`
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IsolationLevel {
    /// Reads past open transactions.
    Uncommitted = 0,
    /// Stops at the first open transaction.
    Committed = 1,
}

/// The handling of an open transaction that a two-phase commit coordinator requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PreparedTxn {
    /// Abort the open transaction.
    Abort = 0,
    /// Keep it open.
    Keep = 1,
}

fn only<T>(all: impl IntoIterator<Item = T>) -> Result<T> {
    let mut all = all.into_iter();
    let first = all.next().context("the answer is empty")?;
    ensure!(all.next().is_none(), "several answers to one question");
    Ok(first)
}

impl Connection {
    /// Sends any request in the given version and returns the response.
    pub fn call<R: Request>(&mut self, version: i16, request: &R) -> Result<R::Response> {
        let version = ApiVersion(version);
        self.send_bytes(
            &frame::request(version, CorrelationId(0), Some(&self.client_id), request)?.into_bytes(),
        )?;
        match self.receive()? {
            RawResponse::Frame(response) => Ok(frame::parse_response::<R>(version, response.into())?.1),
            other => bail!("no answer to {}: {other:?}", R::NAME),
        }
    }

    /// Sends FindCoordinator v3 for a transactional id. Returns the error code, node id and address.
    pub fn find_transaction_coordinator(&mut self, name: &str) -> Result<(ErrorCode, i32, String)> {
        let request = find_coordinator::FindCoordinatorRequest {
            key: name.to_owned(),
            key_type: 1,
            ..Default::default()
        };
        let found = self.call(3, &request)?;
        Ok((
            found.error_code,
            found.node_id,
            format!("{}:{}", found.host, found.port),
        ))
    }

    /// InitProducerId v4.
    pub fn init_txn_producer(
        &mut self,
        identity: &TxnIdentity,
        timeout_ms: i32,
    ) -> Result<(ErrorCode, TxnIdentity)> {
        #[allow(clippy::needless_update, reason = "later versions have more fields")]
        let request = init_producer_id::InitProducerIdRequest {
            transactional_id: Some(identity.transactional_id.clone()),
            transaction_timeout_ms: timeout_ms,
            producer_id: identity.producer_id,
            producer_epoch: identity.epoch,
            ..Default::default()
        };
        let response = self.call(4, &request)?;
        Ok((
            response.error_code,
            identity.with_id_and_epoch(response.producer_id, response.producer_epoch),
        ))
    }

    /// Sends a hand-encoded InitProducerId v6 with two-phase commit. `name` must be shorter than 127 bytes.
    pub fn init_two_phase(
        &mut self,
        name: &str,
        timeout_ms: i32,
        open: PreparedTxn,
    ) -> Result<(ErrorCode, TxnIdentity)> {
        let mut body = Writer::new();
        // The first and last bytes are the tagged field counts of the header and the body.
        body.i8(0).i8(i8::try_from(name.len() + 1)?).raw(name.as_bytes());
        body.i32(timeout_ms).i64(-1).i16(-1).i8(1).i8(open as i8).i8(0);
        let response = self.request(22, 6, body.bytes())?;
        let mut reader = Reader::new(&response);
        reader.raw(5)?;
        let (code, id, epoch) = (reader.i16()?, reader.i64()?, reader.i16()?);
        Ok((
            ErrorCode(code),
            TxnIdentity::named(name).with_id_and_epoch(id, epoch),
        ))
    }

    /// AddPartitionsToTxn v3, the last version that clients use.
    pub fn add_partition(
        &mut self,
        identity: &TxnIdentity,
        (topic, index): TopicPartition<'_>,
    ) -> Result<ErrorCode> {
        let request = add::AddPartitionsToTxnRequest {
            v3_and_below_transactional_id: identity.transactional_id.clone(),
            v3_and_below_producer_id: identity.producer_id,
            v3_and_below_producer_epoch: identity.epoch,
            v3_and_below_topics: vec![add::AddPartitionsToTxnTopic {
                name: topic.to_owned(),
                partitions: vec![index],
            }],
            ..Default::default()
        };
        let topic = only(self.call(3, &request)?.results_by_topic_v3_and_below)?;
        Ok(only(topic.results_by_partition)?.partition_error_code)
    }

    /// AddOffsetsToTxn v3.
    pub fn add_offsets(&mut self, identity: &TxnIdentity, group: &str) -> Result<ErrorCode> {
        let request = add_offsets::AddOffsetsToTxnRequest {
            transactional_id: identity.transactional_id.clone(),
            producer_id: identity.producer_id,
            producer_epoch: identity.epoch,
            group_id: group.to_owned(),
        };
        Ok(self.call(3, &request)?.error_code)
    }

    /// Produces one transactional batch. Supports versions up to 12.
    pub fn produce_txn(
        &mut self,
        version: i16,
        identity: &TxnIdentity,
        topic_partition: TopicPartition<'_>,
        (sequence, values): (i32, &[&str]),
    ) -> Result<ErrorCode> {
        let values: Vec<&[u8]> = values.iter().map(|value| value.as_bytes()).collect();
        self.produce_txn_batch(
            version,
            identity,
            topic_partition,
            (sequence, Batch::new(&values)),
        )
    }

    /// Like `produce_txn`, with a batch built by the caller.
    pub fn produce_txn_batch(
        &mut self,
        version: i16,
        identity: &TxnIdentity,
        (topic, index): TopicPartition<'_>,
        (sequence, batch): (i32, Batch),
    ) -> Result<ErrorCode> {
        let mut batch = batch.with_producer(identity.producer_id, identity.epoch, sequence);
        batch.attributes = TRANSACTIONAL;
        let records = Bytes::from(batch.bytes()).into();
        let request = produce::ProduceRequest {
            transactional_id: Some(identity.transactional_id.clone()),
            acks: -1,
            timeout_ms: 30_000,
            topic_data: vec![produce::TopicProduceData {
                name: topic.to_owned(),
                partition_data: vec![produce::PartitionProduceData { index, records }],
                ..Default::default()
            }],
        };
        Ok(only(only(self.call(version, &request)?.responses)?.partition_responses)?.error_code)
    }

    /// Sends TxnOffsetCommit (up to v5) for one offset, as a non-member of the group.
    pub fn txn_offset_commit(
        &mut self,
        version: i16,
        identity: &TxnIdentity,
        group: &str,
        ((topic, index), offset): (TopicPartition<'_>, i64),
    ) -> Result<ErrorCode> {
        let partition = stage::TxnOffsetCommitRequestPartition {
            partition_index: index,
            committed_offset: offset,
            ..Default::default()
        };
        let request = stage::TxnOffsetCommitRequest {
            transactional_id: identity.transactional_id.clone(),
            group_id: group.to_owned(),
            producer_id: identity.producer_id,
            producer_epoch: identity.epoch,
            topics: vec![stage::TxnOffsetCommitRequestTopic {
                name: topic.to_owned(),
                partitions: vec![partition],
                ..Default::default()
            }],
            ..Default::default()
        };
        Ok(only(only(self.call(version, &request)?.topics)?.partitions)?.error_code)
    }

    /// Sends EndTxn. Returns the error code and the identity for the next transaction, which changes from v5 on.
    pub fn end_txn(
        &mut self,
        version: i16,
        identity: &TxnIdentity,
        end: TxnResult,
    ) -> Result<(ErrorCode, TxnIdentity)> {
        let request = end_txn::EndTxnRequest {
            transactional_id: identity.transactional_id.clone(),
            producer_id: identity.producer_id,
            producer_epoch: identity.epoch,
            committed: end == TxnResult::Commit,
        };
        let response = self.call(version, &request)?;
        let next = match version {
            5.. => identity.with_id_and_epoch(response.producer_id, response.producer_epoch),
            _ => identity.clone(),
        };
        Ok((response.error_code, next))
    }

    /// Sends OffsetFetch v7 for one partition. `Committed` requests a stable offset.
    pub fn fetch_offset(
        &mut self,
        group: &str,
        (topic, index): TopicPartition<'_>,
        level: IsolationLevel,
    ) -> Result<(ErrorCode, i64)> {
        let request = offset_fetch::OffsetFetchRequest {
            group_id: group.to_owned(),
            topics: Some(vec![offset_fetch::OffsetFetchRequestTopic {
                name: topic.to_owned(),
                partition_indexes: vec![index],
            }]),
            require_stable: level == IsolationLevel::Committed,
            ..Default::default()
        };
        let response = self.call(7, &request)?;
        if response.error_code != ErrorCode::NONE {
            return Ok((response.error_code, -1));
        }
        let partition = only(only(response.topics)?.partitions)?;
        Ok((partition.error_code, partition.committed_offset))
    }

    /// Sends Fetch v12 for one partition with `read_committed`.
    pub fn fetch_committed(
        &mut self,
        (topic, index): TopicPartition<'_>,
        offset: i64,
        wait_ms: i32,
    ) -> Result<fetch::PartitionData> {
        let partition = fetch::FetchPartition {
            partition: index,
            fetch_offset: offset,
            partition_max_bytes: 10 << 20,
            ..Default::default()
        };
        let request = fetch::FetchRequest {
            max_wait_ms: wait_ms,
            min_bytes: 1,
            isolation_level: IsolationLevel::Committed as i8,
            topics: vec![fetch::FetchTopic {
                topic: topic.to_owned(),
                partitions: vec![partition],
                ..Default::default()
            }],
            ..Default::default()
        };
        only(only(self.call(12, &request)?.responses)?.partitions)
    }

    /// Sends ListOffsets v7 for one partition. A `time` of −1 requests the latest offset.
    pub fn offset_at(
        &mut self,
        (topic, index): TopicPartition<'_>,
        time: i64,
        level: IsolationLevel,
    ) -> Result<i64> {
        let partition = list_offsets::ListOffsetsPartition {
            partition_index: index,
            timestamp: time,
            ..Default::default()
        };
        let request = list_offsets::ListOffsetsRequest {
            replica_id: -1,
            isolation_level: level as i8,
            topics: vec![list_offsets::ListOffsetsTopic {
                name: topic.to_owned(),
                partitions: vec![partition],
            }],
            ..Default::default()
        };
        let found = only(only(self.call(7, &request)?.topics)?.partitions)?;
        ensure!(found.error_code == ErrorCode::NONE, "{found:?}");
        Ok(found.offset)
    }

    /// Sends DescribeTransactions v0 for one transactional id.
    pub fn describe_transaction(&mut self, name: &str) -> Result<describe_transactions::TransactionState> {
        let transactional_ids = vec![name.to_owned()];
        let request = describe_transactions::DescribeTransactionsRequest { transactional_ids };
        only(self.call(0, &request)?.transaction_states)
    }

    /// Sends ListTransactions v0. Returns the sorted ids that this broker coordinates.
    pub fn list_transactions(&mut self) -> Result<Vec<String>> {
        let response = self.call(0, &list_transactions::ListTransactionsRequest::default())?;
        ensure!(
            response.error_code == ErrorCode::NONE,
            "the list: {}",
            response.error_code
        );
        let states = response.transaction_states.into_iter();
        let mut names: Vec<String> = states.map(|state| state.transactional_id).collect();
        names.sort();
        Ok(names)
    }

    /// Sends DescribeProducers v0 for one partition.
    pub fn describe_producers(
        &mut self,
        (topic, index): TopicPartition<'_>,
    ) -> Result<describe_producers::PartitionResponse> {
        let topics = vec![describe_producers::TopicRequest {
            name: topic.to_owned(),
            partition_indexes: vec![index],
        }];
        let request = describe_producers::DescribeProducersRequest { topics };
        only(only(self.call(0, &request)?.topics)?.partitions)
    }
}
