//! Test fixture: a group shard with a manually committed log and a manual clock.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use coordinator_shard::{Now, ReplyId, WriteId, WriteOutcome};
use ids::{Moment, TopicId};

use crate::{
    AssignmentJob, ClientInfo, CommittedOffset, ConsumerSettings, Effect, Event, EventKind, ExpiredOffsets,
    Generation, GroupDescription, GroupHeartbeat, GroupNotice, JoinCapabilities, JoinGroup, JoinGroupError,
    JoinGroupResult, LeaveGroup, OffsetCommit, OffsetFetch, OffsetFetchTopic, OffsetStability, Protocol,
    Record, Refusal, Reply, Request, Settings, Shard, ShareSettings, ShareStateJob, StreamsSettings,
    SyncGroup, TxnWrite,
};

pub const GROUP: &str = "g";
pub const TOPIC: &str = "t";

/// The capabilities of the newest JoinGroup version.
pub const LATEST_JOIN: JoinCapabilities = JoinCapabilities {
    requires_known_member_id: true,
    supports_skip_assignment: true,
};
/// An old client that joins in one step and cannot skip assignment.
pub const LEGACY_JOIN: JoinCapabilities = JoinCapabilities {
    requires_known_member_id: false,
    supports_skip_assignment: false,
};

/// Returns the settings of a shard in tests.
pub fn settings() -> Settings {
    Settings {
        initial_rebalance_delay: Duration::from_secs(3),
        session_timeout_ms_min: 6_000,
        session_timeout_ms_max: 1_800_000,
        members_max: 10,
        offset_metadata_units_max: 8,
        offsets_retention: Duration::from_secs(7 * 24 * 3600),
        expiry_interval: Duration::from_secs(600),
        consumer: ConsumerSettings::DEFAULT,
        share: ShareSettings::DEFAULT,
        streams: StreamsSettings::DEFAULT,
    }
}

/// A group shard with its log, its clock and its replies.
pub struct Fixture {
    pub shard: Shard,
    now: Moment,
    next: u64,
    responses: BTreeMap<ReplyId, Reply>,
    /// Writes that have not completed.
    pub pending: Vec<(WriteId, Vec<Record>)>,
    /// The transactional role of each write.
    txn_writes: BTreeMap<WriteId, TxnWrite>,
    /// Committed transactional writes, each with the number of log records before it.
    transactions: Vec<(usize, TxnWrite, Vec<Record>)>,
    /// The committed records.
    pub log: Vec<Record>,
    /// The reported expirations.
    pub expired: Vec<ExpiredOffsets>,
    /// The offloaded assignment jobs that have not run yet.
    pub jobs: Vec<AssignmentJob>,
    /// The jobs for the share coordinator that have not run yet.
    pub share_jobs: Vec<ShareStateJob>,
    pub notices: Vec<GroupNotice>,
}

impl Fixture {
    /// Returns the events so far, each with its member.
    pub fn events(&self) -> Vec<(EventKind, &str)> {
        let events = self.notices.iter().filter_map(|notice| match notice {
            GroupNotice::Event(_, event) => Some((event.kind, event.member.as_str())),
            _ => None,
        });
        events.collect()
    }

    /// Returns the events that a healthy group does not have.
    pub fn failures(&self) -> Vec<(EventKind, &str)> {
        let mut events = self.events();
        events.retain(|(kind, _)| kind.is_failure());
        events
    }

    /// Starts with an empty shard.
    pub fn new(settings: Settings) -> Fixture {
        Fixture::with_shard(Shard::new(settings), Moment::START)
    }

    /// Returns a new coordinator that has loaded this log.
    pub fn fail_over(&self) -> Fixture {
        let mut shard = Shard::new(self.shard.services.settings.clone());
        shard.set_image(&self.shard.services.image);
        let (mut plain, mut read) = (self.log.iter().cloned(), 0);
        for (before, part, records) in self.transactions.iter().cloned() {
            plain
                .by_ref()
                .take(before - read)
                .for_each(|record| shard.replay(record));
            read = before;
            match part {
                TxnWrite::Offsets(txn_commit) => {
                    records
                        .into_iter()
                        .for_each(|record| shard.replay_txn_offset(txn_commit.producer.id, record));
                }
                TxnWrite::Marker(marker) => shard.replay_marker(marker.producer.id, marker.txn_result),
            }
        }
        plain.for_each(|record| shard.replay(record));
        Fixture::with_shard(shard, self.now)
    }

    /// Returns a new coordinator that has loaded these records, and continues their log.
    pub fn load(&self, log: &[Record]) -> Fixture {
        let mut shard = Shard::new(self.shard.services.settings.clone());
        shard.set_image(&self.shard.services.image);
        log.iter().for_each(|record| shard.replay(record.clone()));
        Fixture {
            log: log.to_vec(),
            ..Fixture::with_shard(shard, self.now)
        }
    }

    fn with_shard(shard: Shard, now: Moment) -> Fixture {
        let mut fixture = Fixture {
            shard,
            txn_writes: BTreeMap::new(),
            transactions: Vec::new(),
            now,
            next: 0,
            responses: BTreeMap::new(),
            pending: Vec::new(),
            log: Vec::new(),
            expired: Vec::new(),
            jobs: Vec::new(),
            share_jobs: Vec::new(),
            notices: Vec::new(),
        };
        let effects = fixture.shard.on_loaded(fixture.clock());
        fixture.apply(effects);
        fixture
    }

    fn clock(&self) -> Now {
        Now {
            now: self.now,
            wall_ms: i64::try_from(self.now.since_start().as_millis()).unwrap(),
        }
    }

    /// Passes an event to the shard, and applies the effects.
    pub fn step(&mut self, event: Event) {
        let effects = self.shard.step(event, self.clock());
        self.apply(effects);
    }

    fn apply(&mut self, effects: Vec<Effect>) {
        for effect in effects {
            match effect {
                Effect::Append {
                    write,
                    records,
                    transactional,
                } => {
                    self.txn_writes.extend(transactional.map(|part| (write, part)));
                    self.pending.push((write, records));
                }
                Effect::Expired(expired) => self.expired.push(expired),
                Effect::Assign(job) => self.jobs.push(*job),
                Effect::ChangeShareState(job) => self.share_jobs.push(job),
                Effect::Notice(_, notice) => self.notices.push(notice),
                Effect::Reply { to, reply } => {
                    assert!(
                        self.responses.insert(to, reply).is_none(),
                        "{to:?} gets one response"
                    );
                }
            }
        }
    }

    /// Sends a request, and returns the ID of its reply.
    pub fn send(&mut self, request: Request) -> ReplyId {
        let to = ReplyId(self.next);
        self.next += 1;
        self.step(Event::Request(to, request));
        to
    }

    /// Sends a request, commits all writes, and returns the response.
    pub fn request(&mut self, request: Request) -> Reply {
        let to = self.send(request);
        self.commit_writes();
        self.response(to).unwrap().clone()
    }

    /// Commits all pending writes.
    pub fn commit_writes(&mut self) {
        while !self.pending.is_empty() {
            self.complete_write(0, WriteOutcome::Committed);
        }
    }

    /// Completes the pending write at `index`.
    pub fn complete_write(&mut self, index: usize, outcome: WriteOutcome) {
        let (write, records) = self.pending[index].clone();
        if outcome != WriteOutcome::TimedOut {
            self.pending.remove(index);
        }
        match (outcome, self.txn_writes.get(&write)) {
            (WriteOutcome::Committed, None) => self.log.extend(records),
            (WriteOutcome::Committed, Some(part)) => self.transactions.push((self.log.len(), *part, records)),
            _ => {}
        }
        self.step(Event::WriteCompleted(write, outcome));
    }

    /// Advances the clock, firing each timer when it is due.
    pub fn advance(&mut self, seconds: u64) {
        let until = self.now.after(Duration::from_secs(seconds));
        while let Some(due) = self.shard.next_tick().filter(|due| *due <= until) {
            self.now = self.now.max(due);
            self.step(Event::Tick);
        }
        self.now = until;
    }

    /// Tells the shard that topics were deleted.
    pub fn topics_deleted(&mut self, topics: BTreeSet<ids::TopicId>) {
        self.step(Event::TopicsDeleted(topics));
    }

    /// Returns the response, if one was sent.
    pub fn response(&self, to: ReplyId) -> Option<&Reply> {
        self.responses.get(&to)
    }

    /// Returns the result of a join that has succeeded.
    pub fn joined(&self, to: ReplyId) -> &JoinGroupResult {
        match self.response(to) {
            Some(Reply::Join(Ok(joined))) => joined,
            other => panic!("{other:?}"),
        }
    }

    /// Returns the reason and the member ID of a join that has failed.
    pub fn join_error(&self, to: ReplyId) -> (Refusal, &str) {
        match self.response(to) {
            Some(Reply::Join(Err(JoinGroupError { reason, member }))) => (*reason, member.as_str()),
            other => panic!("{other:?}"),
        }
    }

    /// Joins with the member ID from the first response.
    pub fn join_member(&mut self, name: &str) -> (ReplyId, String) {
        let first = self.send(Request::Join(join(name, "")));
        let (reason, member) = self.join_error(first);
        assert_eq!(reason, Refusal::MemberIdRequired);
        let member = member.to_owned();
        (self.send(Request::Join(join(name, &member))), member)
    }

    /// Creates a stable group with one member.
    pub fn stable_group(&mut self, name: &str) -> String {
        let (to, member) = self.join_member(name);
        self.advance(3);
        let generation = self.joined(to).generation;
        self.send(Request::Sync(sync(&member, generation, &[(&member, "all")])));
        self.commit_writes();
        member
    }

    /// Creates a stable group in generation 2. Returns the leader and the follower.
    pub fn stable_pair(&mut self) -> (String, String) {
        let leader = self.stable_group("a");
        let (to, follower) = self.join_member("b");
        self.send(Request::Join(join("a", &leader)));
        let generation = self.joined(to).generation;
        self.send(Request::Sync(sync(&follower, generation, &[])));
        let parts = [(leader.as_str(), "one"), (follower.as_str(), "two")];
        self.send(Request::Sync(sync(&leader, generation, &parts)));
        self.commit_writes();
        (leader, follower)
    }

    /// Sends the heartbeat of a classic member.
    pub fn heartbeat(&mut self, member: &str, generation: i32) -> Result<(), Refusal> {
        let to = self.send(Request::Heartbeat(GroupHeartbeat {
            group: GROUP.into(),
            member: member.into(),
            instance: None,
            generation: Generation(generation),
        }));
        match self.response(to) {
            Some(Reply::Heartbeat(result)) => *result,
            other => panic!("{other:?}"),
        }
    }

    /// Describes the classic group.
    pub fn describe(&mut self) -> Option<GroupDescription> {
        let to = self.send(Request::Describe(GROUP.into()));
        match self.response(to) {
            Some(Reply::Describe(described)) => described.clone(),
            other => panic!("{other:?}"),
        }
    }

    /// Returns the state's name, or "Dead" if the group does not exist.
    pub fn state(&mut self) -> &'static str {
        self.describe().map_or("Dead", |described| described.state.name())
    }

    /// Returns the committed offset of a partition.
    pub fn fetch_offset(&mut self, partition: i32) -> Option<i64> {
        self.fetch_offset_for(None, partition)
    }

    /// Like [`Self::fetch_offset`], with the ID of the topic that currently has the name.
    pub fn fetch_offset_for(&mut self, topic: Option<TopicId>, partition: i32) -> Option<i64> {
        let mut requested = fetch(partition, OffsetStability::Any);
        requested.topics.as_mut().unwrap()[0].id = topic;
        let to = self.send(Request::Fetch(requested));
        self.offset_in(to).unwrap()
    }

    /// Returns the single offset in a response, if one was sent.
    pub fn offset_in(&self, to: ReplyId) -> Option<Option<i64>> {
        match self.response(to)? {
            Reply::Fetch(Ok(topics)) => Some(topics[0].partitions[0].1.as_ref().map(|value| value.offset)),
            other => panic!("{other:?}"),
        }
    }

    /// Removes members, and returns the result of each.
    pub fn leave(&mut self, members: &[&str]) -> Vec<Result<(), Refusal>> {
        let to = self.send(Request::Leave(LeaveGroup {
            reason: String::new(),
            group: GROUP.into(),
            members: members.iter().map(|member| ((*member).into(), None)).collect(),
        }));
        self.commit_writes();
        match self.response(to) {
            Some(Reply::Leave(Ok(results))) => results.clone(),
            other => panic!("{other:?}"),
        }
    }
}

/// Returns a JoinGroup request of the newest version.
pub fn join(name: &str, member: &str) -> JoinGroup {
    JoinGroup {
        group: GROUP.into(),
        member: member.into(),
        instance: None,
        client: ClientInfo {
            id: name.to_owned(),
            host: "/h".to_owned(),
        },
        session_timeout_ms: 10_000,
        rebalance_timeout_ms: 60_000,
        protocol_type: "consumer".to_owned(),
        protocols: vec![protocol("range", name)],
        capabilities: LATEST_JOIN,
        member_id_suffix: format!("of-{name}"),
        reason: String::new(),
        random_member_id: name.into(),
    }
}

/// Returns a protocol with this metadata.
pub fn protocol(name: &str, metadata: &str) -> Protocol {
    Protocol {
        name: name.to_owned(),
        metadata: Bytes::copy_from_slice(metadata.as_bytes()),
    }
}

/// Returns a SyncGroup with the assignment of each member.
pub fn sync(member: &str, generation: Generation, parts: &[(&str, &str)]) -> SyncGroup {
    SyncGroup {
        group: GROUP.into(),
        member: member.into(),
        instance: None,
        generation,
        protocol_type: None,
        protocol: None,
        assignments: parts
            .iter()
            .map(|(member, part)| ((*member).into(), Bytes::copy_from_slice(part.as_bytes())))
            .collect(),
    }
}

/// Returns a commit from outside a group.
pub fn commit(partition: i32, offset: i64) -> OffsetCommit {
    OffsetCommit {
        group: GROUP.into(),
        member: "".into(),
        instance: None,
        generation: Generation(-1),
        supports_member_epoch: false,
        retention: None,
        offsets: vec![CommittedOffset {
            topic: TOPIC.into(),
            topic_id: None,
            partition,
            offset,
            leader_epoch: None,
            metadata: String::new(),
            is_mirrored: false,
        }],
    }
}

/// Returns an OffsetFetch for one partition.
pub fn fetch(partition: i32, stability: OffsetStability) -> OffsetFetch {
    OffsetFetch {
        group: GROUP.into(),
        topics: Some(vec![OffsetFetchTopic {
            name: TOPIC.into(),
            id: None,
            partitions: vec![partition],
        }]),
        stability,
        member: None,
    }
}
