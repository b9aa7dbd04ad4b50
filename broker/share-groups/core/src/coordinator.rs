//! The share coordinator: the share partitions of one partition of `__share_group_state` (H-12, H-13).
//!
//! A request changes the state in memory at once, so that it fences the requests after it. Its reply waits for its own
//! record, which holds everything that the reply promises. A failed write therefore needs no rollback.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use coordinator_shard::{Now, ReplyId, WriteError, WriteId, WriteOutcome};
use ids::{LeaderEpoch, Moment, Offset, TopicId};
use metadata::image::Image;

use super::epoch_starts::EpochStarts;
use super::progress::Progress;
use super::record::{Record, SharePartitionKey, Snapshot, StateEpoch, StoredState, Update};
use super::request::{Operation, Refusal, Reply, Request, StateUpdate};
use crate::mutants::{self, Mutant};

/// The configuration of the share coordinator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(alias = "ShareCoordinatorConfig")]
pub struct Settings {
    /// `share.coordinator.snapshot.update.records.per.snapshot`
    pub updates_per_snapshot: usize,
    /// `share.coordinator.state.topic.prune.interval.ms`
    pub prune_interval: Duration,
}

impl Settings {
    /// Kafka's defaults.
    pub const DEFAULT: Self = Self {
        updates_per_snapshot: 500,
        prune_interval: Duration::from_mins(5),
    };
}

/// An action for the shell to execute.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Append the record in write order, and report the outcome.
    Append(WriteId, Record),
    Reply(ReplyId, Reply),
    Prune(PruneStep),
}

/// A step in deleting the records that snapshots have made redundant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PruneStep {
    /// Remember the log end offset. A snapshot of every share partition follows.
    Mark,
    /// Delete the records below the remembered offset.
    Delete,
}

#[derive(Clone, Debug)]
struct Entry {
    /// The last snapshot, with all later updates applied.
    current: Snapshot,
    updates: usize,
}

/// The share partitions of one partition of `__share_group_state`, on the broker that leads it.
#[derive(Clone, Debug)]
#[doc(alias = "ShareCoordinatorShard")]
pub struct Shard {
    settings: Settings,
    image: Arc<Image>,
    entries: BTreeMap<SharePartitionKey, Entry>,
    last_write: WriteId,
    held_replies: BTreeMap<WriteId, (ReplyId, Option<StoredState>)>,
    next_prune: Option<Moment>,
    /// True if the log has records that the last round of snapshots does not replace.
    has_new_records: bool,
    /// The uncommitted writes of the last round of snapshots.
    snapshot_round: Option<BTreeSet<WriteId>>,
}

impl Shard {
    /// Creates a shard without share partitions.
    #[must_use]
    pub fn new(settings: Settings) -> Self {
        Self {
            settings,
            image: Arc::default(),
            entries: BTreeMap::new(),
            last_write: WriteId::default(),
            held_replies: BTreeMap::new(),
            next_prune: None,
            has_new_records: false,
            snapshot_round: None,
        }
    }

    /// Sets the metadata in which partitions are looked up.
    pub fn set_image(&mut self, image: &Arc<Image>) {
        self.image = Arc::clone(image);
    }

    /// Returns the number of share partitions.
    #[must_use]
    pub fn partition_count(&self) -> usize {
        self.entries.len()
    }

    /// Returns the topics that have share partitions.
    #[must_use]
    pub fn topics(&self) -> BTreeSet<TopicId> {
        self.entries.keys().map(|key| key.partition.topic).collect()
    }

    /// Applies a record. A pruned log may start with updates, which the snapshot after them includes.
    pub fn replay(&mut self, record: Record) {
        self.has_new_records = true;
        match record {
            Record::Snapshot(key, Some(current)) => {
                self.entries.insert(key, Entry { current, updates: 0 });
            }
            Record::Snapshot(key, None) => {
                self.entries.remove(&key);
            }
            Record::Update(..) if mutants::is_selected(Mutant::ShareUpdatesNotLoaded) => {}
            Record::Update(key, update) => {
                if let Some(entry) = self.entries.get_mut(&key) {
                    entry.apply(update.leader_epoch, &update.change);
                }
            }
        }
    }

    /// Finishes loading.
    pub fn on_loaded(&mut self, at: Now) {
        self.next_prune = Some(at.now.after(self.settings.prune_interval));
    }

    /// Handles a request.
    #[must_use]
    pub fn handle_request(&mut self, to: ReplyId, request: Request, at: Now) -> Vec<Effect> {
        let Request { key, operation } = request;
        let decided = match operation {
            Operation::Summarize => {
                let state = self.entries.get(&key).map(|entry| entry.current.state.clone());
                return vec![Effect::Reply(to, Ok(state))];
            }
            _ if key.partition.index.0 < 0 => Err(Refusal::NegativeNumber),
            // A tombstone is written even without a state, because an earlier tombstone may have failed.
            Operation::Delete => Ok((self.delete(key), None)),
            Operation::Initialize(epoch, start) => self
                .initialize(key, epoch, start, at)
                .map(|record| (record, None)),
            Operation::Reset(epoch, start) => self
                .initialize(key, epoch, Some(start), at)
                .map(|record| (record, None)),
            Operation::Read(leader_epoch, epoch_starts) => self.read(key, leader_epoch, &epoch_starts, at),
            Operation::Write(update) => self.write(key, update, at).map(|record| (record, None)),
        };
        match decided {
            Ok((record, state)) => {
                self.has_new_records = true;
                let append = self.append(record);
                if mutants::is_selected(Mutant::ShareStateConfirmedBeforeCommit) {
                    return vec![append, Effect::Reply(to, Ok(state))];
                }
                self.held_replies.insert(self.last_write, (to, state));
                self.assert_invariants();
                vec![append]
            }
            Err(reason) => vec![Effect::Reply(to, Err(reason))],
        }
    }

    /// Handles the outcome of a write.
    #[must_use]
    pub fn on_write_completed(&mut self, write: WriteId, outcome: WriteOutcome) -> Vec<Effect> {
        if let (Some(round), WriteOutcome::Committed) = (&mut self.snapshot_round, outcome) {
            round.remove(&write);
        }
        let reply = self.held_replies.remove(&write).map(|(to, state)| {
            let reply = match outcome {
                WriteOutcome::Committed => Ok(state),
                WriteOutcome::TimedOut => Err(Refusal::WriteFailed(WriteError::NotEnoughReplicas)),
                WriteOutcome::Failed(error) => Err(Refusal::WriteFailed(error)),
            };
            Effect::Reply(to, reply)
        });
        self.assert_invariants();
        reply.into_iter().collect()
    }

    /// Deletes the share partitions of deleted topics.
    #[must_use]
    pub fn on_topics_deleted(&mut self, topics: &BTreeSet<TopicId>) -> Vec<Effect> {
        let keys = self
            .entries
            .keys()
            .filter(|key| topics.contains(&key.partition.topic));
        let keys: Vec<_> = keys.cloned().collect();
        self.has_new_records |= !keys.is_empty();
        let tombstones: Vec<_> = keys.into_iter().map(|key| self.delete(key)).collect();
        tombstones.into_iter().map(|record| self.append(record)).collect()
    }

    /// Returns when [`Self::tick`] is due.
    #[must_use]
    pub fn next_tick(&self) -> Option<Moment> {
        self.next_prune
    }

    /// Deletes what the last round of snapshots replaced, and starts the next round. The deletion waits for one interval,
    /// so that the snapshots are on disk before the older records are gone.
    #[must_use]
    pub fn tick(&mut self, at: Now) -> Vec<Effect> {
        self.next_prune = Some(at.now.after(self.settings.prune_interval));
        let mut effects = Vec::new();
        match self.snapshot_round.take() {
            Some(round) if round.is_empty() => effects.push(Effect::Prune(PruneStep::Delete)),
            Some(_) => self.has_new_records = true,
            None => {}
        }
        if std::mem::take(&mut self.has_new_records) {
            effects.push(Effect::Prune(PruneStep::Mark));
            let is_skipped =
                |entry: &Entry| entry.updates == 0 && mutants::is_selected(Mutant::IdleShareStatePruned);
            let entries = self.entries.iter_mut().filter(|(_, entry)| !is_skipped(entry));
            let snapshots: Vec<_> = entries
                .map(|(key, entry)| entry.snapshot(key.clone(), at))
                .collect();
            let mut round = BTreeSet::new();
            for snapshot in snapshots {
                effects.push(self.append(snapshot));
                round.insert(self.last_write);
            }
            self.snapshot_round = Some(round);
        }
        self.assert_invariants();
        effects
    }

    fn append(&mut self, record: Record) -> Effect {
        self.last_write.0 += 1;
        Effect::Append(self.last_write, record)
    }

    fn delete(&mut self, key: SharePartitionKey) -> Record {
        self.entries.remove(&key);
        Record::Snapshot(key, None)
    }

    /// A repeated request must not undo the deliveries since the first one, so only a higher epoch resets the state.
    fn initialize(
        &mut self,
        key: SharePartitionKey,
        state_epoch: StateEpoch,
        start: Option<Offset>,
        at: Now,
    ) -> Result<Record, Refusal> {
        self.validate(&key, state_epoch.0)?;
        let initial = Snapshot {
            state: StoredState {
                state_epoch,
                leader_epoch: None,
                progress: Progress::starting_at(start),
            },
            created_ms: at.wall_ms,
            ..Snapshot::default()
        };
        let entry = self.entries.entry(key.clone()).or_insert_with(|| Entry {
            current: initial.clone(),
            updates: 0,
        });
        if state_epoch < entry.current.state.state_epoch {
            return Err(Refusal::FencedStateEpoch);
        }
        if entry.current.state.state_epoch < state_epoch {
            entry.current.state = initial.state;
        }
        Ok(entry.snapshot(key, at))
    }

    fn read(
        &mut self,
        key: SharePartitionKey,
        leader_epoch: LeaderEpoch,
        epoch_starts: &EpochStarts,
        at: Now,
    ) -> Result<(Record, Option<StoredState>), Refusal> {
        let entry = self.entry_for_leader(&key, leader_epoch)?;
        let state = &mut entry.current.state;
        let previous_epoch = state.leader_epoch.replace(leader_epoch);
        let replaced = previous_epoch.filter(|previous| *previous < leader_epoch);
        if let Some(end) = replaced.and_then(|previous| epoch_starts.end_of(previous)) {
            state.progress.truncate(end);
        }
        Ok((entry.snapshot(key, at), Some(entry.current.state.clone())))
    }

    fn write(&mut self, key: SharePartitionKey, update: StateUpdate, at: Now) -> Result<Record, Refusal> {
        self.validate(&key, update.state_epoch.0)?;
        let updates_per_snapshot = self.settings.updates_per_snapshot;
        let entry = self.entry_for_leader(&key, update.leader_epoch)?;
        let state = &entry.current.state;
        // A recreated group reuses epochs. A leader that has not read the new state still has that of the deleted group.
        let is_unread = state.leader_epoch.is_none();
        if update.state_epoch != state.state_epoch || is_unread {
            return Err(Refusal::FencedStateEpoch);
        }
        entry.apply(update.leader_epoch, &update.change);
        if updates_per_snapshot < entry.updates {
            return Ok(entry.snapshot(key, at));
        }
        let update = Update {
            snapshot_epoch: entry.current.snapshot_epoch,
            leader_epoch: update.leader_epoch,
            change: update.change,
            complete_count: entry.current.state.progress.complete_count(),
        };
        Ok(Record::Update(key, update))
    }

    fn entry_for_leader(
        &mut self,
        key: &SharePartitionKey,
        epoch: LeaderEpoch,
    ) -> Result<&mut Entry, Refusal> {
        self.validate(key, epoch.0)?;
        let entry = self.entries.get_mut(key).ok_or(Refusal::Uninitialized)?;
        if Some(epoch) < entry.current.state.leader_epoch
            && !mutants::is_selected(Mutant::ShareLeaderNotFenced)
        {
            return Err(Refusal::FencedLeaderEpoch);
        }
        Ok(entry)
    }

    fn validate(&self, key: &SharePartitionKey, epoch: i32) -> Result<(), Refusal> {
        if epoch < 0 {
            return Err(Refusal::NegativeNumber);
        }
        let topic = self.image.topics.get(&key.partition.topic);
        let exists = topic.is_some_and(|topic| topic.partitions.contains_key(&key.partition.index));
        if exists {
            Ok(())
        } else {
            Err(Refusal::UnknownPartition)
        }
    }

    fn assert_invariants(&self) {
        let last_held = self.held_replies.keys().next_back();
        assert!(
            last_held <= Some(&self.last_write),
            "a reply waits only for a write that has started"
        );
    }
}

impl Entry {
    fn apply(&mut self, leader_epoch: LeaderEpoch, change: &Progress) {
        let state = &mut self.current.state;
        state.leader_epoch = state.leader_epoch.max(Some(leader_epoch));
        state.progress.merge(change);
        self.updates += 1;
    }

    fn snapshot(&mut self, key: SharePartitionKey, at: Now) -> Record {
        self.updates = 0;
        self.current.snapshot_epoch = self.current.snapshot_epoch.wrapping_add(1);
        self.current.written_ms = at.wall_ms;
        Record::Snapshot(key, Some(self.current.clone()))
    }
}
