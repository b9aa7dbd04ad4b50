//! A leader's appends with `flush.messages=1`.

use std::sync::Arc;

use broker_core::produce::Acks;
use broker_core::replica_changes::ReplicaChange;
use broker_partitions::delayed_produce::{AppendState, DelayedProduce};
use broker_partitions::event::{AppendOptions, Event};
use futures::FutureExt as _;
use host::SimDisk;
use ids::{BrokerId, Offset};
use local_log::AppendOrigin;
use wire::batch::Batches;

use super::super::testing::{Follower, ORDERS, batch, image};

fn leader() -> Follower {
    let mut image = image("1");
    let topic = Arc::make_mut(Arc::make_mut(&mut image).topics.get_mut(&ORDERS.topic).unwrap());
    Arc::make_mut(topic.partitions.get_mut(&ORDERS.index).unwrap()).leader = Some(BrokerId(1));
    let broker = Follower::with_disk(SimDisk::new());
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
