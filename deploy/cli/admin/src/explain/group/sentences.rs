//! Puts a group's state and the causes of a rebalance into words. Does no I/O.

use cli_client::groups::{GroupDescription, PartitionSet, format_partitions};

use cli_io::terminal::table::pluralize;
use cli_io::terminal::times::format_duration;

use super::causes::{AwaitedMember, RebalanceCause, reported};

/// Returns a sentence about the group's state, and the next step if no cause gives a better one.
pub fn state(description: &GroupDescription) -> (String, Option<&'static str>) {
    let count = pluralize(description.member_count(), "member");
    let (text, next) = match description.state() {
        "Empty" | "Dead" => (
            "the group has no members, so nothing is being consumed".to_owned(),
            "start a consumer",
        ),
        "PreparingRebalance" => (
            format!(
                "the group is rebalancing and waiting for its {count} to rejoin{}",
                phase_times(description)
            ),
            "wait: a dead member is removed after its session.timeout.ms, and a busy member after its \
             max.poll.interval.ms",
        ),
        "CompletingRebalance" => (
            format!(
                "the group is rebalancing, with {count} waiting for the group leader to assign partitions{}",
                phase_times(description)
            ),
            "wait; if this persists, check the partition assignor of the group leader",
        ),
        "NotReady" => (
            format!("the group has {count} but no tasks, because the topics of its topology are not ready"),
            "read the application's log, which names the topics",
        ),
        state @ ("Assigning" | "Reconciling") => (
            format!(
                "the group is {state} with {count}; partitions that do not move are still being consumed"
            ),
            "wait: the rebalance advances with each heartbeat of a member",
        ),
        other => return (format!("the group is {other} with {count}"), None),
    };
    (text, Some(next))
}

/// Returns a sentence about one cause.
pub fn cause(cause: &RebalanceCause) -> String {
    match cause {
        RebalanceCause::Streams(cause) => cause.sentence(),
        RebalanceCause::AssignmentPending {
            group_epoch,
            assignment_epoch,
            delay_ms,
        } => assignment_pending((*group_epoch, *assignment_epoch), *delay_ms),
        RebalanceCause::NotRevoked {
            awaited,
            partitions,
            for_ms,
        } => {
            let since = for_ms.map_or_else(String::new, |millis| format!(" for {}", span(millis)));
            about(
                awaited,
                &format!("has not revoked {}{since}", format_partitions(partitions)),
            )
        }
        RebalanceCause::StaticMemberLeft { awaited, partitions } => static_member_left(awaited, partitions),
        RebalanceCause::NoHeartbeat {
            awaited,
            member_epoch,
            assignment_epoch,
        } => about(
            awaited,
            &format!(
                "is at epoch {member_epoch} and has sent no heartbeat since the target assignment of \
                 epoch {assignment_epoch}"
            ),
        ),
        RebalanceCause::EpochBehind {
            awaited,
            member_epoch,
            assignment_epoch,
        } => about(
            awaited,
            &format!(
                "is at epoch {member_epoch}, not {assignment_epoch}: it is revoking partitions or has not \
                 sent a heartbeat yet"
            ),
        ),
        RebalanceCause::NotRejoined { awaited } => about(awaited, "has not rejoined"),
        RebalanceCause::NotSynced { awaited } => {
            about(awaited, "is the leader and has not sent the assignment")
        }
        RebalanceCause::AwaitsPartitions {
            member,
            partitions,
            owner,
        } => {
            let from = owner
                .as_ref()
                .map_or_else(String::new, |owner| format!(", which member {owner} still owns"));
            format!(
                "member {member} waits for {}{from}",
                format_partitions(partitions)
            )
        }
    }
}

/// Returns the next step for a cause that may not pass by itself.
pub fn next_step(cause: &RebalanceCause) -> Option<String> {
    match cause {
        RebalanceCause::NotRevoked { awaited, .. } | RebalanceCause::NotRejoined { awaited } => {
            Some(format!(
                "wait, or check why client {} at {} does not poll; if you stop it, the group continues without it",
                awaited.client, awaited.host
            ))
        }
        RebalanceCause::StaticMemberLeft { awaited, .. } => Some(format!(
            "start the consumer with group.instance.id={}, or wait until its session expires",
            awaited.instance.as_deref().unwrap_or_default()
        )),
        RebalanceCause::Streams(cause) => cause.next_step().map(str::to_owned),
        RebalanceCause::AssignmentPending { .. }
        | RebalanceCause::NoHeartbeat { .. }
        | RebalanceCause::EpochBehind { .. }
        | RebalanceCause::NotSynced { .. }
        | RebalanceCause::AwaitsPartitions { .. } => None,
    }
}

fn static_member_left(awaited: &AwaitedMember, partitions: &PartitionSet) -> String {
    let kept = if partitions.is_empty() {
        String::new()
    } else {
        format!(
            ", and nobody reads {} until it returns",
            format_partitions(partitions)
        )
    };
    about(awaited, &format!("has left as a static member (epoch -2){kept}"))
}

fn assignment_pending((group_epoch, assignment_epoch): (i32, i32), delay_ms: Option<i64>) -> String {
    let reason = match delay_ms {
        Some(delay) => format!(
            "the assignment interval delays the next one for another {}",
            span(delay)
        ),
        None => "the coordinator has not computed the next one yet".to_owned(),
    };
    format!(
        "the group is at epoch {group_epoch} and its target assignment at epoch {assignment_epoch}: {reason}"
    )
}

/// Says how long a classic group has been in its phase of a rebalance, and when that phase times out.
fn phase_times(description: &GroupDescription) -> String {
    let GroupDescription::Classic(group) = description else {
        return String::new();
    };
    let began =
        reported(group.in_state_for_ms).map(|millis| format!("; this phase began {} ago", span(millis)));
    let ends =
        reported(group.rebalance_timeout_left_ms).map(|millis| format!("; it times out in {}", span(millis)));
    began.into_iter().chain(ends).collect()
}

/// Names a member, what it has not done, and the timers that remove it.
fn about(awaited: &AwaitedMember, problem: &str) -> String {
    let timers = match (awaited.rebalance_timeout_left_ms, awaited.session_timeout_left_ms) {
        // Each heartbeat renews the session, so the session timeout comes first only if the member is dead.
        (Some(rebalance), Some(session)) if session < rebalance => format!(
            "; the rebalance timeout ends the wait in {}, or the session timeout in {} if it sends no heartbeat",
            span(rebalance),
            span(session)
        ),
        (Some(rebalance), _) => format!("; the rebalance timeout ends the wait in {}", span(rebalance)),
        (None, Some(session)) => format!("; the session timeout removes it in {}", span(session)),
        (None, None) => String::new(),
    };
    let instance = awaited.instance.as_ref();
    let instance = instance.map_or_else(String::new, |instance| format!("instance {instance}, "));
    format!(
        "member {} ({instance}client {} at {}) {problem}{timers}",
        awaited.member, awaited.client, awaited.host
    )
}

/// Formats a duration. The assignment interval is 1 s by default, so whole seconds would often show zero.
fn span(millis: i64) -> String {
    match millis {
        ..1000 => format!("{millis} ms"),
        _ => format_duration(millis),
    }
}
