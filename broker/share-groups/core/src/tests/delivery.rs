//! The delivery state machine.

use super::fixture::{Leader, offsets};
use crate::AcknowledgeType::{Accept, Reject, Release, Renew};
use crate::*;

fn one_batch(end: i64) -> Leader {
    Leader::new(std::iter::once(0..end))
}

#[test]
fn the_acquire_mode_decides_whether_a_batch_is_split() {
    let mut leader = Leader::new([0..10, 10..20, 20..30, 30..40, 40..50]);
    let mut fetch = |mode, records_max| leader.fetch_with("a", &mut AcquireBudget::new(mode, records_max));

    assert_eq!(fetch(AcquireMode::RecordLimit, 4), [(0, 4, 1)]);
    assert_eq!(fetch(AcquireMode::BatchOptimized(500), 7), [(4, 20, 1)]);
    assert_eq!(
        fetch(AcquireMode::BatchOptimized(15), 30),
        [(20, 40, 1), (40, 50, 1)]
    );
}

#[test]
fn no_new_record_is_delivered_while_the_oldest_keeps_the_window_full() {
    let mut leader = Leader::new([0..1_000, 1_000..2_000, 2_000..3_000]);
    assert_eq!(leader.fetch("a", 5_000).len(), 2);
    leader.acknowledge("a", &[(1..2_000, Accept)]).unwrap();
    assert_eq!(leader.fetch("b", 10), []);

    leader.acknowledge("a", &[(0..1, Accept)]).unwrap();

    assert_eq!(leader.fetch("b", 10), [(2_000, 3_000, 1)]);
}

#[test]
fn a_huge_batch_and_memory_pressure_do_not_grow_the_window_without_bound() {
    assert_eq!(one_batch(1_000_000).fetch("a", 10), [(0, 12_000, 1)]);

    let mut leader = Leader::new([0..10, 10..20]);
    leader.memory = MemoryPressure::High;
    assert_eq!(leader.fetch("a", 100), [(0, 10, 1)]);
    assert_eq!(leader.fetch("b", 100), []);
}

#[test]
fn acknowledgements_of_a_partition_apply_all_or_not_at_all() {
    let mut leader = Leader::new([0..10, 10..20]);
    leader.fetch("a", 1);
    leader.fetch("b", 1);

    assert_eq!(
        leader.acknowledge("a", &[(0..10, Accept), (10..11, Accept)]),
        Err(AcknowledgeRefusal::NotAcquired)
    );
    assert_eq!(
        leader.acknowledge("a", &[(0..1, Accept), (0..1, Release)]),
        Err(AcknowledgeRefusal::NotAcquired)
    );
    assert_eq!(
        leader.acknowledge("b", &[(10..21, Accept)]),
        Err(AcknowledgeRefusal::BeyondEnd)
    );
    assert_eq!(leader.partition.summary().acquired, 20);
}

#[test]
fn a_repeated_accept_is_not_confirmed_before_the_first_one_is_stored() {
    let mut leader = one_batch(10);
    leader.fetch("a", 10);
    let first = leader.acknowledge("a", &[(0..10, Accept)]).unwrap();

    assert!(first.is_some());
    assert_eq!(leader.acknowledge("a", &[(0..10, Accept)]), Ok(first));
    leader.store();
    assert_eq!(leader.acknowledge("a", &[(0..10, Accept)]), Ok(None));
}

#[test]
fn a_lock_ends_with_its_duration_unless_it_is_renewed() {
    let mut leader = one_batch(10);
    leader.fetch("a", 10);
    leader.advance(29_999);
    leader.acknowledge("a", &[(0..4, Renew)]).unwrap();
    assert_eq!(leader.fetch("b", 10), []);

    leader.advance(1);

    assert_eq!(
        leader.acknowledge("a", &[(4..10, Accept)]),
        Err(AcknowledgeRefusal::NotAcquired)
    );
    assert_eq!(leader.fetch("b", 10), [(4, 10, 2)]);
    leader.partition.config.allows_renew = false;
    assert_eq!(
        leader.acknowledge("a", &[(0..4, Renew)]),
        Err(AcknowledgeRefusal::RenewDisabled)
    );
}

/// BC-128: no record stays acquired when a lock ends while the share coordinator is unavailable.
#[test]
fn a_lock_timeout_during_a_stalled_write_frees_only_the_unacknowledged_records() {
    let mut leader = one_batch(10);
    leader.fetch("a", 10);
    leader.acknowledge("a", &[(0..5, Accept)]).unwrap();
    leader.partition.start_write(leader.now).unwrap();

    leader.advance(30_000);
    assert_eq!(leader.availability(), Availability::AwaitingLease);
    leader.partition.on_written();

    assert_eq!(leader.fetch("b", 10), [(5, 10, 2)]);
}

/// BC-129.
#[test]
fn a_poison_record_is_archived_without_its_neighbours() {
    let mut leader = one_batch(100);
    while let [(first, end, _)] = leader.fetch("a", 500)[..] {
        if (first..end).contains(&37) {
            leader.advance(30_000);
        } else {
            leader.acknowledge("a", &[(first..end, Accept)]).unwrap();
        }
    }

    let counts = leader.partition.counts();
    assert_eq!((leader.start(), counts.accepted, counts.archived), (100, 99, 1));
}

#[test]
fn compacted_aborted_and_trimmed_offsets_are_skipped() {
    let mut leader = Leader::new([5..10, 10..20, 1_000_000..1_000_010]);
    leader.log[1].is_deliverable = false;
    assert_eq!(leader.fetch("a", 100), [(5, 10, 1)]);
    leader.acknowledge("a", &[(5..8, Release)]).unwrap();

    leader.log_start = 1_000_004;
    assert_eq!(leader.fetch("b", 100), []);
    assert_eq!(leader.start(), 8, "a member may finish the records that it holds");
    leader.acknowledge("a", &[(8..10, Release)]).unwrap();

    assert_eq!(leader.fetch("b", 100), [(1_000_004, 1_000_010, 1)]);
}

#[test]
fn a_new_leader_waits_for_the_old_lease_and_delivers_only_what_is_not_stored_as_complete() {
    let mut leader = one_batch(10);
    leader.fetch("a", 10);
    leader
        .acknowledge("a", &[(2..4, Accept), (4..6, Release), (6..7, Reject)])
        .unwrap();
    leader.store();

    leader.fail_over();
    leader.advance(LEADER_LEASE.as_millis() as u64);
    assert_eq!(leader.fetch("b", 10), []);
    leader.advance(25);

    assert_eq!(leader.fetch("b", 10), [(0, 2, 1), (4, 6, 2), (7, 10, 1)]);
}

#[test]
fn a_dead_letter_waits_until_it_is_stored_and_survives_a_failover() {
    let mut leader = one_batch(3).with_dead_letters();
    leader.fetch("a", 3);
    leader
        .acknowledge("a", &[(0..1, Reject), (1..3, Accept)])
        .unwrap();
    assert_eq!(leader.partition.next_dead_letters(), []);
    leader.store();

    leader.fail_over();
    let letters = leader.partition.next_dead_letters();
    assert_eq!(
        letters,
        [DeadLetters {
            offsets: offsets(0..1),
            delivery_count: 1,
            cause: DeadLetterCause::Rejected
        }]
    );
    assert_eq!(leader.start(), 0);
    leader.partition.on_dead_letters_written(&letters);

    assert_eq!(leader.start(), 3);
}
