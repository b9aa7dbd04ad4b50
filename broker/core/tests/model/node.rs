//! One broker of the model: the shell around its replica, its log and its fetcher.

use std::collections::BTreeMap;
use std::time::Duration;

use broker_core::fetch::{
    ExpectedPartition, FetchClient, FetchRefusal, check_offset_range, diverging_epoch, validate_fetch,
};
use broker_core::offsets::{HighWatermark, LogOffsets};
use broker_core::replica::{Effect, FollowerFetch, Replica, ReplicaAssignment, Role};
use broker_core::replica_fetcher::{
    self, FetchAction, LocalLog, LogWriteOutcome, PartitionError, PartitionFetch, PartitionResponse,
    ReplicaFetcher,
};
use ids::{BrokerId, LeaderEpoch, Moment, Offset};

use super::controller::PARTITION;
use super::log::{Log, Record};
use super::{LAG_MAX, World};

const BACKOFF_MAX: Duration = Duration::from_secs(1);

pub struct Node {
    pub id: BrokerId,
    pub up: bool,
    pub log: Log,
    /// The checkpointed high watermark, which a restart loads.
    checkpointed: HighWatermark,
    pub replica: Option<Replica>,
    pub fetcher: Option<ReplicaFetcher>,
    /// Fetches that were read but not yet processed by the lane.
    pub unseen_fetches: Vec<(BrokerId, FollowerFetch)>,
}

impl Node {
    pub fn new(id: BrokerId) -> Self {
        Self {
            id,
            up: true,
            log: Log::default(),
            checkpointed: HighWatermark(Offset(0)),
            replica: None,
            fetcher: None,
            unseen_fetches: Vec::new(),
        }
    }

    pub fn apply_assignment(&mut self, assignment: ReplicaAssignment, now: Moment) -> Vec<Effect> {
        match &mut self.replica {
            Some(replica) => replica.apply_assignment(assignment, now),
            None => {
                let log = LogOffsets::recovered(self.log.start(), self.log.end(), self.checkpointed);
                let (replica, effects) = Replica::open(assignment, log, LAG_MAX, now);
                self.replica = Some(replica);
                effects
            }
        }
    }

    pub fn append(&mut self, value: u64) {
        let epoch = self.replica.as_ref().unwrap().view().leader_epoch;
        self.log.append((epoch, value));
    }

    /// Discards everything except the log.
    pub fn kill(&mut self) {
        self.up = false;
        self.replica = None;
        self.fetcher = None;
        self.unseen_fetches.clear();
    }

    /// Erases the disk.
    pub fn wipe(&mut self) {
        self.log = Log::default();
        self.checkpointed = HighWatermark(Offset(0));
    }

    pub fn local_log(&self) -> LocalLog {
        LocalLog {
            start: self.log.start(),
            end: self.log.end(),
            last_epoch: self.log.last_epoch(),
        }
    }

    /// Serves a follower's fetch, as a leader's read path does.
    fn read(
        &mut self,
        follower: BrokerId,
        fetch: PartitionFetch,
        max: u8,
        now: Moment,
    ) -> Result<(Vec<Record>, Read), FetchRefusal> {
        let replica = self.replica.as_ref().unwrap();
        let view = replica.view();
        let assignment = replica.assignment();
        let broker_epoch = assignment
            .registrations
            .get(&follower)
            .map(|registered| registered.epoch);
        let expected = ExpectedPartition {
            leader_epoch: Some(fetch.leader_epoch),
            topic: None,
        };
        validate_fetch(
            &view,
            assignment,
            FetchClient::Follower {
                id: follower,
                epoch: broker_epoch,
            },
            expected,
        )?;
        let (start, end) = (self.log.start(), self.log.end());
        if let Some(last) = fetch.last_fetched_epoch
            && let Some(leader_end) = diverging_epoch(
                last,
                fetch.offset,
                self.log.end_offset_for_epoch(last),
                start,
                end,
            )?
        {
            return Ok((Vec::new(), Read::Diverging(leader_end)));
        }
        check_offset_range(fetch.offset, start, end)?;
        self.unseen_fetches.push((
            follower,
            FollowerFetch {
                leader_epoch: view.leader_epoch,
                broker_epoch,
                fetch_offset: broker_core::offsets::LogEnd(fetch.offset),
                log_start: fetch.log_start,
                leader_end: end,
                at: now,
            },
        ));
        let from = fetch.offset.0 as usize;
        let records = self.log.records[from..]
            .iter()
            .take(usize::from(max))
            .copied()
            .collect();
        let Role::Leader(leader_state) = replica.role() else {
            unreachable!("only leaders are admitted")
        };
        Ok((records, Read::Records(leader_state.log())))
    }
}

enum Read {
    Records(LogOffsets),
    Diverging(broker_core::offsets::EpochEndOffset),
}

impl World {
    pub fn apply_effects(&mut self, node: usize, effects: Vec<Effect>) {
        for effect in effects {
            let this = &mut self.nodes[node];
            match effect {
                Effect::EpochStarted { leader_epoch, at } => this.log.epoch_started(leader_epoch, at),
                Effect::StartFetching {
                    leader, leader_epoch, ..
                } => self.follow(node, leader, leader_epoch),
                Effect::StopFetching => this.fetcher = None,
                Effect::ProposeIsr(proposal) => self.proposals.push((BrokerId(node as i32), proposal)),
                // Only even offsets are checkpointed, so that restarts also find stale checkpoints.
                Effect::HighWatermarkMoved { to } if to.0.0 % 2 == 0 => this.checkpointed = to,
                Effect::HighWatermarkMoved { .. }
                | Effect::LogStartMoved { .. }
                | Effect::IsrChanged { .. }
                | Effect::Completed { .. }
                | Effect::RoleChanged => {}
            }
        }
    }

    fn follow(&mut self, node: usize, leader: BrokerId, leader_epoch: LeaderEpoch) {
        let mut fetcher = ReplicaFetcher::new(leader, BACKOFF_MAX);
        let Role::Follower(follower_state) = self.nodes[node].replica.as_ref().unwrap().role() else {
            panic!("only followers fetch")
        };
        let high_watermark = follower_state.log().high_watermark;
        let effects = fetcher.add_partition(
            PARTITION,
            leader_epoch,
            self.nodes[node].local_log(),
            high_watermark,
        );
        self.nodes[node].fetcher = Some(fetcher);
        for effect in effects {
            self.apply_fetcher_effect(node, effect, &[]);
        }
    }

    /// Sends one follower fetch and handles its response immediately.
    pub fn fetch(&mut self, node: usize, max: u8) {
        let now = self.now;
        let id = self.nodes[node].id;
        let Some(fetcher) = self.nodes[node].fetcher.as_mut() else {
            return;
        };
        let FetchAction::Send(plan) = fetcher.next_action(now) else {
            return;
        };
        let leader = fetcher.leader().0 as usize;
        if self.nodes[leader].replica.is_none() {
            self.nodes[node]
                .fetcher
                .as_mut()
                .unwrap()
                .unreachable(plan.request, now);
            return;
        }
        let read = self.nodes[leader].read(id, plan.fetches[0].1, max, now);
        let (records, response) = match read {
            Ok((records, Read::Records(log))) => (
                records,
                PartitionResponse::Records {
                    high_watermark: log.high_watermark,
                    last_stable: log.high_watermark.0,
                    log_start: log.start,
                },
            ),
            Ok((records, Read::Diverging(leader_end))) => (
                records,
                PartitionResponse::Diverging {
                    leader_end,
                    local_end: self.nodes[node].log.end_offset_for_epoch(leader_end.epoch),
                },
            ),
            Err(FetchRefusal::OffsetOutOfRange { .. }) => {
                (Vec::new(), PartitionResponse::Error(PartitionError::OutOfRange))
            }
            Err(FetchRefusal::FencedLeaderEpoch { .. }) => (
                Vec::new(),
                PartitionResponse::Error(PartitionError::FencedLeaderEpoch),
            ),
            Err(_) => (Vec::new(), PartitionResponse::Error(PartitionError::Retriable)),
        };
        let responses = BTreeMap::from([(PARTITION, response)]);
        let effects =
            self.nodes[node]
                .fetcher
                .as_mut()
                .unwrap()
                .on_response(plan.request, None, &responses, now);
        for effect in effects {
            self.apply_fetcher_effect(node, effect, &records);
        }
    }

    fn apply_fetcher_effect(&mut self, node: usize, effect: replica_fetcher::Effect, records: &[Record]) {
        let now = self.now;
        let this = &mut self.nodes[node];
        let (replica, fetcher) = (this.replica.as_mut().unwrap(), this.fetcher.as_mut().unwrap());
        match effect {
            replica_fetcher::Effect::Append {
                leader_epoch,
                at,
                high_watermark,
                log_start,
                ..
            } => {
                replica.check_follower_epoch(leader_epoch).unwrap();
                if at != this.log.end() {
                    let log = LocalLog {
                        start: this.log.start(),
                        end: this.log.end(),
                        last_epoch: this.log.last_epoch(),
                    };
                    fetcher.on_appended(PARTITION, leader_epoch, LogWriteOutcome::OffsetMismatch(log), now);
                    return;
                }
                records.iter().for_each(|record| this.log.append(*record));
                let mut effects = replica.on_appended(this.log.end(), now);
                effects.extend(replica.apply_leader_offsets(high_watermark, log_start));
                let done = LogWriteOutcome::Done(this.local_log());
                let fetcher = this.fetcher.as_mut().unwrap();
                fetcher.on_appended(PARTITION, leader_epoch, done, now);
                self.apply_effects(node, effects);
            }
            replica_fetcher::Effect::TruncateTo { leader_epoch, to, .. } => {
                replica.check_follower_epoch(leader_epoch).unwrap();
                this.log.truncate(to);
                replica.on_truncated(to);
                let done = LogWriteOutcome::Done(this.local_log());
                let fetcher = this.fetcher.as_mut().unwrap();
                fetcher.on_truncated(PARTITION, leader_epoch, done, now);
            }
            replica_fetcher::Effect::FetchLatestOffset { leader_epoch, .. } => {
                self.resolve_leader_offsets(node, leader_epoch)
            }
            replica_fetcher::Effect::FetchEarliestOffset { .. }
            | replica_fetcher::Effect::RestartFromRemote { .. }
            | replica_fetcher::Effect::TruncateFullyAndStartAt { .. } => {
                unreachable!("no log here starts above zero")
            }
        }
    }

    /// Gives a follower the leader's log end offset, if that broker is still the leader.
    fn resolve_leader_offsets(&mut self, node: usize, leader_epoch: LeaderEpoch) {
        let now = self.now;
        let leader = self.nodes[node].fetcher.as_ref().unwrap().leader().0 as usize;
        let is_leader = self.nodes[leader]
            .replica
            .as_ref()
            .is_some_and(|replica| matches!(replica.role(), Role::Leader(_)));
        let end = if is_leader {
            Ok(self.nodes[leader].log.end())
        } else {
            Err(PartitionError::Retriable)
        };
        let fetcher = self.nodes[node].fetcher.as_mut().unwrap();
        for effect in fetcher.on_latest_offset(PARTITION, leader_epoch, end, now) {
            if matches!(effect, replica_fetcher::Effect::FetchEarliestOffset { .. }) {
                let start = Ok(self.nodes[leader].log.start());
                let more = self.nodes[node].fetcher.as_mut().unwrap().on_earliest_offset(
                    PARTITION,
                    leader_epoch,
                    start,
                    now,
                );
                assert!(more.is_empty(), "no log here starts above zero");
            } else {
                self.apply_fetcher_effect(node, effect, &[]);
            }
        }
    }
}
