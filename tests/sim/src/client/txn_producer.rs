//! A transactional producer. It writes one record to each of some ledger partitions, may commit an offset, and then
//! commits or aborts. Sometimes it aborts with records in flight, or pauses until the transaction times out. Two
//! producers may share an ID and fence each other.
//!
//! A producer may commit its offset as a member of a consumer group. It then joins before each commit, and sometimes
//! leaves while the commit is in flight.
//!
//! Before version 2, a late message of one transaction looks the same as a message of the next, so such a producer
//! takes a new epoch for each transaction, as Flink's does.

use std::collections::VecDeque;
use std::time::Duration;

use broker_core::produce::Acks;
use coordinator_core::{CoordinatorType, GROUP_METADATA_TOPIC};
use coordinator_shard::WriteError;
use ids::{BrokerId, PartitionId};
use transactions_core::{
    AddMode, AddPartitions, EndTxn, InitProducerId, ProducerIdAndEpoch, Refusal, Request, TransactionVersion,
    TransactionalId, TxnResponse, TxnResult, TxnTimeout,
};
use wire::batch::{BatchBuilder, ProducerState};
use wire::codec::Codec;

use super::pending_requests::{PendingRequest, PendingRequests};
use crate::coverage::Mark;
use crate::message::{
    ClientError, GroupRequest, LEDGER, RequestBody, ResponseBody, TxnIdentity, TxnOffsetCommit,
};
use crate::node::{ClientCommand, Input, Output, Process, SimTime};
use crate::observation::{Observation, TransactionName, TransactionPart};
use crate::rng::Rng;
use crate::timeline::Fact;

/// `transaction.timeout.ms`
const TXN_TIMEOUT_MS: i32 = 2_000;
/// A pause longer than the transaction timeout.
const STALL: Duration = Duration::from_millis(2_600);

/// Behavior of a transactional producer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TxnProducerConfig {
    /// The number of its transactional id.
    pub id: u32,
    /// The transaction protocol version.
    pub version: TransactionVersion,
    /// Maximum pause between transactions.
    pub pause: Duration,
    /// Transactions per thousand that abort with writes in flight. A third as many stall past the timeout.
    pub early_abort_per_mille: u64,
    /// If set, the producer often takes a new transactional ID. No later marker of the old producer ID then hides a
    /// transaction that reopened.
    pub changes_id: bool,
    /// If set, the producer commits offsets as a member of a consumer group.
    pub is_member: bool,
}

/// The purpose of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Task {
    Init,
    Add,
    Join,
    Leave,
    Write(TransactionPart),
    End(TxnResult),
}

/// A transactional producer.
pub struct TxnProducer {
    name: TransactionName,
    id: TransactionalId,
    txn_config: TxnProducerConfig,
    rng: Rng,
    requests: PendingRequests<Task>,
    producer: Option<ProducerIdAndEpoch>,
    /// The member epoch from the last response to [`Task::Join`].
    member_epoch: Option<groups_core::Epoch>,
    /// The writes of the current transaction.
    parts: Vec<TransactionPart>,
    /// Remaining steps: a pause, then requests that are sent together.
    steps: VecDeque<(Duration, Vec<Task>)>,
    settling: bool,
}

/// Returns the group in which a client commits its offsets.
#[must_use]
pub fn group_of(client: u32) -> String {
    format!("ledger-{client}")
}

impl TxnProducer {
    /// Creates a producer that has no producer ID yet.
    #[must_use]
    pub fn new(me: u32, brokers: Vec<BrokerId>, txn_config: TxnProducerConfig, seed: u64) -> Self {
        Self {
            name: TransactionName {
                client: me,
                number: 0,
            },
            id: format!("transactor-{}", txn_config.id).into(),
            txn_config,
            rng: Rng::new(seed, &format!("transactor {me}")),
            requests: PendingRequests::new(me, brokers, seed),
            producer: None,
            member_epoch: None,
            parts: Vec::new(),
            steps: VecDeque::new(),
            settling: false,
        }
    }

    /// Returns true once the producer has stopped. The timeout ends any transaction left open.
    #[must_use]
    pub fn is_settled(&self) -> bool {
        self.settling && self.requests.is_empty() && self.steps.is_empty()
    }

    fn plan_transaction(&mut self) {
        let pause = self.rng.duration(Duration::ZERO, self.txn_config.pause);
        if self.producer.is_none() {
            return self.steps.push_back((pause, vec![Task::Init]));
        }
        self.name.number += 1;
        let ledger = self
            .requests
            .partitions(LEDGER)
            .into_iter()
            .map(|partition| partition.index.0);
        let all = ledger
            .map(TransactionPart::Record)
            .chain([TransactionPart::Offset]);
        self.parts = all.filter(|_| self.rng.per_mille(700)).collect();
        if self.parts.is_empty() {
            self.parts.push(TransactionPart::Record(0));
        }
        let mut writes: Vec<Task> = self.parts.iter().copied().map(Task::Write).collect();
        let is_old = self.txn_config.version != TransactionVersion::Two;
        self.steps
            .push_back((pause, is_old.then_some(Task::Add).into_iter().collect()));
        if self.txn_config.is_member && self.parts.contains(&TransactionPart::Offset) {
            self.steps.push_back((Duration::ZERO, vec![Task::Join]));
            if self.rng.per_mille(150) {
                let position = self.rng.between(0, writes.len() as u64);
                writes.insert(position as usize, Task::Leave);
            }
        }
        let before_last = self.stall();
        let before_end = self.stall();
        if self.rng.per_mille(self.txn_config.early_abort_per_mille) {
            writes.push(Task::End(TxnResult::Abort));
            return self.steps.push_back((Duration::ZERO, writes));
        }
        if !before_last.is_zero() {
            self.steps.push_back((Duration::ZERO, writes.split_off(1)));
        }
        let end = Task::End(TxnResult::from_committed(self.rng.per_mille(750)));
        self.steps
            .extend([(before_last, writes), (before_end, vec![end])]);
    }

    fn stall(&mut self) -> Duration {
        if self.rng.per_mille(self.txn_config.early_abort_per_mille / 6) {
            STALL
        } else {
            Duration::ZERO
        }
    }

    /// Starts the next step once the previous one is done.
    fn advance(&mut self, at: SimTime, out: &mut Vec<Output>) {
        let has_metadata = [
            LEDGER,
            GROUP_METADATA_TOPIC,
            CoordinatorType::Transactions.topic(),
        ]
        .map(|topic| !self.requests.partitions(topic).is_empty());
        let mut due = at.elapsed;
        while self.requests.is_empty() && has_metadata == [true; 3] && !self.is_settled() {
            if self.steps.is_empty() {
                self.plan_transaction();
            }
            let (pause, mut tasks) = self.steps.pop_front().expect("something is planned");
            // A metadata rollback can take back a partition that the transaction was planned with.
            let count = self.requests.partitions(LEDGER).len();
            let is_gone = |task: &Task| matches!(task, Task::Write(TransactionPart::Record(index)) if count <= *index as usize);
            if tasks.iter().any(is_gone) {
                self.steps.clear();
                tasks = vec![Task::End(TxnResult::Abort)];
            }
            due += pause;
            for task in tasks {
                if task == Task::End(TxnResult::Commit) {
                    let name = self.name;
                    let parts = self.parts.clone();
                    out.push(Output::Observe(Observation::CommitRequested { name, parts }));
                }
                let request = self.build_request(task, at.wall_ms).expect("all is located");
                self.requests.enqueue(request, due);
            }
        }
    }

    fn build_request(&self, purpose: Task, wall_ms: i64) -> Option<PendingRequest<Task>> {
        let offsets = self
            .requests
            .coordinator_partition(CoordinatorType::Groups, &group_of(self.name.client))?;
        let (to, body) = match purpose {
            Task::Write(part) => self.write(part, offsets, wall_ms)?,
            Task::Join => (offsets, self.heartbeat(groups_core::Epoch::JOIN)),
            Task::Leave => (offsets, self.heartbeat(groups_core::Epoch::LEAVE)),
            _ => {
                let coordinator = self
                    .requests
                    .coordinator_partition(CoordinatorType::Transactions, self.id.as_str())?;
                (
                    coordinator,
                    RequestBody::Transaction(self.coordinator_request(purpose, offsets)),
                )
            }
        };
        Some(PendingRequest {
            purpose,
            to,
            any_replica: false,
            body,
        })
    }

    fn member_id(&self) -> groups_core::MemberId {
        format!("member-{}", self.name.client).as_str().into()
    }

    fn heartbeat(&self, epoch: groups_core::Epoch) -> RequestBody {
        let group = group_of(self.name.client);
        let heartbeat = groups_core::ConsumerHeartbeat {
            group: group.as_str().into(),
            member: self.member_id(),
            epoch,
            rebalance_timeout_ms: Some(TXN_TIMEOUT_MS),
            topic_names: Some([LEDGER.into()].into()),
            owned: Some(groups_core::Partitions::default()),
            ..groups_core::ConsumerHeartbeat::default()
        };
        let request = groups_core::Request::ConsumerHeartbeat(Box::new(heartbeat));
        RequestBody::Group(group, Box::new(GroupRequest::Member(request)))
    }

    fn coordinator_request(&self, task: Task, offsets: PartitionId) -> Request {
        let id = self.id.clone();
        let version = self.txn_config.version;
        let (Some(producer), false) = (self.producer, task == Task::Init) else {
            let timeout = TxnTimeout::After(TXN_TIMEOUT_MS);
            let expected = self.producer;
            return Request::Init(id, InitProducerId { timeout, expected });
        };
        if let Task::End(decision) = task {
            return Request::End(
                id,
                EndTxn {
                    producer,
                    txn_result: decision,
                    version,
                },
            );
        }
        let named = self.parts.iter().map(|part| match part {
            TransactionPart::Record(index) => (LEDGER.into(), *index),
            TransactionPart::Offset => (GROUP_METADATA_TOPIC.into(), offsets.index.0),
        });
        let partitions = named.collect();
        let adding = AddMode::Add(version);
        Request::Add(
            id,
            AddPartitions {
                producer,
                partitions,
                mode: adding,
            },
        )
    }

    fn write(
        &self,
        part: TransactionPart,
        offsets: PartitionId,
        wall_ms: i64,
    ) -> Option<(PartitionId, RequestBody)> {
        let ledger = self.requests.partitions(LEDGER);
        let writer = TxnIdentity {
            id: self.id.clone(),
            producer: self.producer?,
            version: self.txn_config.version,
        };
        if let TransactionPart::Record(index) = part {
            let partition = *ledger.get(usize::try_from(index).ok()?)?;
            return Some((partition, self.produce(partition, writer, wall_ms)));
        }
        let group = group_of(self.name.client);
        let partition = ledger[0];
        let commit = self.name.to_string();
        Some((
            offsets,
            RequestBody::TxnOffsetCommit(Box::new(TxnOffsetCommit {
                writer,
                group,
                member: self.member_epoch.map(|epoch| (self.member_id(), epoch.0)),
                partition,
                commit,
            })),
        ))
    }

    /// Builds a produce with a unique key, so compaction may remove only aborted records.
    fn produce(&self, partition: PartitionId, writer: TxnIdentity, wall_ms: i64) -> RequestBody {
        let mut builder = BatchBuilder::new(Codec::None)
            .transactional()
            .producer(ProducerState {
                id: writer.producer.id.0,
                epoch: writer.producer.epoch,
                base_sequence: 0,
            });
        let name = self.name.to_string();
        builder.append(wall_ms, Some(name.as_bytes()), Some(name.as_bytes()), &[]);
        RequestBody::Produce {
            partition,
            batch: builder.build(),
            writer: Some(writer),
            acks: Acks::All,
        }
    }

    fn note_response(&self, task: Task, response: &ResponseBody, out: &mut Vec<Output>) {
        if !matches!(task, Task::End(_)) {
            return;
        }
        let is_old = self.txn_config.version != TransactionVersion::Two;
        if is_old && matches!(response, ResponseBody::Transaction(Ok(_))) {
            out.push(Output::Note(Fact::OldTransactionEnded.into(), None));
        } else if !is_old && is_fatal(response) {
            out.push(Output::Note(Fact::EndTxnFenced.into(), None));
        }
    }

    fn on_response(
        &mut self,
        now: Duration,
        request: PendingRequest<Task>,
        response: ResponseBody,
        out: &mut Vec<Output>,
    ) {
        self.note_response(request.purpose, &response, out);
        match (request.purpose, response) {
            (Task::Init, ResponseBody::Transaction(Ok(TxnResponse::Producer(producer)))) => {
                self.producer = Some(producer)
            }
            (Task::End(decision), ResponseBody::Transaction(Ok(TxnResponse::Producer(next)))) => {
                out.push(Output::Observe(Observation::TransactionEnded {
                    name: self.name,
                    decision,
                }));
                self.requests.clear();
                self.producer = (self.txn_config.version == TransactionVersion::Two).then_some(next);
                if self.txn_config.changes_id && self.rng.per_mille(500) {
                    self.id = format!("transactor-{}", self.name).into();
                    self.producer = None;
                }
            }
            (Task::Write(TransactionPart::Record(partition)), ResponseBody::Produce(Ok(offset))) => {
                let name = self.name;
                out.push(Output::Observe(Observation::RecordWritten {
                    name,
                    partition,
                    offset,
                }));
            }
            (Task::Join, ResponseBody::Group(Ok(groups_core::Reply::ConsumerHeartbeat(Ok(joined))))) => {
                self.member_epoch = Some(joined.epoch);
            }
            (Task::Join, ResponseBody::UnsupportedVersion) => self.member_epoch = None,
            // The session timeout removes a member whose leave has failed.
            (Task::Leave, _) => {}
            (_, ResponseBody::Group(Ok(groups_core::Reply::Commit(Ok(_)))))
                if self.member_epoch.is_some() =>
            {
                out.push(Output::Mark(Mark::TxnOffsetOfMember));
            }
            (_, ResponseBody::Transaction(Ok(_)) | ResponseBody::Produce(Ok(_)))
            | (_, ResponseBody::Group(Ok(groups_core::Reply::Commit(Ok(_))))) => {}
            (_, ResponseBody::Transaction(Err(Refusal::TransactionTimedOut))) => self.recover_from_timeout(),
            (_, response) if is_fatal(&response) => {
                // If an abort is already in flight, let it finish.
                if self
                    .requests
                    .purposes()
                    .all(|task| *task != Task::End(TxnResult::Abort))
                {
                    out.push(Output::Mark(Mark::ProducerFenced));
                    self.requests.clear();
                    self.steps.clear();
                    self.producer = None;
                    if is_rejected_member(&response) {
                        // This aborts the transaction. Its timeout may be late, after a coordinator's clock has jumped.
                        self.steps.push_back((Duration::ZERO, vec![Task::Init]));
                    }
                }
            }
            _ => self.requests.retry(request, now),
        }
    }

    /// A metadata rollback may lose an empty last partition. A real producer's write to it times out.
    fn abort_if_partition_is_gone(&mut self) {
        let count = self.requests.partitions(LEDGER).len() as i32;
        let is_gone =
            |task: &Task| matches!(task, Task::Write(TransactionPart::Record(index)) if count <= *index);
        if count > 0 && self.requests.purposes().any(is_gone) {
            self.requests.clear();
            self.steps = [(Duration::ZERO, vec![Task::Init])].into();
            self.producer = None;
        }
    }

    /// Gets the next epoch without fencing anybody.
    fn recover_from_timeout(&mut self) {
        self.requests.clear();
        self.steps.clear();
        let tasks: &[Task] = if self.txn_config.version == TransactionVersion::Two {
            &[Task::End(TxnResult::Abort)]
        } else {
            // The first one returns the epoch of the abort markers. A late one would end the next transaction, as it can any
            // transaction of a producer that keeps its epoch.
            &[Task::Init, Task::Init]
        };
        self.steps
            .extend(tasks.iter().map(|task| (Duration::ZERO, vec![*task])));
    }
}

/// Returns true if a retry would fail with the same error.
fn is_fatal(response: &ResponseBody) -> bool {
    match response {
        ResponseBody::Transaction(Err(reason)) => {
            matches!(
                reason,
                Refusal::ProducerFenced | Refusal::InvalidProducerIdMapping | Refusal::InvalidState
            )
        }
        ResponseBody::Produce(Err(reason)) => {
            matches!(reason, ClientError::Refused(_) | ClientError::OutOfOrderSequence)
        }
        ResponseBody::Group(Ok(groups_core::Reply::Commit(Err(groups_core::Refusal::WriteFailed(
            reason,
        ))))) => {
            matches!(reason, WriteError::ProducerFenced | WriteError::InvalidTxnState)
        }
        _ => is_rejected_member(response),
    }
}

/// Returns true if the member has left or has been fenced. Its group may have expired since.
fn is_rejected_member(response: &ResponseBody) -> bool {
    let ResponseBody::Group(Ok(groups_core::Reply::Commit(Err(reason)))) = response else {
        return false;
    };
    !matches!(reason, groups_core::Refusal::WriteFailed(_))
}

impl Process for TxnProducer {
    fn handle_input(&mut self, at: SimTime, input: Input) -> Vec<Output> {
        let mut out = Vec::new();
        self.settling |= matches!(input, Input::Client(ClientCommand::Settle));
        if let Some((request, response)) = self.requests.handle_input(at.elapsed, input) {
            self.on_response(at.elapsed, request, response, &mut out);
        }
        if self.settling {
            self.abort_if_partition_is_gone();
        }
        self.advance(at, &mut out);
        self.requests.poll(at.elapsed, &mut out);
        out
    }

    fn next_tick(&self) -> Option<Duration> {
        Some(self.requests.next_tick())
    }
}
