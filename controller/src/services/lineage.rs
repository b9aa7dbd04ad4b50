//! Checks that a broker's logs belong to this cluster. A broker that has seen metadata that this cluster never
//! committed must not follow it, because it would rename the logs of every topic that is unknown here.

use ids::{BrokerId, MetadataOffset, Term};
use metadata::snapshot::SnapshotHeader;
use millrace_proto::v1;

use super::context::ServiceContext;

/// Returns the reason why a broker must not follow this cluster, if any. Waits until this controller can decide. A
/// rejection is remembered, because a log that was too short grows but is still not the one that the broker followed.
/// It ends when the broker discards its lineage and registers again.
pub async fn check_lineage(context: &ServiceContext, broker: i32, followed: &v1::Followed) -> Option<String> {
    let registered = || Some(context.published.image().brokers.get(&BrokerId(broker))?.epoch);
    let known_divergence = context.diverged_brokers.lock().get(&broker).cloned();
    if let Some((_, reason)) =
        known_divergence.filter(|(epoch, _)| 0 < followed.end && *epoch == registered())
    {
        return Some(reason);
    }
    let reason = find_divergence(context, followed).await?;
    let reason = format!(
        "the logs of broker {broker} belong to another cluster with the same ID: {reason}. This happens \
         when the controllers lost their disks or were restored from an older copy. No log was changed. \
         Restore the controllers' original data. If it is permanently lost, stop the brokers, delete the \
         file metadata.lineage from their log directories and restart them: the logs of topics that this \
         cluster does not know are then renamed and kept"
    );
    if context
        .diverged_brokers
        .lock()
        .insert(broker, (registered(), reason.clone()))
        .is_none()
    {
        tracing::error!("{reason}");
    }
    Some(reason)
}

async fn find_divergence(context: &ServiceContext, followed: &v1::Followed) -> Option<String> {
    let founding_id = context.quorum.peers().wait_for_founding_id().await;
    if let Some(theirs) = &followed.founding
        && !founding_id.is_empty()
        && *theirs != founding_id
    {
        return Some(format!(
            "the broker's cluster founding ID is {}, but this cluster was bootstrapped again with \
             founding ID {founding_id}",
            if theirs.is_empty() {
                "not set (bootstrapped by an earlier release)"
            } else {
                theirs
            }
        ));
    }
    let (mut updates, mut active) = (context.published.updates(), context.inbox.watch_active());
    let end = loop {
        let end = updates.borrow_and_update().0;
        // The active controller has every committed record, but another may be behind.
        if followed.end <= end || active.borrow_and_update().is_some() {
            break end;
        }
        tokio::select! {
            // The senders live as long as the context.
            _ = updates.changed() => {}
            _ = active.changed() => {}
        }
    };
    if end < followed.end {
        let theirs = followed.end;
        return Some(format!(
            "the broker has seen metadata offset {theirs}, but the controllers have only {end}"
        ));
    }
    let position = SnapshotHeader {
        next_offset: MetadataOffset(followed.end),
        last_term: Term(followed.last_term),
    };
    let differs = 0 < followed.end && context.published.subscribe(position).lineage_differs();
    differs.then(|| {
        let SnapshotHeader {
            next_offset,
            last_term,
        } = position;
        format!(
            "the metadata that the broker has seen up to offset {} in term {} was never committed in this cluster",
            next_offset.0, last_term.0
        )
    })
}
