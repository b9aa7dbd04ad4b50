//! Decides whether an open transaction is hanging, meaning that no coordinator will end it.
//!
//! A coordinator lists a partition from before the first record until the leader has the marker. So a transaction is
//! hanging if the leader reports it, *then* no coordinator lists it, and *then* the leader still reports it. Without
//! the last check, every transaction that ends between the first two would appear to hang.

use std::collections::BTreeSet;

use super::coordinator_state::TxnDescription;
use super::open::{self, OpenTransaction, OpenTransactions};
use super::probe::{self, CoordinatorProbe};
use crate::fan_out::BrokerFanOut;

/// The classification of a transaction that is open in a partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum HangingStatus {
    /// The coordinator will write a marker to the partition.
    Tracked(TxnDescription),
    /// No coordinator will end the transaction. Holds the producer's transactional id, if it still has one.
    Hanging(Option<String>),
    /// The status cannot be determined, for the given reason.
    Undetermined(String),
}

/// Classifies each transaction. Omits those that have ended in the meantime.
pub async fn classify(
    brokers: &mut BrokerFanOut,
    open_txns: Vec<OpenTransaction>,
) -> Vec<(OpenTransaction, HangingStatus)> {
    if open_txns.is_empty() {
        return Vec::new();
    }
    let listed = probe::list_best_effort(brokers, &producer_ids(&open_txns)).await;
    let mut classified = Vec::new();
    let mut suspects = Vec::new();
    for txn in open_txns {
        match find_tracking_txn(&txn, &listed) {
            Some(tracked) => classified.push((txn, HangingStatus::Tracked(tracked.clone()))),
            None => suspects.push(txn),
        }
    }
    // Most suspects have just ended, so recheck them before the expensive probe.
    if !suspects.is_empty() {
        let later = requery(brokers, &suspects).await;
        suspects.retain(|txn| !has_ended(txn, &later));
    }
    if !suspects.is_empty() {
        let probe = probe::probe_coordinators(brokers, &producer_ids(&suspects)).await;
        let later = requery(brokers, &suspects).await;
        let with_status = |txn| classify_one(&txn, &probe, &later).map(|status| (txn, status));
        classified.extend(suspects.into_iter().filter_map(with_status));
    }
    classified
        .sort_by(|(item, _), (other, _)| (&item.at, item.start_offset).cmp(&(&other.at, other.start_offset)));
    classified
}

fn producer_ids(open_txns: &[OpenTransaction]) -> Vec<i64> {
    Vec::from_iter(
        open_txns
            .iter()
            .map(|txn| txn.producer_id)
            .collect::<BTreeSet<_>>(),
    )
}

async fn requery(brokers: &mut BrokerFanOut, open_txns: &[OpenTransaction]) -> OpenTransactions {
    open::find_in_partitions(brokers, &open_txns.iter().map(|txn| txn.at.clone()).collect()).await
}

/// Ignores epochs: the marker of a later transaction ends everything that the producer has open in the partition.
fn find_tracking_txn<'a>(txn: &OpenTransaction, tracked: &'a [TxnDescription]) -> Option<&'a TxnDescription> {
    (tracked.iter()).find(|item| item.producer_id == txn.producer_id && item.partitions.contains(&txn.at))
}

fn has_ended(txn: &OpenTransaction, later: &OpenTransactions) -> bool {
    !later.failures.contains_key(&txn.at) && !later.found.iter().any(|other| other.is_same(txn))
}

/// `txn` must have been observed before `probe` ran, and `later` after it.
fn classify_one(
    txn: &OpenTransaction,
    probe: &CoordinatorProbe,
    later: &OpenTransactions,
) -> Option<HangingStatus> {
    if has_ended(txn, later) {
        return None;
    }
    if let Some(tracked) = find_tracking_txn(txn, &probe.transactions) {
        return Some(HangingStatus::Tracked(tracked.clone()));
    }
    let lookup_error = later.failures.get(&txn.at).map(|failure| &failure.reason);
    Some(match probe.incomplete_reason.as_ref().or(lookup_error) {
        Some(reason) => HangingStatus::Undetermined(reason.clone()),
        None => {
            let own = probe
                .transactions
                .iter()
                .find(|item| item.producer_id == txn.producer_id);
            HangingStatus::Hanging(own.map(|own| own.id.clone()))
        }
    })
}

#[cfg(test)]
mod tests {
    use super::super::examples::{billing, open_txn};
    use super::open::LookupFailure;
    use super::*;

    fn probe_result(tracked: &[TxnDescription]) -> CoordinatorProbe {
        let tracked = tracked.to_vec();
        CoordinatorProbe {
            transactions: tracked,
            incomplete_reason: None,
        }
    }

    fn open_txns_of(found: &[OpenTransaction]) -> OpenTransactions {
        OpenTransactions {
            found: found.to_vec(),
            ..Default::default()
        }
    }

    #[test]
    fn open_transaction_unknown_to_all_coordinators_is_hanging() {
        let classified = classify_one(&open_txn(5), &probe_result(&[]), &open_txns_of(&[open_txn(5)]));
        assert_eq!(classified, Some(HangingStatus::Hanging(None)));
    }

    #[test]
    fn transaction_hangs_in_a_partition_its_coordinator_does_not_list() {
        let classified = classify_one(
            &open_txn(5),
            &probe_result(&[billing("Ongoing", &[1])]),
            &open_txns_of(&[open_txn(5)]),
        );
        assert_eq!(
            classified,
            Some(HangingStatus::Hanging(Some("billing".to_owned())))
        );
    }

    #[test]
    fn transaction_awaiting_its_marker_is_not_hanging() {
        let tracked = TxnDescription {
            producer_epoch: 1,
            ..billing("PrepareCommit", &[0])
        };
        let classified = classify_one(
            &open_txn(5),
            &probe_result(std::slice::from_ref(&tracked)),
            &open_txns_of(&[open_txn(5)]),
        );
        assert_eq!(classified, Some(HangingStatus::Tracked(tracked)));
    }

    #[test]
    fn transaction_that_ended_between_queries_is_not_hanging() {
        let probe = probe_result(&[billing("CompleteCommit", &[])]);
        assert_eq!(classify_one(&open_txn(5), &probe, &open_txns_of(&[])), None);
        assert_eq!(
            classify_one(&open_txn(5), &probe, &open_txns_of(&[open_txn(9)])),
            None
        );
    }

    #[test]
    fn status_is_undetermined_while_a_coordinator_is_unreachable() {
        let probe = CoordinatorProbe {
            transactions: Vec::new(),
            incomplete_reason: Some("moving".to_owned()),
        };
        let classified = classify_one(&open_txn(5), &probe, &open_txns_of(&[open_txn(5)]));
        assert_eq!(classified, Some(HangingStatus::Undetermined("moving".to_owned())));
    }

    #[test]
    fn status_is_undetermined_while_the_leader_is_unreachable() {
        let (reason, blocked_from) = ("silent".to_owned(), None);
        let mut later = open_txns_of(&[]);
        later
            .failures
            .insert(open_txn(5).at, LookupFailure { reason, blocked_from });
        let classified = classify_one(&open_txn(5), &probe_result(&[]), &later);
        assert_eq!(classified, Some(HangingStatus::Undetermined("silent".to_owned())));
    }
}
