//! Synthetic histories of transactions and their readers that the invariants must reject.

use ids::Offset;
use transactions_core::TxnResult;

use super::rejected_by;
use crate::observation::{Observation, TransactionName, TransactionPart};

pub(super) const FIRST: TransactionName = TransactionName {
    client: 300,
    number: 1,
};

pub(super) fn commit_requested() -> Observation {
    let parts = vec![
        TransactionPart::Record(0),
        TransactionPart::Record(1),
        TransactionPart::Offset,
    ];
    Observation::CommitRequested { name: FIRST, parts }
}

pub(super) fn record_read(partition: i32) -> Observation {
    let reader = 400;
    let name = FIRST;
    Observation::RecordRead {
        reader,
        name,
        partition,
    }
}

pub(super) fn offset_read(name: Option<TransactionName>) -> Observation {
    let reader = 400;
    let writer = 300;
    Observation::OffsetRead { reader, writer, name }
}

fn ended(decision: TxnResult) -> Observation {
    Observation::TransactionEnded {
        name: FIRST,
        decision,
    }
}

#[test]
fn read_of_an_uncommitted_transaction_is_rejected() {
    let name = ["no aborted read"];
    assert_eq!(rejected_by(&[commit_requested(), record_read(0)]), [""; 0]);
    assert_eq!(rejected_by(&[record_read(0)]), name, "it is open");
    assert_eq!(rejected_by(&[ended(TxnResult::Abort), record_read(0)]), name);
    assert_eq!(
        rejected_by(&[ended(TxnResult::Abort), offset_read(Some(FIRST))]),
        name
    );
}

#[test]
fn partially_visible_transaction_is_rejected() {
    let name = ["atomic across partitions"];
    let violations = |seen: &[Observation]| {
        rejected_by(
            &[
                &[commit_requested()],
                seen,
                &[Observation::ReadToEnd { reader: 400 }],
            ]
            .concat(),
        )
    };
    assert_eq!(violations(&[]), [""; 0], "its outcome was never reported");
    assert_eq!(
        violations(&[record_read(0), record_read(1), offset_read(Some(FIRST))]),
        [""; 0]
    );
    assert_eq!(violations(&[ended(TxnResult::Commit)]), name, "all of it is lost");
    assert_eq!(
        violations(&[record_read(0), offset_read(Some(FIRST))]),
        name,
        "a partition lacks it"
    );
    assert_eq!(
        violations(&[record_read(0), record_read(1), offset_read(None)]),
        name,
        "its offset is lost"
    );
    assert_eq!(
        rejected_by(&[commit_requested(), record_read(0), record_read(0)]),
        name,
        "it is duplicated"
    );
}

/// The oracle missed the expired records that a reader had passed in the gap of a rebuilt manifest.
#[test]
fn expired_records_in_an_accepted_gap_do_not_count_as_lost() {
    let with_gap = |offsets| {
        rejected_by(&[
            Observation::RecordWritten {
                name: FIRST,
                partition: 1,
                offset: Offset(5),
            },
            commit_requested(),
            record_read(0),
            offset_read(Some(FIRST)),
            Observation::GapAccepted {
                partition: 1,
                offsets,
            },
            Observation::ReadToEnd { reader: 400 },
        ])
    };
    assert_eq!(with_gap(Offset(3)..Offset(6)), [""; 0]);
    assert_eq!(with_gap(Offset(3)..Offset(5)), ["atomic across partitions"]);
}
