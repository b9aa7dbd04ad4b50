//! Invariant: the leader of a term has every entry committed in an earlier term (Raft, leader completeness).

use std::collections::BTreeMap;

use crate::history::{History, Log, Observation};

pub fn check(history: &History) -> Result<(), String> {
    let mut committed: BTreeMap<u64, u64> = BTreeMap::new();
    for observation in history.iter() {
        match observation {
            Observation::Applied { position, term, .. } => {
                committed.insert(position - 1, *term);
            }
            Observation::BecameLeader { node, term, log } => has_all(*node, *term, log, &committed)?,
            _ => {}
        }
    }
    Ok(())
}

fn has_all(node: usize, led: u64, log: &Log, committed: &BTreeMap<u64, u64>) -> Result<(), String> {
    for (index, term) in committed.range(log.begin..) {
        let current = log.entries.get(index).map(|(term, _)| term);
        if *term < led && current != Some(term) {
            return Err(format!(
                "{node} leads term {led} with {current:?} at index {index}, where term {term} is committed"
            ));
        }
    }
    Ok(())
}

#[test]
fn a_leader_without_a_committed_entry_is_rejected() {
    let applied = Observation::Applied {
        node: 0,
        incarnation: 0,
        position: 4,
        term: 1,
        batch: None,
        durable_on: 2,
        needed: 2,
    };
    let led = |begin, entries: &[(u64, u64)]| Observation::BecameLeader {
        node: 1,
        term: 2,
        log: Log {
            begin,
            entries: entries.iter().map(|(index, term)| (*index, (*term, 0))).collect(),
        },
    };
    assert!(check(&History::from_iter([applied.clone(), led(2, &[(2, 1), (3, 1)])])).is_ok());
    assert!(check(&History::from_iter([applied.clone(), led(4, &[])])).is_ok());
    assert!(check(&History::from_iter([applied.clone(), led(2, &[(2, 1)])])).is_err());
    assert!(check(&History::from_iter([applied, led(2, &[(2, 1), (3, 2)])])).is_err());
}
