//! Whether a broker's logs belong to this cluster. One that followed what this cluster never committed must not take its
//! word: it would put aside the logs of every topic that is not known here.

use ids::{BrokerId, MetadataOffset, Term};
use metadata::dump::SnapshotHeader;
use millrace_proto::v1;

use super::desk::Desk;

/// Why a broker must not follow this cluster, if it must not. Returns once this controller can tell. It stays with what it
/// said: a log that was too short grows, and is still not the one that was followed. That ends when the broker
/// gives its past up: it has followed nothing then, and is registered anew.
pub async fn refusal(desk: &Desk, broker: i32, followed: &v1::Followed) -> Option<String> {
    let registered = || Some(desk.published.image().brokers.get(&BrokerId(broker))?.epoch);
    let told = desk.strangers.lock().get(&broker).cloned();
    if let Some((_, why)) = told.filter(|(epoch, _)| 0 < followed.end && *epoch == registered()) {
        return Some(why);
    }
    let why = difference(desk, followed).await?;
    let why = format!(
        "the logs of broker {broker} belong to another cluster under the same id: {why}. That is so when controllers lost their \
         disks, or were put back to an older state. No log was touched. Give the controllers their old data back. If it is \
         lost for good, stop the brokers, remove the file metadata.lineage from their log directories and start them: logs of \
         topics that are not known here are then set aside, and kept"
    );
    if desk
        .strangers
        .lock()
        .insert(broker, (registered(), why.clone()))
        .is_none()
    {
        tracing::error!("{why}");
    }
    Some(why)
}

async fn difference(desk: &Desk, followed: &v1::Followed) -> Option<String> {
    let founding = desk.quorum.addressing().known_founding().await;
    if let Some(theirs) = &followed.founding
        && !founding.is_empty()
        && *theirs != founding
    {
        return Some(format!(
            "they go back to founding {}, and this cluster was founded anew as {founding}",
            if theirs.is_empty() {
                "by an earlier release"
            } else {
                theirs
            }
        ));
    }
    let (mut news, mut active) = (desk.published.news(), desk.inbox.watch_active());
    let end = loop {
        let end = news.borrow_and_update().0;
        // The active controller has everything that was ever committed; another may be behind.
        if followed.end <= end || active.borrow_and_update().is_some() {
            break end;
        }
        tokio::select! {
            // Their senders live as long as the desk.
            _ = news.changed() => {}
            _ = active.changed() => {}
        }
    };
    if end < followed.end {
        let theirs = followed.end;
        return Some(format!(
            "they followed its metadata up to {theirs}, and here it ends at {end}"
        ));
    }
    let position = SnapshotHeader {
        next_offset: MetadataOffset(followed.end),
        last_term: Term(followed.last_term),
    };
    let differs = 0 < followed.end && desk.published.subscribe(position).lineage_differs();
    differs.then(|| {
        let SnapshotHeader {
            next_offset,
            last_term,
        } = position;
        format!(
            "what they followed up to {} in term {} was never decided here",
            next_offset.0, last_term.0
        )
    })
}
