//! Examines this broker's replicas and coordinators once a second, for the failures that no request has to reveal.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use broker_core::outage::{Activity, Failure};
use broker_core::replica::ServingState;
use broker_remote_log::Storage;
use broker_state::Node;
use coordinator_core::CoordinatorType;
use ids::PartitionId;
use metadata::image::Image;
use metadata::readiness::Shortfall;
use task::TaskGuard;
use tracing::{info, warn};

use super::clients::{self, Listeners};
use super::{applications, report};

const INTERVAL: Duration = Duration::from_secs(1);
/// The number of failing applications that are logged per interval. A client can invent any number of IDs.
const LOGGED_MAX: usize = 3;

/// Runs until it is cancelled.
pub fn start(storage: &Arc<Storage>, listeners: Listeners) -> TaskGuard {
    task::spawn_guarded(run(Arc::clone(storage), listeners))
}

async fn run(storage: Arc<Storage>, listeners: Listeners) {
    let node = &storage.node;
    let mut had_outages = false;
    let mut had_client_failures = false;
    let mut logged_applications = BTreeSet::new();
    loop {
        task::sleep(INTERVAL).await;
        let image = Arc::clone(&node.published.load().image);
        let mut failures = probe_coordinators(node, &image).await;
        // A leader's own failure comes later, and so replaces that of its coordinator.
        let led = image.lookup().led_by(node.id);
        failures.extend(led.filter_map(|id| probe_leader(node, id)));
        failures.extend(probe_followers(node, &image));
        node.outages().on_probed(failures);

        let outages = report::outages(node, storage.remote.as_deref());
        node.health
            .set_unstarted(outages.iter().find(|outage| outage.is_unstarted).cloned());
        match outages.first() {
            Some(first) if !had_outages => warn!(
                outages = outages.len(),
                partition = %format!("{}-{}", first.topic, first.partition),
                error = first.last_error,
                "cannot serve everything that this broker leads; run `millrace status`"
            ),
            None if had_outages => info!("this broker serves everything that it leads again"),
            _ => {}
        }
        had_outages = !outages.is_empty();

        let client_failures = clients::cluster_faults(&listeners, &outages);
        match client_failures.first() {
            Some(first) if !had_client_failures => warn!(
                listener = first.listener,
                attempt = first.attempt,
                why = first.cause,
                "clients keep failing; run `millrace status`"
            ),
            None if had_client_failures => info!("clients no longer fail through the cluster's fault"),
            _ => {}
        }
        had_client_failures = !client_failures.is_empty();
        log_applications(node, &mut logged_applications);
    }
}

/// Logs each failure of an application once while it lasts.
fn log_applications(node: &Node, logged: &mut BTreeSet<String>) {
    let failing = BTreeSet::from_iter(
        applications::findings(node, |_| true)
            .into_iter()
            .map(|finding| finding.summary),
    );
    logged.retain(|summary| failing.contains(summary));
    for summary in (&failing - logged).into_iter().take(LOGGED_MAX) {
        info!(why = summary, "an application fails; run `millrace status`");
        logged.insert(summary);
    }
}

fn probe_leader(node: &Node, partition: PartitionId) -> Option<Failure> {
    let failure = |activity, error: &'static str| Failure {
        partition,
        activity,
        error: error.into(),
    };
    let Some(handle) = node.partitions.get(partition) else {
        return Some(failure(Activity::Start, "its log is not open"));
    };
    let bounds = handle.log.bounds();
    match handle.snapshot.load().view.serving {
        ServingState::Offline => Some(failure(Activity::Start, "its log is offline")),
        ServingState::Follower { .. } => Some(failure(Activity::Start, "the leader has not begun to serve")),
        ServingState::Leader { .. } if bounds.high_watermark < bounds.log_end => Some(failure(
            Activity::Commit(bounds.high_watermark),
            "its newest records are not being committed",
        )),
        ServingState::Leader { .. } => None,
    }
}

async fn probe_coordinators(node: &Node, image: &Image) -> Vec<Failure> {
    let mut led = BTreeSet::new();
    for topic in CoordinatorType::ALL
        .iter()
        .filter_map(|kind| image.topic_by_name(kind.topic()))
    {
        let own = topic
            .partitions
            .iter()
            .filter(|(_, state)| state.leader == Some(node.id));
        led.extend(own.map(|(index, _)| PartitionId {
            topic: topic.id,
            index: *index,
        }));
    }
    if led.is_empty() {
        return Vec::new();
    }
    let loaded = node.coordinators.loaded_partitions(INTERVAL).await;
    let to_failure = |partition: &PartitionId| Failure {
        partition: *partition,
        activity: Activity::Start,
        error: "its coordinator is not loaded, or does not respond".into(),
    };
    led.difference(&loaded).map(to_failure).collect()
}

fn probe_followers(node: &Node, image: &Image) -> Vec<Failure> {
    let to_failure = |partition: PartitionId| {
        let log_end = node
            .partitions
            .get(partition)
            .map(|handle| handle.log.bounds().log_end);
        Failure {
            partition,
            activity: Activity::CatchUp(log_end.unwrap_or_default()),
            error: "the follower makes no progress".into(),
        }
    };
    let lagging = Shortfall::of_broker(image, node.id).lagging;
    lagging.into_iter().map(to_failure).collect()
}
