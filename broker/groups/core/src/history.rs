//! The recent events of the groups that a broker coordinates, in bounded memory.

use std::collections::BTreeMap;
use std::time::Duration;

use ids::Moment;

use crate::group_event::{Departure, EventKind, GroupEvent};
use crate::types::{GroupId, MemberId};

/// The most events of a group.
pub const EVENTS_MAX: usize = 50;
/// So many of a group's failures outlast the joins and rebalances that follow them.
const KEPT_FAILURES_MAX: usize = 20;
/// The memory for all groups.
const BYTES_MAX: usize = 6 << 20;
/// Clients choose these texts, and may send 32 KiB of each.
const TEXT_BYTES_MAX: usize = 255;
const TOPICS_MAX: usize = 100;
/// What the allocator and the reference counts add to a text.
const TEXT_OVERHEAD_BYTES: usize = 32;
/// Rejections that follow each other within this time are one entry. A client may retry many times a second.
const REPEAT_INTERVAL: Duration = Duration::from_mins(1);

/// An event with its time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HistoryEntry {
    pub event: GroupEvent,
    /// The time of its last occurrence.
    pub at: Moment,
    pub count: u32,
}

/// The histories of all groups. Each is in order of time.
#[derive(Debug, Default)]
pub struct GroupHistories {
    groups: BTreeMap<GroupId, Vec<HistoryEntry>>,
    bytes: usize,
}

impl GroupHistories {
    /// Adds an event. Returns its entry, unless it only repeats a rejection.
    pub fn record(&mut self, group: &GroupId, event: GroupEvent, now: Moment) -> Option<&HistoryEntry> {
        if self.bytes > BYTES_MAX {
            self.forget_oldest();
        }
        let event = shortened(event);
        let entries = self.groups.entry(group.clone()).or_default();
        self.bytes -= history_bytes(group, entries);
        let is_repeated = |entry: &HistoryEntry| {
            event.kind.is_rejection() && entry.event == event && now.since(entry.at) < REPEAT_INTERVAL
        };
        let repeated = entries.iter().rposition(is_repeated);
        let earlier_count = repeated.map_or(0, |index| entries.remove(index).count);
        if entries.len() >= EVENTS_MAX {
            entries.remove(least_useful(entries));
        }
        // Only the topics of the latest join are of use.
        if !event.topics.is_empty() {
            for entry in entries.iter_mut() {
                entry.event.topics = Vec::new();
            }
        }
        entries.reserve_exact(1);
        entries.push(HistoryEntry {
            event,
            at: now,
            count: earlier_count.saturating_add(1),
        });
        self.bytes += history_bytes(group, entries);
        if repeated.is_some() { None } else { entries.last() }
    }

    /// Returns the events of a group, oldest first.
    #[must_use]
    pub fn of(&self, group: &str) -> &[HistoryEntry] {
        self.groups.get(group).map_or(&[], Vec::as_slice)
    }

    /// Returns the groups that have had an event since then.
    pub fn changed_since(&self, since: Moment) -> impl Iterator<Item = &GroupId> {
        let is_recent = move |entries: &[HistoryEntry]| entries.last().is_some_and(|last| since <= last.at);
        self.groups
            .iter()
            .filter(move |(_, entries)| is_recent(entries))
            .map(|(group, _)| group)
    }

    /// Forgets a group that was deleted.
    pub fn forget(&mut self, group: &str) {
        if let Some((group, entries)) = self.groups.remove_entry(group) {
            self.bytes -= history_bytes(&group, &entries);
        }
    }

    /// Returns the time at which a member has left without a reason, if it had been in the group for its whole poll interval.
    #[must_use]
    pub fn left_after_poll_interval(&self, group: &str, member: &MemberId) -> Option<Moment> {
        let mut own = self
            .of(group)
            .iter()
            .rev()
            .filter(|entry| entry.event.member == *member);
        let left = own.next().filter(|entry| is_unexplained(&entry.event))?;
        let interval = left.event.timeout?;
        // A join that is no longer in the history is an old one.
        let joined = own.find(|entry| entry.event.kind == EventKind::Joined);
        if joined.is_some_and(|joined| left.at.since(joined.at) < interval) {
            return None;
        }
        Some(left.at)
    }

    /// Turns a member's leave at this time into a poll timeout, and returns its entry.
    pub fn blame_poll_timeout(
        &mut self,
        group: &str,
        member: &MemberId,
        at: Moment,
    ) -> Option<&HistoryEntry> {
        let is_leave = |entry: &&mut HistoryEntry| {
            entry.at == at && is_unexplained(&entry.event) && entry.event.member == *member
        };
        let entry = self.groups.get_mut(group)?.iter_mut().find(is_leave)?;
        let reason = "it left while its process kept running, as a client does after max.poll.interval.ms or unsubscribe()";
        self.bytes = self.bytes - entry.event.reason.len() + reason.len();
        entry.event.kind = EventKind::PollTimeout;
        entry.event.reason = reason.to_owned();
        Some(entry)
    }

    /// Forgets the oldest quarter of all events, so that the cost of the search is spread over many events.
    fn forget_oldest(&mut self) {
        let mut times = Vec::from_iter(self.groups.values().flatten().map(|entry| entry.at));
        let quarter = times.len() / 4;
        let (_, &mut cutoff, _) = times.select_nth_unstable(quarter);
        self.groups.retain(|_, entries| {
            entries.retain(|entry| cutoff < entry.at);
            entries.shrink_to_fit();
            !entries.is_empty()
        });
        let sizes = self
            .groups
            .iter()
            .map(|(group, entries)| history_bytes(group, entries));
        self.bytes = sizes.sum();
    }
}

/// Returns true if a member has ended its membership, and has not said why.
fn is_unexplained(event: &GroupEvent) -> bool {
    match event.kind {
        EventKind::Left => ["", Departure::STATIC_LEAVE.reason].contains(&event.reason.as_str()),
        kind => kind == EventKind::Replaced,
    }
}

/// Returns the index of the oldest entry, apart from the latest failures.
fn least_useful(entries: &[HistoryEntry]) -> usize {
    let is_failure = |entry: &HistoryEntry| entry.event.kind.is_failure();
    let failures = entries.iter().filter(|entry| is_failure(entry)).count();
    if failures > KEPT_FAILURES_MAX {
        return 0;
    }
    entries.iter().position(|entry| !is_failure(entry)).unwrap_or(0)
}

fn shortened(mut event: GroupEvent) -> GroupEvent {
    let start = |text: &str| text[..text.floor_char_boundary(TEXT_BYTES_MAX)].to_owned();
    if event.member.as_str().len() > TEXT_BYTES_MAX {
        // Its end is what tells it from the client's other members.
        let text = event.member.as_str();
        event.member = text[text.ceil_char_boundary(text.len() - TEXT_BYTES_MAX)..].into();
    }
    event.instance = event.instance.map(|instance| start(instance.as_str()).into());
    event.client.id = start(&event.client.id);
    event.reason = start(&event.reason);
    event
        .topics
        .retain(|topic| topic.as_str().len() <= TEXT_BYTES_MAX);
    event.topics.truncate(TOPICS_MAX);
    event.topics.shrink_to_fit();
    event
}

fn history_bytes(group: &GroupId, entries: &[HistoryEntry]) -> usize {
    if entries.is_empty() {
        return 0;
    }
    let mut bytes = group.as_str().len() + 4 * TEXT_OVERHEAD_BYTES + size_of_val(entries);
    for HistoryEntry { event, .. } in entries {
        let own = [
            event.member.as_str(),
            &event.client.id,
            &event.client.host,
            &event.reason,
        ];
        let instance = event.instance.iter().map(|instance| instance.as_str());
        let topics = event.topics.iter().map(|topic| topic.as_str());
        for text in own.into_iter().chain(instance).chain(topics) {
            bytes += text.len() + TEXT_OVERHEAD_BYTES;
        }
    }
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::request::ClientInfo;

    fn second(count: u64) -> Moment {
        Moment::from_start(Duration::from_secs(count))
    }

    fn event(kind: EventKind, member: &str) -> GroupEvent {
        GroupEvent {
            member: member.into(),
            timeout: Some(Duration::from_secs(10)),
            ..GroupEvent::new(kind, ClientInfo::default(), "")
        }
    }

    fn kinds(histories: &GroupHistories) -> Vec<EventKind> {
        histories.of("g").iter().map(|entry| entry.event.kind).collect()
    }

    #[test]
    fn a_failure_outlasts_the_joins_that_follow_it() {
        let mut histories = GroupHistories::default();
        histories.record(&"g".into(), event(EventKind::SessionTimeout, "a"), second(0));
        for time in 1..200 {
            histories.record(&"g".into(), event(EventKind::Joined, "b"), second(time));
        }
        assert_eq!(histories.of("g").len(), EVENTS_MAX);
        assert_eq!(
            kinds(&histories)[..2],
            [EventKind::SessionTimeout, EventKind::Joined]
        );
        assert_eq!(histories.of("g")[EVENTS_MAX - 1].at, second(199));
    }

    #[test]
    fn a_repeated_rejection_is_one_entry_and_is_logged_once() {
        let mut histories = GroupHistories::default();
        let is_new = [0, 1, 2, 100].map(|time| {
            let rejection = event(EventKind::AssignorMismatch, "");
            histories.record(&"g".into(), rejection, second(time)).is_some()
        });
        assert_eq!(is_new, [true, false, false, true]);
        let entries = histories.of("g").iter().map(|entry| (entry.at, entry.count));
        assert_eq!(Vec::from_iter(entries), [(second(2), 3), (second(100), 1)]);
    }

    #[test]
    fn memory_is_bounded_whatever_clients_send_and_the_latest_events_stay() {
        let mut histories = GroupHistories::default();
        let long = "é".repeat(16_000);
        for time in 0..20_000 {
            let mut joined = event(EventKind::Joined, &format!("{long}{time}"));
            joined.client.id.clone_from(&long);
            joined.reason.clone_from(&long);
            joined.topics = vec![long.as_str().into(), "orders".into()];
            histories.record(&format!("group-{}", time % 5000).into(), joined, second(time));
            assert!(histories.bytes < BYTES_MAX + 4096, "{}", histories.bytes);
        }
        let last = &histories.of("group-4999").last().expect("the latest event").event;
        assert!(last.member.as_str().ends_with("19999"));
        assert_eq!(last.topics, ["orders".into()]);
        for group in 0..5000 {
            histories.forget(&format!("group-{group}"));
        }
        assert_eq!(histories.bytes, 0);
    }

    #[test]
    fn only_a_member_that_stayed_for_its_poll_interval_can_have_exceeded_it() {
        let mut histories = GroupHistories::default();
        for (kind, member, time) in [
            (EventKind::Joined, "slow", 0),
            (EventKind::Joined, "brief", 5),
            (EventKind::Left, "slow", 11),
            (EventKind::Left, "brief", 11),
        ] {
            histories.record(&"g".into(), event(kind, member), second(time));
        }
        assert_eq!(histories.left_after_poll_interval("g", &"brief".into()), None);
        assert_eq!(
            histories.left_after_poll_interval("g", &"slow".into()),
            Some(second(11))
        );
        histories.blame_poll_timeout("g", &"slow".into(), second(11));
        assert_eq!(kinds(&histories)[2..], [EventKind::PollTimeout, EventKind::Left]);
        histories.forget("g");
        assert_eq!(histories.bytes, 0);
    }
}
