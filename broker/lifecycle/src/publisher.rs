//! Hands each new metadata image to the lanes and to the request handlers, in that order.

use std::num::NonZeroUsize;
use std::sync::Arc;

use broker_core::role_changes::RoleChanges;
use broker_core::{replica_changes, rollback};
use broker_partitions::event::{Event, LaneHandle};
use broker_partitions::shared::configured_min_isr;
use broker_state::Node;
use broker_state::stop::StopReason;
use config::OverriddenKeys;
use metadata::image::Image;

use super::predecessors;

/// The receiver of the images that the metadata loader builds.
#[doc(alias = "BrokerMetadataPublisher")]
pub struct ImagePublisher {
    node: Arc<Node>,
    lanes: Vec<LaneHandle>,
    lane_count: NonZeroUsize,
    is_first_image: bool,
    overridden_keys: OverriddenKeys,
}

impl ImagePublisher {
    /// Creates a publisher for a broker that has no image yet.
    pub fn new(node: Arc<Node>, lanes: Vec<LaneHandle>) -> ImagePublisher {
        ImagePublisher {
            node,
            lane_count: NonZeroUsize::new(lanes.len()).expect("the broker must have at least one lane"),
            lanes,
            is_first_image: true,
            overridden_keys: OverriddenKeys::default(),
        }
    }

    /// Waits for the broker's first registration, because it may raise the cluster-wide `min.insync.replicas`.
    fn warn_of_overridden_keys(&mut self, before: &Image, after: &Image) {
        let is_registered = |image: &Image| image.brokers.contains_key(&self.node.id);
        let is_unchanged = is_registered(before)
            && before.configs.ptr_eq(&after.configs)
            && before.security.acls.is_empty() == after.security.acls.is_empty();
        if is_registered(after) && !is_unchanged {
            for warning in self.overridden_keys.new_warnings(&self.node.config, after) {
                tracing::warn!("{warning}");
            }
        }
    }

    /// Sends the changes between two images to the lanes, and then publishes the new one. Each lane calls `on_applied`
    /// with its index.
    pub async fn publish(
        &mut self,
        before: &Arc<Image>,
        after: &Arc<Image>,
        on_applied: impl Fn(usize) + Clone + Send + 'static,
    ) {
        if std::mem::take(&mut self.is_first_image) {
            self.node.rename_stray_logs(after);
        }
        let adopted = rollback::adopted_partitions(before, after, self.node.id);
        if !adopted.is_empty()
            && let Err(fault) = self.node.dirs.restore_strays(&adopted)
        {
            // An empty log must not take the place of the records that the metadata expects here.
            return self.node.stop.request(StopReason::Rejoin(fault.to_string()));
        }
        if !before.configs.ptr_eq(&after.configs) || before.balancer_moves != after.balancer_moves {
            self.node.update_throttles(after);
        }
        self.warn_of_overridden_keys(before, after);
        let configured = configured_min_isr(&self.node.config);
        let mut actions_by_lane: Vec<Vec<replica_changes::ReplicaChange>> =
            vec![Vec::new(); self.lanes.len()];
        let actions = replica_changes::replica_changes(before, after, self.node.id, configured);
        log_role_changes(&RoleChanges::new(&actions, before, after, self.node.id));
        for action in actions {
            actions_by_lane[replica_changes::lane_for(action.partition(), self.lane_count)].push(action);
        }
        self.node.lineage_file().advance(before, after);
        let is_created = |action: &_| matches!(action, replica_changes::ReplicaChange::Create(_));
        if actions_by_lane.iter().flatten().any(is_created) {
            // After a crash and a rollback, a log that is newer than the stored lineage would pass for a deleted topic's.
            self.node.lineage_file().flush().await;
        }
        predecessors::remove_first(&self.node.dirs, &self.lanes, &mut actions_by_lane, after).await;
        for (index, actions) in actions_by_lane.into_iter().enumerate() {
            let on_applied = on_applied.clone();
            let done = Box::new(move || on_applied(index));
            self.lanes[index].send(Event::Metadata {
                actions,
                image: Arc::clone(after),
                done,
            });
        }
        // Notify lanes first, so an event sent on the basis of this image reaches a lane after the image.
        self.node.publish(Arc::clone(after));
    }
}

fn log_role_changes(changes: &RoleChanges) {
    if *changes == RoleChanges::default() {
        return;
    }
    let unless_zero = |count: usize| (count > 0).then_some(count);
    let left_isr: Vec<i32> = changes.left_isr.iter().map(|broker| broker.0).collect();
    tracing::info!(
        leading = unless_zero(changes.leading),
        following = unless_zero(changes.following),
        removed = unless_zero(changes.removed),
        isr_shrunk = unless_zero(changes.isr_shrunk),
        left_isr = (!left_isr.is_empty()).then(|| tracing::field::debug(&left_isr)),
        isr_expanded = unless_zero(changes.isr_expanded),
        "partitions changed"
    );
    for (why, partitions) in &changes.failed_handovers {
        tracing::warn!(
            partitions,
            why,
            "a handover of diskless partitions became a failover: their writes wait longer, and producers without \
             idempotence may write duplicates; run `millrace store check`"
        );
    }
}
