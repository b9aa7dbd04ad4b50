//! Expiry of unused offsets and of empty groups (G-25, G-55).
//!
//! Every timestamp that expiry depends on is stored in a record, so a new coordinator continues where the old one
//! stopped. This module must not expire an offset that a member may still use (BC-117).

use std::collections::BTreeSet;
use std::time::Duration;

use super::any_group::{Group, OffsetUsage};
use super::context::{Effect, ExpiredOffsets, GroupContext, Timer};
use super::record::{OffsetValue, Record};
use super::tombstones::{self, PendingOffsets};
use super::types::GroupId;

/// Schedules the next expiry check.
pub(super) fn schedule_expiration(ctx: &mut GroupContext<'_>) {
    let next = ctx.at.now.after(ctx.settings.expiry_interval);
    ctx.timers.set(Timer::Expiry, next);
}

/// Writes tombstones for expired offsets and groups. If a write fails, the next check finds them again.
pub(super) fn expire_offsets<'a>(ctx: &mut GroupContext<'_>, groups: impl Iterator<Item = &'a mut Group>) {
    let pending = tombstones::pending(ctx);
    let records = ctx.writes.queue.iter().flat_map(|write| &write.records);
    let pending_groups = pending.keys().map(|(group, ..)| group);
    let busy: BTreeSet<GroupId> = records
        .map(Record::group)
        .chain(pending_groups)
        .chain(ctx.write_queues.keys())
        .cloned()
        .collect();
    let mut all = Vec::new();
    for group in groups {
        let Some(usage) = group.offset_usage() else {
            continue;
        };
        let expired = expired_offsets(ctx, group, &usage, &pending);
        let offsets = expired.len();
        let is_last =
            offsets == group.offsets.len() && usage.empty_since_ms.is_some() && !busy.contains(&group.id);
        if offsets == 0 && !is_last {
            continue;
        }
        all.extend(expired);
        if is_last {
            group.reset_to_classic(ctx);
            all.push(tombstones::for_group(group.id.clone()));
        }
        ctx.effects.push(Effect::Expired(ExpiredOffsets {
            group: group.id.clone(),
            offsets,
            group_deleted: is_last,
        }));
    }
    tombstones::append(ctx, all);
    schedule_expiration(ctx);
}

fn expired_offsets(
    ctx: &GroupContext<'_>,
    group: &Group,
    usage: &OffsetUsage<'_>,
    pending: &PendingOffsets,
) -> Vec<Record> {
    let expired = group.offsets.iter().filter(|((topic, _), value)| {
        expiration_ms(value, usage.empty_since_ms, ctx.settings.offsets_retention) <= ctx.at.wall_ms
            && !usage.subscribed.contains(topic.as_str().as_bytes())
    });
    expired
        .map(|((topic, partition), _)| (group.id.clone(), topic.clone(), *partition))
        // A tombstone written after an in-flight commit would delete that commit.
        .filter(|key| !pending.contains_key(key))
        .map(tombstones::for_offset)
        .collect()
}

/// Returns when an unused offset expires. An offset committed to an empty group, such as a reset, gets the full
/// retention too. Kafka counts from when the last member left, and could expire it a moment later.
fn expiration_ms(value: &OffsetValue, unused_since_ms: Option<i64>, retention: Duration) -> i64 {
    let from = unused_since_ms.map_or(value.commit_timestamp_ms, |since| {
        since.max(value.commit_timestamp_ms)
    });
    let retention_ms = i64::try_from(retention.as_millis()).unwrap_or(i64::MAX);
    value
        .expire_timestamp_ms
        .unwrap_or(from.saturating_add(retention_ms))
}
