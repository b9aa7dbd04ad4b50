//! Offsets that nobody has used for long are forgotten, and groups of which nothing is left (G-25, G-55).
//!
//! Every time that counts stands in a record, so that a successor counts on where this coordinator stopped.
//! Must not: take an offset that a member may still go by (BC-117).

use std::collections::BTreeSet;
use std::time::Duration;

use super::classic::{ClassicGroup, GroupState};
use super::context::Timer;
use super::context::{Effect, ExpiredOffsets, GroupContext};
use super::record::{OffsetValue, Record};
use super::subscription;
use super::tombstones::{self, PendingOffsets};
use super::types::GroupId;

/// Sets the time of the next look.
pub(super) fn schedule_expiration(ctx: &mut GroupContext<'_>) {
    let next = ctx.at.now.after(ctx.settings.expiry_interval);
    ctx.timers.set(Timer::Expiry, next);
}

/// Writes tombstones for everything whose time is over. What cannot be written now is found again by the next look.
pub(super) fn expire_offsets<'a>(ctx: &mut GroupContext<'_>, groups: impl Iterator<Item = &'a ClassicGroup>) {
    let pending = tombstones::pending(ctx);
    let records = ctx.writes.queue.iter().flat_map(|write| &write.records);
    let pending_offsets = pending.keys().map(|(group, ..)| group);
    let busy: BTreeSet<GroupId> = records
        .map(Record::group)
        .chain(pending_offsets)
        .cloned()
        .collect();
    let mut all = Vec::new();
    for group in groups {
        let expired = expired_offsets(ctx, group, &pending);
        let offsets = expired.len();
        let is_last = offsets == group.offsets.len() && has_no_members(group) && !busy.contains(&group.id);
        if offsets == 0 && !is_last {
            continue;
        }
        all.extend(expired);
        all.extend(is_last.then(|| tombstones::for_group(group.id.clone())));
        ctx.effects.push(Effect::Expired(ExpiredOffsets {
            group: group.id.clone(),
            offsets,
            group_deleted: is_last,
        }));
    }
    tombstones::append(ctx, all);
    schedule_expiration(ctx);
}

/// Nobody is in it, and nobody has been given an id to come back with.
fn has_no_members(group: &ClassicGroup) -> bool {
    group.state == GroupState::Empty && group.pending_join_members.is_empty()
}

fn expired_offsets(ctx: &GroupContext<'_>, group: &ClassicGroup, pending: &PendingOffsets) -> Vec<Record> {
    let Some((subscribed, unused_since_ms)) = subscription_state(group) else {
        return Vec::new();
    };
    let expired = group.offsets.iter().filter(|((topic, _), value)| {
        expiration_ms(value, unused_since_ms, ctx.settings.offsets_retention) <= ctx.at.wall_ms
            && !subscribed.contains(topic.as_str().as_bytes())
    });
    expired
        .map(|((topic, partition), _)| (group.id.clone(), topic.clone(), *partition))
        // A tombstone behind a commit that is being written would take that away.
        .filter(|key| !pending.contains_key(key))
        .map(tombstones::for_offset)
        .collect()
}

/// The topics that the group reads, and since when it has had no members if it has none. Nothing where any offset may be in
/// use: while it rebalances, and where its members' words cannot be read (G-26).
fn subscription_state(group: &ClassicGroup) -> Option<(BTreeSet<&[u8]>, Option<i64>)> {
    if has_no_members(group) {
        return Some((BTreeSet::new(), Some(group.state_timestamp_ms)));
    }
    if group.state == GroupState::Stable && group.protocol_type == subscription::CONSUMER_PROTOCOL_TYPE {
        return Some((subscription::subscribed_topics(group)?, None));
    }
    None
}

/// When an offset that nobody reads goes. One that was committed to a group without members, as a reset is, has its whole
/// time as well: Kafka would count from the last member's leaving, and might take it a moment later.
fn expiration_ms(value: &OffsetValue, unused_since_ms: Option<i64>, retention: Duration) -> i64 {
    let from = unused_since_ms.map_or(value.commit_timestamp_ms, |since| {
        since.max(value.commit_timestamp_ms)
    });
    let retention_ms = i64::try_from(retention.as_millis()).unwrap_or(i64::MAX);
    value
        .expire_timestamp_ms
        .unwrap_or(from.saturating_add(retention_ms))
}
