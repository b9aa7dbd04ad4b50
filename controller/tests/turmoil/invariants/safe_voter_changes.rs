//! Invariant: voters change one at a time (R5.14), and no controller becomes a voter before it has caught up (R5.12).

use crate::history::{History, Observation};

pub fn check(history: &History) -> Result<(), String> {
    for observation in history.iter() {
        match observation {
            Observation::VotersChanged { added, removed, .. } if added.len() + removed.len() > 1 => {
                return Err(format!("several at once: {observation:?}"));
            }
            Observation::VotersChanged { behind, .. } if !behind.is_empty() => {
                return Err(format!("a vote without the log: {behind:?}"));
            }
            _ => {}
        }
    }
    Ok(())
}

#[test]
fn voter_swap_in_one_step_or_lagging_new_voter_is_rejected() {
    let holds = |lists: [&str; 3]| {
        let [added, removed, behind] = lists.map(|list| list.chars().map(String::from).collect());
        check(&History::from_iter([Observation::VotersChanged {
            added,
            removed,
            behind,
        }]))
        .is_ok()
    };
    assert!(holds(["a", "", ""]));
    assert!(!holds(["a", "b", ""]));
    assert!(!holds(["a", "", "a"]));
}
