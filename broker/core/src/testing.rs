//! Test builders for small clusters, partitions and logs.
#![allow(clippy::unwrap_used, reason = "only tests use this module")]

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ids::{
    BrokerEpoch, BrokerId, DirectoryId, IncarnationId, LeaderEpoch, MetadataOffset, Moment, Offset,
    PartitionEpoch, PartitionId, PartitionIndex, StorageMode, Term, TopicId, Uuid,
};
use metadata::batch::{MetadataBatch, Provenance};
use metadata::image::{Image, Partition};
use metadata::record::{
    BrokerRegistered, BrokerRegistrationChanged, ConfigResource, Endpoint, LeaderChange, LeaderRecovery,
    PartitionChanged, PartitionCreated, Record, SecurityProtocol,
};

use crate::offsets::{HighWatermark, LogEnd, LogOffsets, LogStart};
use crate::replica::{IsrEligibility, MinIsr, ReplicaAssignment, ReplicaRegistration};

pub const TOPIC: TopicId = TopicId(Uuid(0x0123_4567_89ab_4def_8123_4567_89ab_cdef));

/// Returns the ID of a partition of the test topic.
pub fn partition(index: i32) -> PartitionId {
    PartitionId {
        topic: TOPIC,
        index: PartitionIndex(index),
    }
}

/// Returns the moment this many milliseconds after the start.
pub fn at(milliseconds: u64) -> Moment {
    Moment::from_start(Duration::from_millis(milliseconds))
}

/// Returns the offsets of a log that starts at 0.
pub fn log(end: i64, high_watermark: i64) -> LogOffsets {
    LogOffsets {
        start: LogStart(Offset(0)),
        end: LogEnd(Offset(end)),
        high_watermark: HighWatermark(Offset(high_watermark)),
    }
}

/// Converts numbers to broker IDs.
pub fn brokers(ids: &[i32]) -> Vec<BrokerId> {
    ids.iter().copied().map(BrokerId).collect()
}

/// Returns the assignment of `orders-0` on broker `me`, with all `replicas` in sync, leader epoch 5 and partition
/// epoch 9. Broker n has broker epoch 100 + n.
pub fn assignment(me: i32, leader: Option<i32>, replicas: &[i32], min_isr: usize) -> ReplicaAssignment {
    let registered = |id: &i32| {
        let epoch = BrokerEpoch(100 + i64::from(*id));
        (
            BrokerId(*id),
            ReplicaRegistration {
                epoch,
                eligibility: IsrEligibility::Active,
            },
        )
    };
    ReplicaAssignment {
        partition: partition(0),
        me: BrokerId(me),
        state: Arc::new(Partition {
            leader_epoch: LeaderEpoch(5),
            epoch: PartitionEpoch(9),
            ..partition_state(leader, replicas)
        }),
        min_isr: MinIsr(min_isr),
        storage_mode: StorageMode::Local,
        stored_log_start: Offset::ZERO,
        is_mirror: false,
        is_promoted: false,
        recopy_epoch: None,
        rollback_epoch: None,
        registrations: replicas.iter().map(registered).collect::<BTreeMap<_, _>>(),
    }
}

/// Returns a partition at epoch 0 with all replicas in sync.
pub fn partition_state(leader: Option<i32>, replicas: &[i32]) -> Partition {
    Partition {
        replicas: brokers(replicas),
        directories: vec![DirectoryId::UNASSIGNED; replicas.len()],
        isr: brokers(replicas),
        elr: Vec::new(),
        last_known_leader: None,
        last_known_elr: Vec::new(),
        last_unclean_epoch: None,
        retained_min_isr: None,
        adding_replicas: Vec::new(),
        removing_replicas: Vec::new(),
        leader: leader.map(BrokerId),
        recovery: LeaderRecovery::Recovered,
        leader_epoch: LeaderEpoch(0),
        epoch: PartitionEpoch(0),
    }
}

impl ReplicaAssignment {
    /// Changes the partition state and increments the partition epoch.
    pub fn with_state(mut self, change: impl FnOnce(&mut Partition)) -> Self {
        let state = Arc::make_mut(&mut self.state);
        state.epoch = state.epoch.next();
        change(state);
        self
    }

    /// Changes a broker's ISR eligibility, leaving the partition state unchanged.
    pub fn with_eligibility(mut self, broker: i32, eligibility: IsrEligibility) -> Self {
        self.registrations.get_mut(&BrokerId(broker)).unwrap().eligibility = eligibility;
        self
    }
}

/// Returns a cluster of the unfenced brokers 1 to `brokers`. Broker n has broker epoch n - 1.
pub fn cluster(brokers: i32) -> Image {
    let mut image = Image::default();
    for id in 1..=brokers {
        let epoch = BrokerEpoch(image.next_offset.0);
        replay(&mut image, [Record::BrokerRegistered(registered(id, epoch))]);
    }
    image
}

fn registered(id: i32, epoch: BrokerEpoch) -> BrokerRegistered {
    let endpoint = Endpoint {
        listener: "PLAINTEXT".to_owned(),
        host: format!("broker-{id}"),
        port: 9092,
        security: SecurityProtocol::Plaintext,
    };
    BrokerRegistered {
        broker: BrokerId(id),
        epoch,
        registered_at: None,
        incarnation: IncarnationId(Uuid(1000 + u128::from(id.unsigned_abs()))),
        endpoints: vec![endpoint],
        features: Vec::new(),
        rack: Some(format!("rack-{id}")),
        directories: Vec::new(),
        fenced: false,
        in_controlled_shutdown: false,
        static_min_isr: None,
        has_object_store: false,
        is_ephemeral: false,
    }
}

/// Replays records into an image.
pub fn replay(image: &mut Image, records: impl IntoIterator<Item = Record>) {
    for record in records {
        image.replay(&record).unwrap();
    }
}

/// Adds the topic `orders`. The first replica of each partition is its leader.
pub fn with_orders(mut image: Image, partitions: &[&[i32]]) -> Image {
    replay(
        &mut image,
        [Record::TopicCreated {
            topic: TOPIC,
            name: "orders".to_owned(),
        }],
    );
    for (index, replicas) in partitions.iter().enumerate() {
        let state = partition_state(Some(replicas[0]), replicas);
        let partition = partition(i32::try_from(index).unwrap());
        replay(
            &mut image,
            [Record::PartitionCreated(PartitionCreated { partition, state })],
        );
    }
    image
}

/// Returns the image after a change to one partition of `orders`.
pub fn changed(image: &Image, index: i32, change: impl FnOnce(&mut PartitionChanged)) -> Image {
    let mut image = image.clone();
    let mut record = PartitionChanged::new(partition(index));
    change(&mut record);
    replay(&mut image, [Record::PartitionChanged(record)]);
    image
}

/// Returns the image after a leader change of partition `index`.
pub fn led_by(image: &Image, index: i32, leader: i32) -> Image {
    changed(image, index, |record| {
        record.leader = Some(LeaderChange::To(BrokerId(leader)))
    })
}

/// Returns the image after a broker is fenced.
pub fn fenced(image: &Image, broker: i32) -> Image {
    let mut image = image.clone();
    let epoch = image.brokers[&BrokerId(broker)].epoch;
    let change = BrokerRegistrationChanged {
        broker: BrokerId(broker),
        epoch,
        fenced: Some(true),
        in_controlled_shutdown: None,
        directories: None,
    };
    replay(&mut image, [Record::BrokerRegistrationChanged(change)]);
    image
}

/// Returns the image after a configuration value is set.
pub fn configured(image: &Image, resource: ConfigResource, key: &str, value: &str) -> Image {
    let mut image = image.clone();
    let record = Record::ConfigChanged {
        resource,
        key: key.to_owned(),
        value: Some(value.to_owned()),
    };
    replay(&mut image, [record]);
    image
}

/// Returns a batch with one record.
#[allow(dead_code, reason = "used below")]
pub fn batch(term: u64, base_offset: i64, record: Record) -> MetadataBatch {
    MetadataBatch {
        decided_in_term: Term(term),
        base_offset: MetadataOffset(base_offset),
        provenance: Provenance::default(),
        records: vec![record],
    }
}
