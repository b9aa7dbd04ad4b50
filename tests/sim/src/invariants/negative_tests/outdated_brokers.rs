//! Histories in which a broker acts on metadata that the controllers have replaced or lost.

use super::tiering::ACCEPTED;
use super::*;

/// A producer with outdated metadata reached a deposed leader, which lacked its last batches.
#[test]
fn a_deposed_leader_may_report_a_sequence_gap() {
    let refused_by = |broker| {
        let refused = Observation::SequenceRefused {
            client: 1,
            broker: BrokerId(broker),
            partition: PARTITION,
            in_flight_before: 0,
        };
        rejected_by(&[committed(&image(10, false, state(|_| {}))), refused])
    };
    assert_eq!(refused_by(2), ACCEPTED);
    assert_eq!(refused_by(1), ["no producer sequence gap"]);
}

/// A follower obeyed a leader that was deposed at once, and truncated records that its successor had committed.
#[test]
fn a_follower_of_a_deposed_leader_may_truncate_what_the_successor_has() {
    let batch = StoredBatch {
        base: Offset(0),
        last: Offset(0),
        leader_epoch: LeaderEpoch(1),
        crc: 7,
    };
    let with_successor_end = |log_end| {
        rejected_by(&[
            became_leader(2, 2, 0),
            became_leader(1, 3, log_end),
            Observation::CommittedBatches {
                by: incarnation(1),
                partition: PARTITION,
                batches: vec![batch],
            },
            Observation::Truncating {
                partition: PARTITION,
                leader_epoch: LeaderEpoch(2),
                records: vec![(Offset(0), LeaderEpoch(1))],
                is_kept: false,
            },
        ])
    };
    assert_eq!(with_successor_end(1), ACCEPTED);
    assert_eq!(
        with_successor_end(0),
        ["no intact committed record is deleted before its retention"]
    );
}

/// A broker opened a new replica of the lost history, and was judged by the ISR to which the rollback had returned.
#[test]
fn a_replica_that_opens_during_a_rollback_belongs_to_the_lost_history() {
    let with_lost_isr = |isr: &[BrokerId]| {
        let lost = image(20, false, state(|partition| partition.isr = isr.to_vec()));
        rejected_by(&[
            acknowledged(1, 8),
            committed(&lost),
            Observation::RolledBack(image(10, false, state(|_| {}))),
            Observation::Opened {
                by: incarnation(2),
                registered: IncarnationId(Uuid(1000)),
                partition: PARTITION,
                log_end: Offset(0),
            },
        ])
    };
    assert_eq!(with_lost_isr(&[BrokerId(1)]), ACCEPTED);
    assert_eq!(
        with_lost_isr(&[BrokerId(1), BrokerId(2)]),
        ["a restarted ISR or ELR member has all acknowledged records"]
    );
}

/// A broker retried a registration that a rollback had kept, and its epoch was mistaken for one of the lost history.
#[test]
fn a_registration_that_a_rollback_kept_may_be_retried() {
    let registered = image(10, false, state(|_| {}));
    let granted = || Observation::Granted {
        controller: ControllerId(1),
        grant: Grant::Registration(BrokerEpoch(0)),
        image: Arc::clone(&registered),
    };
    let retried_after = |restored| rejected_by(&[granted(), Observation::RolledBack(restored), granted()]);
    assert_eq!(retried_after(Arc::clone(&registered)), ACCEPTED);
    assert_eq!(
        retried_after(Arc::default()),
        ["no ID or epoch is reused after a rollback"]
    );
}
