//! A `read_committed` consumer. It reads the ledger from any replica and the writers' committed offsets, and reports
//! every transaction that it sees to the checkers.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use broker_core::fetch::IsolationLevel;
use coordinator_core::CoordinatorType;
use groups_core::{OffsetFetch, OffsetFetchTopic, OffsetStability};
use ids::{BrokerId, Offset, PartitionId};
use wire::batch::{Batches, EndTxnMarker};

use super::pending_requests::{PendingRequest, PendingRequests};
use super::txn_producer::group_of;
use crate::coverage::Mark;
use crate::message::{ClientError, FetchedData, GroupRequest, LEDGER, RequestBody, ResponseBody};
use crate::node::{Input, Output, Process, SimTime};
use crate::observation::{Observation, TransactionName};
use crate::rng::Rng;

/// Far above the size of any decompressed batch in the simulation.
const BODY_BYTES_MAX: usize = 1 << 20;
/// Interval between fetches of a group's offset.
const OFFSET_POLL_INTERVAL: Duration = Duration::from_millis(150);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum FetchTarget {
    Records(PartitionId),
    /// The committed offset of this client's group.
    Offset(u32),
}

/// A `read_committed` consumer.
pub struct CommittedReader {
    me: u32,
    writers: Vec<u32>,
    rng: Rng,
    requests: PendingRequests<FetchTarget>,
    position: BTreeMap<PartitionId, Offset>,
    /// The time at which each writer's offset was last fetched.
    fetched_at: BTreeMap<u32, Duration>,
}

impl CommittedReader {
    /// Creates a reader that reads the output of `writers` from the beginning.
    #[must_use]
    pub fn new(me: u32, brokers: Vec<BrokerId>, writers: Vec<u32>, seed: u64) -> Self {
        Self {
            me,
            writers,
            rng: Rng::new(seed, &format!("auditor {me}")),
            requests: PendingRequests::new(me, brokers, seed),
            position: BTreeMap::new(),
            fetched_at: BTreeMap::new(),
        }
    }

    /// Returns the next offset to read from a partition.
    #[must_use]
    pub fn position(&self, partition: PartitionId) -> Offset {
        self.position.get(&partition).copied().unwrap_or_default()
    }

    /// Returns true if every writer's offset has been fetched after `since`.
    #[must_use]
    pub fn has_offsets_since(&self, since: Duration) -> bool {
        self.writers
            .iter()
            .all(|writer| self.fetched_at.get(writer).is_some_and(|at| since < *at))
    }

    fn enqueue_fetches(&mut self, now: Duration) {
        let ledger = self.requests.partitions(LEDGER);
        let records = ledger.iter().copied().map(FetchTarget::Records);
        let targets: Vec<FetchTarget> = records
            .chain(self.writers.iter().copied().map(FetchTarget::Offset))
            .collect();
        for target in targets {
            if self.requests.purposes().any(|open| *open == target) {
                continue;
            }
            let (to, body, due) = match target {
                FetchTarget::Records(partition) => {
                    let body = RequestBody::Fetch {
                        partition,
                        offset: self.position(partition),
                        leader_epoch: None,
                        isolation: IsolationLevel::ReadCommitted,
                    };
                    (Some(partition), body, now)
                }
                FetchTarget::Offset(writer) => {
                    let Some(first) = ledger.first() else { continue };
                    let to = self
                        .requests
                        .coordinator_partition(CoordinatorType::Groups, &group_of(writer));
                    (to, offset_fetch(writer, *first), now + OFFSET_POLL_INTERVAL)
                }
            };
            let any_replica = matches!(target, FetchTarget::Records(_)) && self.rng.per_mille(400);
            if let Some(to) = to {
                self.requests.enqueue(
                    PendingRequest {
                        purpose: target,
                        to,
                        any_replica,
                        body,
                    },
                    due,
                );
            }
        }
    }

    /// Reads fetched batches. Like real clients, it skips a producer's records from the start of an aborted transaction
    /// to its marker.
    fn read(&mut self, partition: PartitionId, fetched: FetchedData, out: &mut Vec<Output>) {
        let mut pending_aborts = fetched.aborted;
        let mut aborted = BTreeSet::new();
        let next = self.position.entry(partition).or_default();
        for batch in Batches::new(fetched.batches).map_while(Result::ok) {
            let Some(body) = batch.check().and_then(|()| batch.body(BODY_BYTES_MAX)).ok() else {
                break;
            };
            let header = batch.header;
            let started = pending_aborts.extract_if(.., |transaction| {
                transaction.first_offset.0 <= header.last_offset()
            });
            aborted.extend(started.map(|transaction| transaction.producer.0));
            if EndTxnMarker::from_batch(&batch).is_some_and(|marker| !marker.committed) {
                aborted.remove(&header.producer_id);
            }
            *next = Offset(header.last_offset() + 1).max(*next);
            if header.attributes.is_control() {
                continue;
            }
            if aborted.contains(&header.producer_id) {
                out.push(Output::Mark(Mark::AbortedSkipped));
                continue;
            }
            for record in batch.records(&body).map_while(Result::ok) {
                let name = std::str::from_utf8(record.value.unwrap_or_default())
                    .ok()
                    .and_then(TransactionName::parse);
                out.push(Output::Observe(Observation::RecordRead {
                    reader: self.me,
                    name: name.expect("only transactors write here"),
                    partition: partition.index.0,
                }));
            }
        }
    }

    fn on_response(
        &mut self,
        now: Duration,
        request: PendingRequest<FetchTarget>,
        response: ResponseBody,
        out: &mut Vec<Output>,
    ) {
        match (request.purpose, response) {
            (FetchTarget::Records(partition), ResponseBody::Fetch(Ok(fetched))) => {
                let before = self.position(partition);
                self.read(partition, fetched, out);
                // There was no data yet.
                if self.position(partition) == before {
                    self.requests.retry(request, now);
                }
            }
            (
                FetchTarget::Records(partition),
                ResponseBody::Fetch(Err(ClientError::OffsetOutOfRange { log_start })),
            ) if self.position(partition) < log_start => {
                let offsets = self.position(partition)..log_start;
                self.position.insert(partition, log_start);
                let reader = self.me;
                let partition = partition.index.0;
                out.push(Output::Observe(Observation::RecordsSkipped {
                    reader,
                    partition,
                    offsets,
                }));
            }
            (FetchTarget::Offset(writer), ResponseBody::Group(Ok(groups_core::Reply::Fetch(Ok(topics))))) => {
                if !topics[0].unstable.is_empty() {
                    return out.push(Output::Mark(Mark::OffsetUnstable));
                }
                self.fetched_at.insert(writer, now);
                let name = topics[0].partitions[0]
                    .1
                    .as_ref()
                    .and_then(|value| TransactionName::parse(&value.metadata));
                let reader = self.me;
                out.push(Output::Observe(Observation::OffsetRead { reader, writer, name }));
            }
            _ => self.requests.retry(request, now),
        }
    }
}

fn offset_fetch(writer: u32, partition: PartitionId) -> RequestBody {
    let topic = OffsetFetchTopic {
        name: LEDGER.into(),
        id: Some(partition.topic),
        partitions: vec![partition.index.0],
    };
    let fetch = OffsetFetch {
        group: group_of(writer).into(),
        topics: Some(vec![topic]),
        stability: OffsetStability::RequireStable,
        member: None,
    };
    RequestBody::Group(
        group_of(writer),
        Box::new(GroupRequest::Member(groups_core::Request::Fetch(fetch))),
    )
}

impl Process for CommittedReader {
    fn handle_input(&mut self, at: SimTime, input: Input) -> Vec<Output> {
        let mut out = Vec::new();
        if let Some((request, response)) = self.requests.handle_input(at.elapsed, input) {
            self.on_response(at.elapsed, request, response, &mut out);
        }
        self.enqueue_fetches(at.elapsed);
        self.requests.poll(at.elapsed, &mut out);
        out
    }

    fn next_tick(&self) -> Option<Duration> {
        Some(self.requests.next_tick())
    }
}
