//! Which replicas keep a broker from being ready.

use ids::{BrokerId, DirectoryId, Uuid};
use metadata::image::Partition;
use metadata::readiness::Shortfall;
use metadata::record::{PartitionCreated, Record};

use crate::replay_errors::{image, partition, state};

/// Returns a partition whose ISR lacks broker 1.
fn out_of_sync() -> Partition {
    Partition {
        isr: vec![BrokerId(2)],
        elr: Vec::new(),
        leader: Some(BrokerId(2)),
        ..state()
    }
}

/// Describes broker 1, which leads `orders-0`, when the topic also has these partitions.
fn describe(partitions: Vec<Partition>) -> Option<String> {
    let mut image = image();
    for (index, state) in (1..).zip(partitions) {
        let partition = partition(index);
        image
            .replay(&Record::PartitionCreated(PartitionCreated { partition, state }))
            .unwrap();
    }
    Shortfall::of_broker(&image, BrokerId(1)).describe(&image)
}

#[test]
fn only_out_of_sync_replicas_are_listed() {
    assert_eq!(describe(vec![state()]), None);
    let mut partitions = vec![out_of_sync(); 5];
    partitions[1] = state();
    assert_eq!(
        describe(partitions).as_deref(),
        Some("not in the ISR of orders-1, orders-3, orders-4 and 1 more")
    );
}

#[test]
fn a_leaderless_partition_does_not_affect_readiness() {
    let leaderless = Partition {
        leader: None,
        isr: Vec::new(),
        elr: vec![BrokerId(2)],
        ..state()
    };
    assert_eq!(describe(vec![leaderless]), None);
}

#[test]
fn a_replica_that_is_being_added_does_not_affect_readiness() {
    let growing = Partition {
        adding_replicas: vec![BrokerId(1)],
        ..out_of_sync()
    };
    assert_eq!(describe(vec![growing]), None);
}

#[test]
fn an_offline_replica_is_told_from_one_that_lags() {
    let offline = Partition {
        directories: vec![DirectoryId::LOST, DirectoryId(Uuid(200))],
        ..out_of_sync()
    };
    assert_eq!(
        describe(vec![offline]).as_deref(),
        Some("not in the ISR of orders-1, whose log directory is offline")
    );
}
