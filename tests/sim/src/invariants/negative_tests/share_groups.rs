//! Synthetic histories of a share group that the invariants must reject.

use std::ops::Range;
use std::time::Duration;

use share_groups_core::AcknowledgeType;

use super::*;
use crate::share_event::{Records, ShareEvent};

const ACCEPTED: [&str; 0] = [];

fn check(events: &[ShareEvent]) -> Vec<&'static str> {
    rejected_by(&events.iter().cloned().map(Observation::Share).collect::<Vec<_>>())
}

fn records(offsets: Range<i64>) -> Records {
    (PARTITION, Offset(offsets.start)..Offset(offsets.end))
}

fn delivered(offsets: Range<i64>, second: u64) -> ShareEvent {
    ShareEvent::Delivered {
        records: records(offsets),
        requested_at: Duration::from_secs(second),
    }
}

/// Locks offsets 0 to 9 for 30 seconds.
fn locked(member: &str, epoch: i32, second: u64) -> ShareEvent {
    ShareEvent::Locked {
        scope: (BrokerId(1), 0, LeaderEpoch(epoch)),
        member: member.into(),
        records: records(0..10),
        during: Duration::from_secs(second)..Duration::from_secs(second + 30),
    }
}

fn drained(is_deliverable: bool, has_dead_letter_topic: bool) -> ShareEvent {
    ShareEvent::Drained {
        records: records(0..10),
        is_deliverable,
        has_dead_letter_topic,
    }
}

#[test]
fn a_delivery_after_a_confirmed_accept_is_rejected() {
    let after_confirmation = |delivery| {
        check(&[
            ShareEvent::Confirmed(records(0..5), Duration::from_secs(2)),
            delivery,
        ])
    };

    assert_eq!(
        after_confirmation(delivered(4..9, 3)),
        ["a confirmed record is not delivered again"]
    );
    assert_eq!(after_confirmation(delivered(5..9, 3)), ACCEPTED);
    assert_eq!(after_confirmation(delivered(4..9, 1)), ACCEPTED);
}

#[test]
fn a_second_holder_is_rejected_until_the_first_lock_ends() {
    let closed = ShareEvent::SessionClosed(BrokerId(1), "a".into());

    assert_eq!(
        check(&[locked("a", 1, 0), locked("b", 1, 29)]),
        ["one holder per record"]
    );
    assert_eq!(check(&[locked("a", 1, 0), locked("b", 1, 30)]), ACCEPTED);
    assert_eq!(check(&[locked("a", 1, 0), locked("b", 2, 1)]), ACCEPTED);
    assert_eq!(check(&[locked("a", 1, 0), closed, locked("b", 1, 1)]), ACCEPTED);
}

#[test]
fn a_skipped_record_a_lost_dead_letter_and_a_delivered_abort_are_rejected() {
    const REJECTED: [&str; 1] = ["every record of a share group is handled"];
    let accepted = || ShareEvent::Submitted(records(0..9), AcknowledgeType::Accept);
    let rejected = || ShareEvent::Submitted(records(9..10), AcknowledgeType::Reject);

    assert_eq!(check(&[accepted(), drained(true, false)]), REJECTED);
    assert_eq!(check(&[accepted(), rejected(), drained(true, false)]), ACCEPTED);
    assert_eq!(check(&[accepted(), rejected(), drained(true, true)]), REJECTED);
    assert_eq!(
        check(&[
            accepted(),
            ShareEvent::DeadLettered(records(9..10)),
            drained(true, true)
        ]),
        ACCEPTED
    );
    assert_eq!(check(&[delivered(3..4, 0), drained(false, false)]), REJECTED);
}
