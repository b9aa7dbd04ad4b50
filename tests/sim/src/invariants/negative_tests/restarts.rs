//! Synthetic histories of restarts that the invariants must reject.

use metadata::batch::{MetadataBatch, Provenance};
use metadata::restart::{ClusterNode, RestartLease};

use super::*;

#[test]
fn leases_for_both_replicas_are_rejected() {
    let mut current = Image::clone(&image(10, false, state(|_| {})));
    let history = [1, 2].map(|broker| {
        let lease = Some(RestartLease {
            tool: None,
            broker_epoch: None,
        });
        let batch = MetadataBatch {
            decided_in_term: current.last_term,
            base_offset: current.next_offset,
            provenance: Provenance::default(),
            records: vec![Record::RestartLeaseSet {
                node: ClusterNode::Broker(BrokerId(broker)),
                lease,
            }],
        };
        current.apply(&batch, batch.decided_in_term).unwrap();
        Observation::BatchApplied {
            batch: Arc::new(batch),
            image: Arc::new(current.clone()),
        }
    });
    assert_eq!(rejected_by(&history), ["graceful restarts keep the minimum ISR"]);
}
