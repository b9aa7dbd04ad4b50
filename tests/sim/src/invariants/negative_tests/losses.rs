//! Histories with lost records, and with replicas that replace others.

use std::sync::Arc;

use ids::{BrokerId, MetadataOffset, Offset};
use metadata::image::Image;
use metadata::loss::{Loss, LossScope};

use super::super::Invariant;
use super::super::losses_are_listed::LossesAreListed;
use super::super::no_false_loss::NoFalseLoss;
use super::{PARTITION, image, rejected_by, state};
use crate::observation::Observation;

/// Returns the end of a run whose partition is listed with this many lost records, or not at all.
fn converged(records: Option<u64>) -> Observation {
    let mut image = Image::clone(&image(5, false, state(|_| {})));
    let loss = records.map(|records| Loss {
        decided_at: MetadataOffset(4),
        wall_time_ms: 0,
        cause: String::new(),
        events: 1,
        records,
        offsets: None,
    });
    image
        .losses
        .extend(loss.map(|loss| (LossScope::Partition(PARTITION), loss)));
    let image = Arc::new(image);
    Observation::Converged {
        live: [].into(),
        replayed: Arc::clone(&image),
        image,
    }
}

#[test]
fn a_witnessed_loss_that_is_not_listed_is_rejected() {
    let mut invariant = LossesAreListed::default();
    let witnessed = Observation::LossWitnessed {
        broker: BrokerId(1),
        partition: PARTITION,
        end: Offset(30),
    };
    invariant.observe(&witnessed).unwrap();

    assert!(invariant.observe(&converged(Some(20))).is_ok());
    assert!(invariant.observe(&converged(None)).is_err());
}

#[test]
fn records_that_are_listed_as_lost_within_the_guarantee_are_rejected() {
    assert!(NoFalseLoss.observe(&converged(Some(0))).is_ok());
    assert!(NoFalseLoss.observe(&converged(Some(20))).is_err());
}

#[test]
fn a_removal_before_the_sync_of_the_remaining_replica_is_rejected() {
    let after_removal = |synced_end| {
        rejected_by(&[Observation::ReplicaReplacedOthers {
            broker: BrokerId(2),
            partition: PARTITION,
            committed: Offset(30),
            synced_end: Offset(synced_end),
        }])
    };

    assert_eq!(after_removal(30), [""; 0]);
    assert_eq!(
        after_removal(29),
        ["a replica is removed only after the others have synced"]
    );
}
