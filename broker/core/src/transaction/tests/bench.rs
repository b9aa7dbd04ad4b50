//! The shard, its log, its markers and its clock.

use std::collections::BTreeMap;
use std::time::Duration;

use ids::{LeaderEpoch, Moment, ProducerId};

use crate::shard::{Outcome, ReplyId, Stamp, WriteId};
use crate::transaction::{
    Add, Adding, Answer, Decision, Effect, End, Event, Init, Marked, Marking, Notice, Producer, Record,
    Refusal, Reply, Request, Settings, Shard, Timeout, TopicPartition, Transaction, Version,
};

pub const ID: &str = "x";
pub const TIMEOUT_MS: i32 = 60_000;
pub const SETTINGS: Settings = Settings {
    timeout_ms_max: 900_000,
    abort_interval: Duration::from_secs(10),
    id_expiration_ms: 7_000_000,
    expiry_interval: Duration::from_secs(3_600),
    hold_max: Duration::from_millis(100),
};

pub struct Bench {
    shard: Shard,
    now: Moment,
    under: LeaderEpoch,
    answers: BTreeMap<ReplyId, Reply>,
    asked: u64,
    /// The cluster's.
    pub level: Version,
    /// The next that the controller gives, if it gives any.
    pub next_id: Option<i64>,
    /// Asked for and not settled.
    pub pending: Vec<(WriteId, Vec<Record>)>,
    /// Committed.
    pub log: Vec<Record>,
    /// Asked for and not answered.
    pub markings: Vec<Marking>,
    pub notices: Vec<Notice>,
}

impl Bench {
    pub fn new() -> Bench {
        Bench::after(Vec::new(), Moment::START, LeaderEpoch(3), Some(100))
    }

    /// One whose log has the id at this epoch.
    pub fn at_epoch(epoch: i16) -> (Bench, Producer) {
        let mut bench = Bench::new();
        bench.init(None).unwrap();
        let held = bench.log[0].value.as_mut().unwrap();
        held.producer.epoch = epoch;
        let producer = held.producer;
        (bench.successor(), producer)
    }

    /// The next leader, which has read what is committed, and nothing that no record holds.
    pub fn successor(&self) -> Bench {
        let mut log = self.log.clone();
        log.iter_mut()
            .flat_map(|record| &mut record.value)
            .for_each(|value| value.last_epoch = None);
        Bench::after(log, self.now, LeaderEpoch(self.under.0 + 1), self.next_id)
    }

    fn after(log: Vec<Record>, now: Moment, under: LeaderEpoch, next_id: Option<i64>) -> Bench {
        let mut shard = Shard::new(SETTINGS);
        log.iter().for_each(|record| shard.replay(record.clone()));
        let mut bench = Bench {
            shard,
            now,
            under,
            answers: BTreeMap::new(),
            asked: 0,
            level: Version::Two,
            next_id,
            pending: Vec::new(),
            log,
            markings: Vec::new(),
            notices: Vec::new(),
        };
        let effects = bench.shard.begin(under, bench.stamp());
        bench.carry_out(effects);
        bench
    }

    fn stamp(&self) -> Stamp {
        Stamp {
            now: self.now,
            wall_ms: i64::try_from(self.now.since_start().as_millis()).unwrap(),
        }
    }

    fn step(&mut self, event: Event) {
        let request = match &event {
            Event::Asked(_, request) => Some(request),
            _ => None,
        };
        self.shard.supply(self.level, request, || {
            let id = self.next_id?;
            self.next_id = Some(id + 1);
            Some(ProducerId(id))
        });
        let effects = self.shard.step(event, self.stamp());
        self.carry_out(effects);
    }

    fn carry_out(&mut self, effects: Vec<Effect>) {
        for effect in effects {
            match effect {
                Effect::Append { write, records } => self.pending.push((write, records)),
                Effect::Reply { to, reply } => {
                    assert!(self.answers.insert(to, reply).is_none(), "answered twice")
                }
                Effect::Mark(marking) => self.markings.push(marking),
                Effect::Notice(notice) => self.notices.push(notice),
            }
        }
    }

    pub fn ask(&mut self, request: Request) -> ReplyId {
        self.asked += 1;
        self.step(Event::Asked(ReplyId(self.asked), request));
        ReplyId(self.asked)
    }

    pub fn answer(&self, to: ReplyId) -> Option<Reply> {
        self.answers.get(&to).cloned()
    }

    /// Asks, and lets the log take what follows.
    pub fn told(&mut self, request: Request) -> Reply {
        let to = self.ask(request);
        self.written();
        self.answer(to).unwrap()
    }

    /// The log takes everything that waits.
    pub fn written(&mut self) {
        while !self.pending.is_empty() {
            self.outcome(Outcome::Committed);
        }
    }

    /// What became of the oldest write.
    pub fn outcome(&mut self, outcome: Outcome) {
        let (write, records) = self.pending[0].clone();
        if outcome != Outcome::Overdue {
            self.pending.remove(0);
        }
        if outcome == Outcome::Committed {
            self.log.extend(records);
        }
        self.step(Event::Written(write, outcome));
    }

    /// The markers that were asked for are written, but for those of these partitions.
    pub fn marked_but(&mut self, failing: &[i32]) {
        for Marking { id, partitions, .. } in std::mem::take(&mut self.markings) {
            let (failed, done) = partitions
                .into_iter()
                .partition(|(_, index)| failing.contains(index));
            self.step(Event::Marked(Marked { id, done, failed }));
        }
    }

    /// Whatever is under way comes to its end.
    pub fn settle(&mut self) {
        self.written();
        self.marked_but(&[]);
        self.written();
    }

    /// Time passes; every timer fires when it is due.
    pub fn pass(&mut self, millis: u64) {
        let until = self.now.after(Duration::from_millis(millis));
        while let Some(due) = self.shard.next_tick().filter(|due| *due <= until) {
            self.now = self.now.max(due);
            self.step(Event::Tick);
        }
        self.now = until;
    }

    pub fn init(&mut self, expected: Option<Producer>) -> Result<Producer, Refusal> {
        self.told(init(ID, expected)).map(named)
    }

    pub fn end(
        &mut self,
        producer: Producer,
        decision: Decision,
        version: Version,
    ) -> Result<Producer, Refusal> {
        self.told(end(producer, decision, version)).map(named)
    }

    /// A new producer with partitions 0 and 1 in its transaction.
    pub fn begun(&mut self) -> Producer {
        let producer = self.init(None).unwrap();
        self.told(add(producer, &[0, 1])).unwrap();
        producer
    }

    pub fn described(&mut self) -> Option<Transaction> {
        let to = self.ask(Request::Describe(ID.into()));
        match self.answer(to).unwrap() {
            Ok(Answer::Described(held)) => Some(*held),
            _ => None,
        }
    }

    pub fn state(&mut self) -> &'static str {
        self.described().map_or("Dead", |held| held.state.name())
    }
}

fn named(answer: Answer) -> Producer {
    match answer {
        Answer::Producer(producer) => producer,
        other => panic!("{other:?}"),
    }
}

pub fn partitions(indexes: &[i32]) -> Vec<TopicPartition> {
    indexes.iter().map(|index| ("t".into(), *index)).collect()
}

pub fn init(id: &str, expected: Option<Producer>) -> Request {
    let timeout = Timeout::After(TIMEOUT_MS);
    Request::Init(id.into(), Init { timeout, expected })
}

pub fn add(producer: Producer, indexes: &[i32]) -> Request {
    adding(producer, indexes, Adding::Adds(Version::Two))
}

pub fn adding(producer: Producer, indexes: &[i32], adding: Adding) -> Request {
    let partitions = partitions(indexes);
    Request::Add(
        ID.into(),
        Add {
            producer,
            partitions,
            adding,
        },
    )
}

pub fn end(producer: Producer, decision: Decision, version: Version) -> Request {
    Request::End(
        ID.into(),
        End {
            producer,
            decision,
            version,
        },
    )
}
