//! Logs one line for each committed state change that matters to operators. Only the active controller logs them; the
//! others would repeat the same lines, and again after every restart.

use metadata::delta::Delta;
use metadata::image::Image;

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
