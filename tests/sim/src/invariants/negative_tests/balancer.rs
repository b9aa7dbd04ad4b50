//! A history that the balancer's invariant must reject.

use std::sync::Arc;

use ids::{BrokerId, MetadataOffset, Term};
use metadata::balancer::ACTOR;
use metadata::batch::{MetadataBatch, Provenance};
use metadata::record::{PartitionChanged, Record};

use super::{PARTITION, image, rejected_by, state};
use crate::observation::Observation;

fn isr_set_by(actor: &str, offset: i64, isr: &[i32]) -> Observation {
    Observation::BatchApplied {
        batch: Arc::new(MetadataBatch {
            decided_in_term: Term(1),
            base_offset: MetadataOffset(offset),
            provenance: Provenance {
                actor: actor.to_owned(),
                ..Provenance::default()
            },
            records: vec![Record::PartitionChanged(PartitionChanged::new(PARTITION))],
        }),
        image: image(
            offset + 1,
            false,
            state(|state| state.isr = isr.iter().copied().map(BrokerId).collect()),
        ),
    }
}

#[test]
fn a_leader_may_shrink_the_isr_but_the_balancer_may_not() {
    let shrunk_by = |actor| rejected_by(&[isr_set_by("broker 1", 10, &[1, 2]), isr_set_by(actor, 11, &[1])]);
    assert!(shrunk_by("broker 1").is_empty());
    assert_eq!(shrunk_by(ACTOR), ["the balancer weakens no partition"]);
}
