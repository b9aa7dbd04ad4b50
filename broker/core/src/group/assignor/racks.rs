//! Swaps units between members so that more of them have a replica in their owner's rack. A swap changes no load.

use std::collections::BTreeMap;

use super::problem::Problem;

/// Units with the same pool, owner's rack and rack set. A swap gains the same with any of them.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Placement {
    pool: usize,
    rack: Option<usize>,
    rack_set: usize,
}

type Placements = BTreeMap<Placement, Vec<usize>>;

/// Swaps units until no swap within a pool increases the number of local units.
pub(super) fn swap_into_racks(problem: &mut Problem) {
    if problem.rack_sets.iter().all(|racks| racks.is_empty()) {
        return;
    }
    // Units that move anyway come last, so that they are swapped first.
    let mut order: Vec<usize> = (0..problem.units.len()).collect();
    order.sort_by_key(|unit| problem.units[*unit].has_moved());
    let mut placements = Placements::new();
    for unit in order {
        place(problem, &mut placements, unit);
    }
    let mut has_swapped = true;
    while std::mem::take(&mut has_swapped) {
        let remote = placements
            .keys()
            .filter(|at| !problem.is_local(at.rack_set, at.rack));
        for from in remote.copied().collect::<Vec<_>>() {
            while let Some(partner) = best_partner(problem, &placements, from) {
                let (unit, other) = (take(&mut placements, from), take(&mut placements, partner));
                (problem.units[unit].owner, problem.units[other].owner) =
                    (problem.units[other].owner, problem.units[unit].owner);
                place(problem, &mut placements, unit);
                place(problem, &mut placements, other);
                has_swapped = true;
            }
        }
    }
}

/// Returns the placement with which a unit that is not local gains most by a swap, if any gains.
fn best_partner(problem: &Problem, placements: &Placements, from: Placement) -> Option<Placement> {
    placements.get(&from)?;
    let candidates = problem.rack_sets[from.rack_set].iter().flat_map(|rack| {
        let bound = |rack_set| Placement {
            pool: from.pool,
            rack: Some(*rack),
            rack_set,
        };
        placements.range(bound(0)..=bound(usize::MAX)).map(|(at, _)| *at)
    });
    let gain = |at: &Placement| {
        1 + u8::from(problem.is_local(at.rack_set, from.rack))
            - u8::from(problem.is_local(at.rack_set, at.rack))
    };
    candidates.filter(|at| 0 < gain(at)).max_by_key(gain)
}

fn place(problem: &Problem, placements: &mut Placements, unit: usize) {
    let placed = &problem.units[unit];
    let at = Placement {
        pool: placed.pool,
        rack: placed.owner.and_then(|owner| problem.members[owner].rack),
        rack_set: placed.rack_set,
    };
    placements.entry(at).or_default().push(unit);
}

fn take(placements: &mut Placements, at: Placement) -> usize {
    let units = placements.get_mut(&at).expect("the placement was just found");
    let unit = units.pop().expect("an empty placement is removed");
    if units.is_empty() {
        placements.remove(&at);
    }
    unit
}
