//! Moves units so that as many as possible have a replica in their owner's rack, without changing the balance.
//!
//! This is a bipartite matching of a pool's units to racks. A unit that is not local enters one of its racks, which
//! passes its surplus on along an augmenting path. Units of different pools are not exchanged.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use super::problem::Problem;

type Rack = Option<usize>;

/// A rack and a rack set. Units that agree in both are interchangeable.
type Placement = (Rack, usize);

/// How a rack passes a surplus unit on to the next rack of a path.
#[derive(Clone, Copy)]
enum Hop {
    /// A unit of this placement moves to the next rack.
    Unit(Placement),
    /// A light member of this rack and a heavy member of the next rack exchange their loads.
    Load(Rack),
}

/// The units of one pool, by rack.
#[derive(Default)]
struct Matching {
    placements: BTreeMap<Placement, Vec<usize>>,
    /// The number of the pool's units that each subscriber gets.
    quotas: BTreeMap<usize, usize>,
    /// The least loaded subscribers.
    light: BTreeMap<Rack, Vec<usize>>,
    /// The owners with one unit more than the light subscribers.
    heavy: BTreeMap<Rack, Vec<usize>>,
    /// The racks of failed searches. No later path can pass through them.
    exhausted: BTreeSet<Rack>,
}

/// Makes more units local. Returns true if a unit moved.
pub(super) fn move_into_racks(problem: &mut Problem) -> bool {
    if problem.rack_sets.iter().all(|racks| racks.is_empty()) {
        return false;
    }
    let mut loads = vec![0; problem.members.len()];
    let mut pools = vec![Vec::new(); problem.pools.len()];
    for (number, unit) in problem.units.iter().enumerate() {
        loads[unit.owner.expect("every unit has a subscriber")] += 1;
        pools[unit.pool].push(number);
    }
    let mut has_moved = false;
    for (pool, units) in pools.into_iter().enumerate() {
        let mut matching = Matching::new(problem, pool, units, &loads);
        if matching.augment(problem, &mut loads) {
            matching.hand_out(problem);
            has_moved = true;
        }
    }
    has_moved
}

impl Matching {
    fn new(problem: &Problem, pool: usize, mut units: Vec<usize>, loads: &[usize]) -> Self {
        let mut matching = Self::default();
        // Units that move anyway come last, so that they are taken first.
        units.sort_by_key(|unit| problem.units[*unit].has_moved());
        for number in units {
            let unit = &problem.units[number];
            let owner = unit.owner.expect("every unit has a subscriber");
            *matching.quotas.entry(owner).or_default() += 1;
            let placement = (problem.members[owner].rack, unit.rack_set);
            matching.placements.entry(placement).or_default().push(number);
        }
        let least = problem.pools[pool]
            .iter()
            .map(|member| loads[*member])
            .min()
            .unwrap_or(0);
        for &member in &problem.pools[pool] {
            let rack = problem.members[member].rack;
            if loads[member] == least {
                matching.light.entry(rack).or_default().push(member);
            } else if loads[member] == least + 1 && matching.quotas.contains_key(&member) {
                matching.heavy.entry(rack).or_default().push(member);
            }
        }
        matching
    }

    /// Applies augmenting paths until there is none. Returns true if there was one.
    fn augment(&mut self, problem: &Problem, loads: &mut [usize]) -> bool {
        let mut sources: Vec<Placement> = self.placements.keys().copied().collect();
        let mut has_moved = false;
        while let Some(source) = sources.pop() {
            while !problem.is_local(source.1, source.0)
                && self.placements.contains_key(&source)
                && let Some((end, hops)) = self.find_path(problem, source)
            {
                let mut rack = self.apply_hop(hops[&end.0], end.0, loads);
                while rack != source.0 {
                    rack = self.apply_hop(hops[&rack], rack, loads);
                }
                // The last rack fills the gap in the first one with a unit that was not local anyway.
                if end.0 != source.0 {
                    self.apply_hop(Hop::Unit(end), source.0, loads);
                    sources.push((source.0, end.1));
                }
                has_moved = true;
            }
        }
        has_moved
    }

    /// Searches breadth-first for a rack with a unit that is not local. Returns that unit's placement, and the hop
    /// into each rack that was reached.
    fn find_path(
        &mut self,
        problem: &Problem,
        source: Placement,
    ) -> Option<(Placement, BTreeMap<Rack, Hop>)> {
        let hops_of = |from: Placement| {
            problem.rack_sets[from.1]
                .iter()
                .map(move |rack| (Some(*rack), Hop::Unit(from)))
        };
        let mut queue: VecDeque<_> = hops_of(source).collect();
        let mut hops = BTreeMap::new();
        while let Some((rack, hop)) = queue.pop_front() {
            if self.exhausted.contains(&rack) || hops.contains_key(&rack) {
                continue;
            }
            hops.insert(rack, hop);
            let placed = self
                .placements
                .range((rack, 0)..=(rack, usize::MAX))
                .map(|(at, _)| *at);
            let remote = placed.clone().filter(|at| !problem.is_local(at.1, rack));
            if let Some(end) = remote.max_by_key(|at| problem.is_local(at.1, source.0)) {
                return Some((end, hops));
            }
            if self.light.contains_key(&rack) {
                queue.extend(self.heavy.keys().map(|next| (*next, Hop::Load(rack))));
            }
            queue.extend(placed.flat_map(hops_of));
        }
        self.exhausted.extend(hops.into_keys());
        None
    }

    /// Applies a hop into the rack `to`. Returns the rack that it comes from.
    fn apply_hop(&mut self, hop: Hop, to: Rack, loads: &mut [usize]) -> Rack {
        match hop {
            Hop::Unit(from) => {
                let unit = take(&mut self.placements, from);
                self.placements.entry((to, from.1)).or_default().push(unit);
                from.0
            }
            Hop::Load(from) => {
                let taker = take(&mut self.light, from);
                let giver = take(&mut self.heavy, to);
                loads.swap(taker, giver);
                *self.quotas.entry(taker).or_default() += 1;
                *self.quotas.entry(giver).or_default() -= 1;
                self.heavy.entry(from).or_default().push(taker);
                self.light.entry(to).or_default().push(giver);
                from
            }
        }
    }

    /// Gives the units of each rack to its members, to the previous owner where possible.
    fn hand_out(mut self, problem: &mut Problem) {
        let mut rest = Vec::new();
        for ((rack, _), units) in self.placements {
            for unit in units {
                let previous = problem.units[unit]
                    .previous_owner
                    .filter(|owner| problem.members[*owner].rack == rack);
                match previous
                    .and_then(|owner| self.quotas.get_mut(&owner))
                    .filter(|quota| **quota > 0)
                {
                    Some(quota) => {
                        *quota -= 1;
                        problem.units[unit].owner = previous;
                    }
                    None => rest.push((rack, unit)),
                }
            }
        }
        let places = self
            .quotas
            .into_iter()
            .flat_map(|(member, quota)| std::iter::repeat_n(member, quota));
        let mut places: Vec<usize> = places.collect();
        places.sort_by_key(|member| problem.members[*member].rack);
        rest.sort_unstable();
        for ((_, unit), member) in rest.into_iter().zip(places) {
            problem.units[unit].owner = Some(member);
        }
    }
}

fn take<K: Ord>(lists: &mut BTreeMap<K, Vec<usize>>, key: K) -> usize {
    let list = lists.get_mut(&key).expect("the path was just found");
    let last = list.pop().expect("an empty list is removed");
    if list.is_empty() {
        lists.remove(&key);
    }
    last
}
