//! A leader's appends with `flush.messages=1`.

use std::sync::Arc;

use broker_core::produce::Acks;
use broker_core::replica_changes::ReplicaChange;
use futures::FutureExt as _;
use host::{SimDisk, SyncFault};
use ids::{BrokerId, Offset, PartitionEpoch};
use local_log::AppendOrigin;
use metadata::image::Image;
use wire::batch::Batches;

use super::super::testing::{Follower, ORDERS, batch, image};
use crate::delayed_produce::{AppendState, DelayedProduce};
use crate::event::{AppendOptions, Event};

/// Returns the image in which broker 1 leads, with this ISR.
fn image_as_leader(isr: &[BrokerId], epoch: PartitionEpoch) -> Arc<Image> {
    let mut image = image("1");
    let topic = Arc::make_mut(Arc::make_mut(&mut image).topics.get_mut(&ORDERS.topic).unwrap());
    let state = Arc::make_mut(topic.partitions.get_mut(&ORDERS.index).unwrap());
    state.leader = Some(BrokerId(1));
    state.isr = isr.to_vec();
    state.epoch = epoch;
    image
}

fn leader() -> Follower {
    let broker = Follower::with_disk(SimDisk::new());
    let image = image_as_leader(&[BrokerId(1), BrokerId(2)], PartitionEpoch(0));
    broker.apply_metadata(&image, ReplicaChange::Create);
    broker
}

fn produce(leader: &Follower) -> Arc<DelayedProduce> {
    let delayed = Arc::new(DelayedProduce::new(vec![ORDERS]));
    leader.lane.send(Event::Append {
        partition: ORDERS,
        batch: Batches::new(batch(0, b'a')).next().unwrap().unwrap(),
        options: AppendOptions {
            acks: Acks::Leader,
            origin: AppendOrigin::Client,
            leader_epoch: None,
            transaction: None,
            client: None,
        },
        delayed_produce: (Arc::clone(&delayed), 0),
    });
    leader.wait_for_lane();
    delayed
}

/// Regression: each request of a connection waited for the sync of the previous one.
#[test]
fn a_request_lets_the_next_one_start_before_its_sync_and_completes_after_it() {
    let leader = leader();

    let requests = [produce(&leader), produce(&leader), produce(&leader)];
    for request in &requests {
        assert!(request.appended().now_or_never().is_some());
        assert!(request.synced().now_or_never().is_none());
        assert!(!request.is_complete());
    }

    leader.run_disk_jobs();
    for request in &requests {
        assert!(request.synced().now_or_never().is_some());
        assert!(matches!(request.take()[..], [AppendState::Appended { .. }]));
    }
    assert_eq!(leader.after_power_loss(1).log_end(), Offset(9));
}

/// Regression: an ISR change failed the append, and the high watermark then passed its batch.
#[test]
fn a_batch_whose_sync_lacks_space_stays_invisible_when_the_isr_shrinks() {
    let leader = leader();
    let request = produce(&leader);
    leader.disk.fail_next_sync_for(".log", SyncFault::NoSpace);
    leader.run_disk_jobs();

    let alone = image_as_leader(&[BrokerId(1)], PartitionEpoch(1));
    leader.apply_metadata(&alone, ReplicaChange::Update);

    assert!(matches!(request.take()[..], [AppendState::Failed { .. }]));
    let bounds = leader.partitions.get(ORDERS).unwrap().log.bounds();
    assert_eq!((bounds.high_watermark, bounds.log_end), (Offset(0), Offset(3)));
}
