//! Tests of leader hints and delayed Produce requests (KIP-951).

use ids::LeaderEpoch;

use super::*;
use crate::testing::{at, changed, cluster, led_by, partition, with_orders};

const ME: BrokerId = BrokerId(2);

#[test]
fn a_hint_names_only_an_endpoint_that_the_leader_has() {
    let image = led_by(&with_orders(cluster(3), &[&[1, 2, 3]]), 0, 3);
    let (endpoint, rack) = leader_endpoint(&image, BrokerId(3), "PLAINTEXT").unwrap();
    assert_eq!((endpoint.host.as_str(), rack), ("broker-3", Some("rack-3")));
    assert_eq!(leader_endpoint(&image, BrokerId(3), "SSL"), None);
}

/// The client learned of the leader change before this broker did.
#[test]
fn a_produce_that_arrives_before_the_new_metadata_is_delayed_for_50_ms() {
    let image = with_orders(cluster(3), &[&[1, 2, 3]]);
    assert_eq!(
        route_produce(&image, partition(0), ME, None, at(100), at(100)),
        ProduceRouting::Delay { until: at(150) }
    );
    let moved = led_by(&image, 0, 2);
    assert_eq!(
        route_produce(&moved, partition(0), ME, None, at(100), at(120)),
        ProduceRouting::Accept
    );
    let hint = LeaderHint {
        leader: Some(BrokerId(1)),
        epoch: LeaderEpoch(0),
    };
    assert_eq!(
        route_produce(&image, partition(0), ME, None, at(100), at(150)),
        ProduceRouting::Reject(hint),
        "nothing came"
    );
}

/// The old leader has newer metadata than its client, and a 50 ms delay would lengthen every failover.
#[test]
fn a_former_leader_rejects_a_produce_immediately() {
    let image = led_by(&with_orders(cluster(3), &[&[2, 1, 3]]), 0, 1);
    let hint = LeaderHint {
        leader: Some(BrokerId(1)),
        epoch: LeaderEpoch(1),
    };
    assert_eq!(
        route_produce(&image, partition(0), ME, Some(LeaderEpoch(0)), at(0), at(0)),
        ProduceRouting::Reject(hint)
    );
}

#[test]
fn a_broker_that_cannot_be_elected_does_not_delay_a_produce() {
    let image = changed(&with_orders(cluster(3), &[&[1, 2, 3]]), 0, |record| {
        record.isr = Some(vec![BrokerId(1), BrokerId(3)]);
    });
    assert!(matches!(
        route_produce(&image, partition(0), ME, None, at(0), at(0)),
        ProduceRouting::Reject(_)
    ));
    assert_eq!(
        route_produce(&image, partition(7), ME, None, at(0), at(0)),
        ProduceRouting::UnknownPartition
    );
}
