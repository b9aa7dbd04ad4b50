//! What is applied for the first time would survive a power loss of everybody on a disk of every majority of the voters.

use std::collections::BTreeSet;

use crate::history::{History, Observation};

pub fn check(history: &History) -> Result<(), String> {
    let mut seen = BTreeSet::new();
    for observation in history.iter() {
        let Observation::Applied {
            node,
            position,
            durable_on,
            needed,
            ..
        } = observation
        else {
            continue;
        };
        // Later, disks may have been lost.
        if seen.insert(*position) && durable_on < needed {
            return Err(format!(
                "{node} applies {position}, which is durable on {durable_on} disks only, and {needed} are needed"
            ));
        }
    }
    Ok(())
}

#[test]
fn an_entry_on_a_minority_of_disks_is_rejected() {
    let applied = |position, durable_on| Observation::Applied {
        node: 0,
        incarnation: 0,
        position,
        term: 1,
        batch: None,
        durable_on,
        needed: 2,
    };
    assert!(check(&History::from_iter([applied(1, 2), applied(1, 1)])).is_ok());
    assert!(check(&History::from_iter([applied(1, 2), applied(2, 1)])).is_err());
}
