//! The share coordinator.

use std::sync::Arc;

use coordinator_shard::{Now, ReplyId, WriteError, WriteOutcome};
use groups_core::testing::images::{image, partition};
use ids::{LeaderEpoch, Offset};

use crate::*;

const SETTINGS: Settings = Settings {
    updates_per_snapshot: 2,
    ..Settings::DEFAULT
};

struct Coordinator {
    shard: Shard,
    log: Vec<Record>,
    prune_at: usize,
    outcome: WriteOutcome,
}

impl Coordinator {
    fn load(log: &[Record]) -> Self {
        let mut shard = Shard::new(SETTINGS);
        shard.set_image(&Arc::new(image(&[("t", 1)])));
        log.iter().for_each(|record| shard.replay(record.clone()));
        Self {
            shard,
            log: log.to_vec(),
            prune_at: 0,
            outcome: WriteOutcome::Committed,
        }
    }

    /// Returns a coordinator whose share partition starts at offset 0 in state epoch 3, and was read in leader epoch 0.
    fn initialized() -> Self {
        let mut coordinator = Self::load(&[]);
        coordinator
            .call(Operation::Initialize(StateEpoch(3), Some(Offset(0))))
            .unwrap();
        // The snapshot of the read replaces the first one.
        coordinator.log.clear();
        coordinator.call(read(0, &[])).unwrap();
        coordinator
    }

    fn apply(&mut self, effects: Vec<Effect>) -> Option<Reply> {
        let mut reply = None;
        for effect in effects {
            match effect {
                Effect::Reply(_, result) => reply = Some(result),
                Effect::Prune(PruneStep::Mark) => self.prune_at = self.log.len(),
                Effect::Prune(PruneStep::Delete) => {
                    self.log.drain(..self.prune_at);
                }
                Effect::Append(write, record) => {
                    self.log
                        .extend((self.outcome == WriteOutcome::Committed).then_some(record));
                    let effects = self.shard.on_write_completed(write, self.outcome);
                    reply = self.apply(effects);
                }
            }
        }
        reply
    }

    fn call(&mut self, operation: Operation) -> Reply {
        let key = SharePartitionKey {
            group: "g".into(),
            partition: partition(1, 0),
        };
        let effects = self
            .shard
            .handle_request(ReplyId(1), Request { key, operation }, Now::default());
        self.apply(effects).unwrap()
    }

    fn write(&mut self, state_epoch: i32, leader_epoch: i32, start: i64) -> Reply {
        self.call(Operation::Write(StateUpdate {
            state_epoch: StateEpoch(state_epoch),
            leader_epoch: LeaderEpoch(leader_epoch),
            change: Progress::starting_at(Some(Offset(start))),
        }))
    }

    fn tick(&mut self) {
        let effects = self.shard.tick(Now::default());
        self.apply(effects);
    }

    /// Returns the start offset that a new coordinator finds.
    fn stored_start(&self) -> Option<i64> {
        Some(
            Self::load(&self.log)
                .call(Operation::Summarize)
                .unwrap()?
                .progress
                .start()?
                .0,
        )
    }
}

fn read(leader_epoch: i32, epoch_starts: &[(i32, i64)]) -> Operation {
    let entries = epoch_starts
        .iter()
        .map(|(epoch, start)| (LeaderEpoch(*epoch), Offset(*start)));
    Operation::Read(LeaderEpoch(leader_epoch), EpochStarts::new(entries))
}

#[test]
fn a_new_leader_forgets_the_records_that_its_log_lacks() {
    let mut coordinator = Coordinator::initialized();
    coordinator.write(3, 1, 110).unwrap();

    coordinator.call(read(2, &[(1, 0), (2, 110)])).unwrap();
    assert_eq!(coordinator.stored_start(), Some(110), "after a clean election");

    // The leader of epoch 3 took jobs, but no member fetched from it.
    let after_unclean_election = read(4, &[(1, 0), (3, 10), (4, 150)]);
    coordinator.call(after_unclean_election.clone()).unwrap();
    assert_eq!(coordinator.stored_start(), Some(10));

    coordinator.write(3, 4, 160).unwrap();
    coordinator.call(after_unclean_election).unwrap();
    assert_eq!(
        coordinator.stored_start(),
        Some(160),
        "a repeated read changes nothing"
    );
}

#[test]
fn the_lag_counts_only_incomplete_records_in_the_log() {
    let mut progress = Progress::starting_at(Some(Offset(10)));
    progress.add(StateBatch {
        offsets: Offset(20)..Offset(30),
        state: DeliveryState::Acknowledged,
        delivery_count: 1,
    });
    assert_eq!(progress.lag(Offset(0)..Offset(50)), 30);
    assert_eq!(progress.lag(Offset(25)..Offset(50)), 20);
    assert_eq!(progress.lag(Offset(50)..Offset(50)), 0);

    progress.truncate(Offset(22));

    assert_eq!(progress.lag(Offset(0)..Offset(50)), 38);
}

#[test]
fn only_a_reset_is_retried_when_it_meets_a_newer_state() {
    let is_settled = |operation| {
        let key = SharePartitionKey {
            group: "g".into(),
            partition: partition(1, 0),
        };
        Request { key, operation }.is_settled_by(Refusal::FencedStateEpoch)
    };
    assert!(is_settled(Operation::Initialize(StateEpoch(1), Some(Offset(0)))));
    assert!(!is_settled(Operation::Reset(StateEpoch(1), Offset(0))));
}

#[test]
fn a_read_fences_older_leaders_also_after_a_failover() {
    let mut coordinator = Coordinator::initialized();
    coordinator.call(read(5, &[])).unwrap();

    let mut next = Coordinator::load(&coordinator.log);

    assert_eq!(next.write(3, 4, 10), Err(Refusal::FencedLeaderEpoch));
    assert_eq!(next.call(read(4, &[])), Err(Refusal::FencedLeaderEpoch));
    assert_eq!(next.write(3, 5, 10), Ok(None));
}

#[test]
fn only_a_higher_state_epoch_resets_the_state_and_fences_its_writers() {
    let mut coordinator = Coordinator::initialized();
    coordinator.write(3, 0, 10).unwrap();

    coordinator
        .call(Operation::Initialize(StateEpoch(3), None))
        .unwrap();
    assert_eq!(
        coordinator.call(Operation::Initialize(StateEpoch(2), None)),
        Err(Refusal::FencedStateEpoch)
    );
    assert_eq!(coordinator.stored_start(), Some(10));

    coordinator
        .call(Operation::Initialize(StateEpoch(4), Some(Offset(5))))
        .unwrap();
    coordinator.call(read(0, &[])).unwrap();
    assert_eq!(coordinator.write(3, 0, 20), Err(Refusal::FencedStateEpoch));
    assert_eq!(
        coordinator.write(5, 0, 20),
        Err(Refusal::FencedStateEpoch),
        "of a deleted group"
    );
    assert_eq!(coordinator.stored_start(), Some(5));
}

#[test]
fn the_leader_of_a_deleted_group_cannot_write_to_its_successor() {
    for creation in [
        Operation::Initialize(StateEpoch(3), None),
        Operation::Initialize(StateEpoch(3), Some(Offset(0))),
        Operation::Reset(StateEpoch(2), Offset(0)),
    ] {
        let mut coordinator = Coordinator::initialized();
        coordinator.call(Operation::Delete).unwrap();
        assert_eq!(coordinator.write(3, 0, 10), Err(Refusal::Uninitialized));

        coordinator.call(creation).unwrap();

        assert_eq!(coordinator.write(3, 0, 10), Err(Refusal::FencedStateEpoch));
    }
}

#[test]
fn a_snapshot_follows_the_configured_number_of_updates() {
    let mut coordinator = Coordinator::initialized();

    (1..=4).for_each(|start| drop(coordinator.write(3, 0, start).unwrap()));

    let snapshots = coordinator
        .log
        .iter()
        .map(|record| matches!(record, Record::Snapshot(..)));
    assert!(snapshots.eq([true, false, false, true, false]));
    assert_eq!(coordinator.stored_start(), Some(4));
}

#[test]
fn pruning_keeps_the_state_and_waits_for_committed_snapshots() {
    let mut coordinator = Coordinator::initialized();
    coordinator.write(3, 0, 10).unwrap();
    coordinator.outcome = WriteOutcome::Failed(WriteError::NotEnoughReplicas);
    coordinator.tick();
    coordinator.outcome = WriteOutcome::Committed;

    coordinator.tick();
    assert_eq!(coordinator.log.len(), 3);
    coordinator.tick();
    coordinator.tick();

    assert_eq!((coordinator.log.len(), coordinator.stored_start()), (1, Some(10)));
}

#[test]
fn the_state_of_a_deleted_topic_is_deleted() {
    let mut coordinator = Coordinator::initialized();

    let effects = coordinator
        .shard
        .on_topics_deleted(&[partition(1, 0).topic].into());
    coordinator.apply(effects);

    assert_eq!(coordinator.stored_start(), None);
}
