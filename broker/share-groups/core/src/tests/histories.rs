//! Random histories of a share partition against a model that keeps one state for each record.

use std::collections::BTreeMap;

use ids::Offset;
use proptest::prelude::*;

use super::fixture::{Leader, offsets};
use crate::AcknowledgeType::{Accept, Reject, Release};
use crate::*;

const MEMBERS: [&str; 2] = ["a", "b"];
const LOG_END: i64 = 40;

#[derive(Clone, Debug)]
enum Step {
    Fetch(usize, AcquireMode, i64),
    Acknowledge(usize, i64, i64, AcknowledgeType),
    Close(usize),
    ExpireLocks,
    FailOver,
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let mode = prop::sample::select(&[AcquireMode::RecordLimit, AcquireMode::BatchOptimized(5)][..]);
    let kind = prop::sample::select(&[Accept, Accept, Release, Reject][..]);
    let step = prop_oneof![
        4 => (0..2usize, mode, 1..15i64).prop_map(|(member, mode, max)| Step::Fetch(member, mode, max)),
        9 => (0..2usize, 0..12i64, 1..4i64, kind).prop_map(|(member, at, length, kind)| Step::Acknowledge(member, at, length, kind)),
        1 => (0..2usize).prop_map(Step::Close),
        1 => Just(Step::ExpireLocks),
        1 => Just(Step::FailOver),
    ];
    prop::collection::vec(step, 0..80)
}

#[derive(Default)]
struct Model {
    holders: BTreeMap<i64, usize>,
    /// The deliveries of each record that have ended without an accept or a reject.
    failures: BTreeMap<i64, i16>,
    finished: BTreeMap<i64, AcknowledgeType>,
}

impl Model {
    fn deliver(&mut self, member: usize, (first, end, delivery_count): (i64, i64, i16)) {
        for offset in first..end {
            assert_eq!(self.holders.insert(offset, member), None, "offset {offset}");
            assert_eq!(self.finished.get(&offset), None, "offset {offset}");
            assert_eq!(
                delivery_count,
                self.failures.get(&offset).unwrap_or(&0) + 1,
                "offset {offset}"
            );
        }
    }

    fn end_locks(&mut self, kind: AcknowledgeType, matches: impl Fn(i64, usize) -> bool) {
        for (offset, _) in self
            .holders
            .extract_if(.., |offset, member| matches(*offset, *member))
        {
            let failures = self.failures.entry(offset).or_default();
            *failures += i16::from(kind == Release);
            if kind != Release || *failures == DeliverySettings::DEFAULT.delivery_count_limit {
                self.finished.insert(offset, kind);
            }
        }
    }

    fn run(&mut self, leader: &mut Leader, step: Step) {
        match step {
            Step::Fetch(member, mode, max) => {
                let acquired = leader.fetch_with(MEMBERS[member], &mut AcquireBudget::new(mode, max));
                assert!(
                    mode != AcquireMode::RecordLimit
                        || acquired.iter().map(|range| range.1 - range.0).sum::<i64>() <= max
                );
                acquired
                    .into_iter()
                    .for_each(|records| self.deliver(member, records));
            }
            Step::Acknowledge(member, at, length, kind) => {
                let range = leader.start() + at..leader.start() + at + length;
                let is_held = range
                    .clone()
                    .all(|offset| self.holders.get(&offset) == Some(&member));
                assert_eq!(
                    leader
                        .acknowledge(MEMBERS[member], &[(range.clone(), kind)])
                        .is_ok(),
                    is_held
                );
                self.end_locks(kind, |offset, _| is_held && range.contains(&offset));
            }
            Step::Close(member) => {
                leader.partition.release_member(&MEMBERS[member].into());
                self.end_locks(Release, |_, holder| holder == member);
            }
            Step::ExpireLocks => {
                leader.advance(30_000);
                self.end_locks(Release, |_, _| true);
            }
            Step::FailOver => {
                leader.store();
                leader.fail_over();
                leader.advance(1_000);
                self.holders.clear();
            }
        }
        assert_eq!(
            leader.start(),
            (0..).find(|offset| !self.finished.contains_key(offset)).unwrap()
        );
    }
}

proptest! {
    #[test]
    fn a_share_partition_agrees_with_the_model_and_drains(steps in steps()) {
        let (mut leader, mut model) = (Leader::new([0..1, 1..8, 8..20, 20..23, 23..LOG_END]), Model::default());
        steps.into_iter().chain([Step::ExpireLocks]).for_each(|step| model.run(&mut leader, step));

        for _ in 0..LOG_END {
            model.run(&mut leader, Step::Fetch(0, AcquireMode::RecordLimit, 1));
            model.run(&mut leader, Step::Acknowledge(0, 0, 1, Accept));
        }
        leader.store();

        assert_eq!(leader.stored.progress, Progress::starting_at(Some(Offset(LOG_END))));
    }

    #[test]
    fn changes_merge_to_the_same_progress_in_any_order(
        changes in prop::collection::vec((0..10i64, 0..30i64, 1..9i64, 0..4usize, 0..4i16), 0..8),
    ) {
        let states = [DeliveryState::Available, DeliveryState::Acknowledged, DeliveryState::Archiving, DeliveryState::Archived];
        let changes = changes.iter().map(|&(start, first, length, state, delivery_count)| {
            let mut change = Progress::starting_at(Some(Offset(start)));
            change.add(StateBatch { offsets: offsets(first..first + length), state: states[state], delivery_count });
            change
        });
        let (mut forwards, mut backwards) = (Progress::default(), Progress::default());

        changes.clone().for_each(|change| forwards.merge(&change));
        changes.clone().rev().chain(changes).for_each(|change| backwards.merge(&change));

        assert_eq!(forwards, backwards);
    }
}
