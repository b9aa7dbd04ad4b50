//! Plans for clusters that are made up.

use std::collections::BTreeSet;

use host::{Entropy, SeededEntropy};

use super::mover::to_copy;
use super::picture::{Holder, Picture, Placed};
use super::plan::{Targets, balance, drain};

/// Brokers from 0 on, of which the first three hold everything and the first leads it.
fn cluster(brokers: i32, sizes: impl IntoIterator<Item = u64>) -> Picture {
    let holder = Holder {
        is_open: true,
        free: 1 << 50,
        ..Holder::default()
    };
    let placed = |size| Placed {
        target: vec![0, 1, 2],
        leader: Some(0),
        sizes: (0..3).map(|id| (id, size)).collect(),
        ..Placed::default()
    };
    Picture {
        brokers: (0..brokers).map(|id| (id, holder.clone())).collect(),
        partitions: (0..)
            .zip(sizes)
            .map(|(index, size)| (("t".to_owned(), index), placed(size)))
            .collect(),
        unseen: None,
    }
}

fn after(picture: &Picture, targets: Targets) -> Picture {
    let mut picture = picture.clone();
    for (name, target) in targets {
        assert_eq!((target.len(), BTreeSet::from_iter(&target).len()), (3, 3));
        let placed = picture.partitions.get_mut(&name).unwrap();
        placed.sizes = target.iter().map(|id| (*id, placed.size())).collect();
        placed.target = target;
    }
    picture
}

/// The least and the most that a broker has of something.
fn spread(picture: &Picture, of: impl Fn(&Placed, i32) -> u64) -> (u64, u64) {
    let sum = |id: &i32| {
        picture
            .partitions
            .values()
            .map(|placed| of(placed, *id))
            .sum::<u64>()
    };
    let sums = || picture.brokers.keys().map(sum);
    (sums().min().unwrap(), sums().max().unwrap())
}

#[test]
fn a_balance_evens_out_copies_little_more_than_it_must_and_is_then_content() {
    for seed in 0..50 {
        let chance = SeededEntropy::new(seed);
        let brokers = 4 + seed % 5;
        let sizes = (0..300).map(|_| chance.below(2) * chance.below(1 << 30));
        let before = cluster(brokers.try_into().unwrap(), sizes);
        let targets = balance(&before);
        let copied = to_copy(&before, &targets);
        let picture = after(&before, targets);
        let (least, most) = spread(&picture, |placed, id| placed.size() - placed.lacking(id));
        assert!(most - least <= most / 10, "seed {seed}: {least} to {most} bytes");
        assert!(copied <= most * (brokers - 3), "seed {seed}");
        let (least, most) = spread(&picture, |placed, id| (placed.target[0] == id).into());
        assert!(most - least <= 2, "seed {seed}: {least} to {most} leaders");
        assert_eq!(balance(&picture), Targets::new(), "seed {seed}");

        let drained = after(&picture, drain(&picture, &[1]).unwrap());
        assert!(!drained.partitions.values().any(|placed| placed.lies_on(&[1])));
    }
}

#[test]
fn empty_partitions_are_spread_by_number_and_not_to_a_broker_that_is_closed() {
    let mut before = cluster(6, [0; 10]);
    before.brokers.get_mut(&5).unwrap().is_open = false;
    let picture = after(&before, balance(&before));
    assert_eq!(
        spread(&picture, |placed, id| placed.lies_on(&[id]).into()),
        (0, 6)
    );
}

#[test]
fn a_partition_stays_in_all_its_racks() {
    let mut before = cluster(5, [100; 60]);
    for (id, holder) in &mut before.brokers {
        holder.rack = Some((id % 3).to_string());
    }
    for targets in [balance(&before), drain(&before, &[1]).unwrap()] {
        assert!(30 <= targets.len());
        for target in targets.values() {
            assert_eq!(target.iter().map(|id| id % 3).collect::<BTreeSet<_>>().len(), 3);
        }
    }
}

#[test]
fn a_drain_is_refused_without_enough_brokers_room_or_a_leader() {
    let refused = |picture: &Picture, leaving: &[i32], words: &str| {
        let why = drain(picture, leaving).unwrap_err();
        assert!(why.contains(words), "{why}");
    };
    let mut picture = cluster(4, [600, 400]);
    refused(&picture, &[0, 1, 2, 3], "no other broker takes");
    refused(
        &picture,
        &[0, 1],
        "t-0 has 3 replicas, and the brokers left to take them are 2,3",
    );
    picture.brokers.get_mut(&3).unwrap().free = 1_050;
    refused(&picture, &[0], "t-1 needs 400 B");
    picture
        .partitions
        .values_mut()
        .for_each(|placed| placed.leader = None);
    refused(&picture, &[0], "t-0 has no leader");
}
