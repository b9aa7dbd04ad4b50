//! Offsets that nobody has used for long are forgotten, and groups of which nothing is left (G-25, G-55).
//!
//! Every time that counts stands in a record, so that a successor counts on where this coordinator stopped.
//! Must not: take an offset that a member may still go by (BC-117).

use std::collections::BTreeSet;
use std::time::Duration;

use super::classic::{Group, State};
use super::names::GroupId;
use super::record::{OffsetValue, Record};
use super::subscription;
use super::tombstones::{self, Pending};
use super::work::Timer;
use super::work::{Effect, Expired, Work};

/// Sets the time of the next look.
pub(super) fn look_later(work: &mut Work<'_>) {
    let next = work.at.now.after(work.settings.expiry_interval);
    work.timers.set(Timer::Expiry, next);
}

/// Writes tombstones for everything whose time is over. What cannot be written now is found again by the next look.
pub(super) fn look<'a>(work: &mut Work<'_>, groups: impl Iterator<Item = &'a Group>) {
    let pending = tombstones::pending(work);
    let records = work.writes.queue.iter().flat_map(|write| &write.records);
    let staged = pending.keys().map(|(group, ..)| group);
    let busy: BTreeSet<GroupId> = records.map(Record::group).chain(staged).cloned().collect();
    let mut all = Vec::new();
    for group in groups {
        let gone = expired_offsets(work, group, &pending);
        let offsets = gone.len();
        let is_last = offsets == group.offsets.len() && is_deserted(group) && !busy.contains(&group.id);
        if offsets == 0 && !is_last {
            continue;
        }
        all.extend(gone);
        all.extend(is_last.then(|| tombstones::of_group(group.id.clone())));
        work.out.push(Effect::Expired(Expired {
            group: group.id.clone(),
            offsets,
            with_group: is_last,
        }));
    }
    tombstones::append(work, all);
    look_later(work);
}

/// Nobody is in it, and nobody has been given an id to come back with.
fn is_deserted(group: &Group) -> bool {
    group.state == State::Empty && group.pending.is_empty()
}

fn expired_offsets(work: &Work<'_>, group: &Group, pending: &Pending) -> Vec<Record> {
    let Some((read, unused_since_ms)) = usage(group) else {
        return Vec::new();
    };
    let expired = group.offsets.iter().filter(|((topic, _), value)| {
        end_ms(value, unused_since_ms, work.settings.offsets_retention) <= work.at.wall_ms
            && !read.contains(topic.as_str().as_bytes())
    });
    expired
        .map(|((topic, partition), _)| (group.id.clone(), topic.clone(), *partition))
        // A tombstone behind a commit that is being written would take that away.
        .filter(|key| !pending.contains_key(key))
        .map(tombstones::of_offset)
        .collect()
}

/// The topics that the group reads, and since when it has had no members if it has none. Nothing where any offset may be in
/// use: while it rebalances, and where its members' words cannot be read (G-26).
fn usage(group: &Group) -> Option<(BTreeSet<&[u8]>, Option<i64>)> {
    if is_deserted(group) {
        return Some((BTreeSet::new(), Some(group.since_ms)));
    }
    if group.state == State::Stable && group.protocol_type == subscription::CONSUMER {
        return Some((subscription::of(group)?, None));
    }
    None
}

/// When an offset that nobody reads goes. One that was committed to a group without members, as a reset is, has its whole
/// time as well: Kafka would count from the last member's leaving, and might take it a moment later.
fn end_ms(value: &OffsetValue, unused_since_ms: Option<i64>, retention: Duration) -> i64 {
    let from = unused_since_ms.map_or(value.committed_ms, |since| since.max(value.committed_ms));
    let kept = i64::try_from(retention.as_millis()).unwrap_or(i64::MAX);
    value.expires_ms.unwrap_or(from.saturating_add(kept))
}
