//! Test fixture: a transaction shard with a manual log, markers and clock.
#![allow(clippy::unwrap_used, clippy::new_without_default)]

use std::collections::BTreeMap;
use std::time::Duration;

use coordinator_shard::{Now, ReplyId, WriteId, WriteOutcome};
use ids::{LeaderEpoch, Moment, ProducerId};

use crate::{
    AddMode, AddPartitions, Effect, EndTxn, Event, InitProducerId, MarkerRequest, MarkerResult,
    ProducerIdAndEpoch, Record, Refusal, Reply, Request, Settings, Shard, TopicPartition,
    TransactionMetadata, TransactionVersion, TxnNotice, TxnResponse, TxnResult, TxnTimeout,
};

pub const ID: &str = "x";
pub const TIMEOUT_MS: i32 = 60_000;
pub const SETTINGS: Settings = Settings {
    timeout_ms_max: 900_000,
    abort_interval: Duration::from_secs(10),
    id_expiration_ms: 7_000_000,
    expiry_interval: Duration::from_secs(3_600),
    defer_timeout: Duration::from_millis(100),
};

/// A transaction shard with its log, its clock and its replies.
pub struct Fixture {
    shard: Shard,
    now: Moment,
    coordinator_epoch: LeaderEpoch,
    responses: BTreeMap<ReplyId, Reply>,
    request_count: u64,
    /// The cluster's transaction version.
    pub level: TransactionVersion,
    /// The next producer ID from the controller, if one is available.
    pub next_id: Option<i64>,
    /// Writes that have not completed.
    pub pending: Vec<(WriteId, Vec<Record>)>,
    /// The committed records.
    pub log: Vec<Record>,
    /// Marker requests without a result.
    pub marker_requests: Vec<MarkerRequest>,
    pub notices: Vec<TxnNotice>,
}

impl Fixture {
    /// Starts with an empty log.
    pub fn new() -> Fixture {
        Fixture::from_log(Vec::new(), Moment::START, LeaderEpoch(3), Some(100))
    }

    /// Returns a fixture whose log has the transactional ID at this epoch.
    pub fn at_epoch(epoch: i16) -> (Fixture, ProducerIdAndEpoch) {
        let mut fixture = Fixture::new();
        fixture.init(None).unwrap();
        let txn = fixture.log[0].value.as_mut().unwrap();
        txn.producer.epoch = epoch;
        let producer = txn.producer;
        (fixture.fail_over(), producer)
    }

    /// Returns a new coordinator that has loaded the committed records, and has no in-memory state.
    pub fn fail_over(&self) -> Fixture {
        Fixture::from_log(
            self.log.clone(),
            self.now,
            LeaderEpoch(self.coordinator_epoch.0 + 1),
            self.next_id,
        )
    }

    fn from_log(
        log: Vec<Record>,
        now: Moment,
        coordinator_epoch: LeaderEpoch,
        next_id: Option<i64>,
    ) -> Fixture {
        let mut shard = Shard::new(SETTINGS);
        log.iter().for_each(|record| shard.replay(record.clone()));
        let mut fixture = Fixture {
            shard,
            now,
            coordinator_epoch,
            responses: BTreeMap::new(),
            request_count: 0,
            level: TransactionVersion::Two,
            next_id,
            pending: Vec::new(),
            log,
            marker_requests: Vec::new(),
            notices: Vec::new(),
        };
        let effects = fixture.shard.on_loaded(coordinator_epoch, fixture.clock());
        fixture.apply_effects(effects);
        fixture
    }

    fn clock(&self) -> Now {
        Now {
            now: self.now,
            wall_ms: i64::try_from(self.now.since_start().as_millis()).unwrap(),
        }
    }

    fn step(&mut self, event: Event) {
        let request = match &event {
            Event::Request(_, request) => Some(request),
            _ => None,
        };
        self.shard.provide_producer_id(self.level, request, || {
            let id = self.next_id?;
            self.next_id = Some(id + 1);
            Some(ProducerId(id))
        });
        let effects = self.shard.step(event, self.clock());
        self.apply_effects(effects);
    }

    fn apply_effects(&mut self, effects: Vec<Effect>) {
        for effect in effects {
            match effect {
                Effect::Append { write, records } => self.pending.push((write, records)),
                Effect::Reply { to, reply } => {
                    assert!(self.responses.insert(to, reply).is_none(), "two responses")
                }
                Effect::WriteMarkers(marker_request) => self.marker_requests.push(marker_request),
                Effect::Notice(notice) => self.notices.push(notice),
            }
        }
    }

    /// Sends a request, and returns the ID of its reply.
    pub fn send(&mut self, request: Request) -> ReplyId {
        self.request_count += 1;
        self.step(Event::Request(ReplyId(self.request_count), request));
        ReplyId(self.request_count)
    }

    /// Returns the reply to a request, if it has one.
    pub fn response(&self, to: ReplyId) -> Option<Reply> {
        self.responses.get(&to).cloned()
    }

    /// Sends a request, commits its writes, and returns the reply.
    pub fn call(&mut self, request: Request) -> Reply {
        let to = self.send(request);
        self.commit_writes();
        self.response(to).unwrap()
    }

    /// Commits all pending writes.
    pub fn commit_writes(&mut self) {
        while !self.pending.is_empty() {
            self.complete_write(WriteOutcome::Committed);
        }
    }

    /// Completes the oldest write.
    pub fn complete_write(&mut self, outcome: WriteOutcome) {
        let (write, records) = self.pending[0].clone();
        if outcome != WriteOutcome::TimedOut {
            self.pending.remove(0);
        }
        if outcome == WriteOutcome::Committed {
            self.log.extend(records);
        }
        self.step(Event::WriteCompleted(write, outcome));
    }

    /// Writes the requested markers, failing those of these partitions.
    pub fn write_markers_except(&mut self, failing: &[i32]) {
        for MarkerRequest { id, partitions, .. } in std::mem::take(&mut self.marker_requests) {
            let (failed, done) = partitions
                .into_iter()
                .partition(|(_, index)| failing.contains(index));
            self.step(Event::MarkersWritten(MarkerResult { id, done, failed }));
        }
    }

    /// Completes all in-flight writes and markers.
    pub fn drain(&mut self) {
        self.commit_writes();
        self.write_markers_except(&[]);
        self.commit_writes();
    }

    /// Advances the clock, firing each timer when it is due.
    pub fn advance(&mut self, millis: u64) {
        let until = self.now.after(Duration::from_millis(millis));
        while let Some(due) = self.shard.next_tick().filter(|due| *due <= until) {
            self.now = self.now.max(due);
            self.step(Event::Tick);
        }
        self.now = until;
    }

    /// Initializes the producer.
    pub fn init(&mut self, expected: Option<ProducerIdAndEpoch>) -> Result<ProducerIdAndEpoch, Refusal> {
        self.call(init(ID, expected)).map(expect_producer)
    }

    /// Ends the producer's transaction.
    pub fn end(
        &mut self,
        producer: ProducerIdAndEpoch,
        txn_result: TxnResult,
        version: TransactionVersion,
    ) -> Result<ProducerIdAndEpoch, Refusal> {
        self.call(end(producer, txn_result, version)).map(expect_producer)
    }

    /// Starts a transaction of a new producer with partitions 0 and 1.
    pub fn begin_txn(&mut self) -> ProducerIdAndEpoch {
        let producer = self.init(None).unwrap();
        self.call(add(producer, &[0, 1])).unwrap();
        producer
    }

    /// Describes the transactional ID.
    pub fn describe(&mut self) -> Option<TransactionMetadata> {
        let to = self.send(Request::Describe(ID.into()));
        match self.response(to).unwrap() {
            Ok(TxnResponse::Description(txn)) => Some(*txn),
            _ => None,
        }
    }

    /// Returns the name of the transaction's state.
    pub fn state(&mut self) -> &'static str {
        self.describe().map_or("Dead", |txn| txn.state.name())
    }
}

fn expect_producer(response: TxnResponse) -> ProducerIdAndEpoch {
    match response {
        TxnResponse::Producer(producer) => producer,
        other => panic!("{other:?}"),
    }
}

/// Returns partitions of one topic.
pub fn partitions(indexes: &[i32]) -> Vec<TopicPartition> {
    indexes.iter().map(|index| ("t".into(), *index)).collect()
}

/// Returns an InitProducerId.
pub fn init(id: &str, expected: Option<ProducerIdAndEpoch>) -> Request {
    let timeout = TxnTimeout::After(TIMEOUT_MS);
    Request::Init(id.into(), InitProducerId { timeout, expected })
}

/// Returns a request that adds partitions under transaction version 2.
pub fn add(producer: ProducerIdAndEpoch, indexes: &[i32]) -> Request {
    add_with_mode(producer, indexes, AddMode::Add(TransactionVersion::Two))
}

/// Returns a request that adds or verifies partitions.
pub fn add_with_mode(producer: ProducerIdAndEpoch, indexes: &[i32], mode: AddMode) -> Request {
    let partitions = partitions(indexes);
    Request::Add(
        ID.into(),
        AddPartitions {
            producer,
            partitions,
            mode,
        },
    )
}

/// Returns an EndTxn.
pub fn end(producer: ProducerIdAndEpoch, txn_result: TxnResult, version: TransactionVersion) -> Request {
    Request::End(
        ID.into(),
        EndTxn {
            producer,
            txn_result,
            version,
        },
    )
}
