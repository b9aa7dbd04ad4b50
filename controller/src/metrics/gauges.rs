//! Gauges that are computed from the published image and the quorum at scrape time.

use std::sync::{Arc, Weak};

use metadata::image::{Broker, Image, Partition};
use observe::{Collected, Metrics};

use super::counters::ControllerMetrics;
use super::raft;
use crate::apis::ServiceContext;
use crate::disk_space::DiskSpace;

/// Partition counts for the whole cluster.
#[derive(Default)]
struct PartitionCounts {
    count: usize,
    offline: usize,
    imbalanced: usize,
}

impl PartitionCounts {
    fn from_image(image: &Image) -> PartitionCounts {
        let mut all = PartitionCounts::default();
        for topic in image.topics.values() {
            topic
                .partitions
                .values()
                .for_each(|partition| all.record(partition));
        }
        all
    }

    fn record(&mut self, partition: &Partition) {
        self.count += 1;
        self.offline += usize::from(partition.leader.is_none());
        self.imbalanced += usize::from(partition.leader != partition.replicas.first().copied());
    }
}

/// Registers the gauges. They are reported for as long as the controller is alive.
pub fn register_gauges(metrics: &Arc<ControllerMetrics>, context: &Arc<ServiceContext>) {
    let counts = Arc::downgrade(metrics);
    let context: Weak<ServiceContext> = Arc::downgrade(context);
    let registry: &Metrics = &metrics.metrics;
    raft::register_legacy_names(registry);
    registry.register_collector(move |collected| {
        if let (Some(metrics), Some(context)) = (counts.upgrade(), context.upgrade()) {
            let image = context.published.image();
            collect_cluster(&image, collected);
            collect_restarts(&context, &image, collected);
            metrics
                .balancer
                .collect(context.balancer.lock().as_deref(), collected);
            collect_controller(&metrics, &context, &image, collected);
            super::findings::collect(&context, &image, collected);
            raft::collect(&metrics, &context, &image, collected);
        }
    });
}

fn collect_restarts(context: &ServiceContext, image: &Image, collected: &mut Collected) {
    collected.gauge(
        "millrace_controller_restart_leases",
        "Nodes that hold a restart lease.",
        image.restarts.leases.len() as f64,
    );
    collected.gauge(
        "millrace_controller_restart_lease_waiters",
        "Nodes that wait for a restart lease. Only the active controller knows them.",
        context.lease_waiters.lock().len() as f64,
    );
}

fn collect_cluster(image: &Image, collected: &mut Collected) {
    collected.gauge(
        "millrace_controller_unacknowledged_losses",
        "Partitions, and the metadata, that lost or may have lost records and that no operator has acknowledged.",
        image.losses.len() as f64,
    );
    let partitions = PartitionCounts::from_image(image);
    let brokers = |which: fn(&Broker) -> bool| image.brokers.values().filter(|broker| which(broker)).count();
    let rows = [
        (
            "activebrokercount",
            "Brokers that are unfenced.",
            brokers(|broker| !broker.fenced),
        ),
        (
            "fencedbrokercount",
            "Registered brokers that are fenced.",
            brokers(|broker| broker.fenced),
        ),
        (
            "controlledshutdownbrokercount",
            "Brokers in controlled shutdown.",
            brokers(|broker| broker.in_controlled_shutdown && !broker.fenced),
        ),
        ("globaltopiccount", "Topics.", image.topics.len()),
        ("globalpartitioncount", "Partitions.", partitions.count),
        (
            "offlinepartitionscount",
            "Partitions without a leader.",
            partitions.offline,
        ),
        (
            "preferredreplicaimbalancecount",
            "Partitions whose leader is not the preferred replica.",
            partitions.imbalanced,
        ),
    ];
    for (name, help, count) in rows {
        collected.gauge(
            &format!("kafka_controller_kafkacontroller_{name}"),
            help,
            count as f64,
        );
    }
    for (id, broker) in &image.brokers {
        let number = match (broker.fenced, broker.in_controlled_shutdown) {
            (true, _) => 10,
            (false, true) => 20,
            (false, false) => 30,
        };
        collected.gauge_with_labels(
            "kafka_controller_kafkacontroller_brokerregistrationstate",
            "Registration state of the broker: 10 fenced, 20 in controlled shutdown, 30 active.",
            &[("broker", &id.to_string())],
            f64::from(number),
        );
    }
}

fn collect_controller(
    metrics: &ControllerMetrics,
    context: &ServiceContext,
    image: &Image,
    collected: &mut Collected,
) {
    let is_active = context.inbox.active().is_some();
    let since_applied = context.clock.now().since(metrics.applied_at());
    let rows = [
        (
            "activecontrollercount",
            "1 if this controller is the active controller, otherwise 0.",
            f64::from(u8::from(is_active)),
        ),
        (
            "lastappliedrecordoffset",
            "The last metadata offset that this controller has applied.",
            (image.next_offset.0 - 1) as f64,
        ),
        (
            "lastcommittedrecordoffset",
            "The last metadata offset that is known to be committed.",
            (image.next_offset.0 - 1) as f64,
        ),
        (
            "lastappliedrecordlagms",
            "Time since this controller last applied a metadata log entry, in milliseconds.",
            since_applied.as_secs_f64() * 1_000.0,
        ),
    ];
    collected.gauge(
        "millrace_controller_metadata_disk_state",
        "Free space on the metadata log disk: 0 enough, 1 almost full (no topics can be created), 2 \
         full (another controller should lead).",
        match context.inbox.space() {
            DiskSpace::Enough => 0.0,
            DiskSpace::Scarce => 1.0,
            DiskSpace::Exhausted => 2.0,
        },
    );
    for (name, help, value) in rows {
        collected.gauge(&format!("kafka_controller_kafkacontroller_{name}"), help, value);
    }
}
