//! Invariant: a disk votes for one candidate per term, follows one leader per term, and never votes in an earlier term
//! (Raft, election safety). A vote granted before it is synced violates this after a power loss. A disk may follow
//! another node than it voted for, if the majority chose that node.

use std::collections::BTreeMap;

use crate::history::{History, Observation};

pub fn check(history: &History) -> Result<(), String> {
    let mut current: BTreeMap<&str, (u64, bool, u64)> = BTreeMap::new();
    for observation in history.iter() {
        let Observation::Voted {
            directory,
            term,
            candidate,
            won,
        } = observation
        else {
            continue;
        };
        if let Some((older, followed, other)) = current.insert(directory, (*term, *won, *candidate))
            && ((*term, *won) < (older, followed)
                || (*term, *won) == (older, followed) && other != *candidate)
        {
            return Err(format!(
                "{directory} chose {other} in term {older}, then {candidate} in term {term}"
            ));
        }
    }
    Ok(())
}

#[test]
fn a_second_vote_in_a_term_and_an_older_vote_are_rejected() {
    let voted = |term, candidate, won| Observation::Voted {
        directory: "disk".into(),
        term,
        candidate,
        won,
    };
    let after = |observations: &[Observation]| check(&observations.iter().cloned().collect());
    assert!(after(&[voted(1, 7, false), voted(1, 8, true), voted(2, 8, false)]).is_ok());
    assert!(after(&[voted(1, 7, false), voted(1, 8, false)]).is_err());
    assert!(after(&[voted(1, 7, true), voted(1, 7, false)]).is_err());
    assert!(after(&[voted(1, 7, true), voted(1, 8, true)]).is_err());
    assert!(after(&[voted(2, 7, false), voted(1, 7, true)]).is_err());
}
