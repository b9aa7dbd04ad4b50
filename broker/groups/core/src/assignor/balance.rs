//! Gives every unit an owner, and evens out the members' loads with as few moves as possible.
//!
//! Afterwards no member can pass a unit to a subscriber that has at least two units fewer.

use std::collections::{BTreeMap, BTreeSet};

use super::problem::Problem;

/// A pool and a rack set. Units that agree in both are interchangeable.
type UnitClass = (usize, usize);

/// Pairs of a load and a member.
type ByLoad = BTreeSet<(usize, usize)>;

/// The units of each member.
struct Holdings {
    units: Vec<BTreeMap<UnitClass, Vec<usize>>>,
    loads: Vec<usize>,
}

/// Assigns the units without an owner, and then moves units from the most to the least loaded members.
pub(super) fn balance(problem: &mut Problem) {
    let mut holdings = Holdings {
        units: vec![BTreeMap::new(); problem.members.len()],
        loads: vec![0; problem.members.len()],
    };
    let mut unowned = vec![Vec::new(); problem.pools.len()];
    for unit in 0..problem.units.len() {
        match problem.units[unit].owner {
            Some(owner) => holdings.give(problem, unit, owner),
            None => unowned[problem.units[unit].pool].push(unit),
        }
    }
    // Pools with few subscribers go first, because the others can make up for the load that they cause.
    let mut pools: Vec<(usize, Vec<usize>)> = unowned.into_iter().enumerate().collect();
    pools.sort_by_key(|(pool, _)| problem.pools[*pool].len());
    for (pool, units) in pools {
        holdings.fill(problem, pool, units);
    }
    while holdings.level(problem) {}
}

impl Holdings {
    fn give(&mut self, problem: &mut Problem, unit: usize, member: usize) {
        let given = &mut problem.units[unit];
        given.owner = Some(member);
        self.units[member]
            .entry((given.pool, given.rack_set))
            .or_default()
            .push(unit);
        self.loads[member] += 1;
    }

    /// Gives each unit to the least loaded subscriber of the pool.
    fn fill(&mut self, problem: &mut Problem, pool: usize, units: Vec<usize>) {
        let subscribers = problem.pools[pool].iter();
        let mut by_load: BTreeSet<_> = subscribers.map(|member| (self.loads[*member], *member)).collect();
        for unit in units {
            let (load, member) = by_load.pop_first().expect("a pool has a subscriber");
            self.give(problem, unit, member);
            by_load.insert((load + 1, member));
        }
    }

    /// Lets the most loaded member pass on a unit until none can. Returns true if a unit moved, because a member that
    /// was skipped may then be able to pass one on.
    fn level(&mut self, problem: &mut Problem) -> bool {
        let mut by_load: ByLoad = self.loads.iter().copied().zip(0..).collect();
        let by_load_in =
            |pool: &Vec<usize>| pool.iter().map(|member| (self.loads[*member], *member)).collect();
        let mut subscribers: Vec<ByLoad> = problem.pools.iter().map(by_load_in).collect();
        let mut has_moved = false;
        while let Some((load, donor)) = by_load.pop_last() {
            let pools = self.units[donor].keys();
            let least = pools
                .filter_map(|(pool, _)| self.least_loaded(&mut subscribers[*pool]))
                .min();
            if let Some((receiver_load, receiver)) = least.filter(|(other, _)| other + 1 < load)
                && let Some(unit) = self.take_unit_for(problem, donor, receiver)
            {
                self.give(problem, unit, receiver);
                by_load.remove(&(receiver_load, receiver));
                by_load.extend([(receiver_load + 1, receiver), (load - 1, donor)]);
                has_moved = true;
            }
        }
        has_moved
    }

    /// Returns the first of a pool's subscribers. An entry is updated only when it comes first, so that a move does not
    /// touch every pool of its members. A donor that is overlooked for that reason is found in the next pass.
    fn least_loaded(&self, subscribers: &mut ByLoad) -> Option<(usize, usize)> {
        while let Some((_, member)) = subscribers
            .first()
            .copied()
            .filter(|(load, member)| *load != self.loads[*member])
        {
            subscribers.pop_first();
            subscribers.insert((self.loads[member], member));
        }
        subscribers.first().copied()
    }

    /// Takes a unit that the receiver subscribes to, preferably one in the receiver's rack and not in the donor's.
    fn take_unit_for(&mut self, problem: &Problem, donor: usize, receiver: usize) -> Option<usize> {
        let is_local = |rack_set, member: usize| problem.is_local(rack_set, problem.members[member].rack);
        let class = *self.units[donor]
            .keys()
            .filter(|(pool, _)| problem.pools[*pool].binary_search(&receiver).is_ok())
            .max_by_key(|(_, rack_set)| (is_local(*rack_set, receiver), !is_local(*rack_set, donor)))?;
        let units = self.units[donor].get_mut(&class)?;
        let unit = units.pop()?;
        if units.is_empty() {
            self.units[donor].remove(&class);
        }
        self.loads[donor] -= 1;
        Some(unit)
    }
}
