//! What a leader's log lets into a transaction, and which markers end one (T-4, T-5, T-20, T-23, T-27).

mod support;

use ids::{LeaderEpoch, ProducerId};
use partition_log::{
    AppendError, AppendOutcome, AppendRefusal, Appended, Entrant, Epochs, Guard, Guarded, InTransaction,
    LeaderAppend, Log, LogConfig, Origin, ProducerEpoch,
};
use support::*;
use wire::batch::{BatchBuilder, EndTxnMarker, ProducerState};
use wire::codec::Codec;

const ID: i64 = 7;

fn log() -> Log {
    fresh(LogConfig::default()).1
}

fn ask(log: &mut Log, epoch: i16, sequence: i32, epochs: Epochs) -> Guarded {
    let (producer, epoch) = (ProducerId(ID), ProducerEpoch(epoch));
    log.guard(
        Entrant {
            producer,
            epoch,
            sequence,
            epochs,
        },
        LeaderEpoch(0),
        NOW,
    )
}

fn guard(log: &mut Log, epoch: i16, sequence: i32, epochs: Epochs) -> Guard {
    let (Guarded::Settled(guard) | Guarded::Unverified(guard)) = ask(log, epoch, sequence, epochs);
    guard
}

fn write_under(
    log: &mut Log,
    leader_epoch: i32,
    epoch: i16,
    base_sequence: i32,
    guard: Guard,
) -> Result<Appended, AppendError> {
    let producer = ProducerState {
        id: ID,
        epoch,
        base_sequence,
    };
    let mut builder = BatchBuilder::new(Codec::None).producer(producer).transactional();
    builder.append(NOW.0, None, Some(b"v"), &[]);
    log.append_as_leader(
        Some(InTransaction::Records(guard)),
        &parsed(builder),
        by_leader(leader_epoch),
    )
}

fn write(log: &mut Log, epoch: i16, sequence: i32, guard: Guard) -> Result<Appended, AppendError> {
    write_under(log, 0, epoch, sequence, guard)
}

fn begin(log: &mut Log, epoch: i16, epochs: Epochs) -> Guard {
    let guard = guard(log, epoch, 0, epochs);
    write(log, epoch, 0, guard).unwrap();
    guard
}

fn mark(
    log: &mut Log,
    producer_epoch: i16,
    coordinator_epoch: i32,
    epochs: Epochs,
) -> Result<Appended, AppendError> {
    let marker = EndTxnMarker {
        producer_id: ID,
        producer_epoch,
        committed: true,
        coordinator_epoch,
    };
    let append = LeaderAppend {
        origin: Origin::Coordinator,
        ..by_leader(0)
    };
    log.append_as_leader(
        Some(InTransaction::Marker(epochs)),
        &marker.to_batch(NOW.0 - 1),
        append,
    )
}

#[test]
fn only_the_first_batch_of_a_transaction_in_its_epoch_is_verified() {
    let mut log = log();
    assert!(matches!(
        ask(&mut log, 3, 0, Epochs::Bumped),
        Guarded::Unverified(_)
    ));
    begin(&mut log, 3, Epochs::Bumped);
    assert!(matches!(ask(&mut log, 3, 1, Epochs::Bumped), Guarded::Settled(_)));
    assert!(matches!(
        ask(&mut log, 4, 0, Epochs::Bumped),
        Guarded::Unverified(_)
    ));

    let stale = guard(&mut log, 2, 0, Epochs::Bumped);
    assert!(matches!(
        refusal(write(&mut log, 2, 0, stale)),
        AppendRefusal::StaleProducerEpoch { .. }
    ));
}

#[test]
fn a_marker_between_verification_and_append_keeps_the_batch_out() {
    let mut log = log();
    let late = guard(&mut log, 0, 0, Epochs::Kept);
    mark(&mut log, 0, 1, Epochs::Kept).unwrap();
    assert!(matches!(
        refusal(write(&mut log, 0, 0, late)),
        AppendRefusal::TransactionOver { .. }
    ));

    // Nor does the next transaction's guard let it in.
    let next = guard(&mut log, 0, 0, Epochs::Kept);
    assert!(matches!(
        refusal(write(&mut log, 0, 0, late)),
        AppendRefusal::TransactionOver { .. }
    ));
    write(&mut log, 0, 0, next).unwrap();

    let while_open = guard(&mut log, 0, 1, Epochs::Kept);
    mark(&mut log, 0, 1, Epochs::Kept).unwrap();
    assert!(matches!(
        refusal(write(&mut log, 0, 1, while_open)),
        AppendRefusal::TransactionOver { .. }
    ));
    assert_eq!(
        write(&mut log, 0, 0, next).unwrap().outcome,
        AppendOutcome::Duplicate
    );
    assert_eq!(log.open_transactions().count(), 0);
}

#[test]
fn the_marker_of_the_transaction_before_leaves_the_guard_of_the_next() {
    let mut log = log();
    begin(&mut log, 0, Epochs::Bumped);
    let next = guard(&mut log, 1, 0, Epochs::Bumped);
    mark(&mut log, 1, 1, Epochs::Bumped).unwrap();
    write(&mut log, 1, 0, next).unwrap();
}

#[test]
fn a_guard_of_another_leadership_begins_nothing() {
    let mut log = log();
    let given = guard(&mut log, 0, 0, Epochs::Kept);
    assert_eq!(
        refusal(write_under(&mut log, 1, 0, 0, given)),
        AppendRefusal::GuardOutdated
    );
    assert_eq!(
        refusal(write(&mut log, 0, 0, Guard::NONE)),
        AppendRefusal::GuardOutdated
    );
}

#[test]
fn a_batch_does_not_overtake_one_whose_verification_failed() {
    for (epochs, first) in [(Epochs::Kept, 5), (Epochs::Bumped, 0)] {
        let mut log = log();
        if epochs == Epochs::Kept {
            guard(&mut log, 0, first, epochs);
        }
        let second = guard(&mut log, 0, first + 1, epochs);
        assert!(matches!(
            refusal(write(&mut log, 0, first + 1, second)),
            AppendRefusal::OutOfOrderSequence { .. }
        ));
        let again = guard(&mut log, 0, first, epochs);
        write(&mut log, 0, first, again).unwrap();
        write(&mut log, 0, first + 1, second).unwrap();
    }
}

#[test]
fn a_late_copy_of_an_old_batch_does_not_stand_in_the_way_of_the_next_transaction() {
    let mut log = log();
    begin(&mut log, 0, Epochs::Kept);
    mark(&mut log, 0, 1, Epochs::Kept).unwrap();
    guard(&mut log, 0, 0, Epochs::Kept);
    let next = guard(&mut log, 0, 1, Epochs::Kept);
    write(&mut log, 0, 1, next).unwrap();
}

#[test]
fn a_marker_of_version_two_ends_only_the_epoch_before_its_own() {
    let mut log = log();
    begin(&mut log, 4, Epochs::Bumped);
    for epoch in [3, 4] {
        assert!(matches!(
            refusal(mark(&mut log, epoch, 1, Epochs::Bumped)),
            AppendRefusal::StaleProducerEpoch { .. }
        ));
    }
    mark(&mut log, 5, 1, Epochs::Bumped).unwrap();
    mark(&mut log, 5, 2, Epochs::Bumped).unwrap();
    assert!(matches!(
        refusal(mark(&mut log, 5, 1, Epochs::Bumped)),
        AppendRefusal::StaleCoordinator { .. }
    ));

    begin(&mut log, i16::MAX, Epochs::Bumped);
    mark(&mut log, i16::MAX, 2, Epochs::Bumped).unwrap();
}

#[test]
fn no_limit_of_a_topic_keeps_a_marker_out() {
    let (_, mut log) = fresh(LogConfig {
        max_message_bytes: 70,
        timestamp_before_max_ms: 0,
        ..LogConfig::default()
    });
    begin(&mut log, 0, Epochs::Kept);
    mark(&mut log, 0, 1, Epochs::Kept).unwrap();
}
