//! Where replicas are to go. Decides, and asks nobody.
//!
//! Partitions that hold next to nothing are spread by their number and the others by their bytes, each kind by itself: what is empty
//! today may be written to tomorrow. No partition ends up in fewer racks where that can be helped, and no disk is filled up.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::picture::{Name, Picture, Placed};
use crate::terminal::table::{numbers, sized};

/// A partition holds next to nothing when the average one is so many times as large.
const SMALL: u64 = 16;
/// Brokers are even when they differ by less than this part of what the fuller one holds.
const EVEN: u64 = 20;
/// This part of what is free on a disk is left free.
const SPARED: u64 = 10;

/// The replicas that partitions are to have, the preferred leader first; only of those that have others now.
pub type Targets = BTreeMap<Name, Vec<i32>>;

/// Takes every replica off these brokers, but for those of partitions that move already.
///
/// # Errors
/// The first partition that the other brokers cannot hold.
pub fn drain(picture: &Picture, leaving: &[i32]) -> Result<Targets, String> {
    let mut scales = Scales::of(picture, leaving);
    if scales.open.is_empty() {
        return Err("no other broker takes replicas; `millrace status` shows the brokers".to_owned());
    }
    let mut all = largest_first(picture);
    for ((topic, index), placed, replicas) in &mut all {
        while let Some(at) = replicas.iter().position(|id| leaving.contains(id)) {
            if placed.leader.is_none() {
                return Err(format!(
                    "{topic}-{index} has no leader to be copied from; `millrace explain partition {topic}-{index}` says why"
                ));
            }
            let to = scales.best(placed, replicas, at);
            let to = to.ok_or_else(|| format!("{topic}-{index} {}", scales.why_not(placed, replicas)))?;
            scales.shift(placed, replicas, at, to);
        }
    }
    Ok(changed(all))
}

/// Evens out what the brokers that take replicas hold, then what they lead.
pub fn balance(picture: &Picture) -> Targets {
    let mut scales = Scales::of(picture, &[]);
    let mut all = largest_first(picture);
    all.retain(|(_, placed, _)| placed.leader.is_some());
    // One replica of a partition in each pass, so that a new broker gets some of every topic. Each change leaves two brokers
    // nearer to each other than they were, so it ends.
    for better in [Scales::relieve, Scales::lead_elsewhere] {
        while 0 < all
            .iter_mut()
            .filter_map(|(_, placed, replicas)| better(&mut scales, placed, replicas))
            .count()
        {}
    }
    changed(all)
}

type Planned<'a> = Vec<(&'a Name, &'a Placed, Vec<i32>)>;

fn largest_first(picture: &Picture) -> Planned<'_> {
    let resting = picture
        .partitions
        .iter()
        .filter(|(_, placed)| !placed.is_moving());
    let mut all: Planned<'_> = resting
        .map(|(name, placed)| (name, placed, placed.target.clone()))
        .collect();
    all.sort_by_cached_key(|((_, index), placed, _)| (Reverse(placed.size()), *index));
    all
}

fn changed(all: Planned<'_>) -> Targets {
    let changed = all
        .into_iter()
        .filter(|(_, placed, replicas)| placed.target != *replicas);
    changed
        .map(|(name, _, replicas)| (name.clone(), replicas))
        .collect()
}

/// What the brokers that take replicas will hold.
struct Scales<'a> {
    picture: &'a Picture,
    /// Up to so many bytes a partition is only counted.
    small: u64,
    open: BTreeMap<i32, Load>,
}

#[derive(Default)]
struct Load {
    /// The number of small partitions, and the bytes of the others.
    held: [u64; 2],
    led: u64,
    room: u64,
}

impl<'a> Scales<'a> {
    fn of(picture: &'a Picture, leaving: &[i32]) -> Self {
        let bytes: u64 = picture.partitions.values().map(Placed::size).sum();
        let mut scales = Scales {
            picture,
            small: bytes / picture.partitions.len().max(1) as u64 / SMALL,
            open: BTreeMap::new(),
        };
        for (id, holder) in picture
            .brokers
            .iter()
            .filter(|(id, holder)| holder.is_open && !leaving.contains(id))
        {
            scales.open.entry(*id).or_default().room = holder.free - holder.free / SPARED;
        }
        for placed in picture.partitions.values() {
            for (at, id) in placed.target.iter().enumerate() {
                scales.put(placed, *id, at == 0);
            }
        }
        scales
    }

    /// Of which kind a partition is, and how much of it.
    fn weight(&self, placed: &Placed) -> (usize, u64) {
        match placed.size() {
            size if size <= self.small => (0, 1),
            size => (1, size),
        }
    }

    fn put(&mut self, placed: &Placed, on: i32, leads: bool) {
        let (kind, weight) = self.weight(placed);
        if let Some(load) = self.open.get_mut(&on) {
            load.held[kind] += weight;
            load.led += u64::from(leads);
            load.room = load.room.saturating_sub(placed.lacking(on));
        }
    }

    /// The room that it leaves is not counted on: the order of the moves is open.
    fn shift(&mut self, placed: &Placed, replicas: &mut [i32], at: usize, to: i32) {
        let (kind, weight) = self.weight(placed);
        if let Some(load) = self.open.get_mut(&replicas[at]) {
            load.held[kind] -= weight;
            load.led -= u64::from(at == 0);
        }
        self.put(placed, to, at == 0);
        replicas[at] = to;
    }

    /// How many of the other replicas are in the rack of a broker.
    fn neighbours(&self, broker: i32, replicas: &[i32], at: usize) -> usize {
        let rack = |id: i32| self.picture.brokers.get(&id)?.rack.as_ref();
        let others = replicas.iter().filter(|id| **id != replicas[at]);
        others
            .filter(|id| rack(broker).is_some() && rack(**id) == rack(broker))
            .count()
    }

    /// The best other place for one replica.
    fn best(&self, placed: &Placed, replicas: &[i32], at: usize) -> Option<i32> {
        let (kind, _) = self.weight(placed);
        let fit = self
            .open
            .iter()
            .filter(|(id, load)| !replicas.contains(id) && placed.size() <= load.room);
        let best = fit.min_by_key(|(id, load)| (self.neighbours(**id, replicas, at), load.held[kind]));
        best.map(|(id, _)| *id)
    }

    fn why_not(&self, placed: &Placed, replicas: &[i32]) -> String {
        let open: Vec<i32> = self.open.keys().copied().collect();
        match open.iter().all(|id| replicas.contains(id)) {
            true => format!(
                "has {} replicas, and the brokers left to take them are {}; start another broker, or give it fewer replicas",
                replicas.len(),
                numbers(&open)
            ),
            false => format!(
                "needs {}, and no other broker has that left; start another, or make room",
                sized(placed.size())
            ),
        }
    }

    /// Moves the replica that evens out most, if any does.
    fn relieve(&mut self, placed: &Placed, replicas: &mut [i32]) -> Option<()> {
        let (kind, weight) = self.weight(placed);
        let gain = |at: usize| {
            let (from, to) = (replicas[at], self.best(placed, replicas, at)?);
            let fuller = self.open.get(&from)?.held[kind];
            let gap = fuller.checked_sub(self.open[&to].held[kind])?;
            let is_as_safe = self.neighbours(to, replicas, at) <= self.neighbours(from, replicas, at);
            (is_as_safe && weight + weight / EVEN < gap && fuller / EVEN < gap).then_some((gap, at, to))
        };
        let (_, at, to) = (0..replicas.len()).filter_map(gain).max()?;
        self.shift(placed, replicas, at, to);
        Some(())
    }

    /// Prefers the replica that leads least, if that evens out.
    fn lead_elsewhere(&mut self, _: &Placed, replicas: &mut [i32]) -> Option<()> {
        let led = |at: usize| Some((self.open.get(replicas.get(at)?)?.led, at));
        let (most, _) = led(0)?;
        let (_, at) = (1..replicas.len())
            .filter_map(led)
            .min()
            .filter(|(least, _)| least + 1 < most)?;
        self.open.get_mut(&replicas[0])?.led -= 1;
        self.open.get_mut(&replicas[at])?.led += 1;
        replicas.swap(0, at);
        Some(())
    }
}
