//! At most one controller leads a term (Raft, election safety).

use std::collections::BTreeMap;

use crate::history::{History, Observation};

pub fn check(history: &History) -> Result<(), String> {
    let mut leaders = BTreeMap::new();
    for observation in history.iter() {
        let Observation::BecameLeader { node, term, .. } = observation else {
            continue;
        };
        let first = leaders.entry(*term).or_insert(*node);
        if first != node {
            return Err(format!("{first} and {node} both lead term {term}"));
        }
    }
    Ok(())
}

#[test]
fn two_leaders_of_one_term_are_rejected() {
    let led = |node, term| Observation::BecameLeader {
        node,
        term,
        log: Default::default(),
    };
    assert!(check(&History::from_iter([led(0, 1), led(1, 2), led(1, 2)])).is_ok());
    assert!(check(&History::from_iter([led(0, 1), led(1, 1)])).is_err());
}
