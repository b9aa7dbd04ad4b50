//! The requests of transactions, one at a time and in the version that a test chooses.
//!
//! The second version of transactions exists only in the compact encoding, so these go through the broker's own codec.
//! The conformance probes read the same answers without it.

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
use super::{Answer, Connection};

/// The bit of a batch's attributes.
const TRANSACTIONAL: i16 = 0x10;

/// A topic, and one of its partitions.
pub type Place<'a> = (&'a str, i32);

/// Who writes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Identity {
    /// The transactional id.
    pub name: String,
    /// The producer id; −1 before there is one.
    pub id: i64,
    /// Its epoch.
    pub epoch: i16,
}

impl Identity {
    /// One that has no producer id yet.
    pub fn named(name: &str) -> Identity {
        Identity {
            name: name.to_owned(),
            id: -1,
            epoch: -1,
        }
    }

    fn as_told(&self, id: i64, epoch: i16) -> Identity {
        let name = self.name.clone();
        Identity { name, id, epoch }
    }
}

/// How a transaction ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum End {
    /// What it wrote counts.
    Commit,
    /// It does not.
    Abort,
}

/// `isolation.level`
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Isolation {
    /// What open transactions have written is no obstacle.
    Uncommitted = 0,
    /// It is.
    Committed = 1,
}

/// What a coordinator of two phases asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Prepared {
    /// A transaction that is open is aborted.
    Abort = 0,
    /// It stays.
    Keep = 1,
}

fn only<T>(all: impl IntoIterator<Item = T>) -> Result<T> {
    let mut all = all.into_iter();
    let first = all.next().context("the answer is empty")?;
    ensure!(all.next().is_none(), "several answers to one question");
    Ok(first)
}

impl Connection {
    /// Any request, in this version.
    pub fn call<R: Request>(&mut self, version: i16, request: &R) -> Result<R::Response> {
        let version = ApiVersion(version);
        self.send_bytes(&frame::request(version, CorrelationId(0), Some("tests"), request)?.into_bytes())?;
        match self.answer()? {
            Answer::Frame(answer) => Ok(frame::parse_response::<R>(version, answer.into())?.1),
            other => bail!("no answer to {}: {other:?}", R::NAME),
        }
    }

    /// FindCoordinator v3 of a transactional id: the code, the node and its address.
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
    pub fn init(&mut self, who: &Identity, timeout_ms: i32) -> Result<(ErrorCode, Identity)> {
        #[allow(clippy::needless_update, reason = "later versions have more fields")]
        let request = init_producer_id::InitProducerIdRequest {
            transactional_id: Some(who.name.clone()),
            transaction_timeout_ms: timeout_ms,
            producer_id: who.id,
            producer_epoch: who.epoch,
            ..Default::default()
        };
        let told = self.call(4, &request)?;
        Ok((
            told.error_code,
            who.as_told(told.producer_id, told.producer_epoch),
        ))
    }

    /// InitProducerId v6 with two-phase commit, by hand. The name is shorter than 127 bytes.
    pub fn init_two_phases(
        &mut self,
        name: &str,
        timeout_ms: i32,
        open: Prepared,
    ) -> Result<(ErrorCode, Identity)> {
        let mut body = Writer::new();
        // The first and the last byte count tagged fields: the header's and the body's.
        body.i8(0).i8(i8::try_from(name.len() + 1)?).raw(name.as_bytes());
        body.i32(timeout_ms).i64(-1).i16(-1).i8(1).i8(open as i8).i8(0);
        let answer = self.ask(22, 6, body.bytes())?;
        let mut reader = Reader::new(&answer);
        reader.raw(5)?;
        let (code, id, epoch) = (reader.i16()?, reader.i64()?, reader.i16()?);
        Ok((ErrorCode(code), Identity::named(name).as_told(id, epoch)))
    }

    /// AddPartitionsToTxn v3, the last of clients.
    pub fn add_partition(&mut self, who: &Identity, (topic, index): Place<'_>) -> Result<ErrorCode> {
        let request = add::AddPartitionsToTxnRequest {
            v3_and_below_transactional_id: who.name.clone(),
            v3_and_below_producer_id: who.id,
            v3_and_below_producer_epoch: who.epoch,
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
    pub fn add_group(&mut self, who: &Identity, group: &str) -> Result<ErrorCode> {
        let request = add_offsets::AddOffsetsToTxnRequest {
            transactional_id: who.name.clone(),
            producer_id: who.id,
            producer_epoch: who.epoch,
            group_id: group.to_owned(),
        };
        Ok(self.call(3, &request)?.error_code)
    }

    /// Produce of one transactional batch, up to v12.
    pub fn produce_as(
        &mut self,
        version: i16,
        who: &Identity,
        place: Place<'_>,
        (sequence, values): (i32, &[&str]),
    ) -> Result<ErrorCode> {
        let values: Vec<&[u8]> = values.iter().map(|value| value.as_bytes()).collect();
        self.produce_batch_as(version, who, place, (sequence, Batch::of(&values)))
    }

    /// The same with a batch of the caller's making.
    pub fn produce_batch_as(
        &mut self,
        version: i16,
        who: &Identity,
        (topic, index): Place<'_>,
        (sequence, batch): (i32, Batch),
    ) -> Result<ErrorCode> {
        let mut batch = batch.from_producer(who.id, who.epoch, sequence);
        batch.attributes = TRANSACTIONAL;
        let records = Bytes::from(batch.bytes()).into();
        let request = produce::ProduceRequest {
            transactional_id: Some(who.name.clone()),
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

    /// TxnOffsetCommit of one offset from outside of the group, up to v5.
    pub fn stage(
        &mut self,
        version: i16,
        who: &Identity,
        group: &str,
        ((topic, index), offset): (Place<'_>, i64),
    ) -> Result<ErrorCode> {
        let partition = stage::TxnOffsetCommitRequestPartition {
            partition_index: index,
            committed_offset: offset,
            ..Default::default()
        };
        let request = stage::TxnOffsetCommitRequest {
            transactional_id: who.name.clone(),
            group_id: group.to_owned(),
            producer_id: who.id,
            producer_epoch: who.epoch,
            topics: vec![stage::TxnOffsetCommitRequestTopic {
                name: topic.to_owned(),
                partitions: vec![partition],
                ..Default::default()
            }],
            ..Default::default()
        };
        Ok(only(only(self.call(version, &request)?.topics)?.partitions)?.error_code)
    }

    /// EndTxn: the code, and who goes on. That is somebody else from v5 on.
    pub fn end(&mut self, version: i16, who: &Identity, end: End) -> Result<(ErrorCode, Identity)> {
        let request = end_txn::EndTxnRequest {
            transactional_id: who.name.clone(),
            producer_id: who.id,
            producer_epoch: who.epoch,
            committed: end == End::Commit,
        };
        let told = self.call(version, &request)?;
        let next = match version {
            5.. => who.as_told(told.producer_id, told.producer_epoch),
            _ => who.clone(),
        };
        Ok((told.error_code, next))
    }

    /// OffsetFetch v7 of one partition; `Committed` asks for a stable offset.
    pub fn offset_of(
        &mut self,
        group: &str,
        (topic, index): Place<'_>,
        level: Isolation,
    ) -> Result<(ErrorCode, i64)> {
        let request = offset_fetch::OffsetFetchRequest {
            group_id: group.to_owned(),
            topics: Some(vec![offset_fetch::OffsetFetchRequestTopic {
                name: topic.to_owned(),
                partition_indexes: vec![index],
            }]),
            require_stable: level == Isolation::Committed,
            ..Default::default()
        };
        let told = self.call(7, &request)?;
        if told.error_code != ErrorCode::NONE {
            return Ok((told.error_code, -1));
        }
        let partition = only(only(told.topics)?.partitions)?;
        Ok((partition.error_code, partition.committed_offset))
    }

    /// Fetch v12 of one partition with `read_committed`.
    pub fn fetch_committed(
        &mut self,
        (topic, index): Place<'_>,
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
            isolation_level: Isolation::Committed as i8,
            topics: vec![fetch::FetchTopic {
                topic: topic.to_owned(),
                partitions: vec![partition],
                ..Default::default()
            }],
            ..Default::default()
        };
        only(only(self.call(12, &request)?.responses)?.partitions)
    }

    /// ListOffsets v7 of one partition; −1 asks for the latest.
    pub fn offset_at(&mut self, (topic, index): Place<'_>, time: i64, level: Isolation) -> Result<i64> {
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

    /// DescribeTransactions v0 of one id.
    pub fn transaction(&mut self, name: &str) -> Result<describe_transactions::TransactionState> {
        let transactional_ids = vec![name.to_owned()];
        let request = describe_transactions::DescribeTransactionsRequest { transactional_ids };
        only(self.call(0, &request)?.transaction_states)
    }

    /// ListTransactions v0: the ids that this broker coordinates, sorted.
    pub fn transactional_ids(&mut self) -> Result<Vec<String>> {
        let told = self.call(0, &list_transactions::ListTransactionsRequest::default())?;
        ensure!(
            told.error_code == ErrorCode::NONE,
            "the list: {}",
            told.error_code
        );
        let states = told.transaction_states.into_iter();
        let mut names: Vec<String> = states.map(|state| state.transactional_id).collect();
        names.sort();
        Ok(names)
    }

    /// DescribeProducers v0 of one partition.
    pub fn producers(&mut self, (topic, index): Place<'_>) -> Result<describe_producers::PartitionResponse> {
        let topics = vec![describe_producers::TopicRequest {
            name: topic.to_owned(),
            partition_indexes: vec![index],
        }];
        let request = describe_producers::DescribeProducersRequest { topics };
        only(only(self.call(0, &request)?.topics)?.partitions)
    }
}
