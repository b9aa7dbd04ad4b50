//! Keeps and logs the events of the groups that this broker coordinates.

use std::sync::Arc;

use groups_core::{EventKind, GroupEvent, GroupHistories, GroupId, HistoryEntry, MemberId};
use host::Clock;
use ids::Moment;
use parking_lot::{Mutex, MutexGuard};
use tracing::info;

/// The histories of all groups.
pub struct GroupHistory {
    clock: Arc<dyn Clock>,
    histories: Mutex<GroupHistories>,
}

impl GroupHistory {
    pub(crate) fn new(clock: Arc<dyn Clock>) -> Self {
        Self {
            clock,
            histories: Mutex::default(),
        }
    }

    /// Adds an event, and logs it unless it is a repetition.
    pub fn record(&self, group: &GroupId, event: GroupEvent) {
        let entry = self.lock().record(group, event, self.clock.now()).cloned();
        log(group.as_str(), entry);
    }

    /// Turns a member's leave at this time into a poll timeout, and logs that.
    pub fn blame_poll_timeout(&self, group: &str, member: &MemberId, left_at: Moment) {
        let entry = self.lock().blame_poll_timeout(group, member, left_at).cloned();
        log(group, entry);
    }

    /// Returns the histories. The coordinator's lanes wait while they are held.
    pub fn lock(&self) -> MutexGuard<'_, GroupHistories> {
        self.histories.lock()
    }
}

fn log(group: &str, entry: Option<HistoryEntry>) {
    let Some(HistoryEntry { event, .. }) = entry else {
        return;
    };
    let what = match event.kind {
        EventKind::Rebalanced => return info!(group, "a group has rebalanced: {}", event.reason),
        EventKind::Joined => "a member has joined its group",
        EventKind::Rejoined => "a member has started a rebalance",
        EventKind::Left | EventKind::Replaced => "a member has left its group",
        EventKind::PollTimeout | EventKind::SessionTimeout | EventKind::Removed => {
            "removed a member from its group"
        }
        EventKind::DuplicateInstance | EventKind::AssignorMismatch | EventKind::Rejected => {
            "a group has rejected a client"
        }
    };
    info!(
        group,
        event = event.kind.name(),
        member = event.member.as_str(),
        instance = event.instance.as_ref().map(|instance| instance.as_str()),
        client_id = event.client.id,
        host = event.client.host,
        reason = event.reason,
        "{what}"
    );
}
