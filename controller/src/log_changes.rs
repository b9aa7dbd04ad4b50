//! Logs one line for each committed state change that matters to operators. Only the active controller logs them; the
//! others would repeat the same lines, and again after every restart.

use std::collections::BTreeMap;

use controller_core::diskless::leaders::HANDOVER_TIMED_OUT;
use controller_core::driver::event::PublishedBatch;
use metadata::delta::Delta;
use metadata::image::Image;
use metadata::wal::HandoverStage;

/// Logs the broker, topic, leader and feature changes of a committed batch.
pub fn log_delta(before: &Image, delta: &Delta) {
    for (broker, after) in &delta.brokers {
        match (before.brokers.get(broker), after) {
            (_, None) => tracing::info!(%broker, "broker unregistered"),
            (previous, Some(after)) if previous.is_none_or(|previous| previous.epoch != after.epoch) => {
                tracing::info!(%broker, epoch = %after.epoch, "broker registered");
            }
            (Some(previous), Some(after)) => {
                let epoch = after.epoch;
                if previous.fenced != after.fenced {
                    let change = if after.fenced {
                        "broker fenced"
                    } else {
                        "broker unfenced"
                    };
                    tracing::info!(%broker, %epoch, "{change}");
                }
                if !previous.in_controlled_shutdown && after.in_controlled_shutdown {
                    tracing::info!(%broker, %epoch, "broker entered controlled shutdown");
                }
            }
            (None, Some(_)) => {}
        }
    }
    for (id, topic) in &delta.topics_created {
        tracing::info!(topic = topic.name, %id, partitions = topic.partitions.len(), "topic created");
    }
    for (id, topic) in &delta.topics_deleted {
        tracing::info!(topic = topic.name, %id, "topic deleted");
    }
    let elected = |partition: &&metadata::delta::PartitionDelta| {
        partition
            .before
            .as_ref()
            .is_some_and(|before| before.leader_epoch != partition.after.leader_epoch)
    };
    let leaders_changed = delta.partitions.values().filter(elected).count();
    if leaders_changed > 0 {
        tracing::info!(partitions = leaders_changed, "leaders changed");
    }
    for (feature, level) in &delta.features {
        tracing::info!(feature, level, "feature finalised");
    }
}

/// Warns of the handovers that a committed batch has replaced with elections, once for each broker that was late.
pub fn warn_of_late_handovers(before: &Image, published: &PublishedBatch) {
    if !published.batch.provenance.reason.contains(HANDOVER_TIMED_OUT) {
        return;
    }
    let mut late: BTreeMap<_, usize> = BTreeMap::new();
    for id in published.delta.partitions.keys() {
        let leader = before.partition(*id).and_then(|partition| partition.leader);
        let (Some(leader), Some(handover)) = (leader, before.wal.running_handover(*id)) else {
            continue;
        };
        let waited_for = match handover.stage {
            HandoverStage::Requested => (leader, "it had not flushed them to the object store"),
            HandoverStage::Flushed(_) => (handover.to, "it had not read them from the object store"),
            _ => (leader, "the object store had not confirmed its last records"),
        };
        *late.entry(waited_for).or_default() += 1;
    }
    for ((broker, why), partitions) in late {
        tracing::warn!(
            partitions,
            late_broker = %broker,
            why,
            "a handover of diskless partitions became a failover: their writes wait longer, and producers without \
             idempotence may write duplicates; run `millrace store check`"
        );
    }
}
