//! Tests that each metric changes when its event happens.

use std::sync::Arc;
use std::time::Duration;

use host::{SimClock, WallMs};
use ids::{BrokerId, DirectoryId, LeaderEpoch, PartitionEpoch, PartitionIndex, Term, TopicId, Uuid};
use metadata::delta::Delta;
use metadata::image::{Image, Partition, Topic};
use metadata::record::LeaderRecovery;
use observe::{HealthSource, NotReady};
use tokio::sync::watch;

use super::*;
use crate::apis::testing::test_context;
use crate::disk_space::DiskSpace;

fn metrics() -> Arc<ControllerMetrics> {
    ControllerMetrics::new(Arc::new(SimClock::new(WallMs(1_000))))
}

fn value(metrics: &ControllerMetrics, series: &str) -> Option<f64> {
    let text = metrics.metrics.encode().unwrap();
    let line = text
        .lines()
        .find_map(|line| line.strip_prefix(series)?.strip_prefix(' '))?;
    line.parse().ok()
}

/// Returns a partition led by broker 1, with 1 and 2 in the ISR, 3 in the ELR, and 4 in neither.
fn partition() -> Partition {
    Partition {
        replicas: [1, 2, 3, 4].map(BrokerId).to_vec(),
        directories: vec![DirectoryId::UNASSIGNED; 4],
        isr: [1, 2].map(BrokerId).to_vec(),
        elr: vec![BrokerId(3)],
        last_known_leader: None,
        last_known_elr: Vec::new(),
        last_unclean_epoch: None,
        retained_min_isr: None,
        adding_replicas: Vec::new(),
        removing_replicas: Vec::new(),
        leader: Some(BrokerId(1)),
        recovery: LeaderRecovery::Recovered,
        leader_epoch: LeaderEpoch(5),
        epoch: PartitionEpoch(9),
    }
}

/// A cluster with this partition and nothing else.
fn image(partition: Partition) -> Image {
    let mut topic = Topic {
        id: TopicId(Uuid(1)),
        name: "orders".to_owned(),
        partitions: Default::default(),
    };
    topic.partitions.insert(PartitionIndex(0), Arc::new(partition));
    let mut image = Image::default();
    image.topics.insert(topic.id, Arc::new(topic));
    image
}

/// The batch in which the partition gets another leader.
fn led_by(leader: i32) -> Delta {
    let after = Partition {
        leader: Some(BrokerId(leader)),
        leader_epoch: LeaderEpoch(6),
        ..partition()
    };
    Delta::between(&image(partition()), &image(after))
}

#[test]
fn elections_are_counted_as_isr_elr_or_unclean() {
    let metrics = metrics();
    let counts = || {
        let of = |name: &str| {
            value(
                &metrics,
                &format!("kafka_controller_controllerstats_{name}_total"),
            )
        };
        (
            of("electionfromeligibleleaderreplicas"),
            of("uncleanleaderelections"),
        )
    };
    metrics.record_delta(&led_by(2));
    assert_eq!(counts(), (Some(0.0), Some(0.0)), "in sync");
    metrics.record_delta(&led_by(3));
    assert_eq!(counts(), (Some(1.0), Some(0.0)), "eligible");
    metrics.record_delta(&led_by(4));
    assert_eq!(counts(), (Some(1.0), Some(1.0)), "neither");
}

#[test]
fn driver_activity_is_counted() {
    let metrics = metrics();
    metrics.new_active_controllers.inc();
    metrics.commands.inc_by(2);
    metrics.errors.inc_by(3);
    metrics.timed_out_brokers.inc_by(4);
    metrics.queue_time.record(Duration::from_millis(5));
    metrics.processing_time.record(Duration::from_millis(6));

    let of = |name: &str| value(&metrics, &format!("kafka_controller_{name}"));
    assert_eq!(of("kafkacontroller_newactivecontrollerscount_total"), Some(1.0));
    assert_eq!(
        of("kafkacontroller_eventqueueoperationsstartedcount_total"),
        Some(2.0)
    );
    assert_eq!(of("kafkacontroller_metadataerrorcount_total"), Some(3.0));
    assert_eq!(
        of("kafkacontroller_timedoutbrokerheartbeatcount_total"),
        Some(4.0)
    );
    assert_eq!(of("controllereventmanager_eventqueuetimems_sum"), Some(5.0));
    assert_eq!(
        of("controllereventmanager_eventqueueprocessingtimems_sum"),
        Some(6.0)
    );
}

#[test]
fn controller_is_not_ready_while_it_opens_its_log() {
    let clock = Arc::new(SimClock::new(WallMs(1_000)));
    let watch = ControllerHealth::new(metrics(), clock, None);
    let reason = "starting: the metadata log is being opened";
    assert_eq!(watch.ready(), Err(NotReady(reason.into())));
}

/// Regression test: the controller rejected every new topic but still reported ready.
#[tokio::test(flavor = "multi_thread")]
async fn controller_with_a_full_disk_is_not_ready_and_reports_why() {
    let dir = tempfile::tempdir().unwrap();
    let (_leading, active) = watch::channel(Some(Term(1)));
    let (room, space) = watch::channel(DiskSpace::Enough);
    let context = Arc::new(test_context(dir.path(), active, space).await);
    let metrics = metrics();
    register_gauges(&metrics, &context);
    let watch = ControllerHealth::new(metrics.clone(), Arc::new(SimClock::new(WallMs(1_000))), None);
    watch.set_running(&context);
    let state = || value(&metrics, "millrace_controller_metadata_disk_state");
    let rejected = |reason: &str| Err(NotReady(format!("leader: the metadata log disk is {reason}")));

    assert_eq!((watch.ready(), state()), (Ok(()), Some(0.0)));
    room.send_replace(DiskSpace::Scarce);
    let scarce = rejected("almost full: topics and partitions cannot be created");
    assert_eq!((watch.ready(), state()), (scarce, Some(1.0)));
    room.send_replace(DiskSpace::Exhausted);
    let exhausted =
        rejected("full: topics and partitions cannot be created, and another controller should lead");
    assert_eq!((watch.ready(), state()), (exhausted, Some(2.0)));
}
