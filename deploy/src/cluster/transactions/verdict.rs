//! Whether somebody will end what holds a partition.
//!
//! A coordinator has a partition on its list from before the first record until the leader has the marker. So a transaction
//! hangs when its leader shows it, *then* no coordinator has it, and *then* its leader still shows it. Without the last look
//! every transaction that ends between the first two would seem to hang.

use std::collections::BTreeSet;

use super::Brokers;
use super::holds::{self, Hold, Holds};
use super::known::Transaction;
use super::roll_call::{self, Roll};

/// Who ends a transaction that holds a partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Verdict {
    /// Its coordinator will write a marker there.
    Known(Transaction),
    /// Nobody. With the transactional id of its producer, where that still has one.
    Hanging(Option<String>),
    /// It cannot be told, for this reason.
    Unsure(String),
}

/// A verdict on each; those that have ended meanwhile are left out.
pub async fn on(brokers: &mut Brokers, holds: Vec<Hold>) -> Vec<(Hold, Verdict)> {
    if holds.is_empty() {
        return Vec::new();
    }
    let listed = roll_call::glance(brokers, &producers(&holds)).await;
    let (mut judged, mut suspects) = (Vec::new(), Vec::new());
    for hold in holds {
        match keeper(&hold, &listed) {
            Some(known) => judged.push((hold, Verdict::Known(known.clone()))),
            None => suspects.push(hold),
        }
    }
    // Most have just ended, and are not worth a roll call.
    if !suspects.is_empty() {
        let later = look_again(brokers, &suspects).await;
        suspects.retain(|hold| !has_ended(hold, &later));
    }
    if !suspects.is_empty() {
        let roll = roll_call::call(brokers, &producers(&suspects)).await;
        let later = look_again(brokers, &suspects).await;
        let with_verdict = |hold| verdict(&hold, &roll, &later).map(|verdict| (hold, verdict));
        judged.extend(suspects.into_iter().filter_map(with_verdict));
    }
    judged.sort_by(|(one, _), (other, _)| (&one.at, one.start_offset).cmp(&(&other.at, other.start_offset)));
    judged
}

fn producers(holds: &[Hold]) -> Vec<i64> {
    Vec::from_iter(holds.iter().map(|hold| hold.producer_id).collect::<BTreeSet<_>>())
}

async fn look_again(brokers: &mut Brokers, holds: &[Hold]) -> Holds {
    holds::of(brokers, &holds.iter().map(|hold| hold.at.clone()).collect()).await
}

/// Epochs do not count: the marker of a later transaction ends all that its producer has open in that partition.
fn keeper<'a>(hold: &Hold, known: &'a [Transaction]) -> Option<&'a Transaction> {
    (known.iter()).find(|one| one.producer_id == hold.producer_id && one.partitions.contains(&hold.at))
}

fn has_ended(hold: &Hold, later: &Holds) -> bool {
    !later.gaps.contains_key(&hold.at) && !later.found.iter().any(|other| other.is_same(hold))
}

/// `hold` was seen before `roll` was called, and `later` after it.
fn verdict(hold: &Hold, roll: &Roll, later: &Holds) -> Option<Verdict> {
    if has_ended(hold, later) {
        return None;
    }
    if let Some(known) = keeper(hold, &roll.known) {
        return Some(Verdict::Known(known.clone()));
    }
    let unseen = later.gaps.get(&hold.at).map(|gap| &gap.why);
    Some(match roll.doubt.as_ref().or(unseen) {
        Some(why) => Verdict::Unsure(why.clone()),
        None => {
            let own = roll.known.iter().find(|one| one.producer_id == hold.producer_id);
            Verdict::Hanging(own.map(|own| own.id.clone()))
        }
    })
}

/// What the tests of all commands about transactions begin with.
#[cfg(test)]
pub mod examples {
    use super::holds::Partition;
    use super::{Hold, Transaction};

    /// Producer 7 holds `orders-0` from this offset on, and wrote last at 2 s.
    pub fn hold(start_offset: i64) -> Hold {
        Hold {
            at: Partition::new("orders", 0),
            leader: 1,
            producer_id: 7,
            producer_epoch: 0,
            coordinator_epoch: None,
            start_offset,
            waiting: 3,
            last_written_ms: Some(2000),
        }
    }

    /// Producer 7 began at 1 s, as `billing`, in these partitions of `orders`.
    pub fn billing(state: &str, partitions: &[i32]) -> Transaction {
        Transaction {
            id: "billing".to_owned(),
            state: state.to_owned(),
            producer_id: 7,
            producer_epoch: 0,
            timeout_ms: 60_000,
            started_ms: Some(1000),
            partitions: partitions
                .iter()
                .map(|one| Partition::new("orders", *one))
                .collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::examples::{billing, hold};
    use super::holds::Gap;
    use super::*;

    fn roll(known: &[Transaction]) -> Roll {
        let known = known.to_vec();
        Roll { known, doubt: None }
    }

    fn showing(found: &[Hold]) -> Holds {
        Holds {
            found: found.to_vec(),
            ..Default::default()
        }
    }

    #[test]
    fn what_no_coordinator_has_and_is_still_there_hangs() {
        let judged = verdict(&hold(5), &roll(&[]), &showing(&[hold(5)]));
        assert_eq!(judged, Some(Verdict::Hanging(None)));
    }

    #[test]
    fn a_partition_that_its_coordinator_does_not_list_hangs() {
        let judged = verdict(&hold(5), &roll(&[billing("Ongoing", &[1])]), &showing(&[hold(5)]));
        assert_eq!(judged, Some(Verdict::Hanging(Some("billing".to_owned()))));
    }

    #[test]
    fn what_waits_for_its_marker_does_not_hang() {
        let known = Transaction {
            producer_epoch: 1,
            ..billing("PrepareCommit", &[0])
        };
        let judged = verdict(
            &hold(5),
            &roll(std::slice::from_ref(&known)),
            &showing(&[hold(5)]),
        );
        assert_eq!(judged, Some(Verdict::Known(known)));
    }

    #[test]
    fn what_ended_between_the_questions_does_not_hang_though_the_next_is_open() {
        let roll = roll(&[billing("CompleteCommit", &[])]);
        assert_eq!(verdict(&hold(5), &roll, &showing(&[])), None);
        assert_eq!(verdict(&hold(5), &roll, &showing(&[hold(9)])), None);
    }

    #[test]
    fn nothing_hangs_while_a_coordinator_is_not_heard() {
        let roll = Roll {
            known: Vec::new(),
            doubt: Some("moving".to_owned()),
        };
        let judged = verdict(&hold(5), &roll, &showing(&[hold(5)]));
        assert_eq!(judged, Some(Verdict::Unsure("moving".to_owned())));
    }

    #[test]
    fn nothing_hangs_or_has_ended_while_its_leader_is_not_heard() {
        let (why, held_from) = ("silent".to_owned(), None);
        let mut later = showing(&[]);
        later.gaps.insert(hold(5).at, Gap { why, held_from });
        let judged = verdict(&hold(5), &roll(&[]), &later);
        assert_eq!(judged, Some(Verdict::Unsure("silent".to_owned())));
    }
}
