//! Queries the state of the controller quorum.

mod describe_quorum;
mod merge;
#[cfg(test)]
mod tests;

use std::time::Duration;

use findings::snapshot::QuorumView;

use super::controller_set::ControllerSet;
use super::retry::Retry;

pub use describe_quorum::via_broker;

/// The time for a new leader to get a response from all followers, before one is reported as unresponsive.
const NEW_LEADER_TIMEOUT: Duration = Duration::from_secs(2);
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Merges the responses of the controllers into one view.
pub fn summarize(controllers: &ControllerSet) -> QuorumView {
    merge::merge_statuses(controllers)
}

/// Repeats `query` for a short time while the leader may have just been elected.
pub async fn poll(query: impl AsyncFnMut() -> ControllerSet) -> ControllerSet {
    let retry = Retry::every(POLL_INTERVAL).with_timeout(NEW_LEADER_TIMEOUT);
    let is_new = |controllers: &ControllerSet| merge::merge_statuses(controllers).has_never_fetched_member();
    retry.poll_while(query, is_new).await
}
