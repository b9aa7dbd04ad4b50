//! Transactions.

use sim::assertions::assert_reaches;
use sim::pattern::{Pattern, logged};
use sim::plan::FaultKind;
use sim::timeline::Condition::*;
use sim::timeline::Fact::*;

/// Regression: a follower's disk had no space for the transaction index. The retried marker ended no transaction, and
/// consumers of that replica received the aborted record.
#[test]
fn abort_on_a_full_disk_is_reported_to_consumers() {
    assert_reaches(
        "3896 --topology 1+2 --features groups,transactions,witnesses,unverified \
         --script cramped-disk@2500+3000/101",
        Pattern::of(AbortReplicated)
            .during(Transactional)
            .during(DiskWithoutInodes)
            .unless(DiskWithoutSpace),
    );
}

/// A power loss emptied `txnindex-checkpoint`, so the next start rebuilt a transaction index. It truncated the file, and the full
/// disk rejected the new entries. The retry took the empty file for a segment without aborted transactions.
#[test]
fn a_transaction_index_rebuild_on_a_full_disk_exposes_no_aborted_record() {
    assert_reaches(
        "755 --topology 1+1 --features groups,transactions,witnesses \
         --script lose-checkpoints@5000+300,full-disk@5301+1500",
        Pattern::of(FaultKind::LoseCheckpoints)
            .then(logged("rebuilt transaction indexes"))
            .during(DiskWithoutSpace),
    );
}

/// A fenced producer's EndTxn was taken for a retry, so two producers shared an epoch and a committed transaction lost its records.
#[test]
fn a_fenced_producer_never_shares_the_epoch_of_its_successor() {
    assert_reaches(
        "10535 --topology 1+1 --features groups,transactions,witnesses --script slow-disk@3000+6000",
        Pattern::of(OldTransactionEnded)
            .during(SharedTransactionalId)
            .then(EndTxnFenced)
            .within_ms(1000),
    );
}

/// A new replica copied a transaction's record from one leader. The next leader had compacted the record and its marker.
///
/// This run shows only a follower that misses compacted batches of the transactions.
/// `a_missed_marker_discards_the_log_once_per_leader_epoch` tests the missed marker directly.
#[test]
fn a_replica_that_missed_a_marker_copies_the_log_again() {
    assert_reaches(
        "1594 --topology 1+3 --only lose-checkpoints --features groups,transactions,witnesses,unverified \
         --script isolate@3000+6000/101,isolate@4000+5000/102",
        Pattern::of(GapCopied).during(Transactional).during(Compacted),
    );
}
