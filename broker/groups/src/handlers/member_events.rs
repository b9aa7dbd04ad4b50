//! Adds the events to a group's history that only the handler of a request can see.

use std::sync::Arc;
use std::time::Duration;

use broker_requests::context::RequestContext;
use groups_core::{EventKind, GroupEvent, InstanceId, MemberId, Refusal};

use crate::handlers::group::client_info;

/// A consumer that closes has ended its connection by then.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(4);
/// The delay of a heartbeat that a busy client or network explains.
const HEARTBEAT_DELAY_MAX: Duration = Duration::from_secs(4);

/// Records a rejection that lasts until someone changes a setting. `assignors` are those that the client offers.
pub fn record_rejection(
    ctx: &RequestContext,
    group: &str,
    instance: Option<InstanceId>,
    refusal: Refusal,
    assignors: &str,
) {
    let (kind, reason) = match refusal {
        Refusal::FencedInstance | Refusal::UnreleasedInstance => {
            (EventKind::DuplicateInstance, refusal.to_string())
        }
        Refusal::InconsistentProtocol if !assignors.is_empty() => (
            EventKind::AssignorMismatch,
            format!("the group's members support none of its assignors: {assignors}"),
        ),
        Refusal::UnsupportedAssignor => (
            EventKind::AssignorMismatch,
            format!("the assignor {assignors} is not listed in group.consumer.assignors"),
        ),
        Refusal::InvalidSessionTimeout
        | Refusal::GroupMaxSizeReached
        | Refusal::ConsumerGroupFull
        | Refusal::ShareGroupFull
        | Refusal::StreamsGroupFull
        | Refusal::OtherGroupType
        | Refusal::UpgradeNotPossible(_)
        | Refusal::InvalidRegex
        | Refusal::InvalidRequest(_)
        | Refusal::InvalidTopology(_) => (EventKind::Rejected, refusal.to_string()),
        _ => return,
    };
    let mut event = GroupEvent::new(kind, client_info(ctx), &reason);
    event.instance = instance;
    ctx.node.metrics.groups.history.record(&group.into(), event);
}

/// Notes a successful JoinGroup. A connection that gets a new member ID has given up its old one while its process kept
/// running. That is all that shows of the poll timeout of a static member.
pub fn record_join(ctx: &RequestContext, group: &str, member: &MemberId) {
    let earlier = std::mem::replace(&mut ctx.session.membership.lock().member_id, member.to_string());
    if !earlier.is_empty() && earlier != member.as_str() {
        let history = &ctx.node.metrics.groups.history;
        let earlier = MemberId::from(earlier);
        let left_at = history.lock().left_after_poll_interval(group, &earlier);
        if let Some(left_at) = left_at {
            history.blame_poll_timeout(group, &earlier, left_at);
        }
    }
}

/// Notes a successful ConsumerGroupHeartbeat, after which the next one is due in `interval`.
pub fn record_heartbeat(ctx: &RequestContext, interval: Duration) {
    let silent_from = ctx.node.now().after(interval.saturating_add(HEARTBEAT_DELAY_MAX));
    ctx.session.membership.lock().silent_from = Some(silent_from);
}

/// Finds out why a member has left without a reason. librdkafka never gives one, and the consumer protocol has no field for
/// it. A client that exceeds `max.poll.interval.ms` leaves from a background thread, and keeps its connection. With the
/// consumer protocol, librdkafka stops its heartbeats instead, and leaves when it is polled or closed.
pub fn watch_leave(ctx: &RequestContext, group: &str, member: MemberId) {
    // Other libraries may share one connection among their consumers.
    let is_java = ctx
        .session
        .software()
        .is_some_and(|software| software.name == "apache-kafka-java");
    if !is_java && !ctx.session.is_librdkafka() {
        return;
    }
    let metrics = Arc::clone(&ctx.node.metrics);
    let Some(left_at) = metrics
        .groups
        .history
        .lock()
        .left_after_poll_interval(group, &member)
    else {
        return;
    };
    let was_silent = ctx
        .session
        .membership
        .lock()
        .silent_from
        .is_some_and(|from| from < left_at);
    let group = group.to_owned();
    let mut connection = ctx.connection.clone();
    task::detach(async move {
        let closed = async { while connection.changed().await.is_ok() {} };
        if was_silent || task::timeout(CLOSE_TIMEOUT, closed).await.is_err() {
            metrics
                .groups
                .history
                .blame_poll_timeout(&group, &member, left_at);
        }
    });
}
