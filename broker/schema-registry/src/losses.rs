//! Finds the events in the metadata that may have cost the registry's topic records.

use ids::PartitionId;
use metadata::image::Image;
use metadata::loss::LossScope;

/// Returns a name for each event. The names are stored in the topic, where they show that the registry has reacted. A mirror
/// copies them, so they must differ between clusters.
pub fn events(image: &Image, partition: PartitionId) -> Vec<String> {
    let mut events = Vec::new();
    if let Some(rollback) = image.rollback.last {
        events.push(format!("metadata rollback to {}", rollback.raised_to.next_offset));
    }
    if let Some(epoch) = image
        .partition(partition)
        .and_then(|state| state.last_unclean_epoch)
    {
        events.push(format!("unclean election in leader epoch {epoch}"));
    }
    if let Some(loss) = image.losses.get(&LossScope::Partition(partition)) {
        events.push(format!("loss at metadata offset {}", loss.decided_at));
    }
    let promotion = image.mirrors.promotion_of(partition.topic);
    if promotion.is_some_and(|promotion| promotion.is_forced) {
        events.push("forced promotion".to_owned());
    }
    let with_topic = |event| format!("{}: {event}", partition.topic);
    events.into_iter().map(with_topic).collect()
}
