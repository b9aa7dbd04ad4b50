//! Trends and problems, from samples and events without a broker.

use std::time::Duration;

use groups_core::{ClientInfo, EventKind, GroupEvent, HistoryEntry};
use ids::{Moment, Offset, PartitionId, PartitionIndex, TopicId, Uuid};

use super::problems::{self, Behind, Problem, Stuck, Waiting};
use super::progress::{Phase, Position, Rates, TopicProgress, Trend};
use super::wording::{self, Audience};

const PARTITION: PartitionId = PartitionId {
    topic: TopicId(Uuid(1)),
    index: PartitionIndex(0),
};

fn second(count: i64) -> Moment {
    Moment::from_start(Duration::from_secs(count.unsigned_abs()))
}

fn position(committed: Option<i64>, end: i64) -> Position {
    Position {
        index: PARTITION.index,
        committed: committed.map(Offset),
        end: Offset(end),
    }
}

/// Samples a group every 5 s for ten minutes. `offsets` gives the committed offset and the log end at a time.
fn trends(offsets: impl Fn(i64) -> (i64, i64)) -> Vec<(i64, Trend)> {
    let mut progress = TopicProgress::default();
    let mut changes: Vec<(i64, Trend)> = Vec::new();
    for time in (0..600).step_by(5) {
        let (committed, end) = offsets(time);
        progress.sample(&[position(Some(committed), end)], Phase::Consuming, second(time));
        changes.push((time, progress.trend().0));
    }
    changes.dedup_by_key(|(_, trend)| *trend);
    changes
}

fn first(changes: &[(i64, Trend)], wanted: Trend) -> Option<i64> {
    changes
        .iter()
        .find(|(_, trend)| *trend == wanted)
        .map(|(time, _)| *time)
}

fn is_ever_losing(changes: &[(i64, Trend)]) -> bool {
    first(changes, Trend::FallingBehind)
        .or(first(changes, Trend::Stalled))
        .is_some()
}

#[test]
fn a_slow_group_is_falling_behind_within_a_minute() {
    for rate in [1, 20, 50, 65] {
        let changes = trends(|time| (rate * time, 100 * time));
        assert!(
            first(&changes, Trend::FallingBehind).is_some_and(|time| time <= 50),
            "{rate}: {changes:?}"
        );
        assert_eq!(
            changes.last().map(|(_, trend)| *trend),
            Some(Trend::FallingBehind)
        );
    }
}

#[test]
fn a_slight_drift_is_found_once_it_adds_up() {
    let changes = trends(|time| (95 * time, 100 * time));
    assert_eq!(
        changes.last().map(|(_, trend)| *trend),
        Some(Trend::FallingBehind),
        "{changes:?}"
    );
}

#[test]
fn a_group_that_keeps_up_is_never_losing_however_rarely_it_commits() {
    for interval in [1, 5, 7, 30, 37] {
        let changes = trends(|time| (100 * (time - time % interval), 100 * time));
        assert!(!is_ever_losing(&changes), "{interval}: {changes:?}");
    }
    // The first long wait teaches the interval.
    let changes = trends(|time| (100 * (time - time % 120), 100 * time));
    assert!(
        !is_ever_losing(&changes[changes.partition_point(|(time, _)| *time < 120)..]),
        "{changes:?}"
    );
}

#[test]
fn one_burst_is_no_trend_and_a_backlog_that_shrinks_is_catching_up() {
    let changes = trends(|time| {
        let end = 100 * time + if time >= 100 { 50_000 } else { 0 };
        (end.min(100 * time + 300 * (time - 100).max(0)), end)
    });
    assert!(!is_ever_losing(&changes), "{changes:?}");
    assert!(first(&changes, Trend::CatchingUp).is_some(), "{changes:?}");
    assert_eq!(changes.last().map(|(_, trend)| *trend), Some(Trend::KeepingUp));
}

#[test]
fn a_group_that_stops_committing_has_stalled() {
    let changes = trends(|time| (100 * time.min(60), 100 * time));
    assert_eq!(first(&changes, Trend::Stalled), Some(100));
}

fn entry(time: i64, kind: EventKind, member: &str) -> HistoryEntry {
    let client = ClientInfo {
        id: "mailer `rm`".to_owned(),
        host: "/10.0.0.7".to_owned(),
    };
    let mut event = GroupEvent::new(kind, client, "");
    event.member = member.into();
    HistoryEntry {
        event,
        at: second(time),
        count: 1,
    }
}

/// Returns `count` memberships of 3 s from second 10 on, which all end in this way.
fn memberships(count: i64, end: EventKind) -> Vec<HistoryEntry> {
    let membership = |number: i64| {
        let member = number.to_string();
        [
            entry(10 * number, EventKind::Joined, &member),
            entry(10 * number + 3, end, &member),
        ]
    };
    (1..=count).flat_map(membership).collect()
}

/// Samples a partition at the seconds 5 and 60, and looks for a crash loop.
fn stuck(history: &[HistoryEntry], samples: [Position; 2], size: usize) -> Option<Stuck> {
    let mut progress = TopicProgress::default();
    progress.sample(&samples[..1], Phase::Consuming, second(5));
    progress.sample(&samples[1..], Phase::Consuming, second(60));
    let partition = progress.partitions[0];
    let waiting = Waiting {
        topic: "orders".to_owned(),
        partition: PARTITION,
        next: partition.next,
        has_grown: partition.has_grown,
        is_committed: partition.position.committed.is_some(),
        since: partition.waiting_since?,
    };
    Stuck::find(history, waiting, size, second(60))
}

#[test]
fn members_that_come_and_go_are_a_crash_loop_only_while_a_partition_waits() {
    let history = memberships(4, EventKind::Left);
    assert!(stuck(&history, [position(Some(3), 9); 2], 1).is_some());
    assert!(
        stuck(&history[..2], [position(Some(3), 9); 2], 1).is_none(),
        "one restart"
    );
    assert!(
        stuck(&history, [position(Some(3), 9), position(Some(4), 9)], 1).is_none(),
        "progress"
    );
    assert!(
        stuck(&history, [position(Some(9), 9); 2], 1).is_none(),
        "an idle topic"
    );
    assert!(
        stuck(&history, [position(None, 9); 2], 1).is_some(),
        "the first record is the bad one"
    );
    assert!(
        stuck(&history, [position(None, 9); 2], 2).is_none(),
        "two rolls of a group that starts at the end"
    );
    assert!(
        stuck(&history, [position(None, 0); 2], 1).is_none(),
        "an empty topic"
    );
}

fn worded(problem: &Problem, sees_topic: bool) -> String {
    let audience = Audience {
        group: "billing",
        sees_topic: &|_| sees_topic,
        now: second(60),
        now_ms: 60_000,
    };
    wording::finding(&audience, problem).lines().join("\n")
}

#[test]
fn a_loop_of_poll_timeouts_is_one_finding_that_names_the_offset_to_those_who_may_see_it() {
    let history = memberships(5, EventKind::PollTimeout);
    let found = problems::of_members(
        &history,
        &[],
        stuck(&history, [position(Some(3), 9); 2], 1),
        second(60),
    );
    let [problem] = &found[..] else {
        panic!("{found:?}");
    };
    let text = worded(problem, true);
    assert!(
        text.contains("poll timeout 5 times in the last 47 s, and is still at offset 3 of orders-0"),
        "{text}"
    );
    assert!(!text.contains("`rm`"), "{text}");
    assert!(!worded(problem, false).contains("orders"));
    assert_eq!(problems::of_members(&history, &[], None, second(600)), []);
}

#[test]
fn a_group_that_falls_behind_is_told_when_it_meets_the_retention() {
    let problem = Problem::FallingBehind(Behind {
        topic: "orders".to_owned(),
        lag: 360_000,
        rates: Rates {
            window: Duration::from_secs(20),
            produced: 2000,
            consumed: 1000,
        },
        members: 1,
        partitions: 6,
        time_behind: Some(Duration::from_hours(1)),
        retention: Some(Duration::from_hours(2)),
    });
    let text = worded(&problem, true);
    assert!(text.contains("it will meet the retention in 2 h 0 min"), "{text}");
    assert!(text.contains("100.0 records/s were written and 50.0"), "{text}");
    assert!(!worded(&problem, false).contains("orders"));
}

#[test]
fn partitions_without_an_offset_count_once_the_members_commit_in_others() {
    let mut progress = TopicProgress::default();
    for time in (0..60).step_by(5) {
        let mut positions = [position(None, 9000 + 5 * time); 6];
        positions[0].committed = Some(Offset(10 * time));
        progress.sample(&positions, Phase::Consuming, second(time));
    }
    let (trend, rates) = progress.trend();
    assert_eq!(
        (trend, rates.produced, rates.consumed),
        (Trend::FallingBehind, 600, 200)
    );
}

#[test]
fn a_long_rebalance_is_no_stall_and_a_long_wait_is_forgotten() {
    let mut progress = TopicProgress::new(Duration::from_hours(1));
    for time in (0..400).step_by(5) {
        let phase = if time >= 300 {
            Phase::Rebalancing
        } else {
            Phase::Consuming
        };
        progress.sample(&[position(Some(time.min(300)), time + 1)], phase, second(time));
        assert!(
            !matches!(progress.trend().0, Trend::Stalled | Trend::FallingBehind),
            "{time}"
        );
    }
    for time in (400..450).step_by(5) {
        progress.sample(&[position(Some(300), time)], Phase::Consuming, second(time));
    }
    assert_eq!(progress.trend().0, Trend::Stalled);
}

#[test]
fn a_consumer_that_exits_without_leaving_is_named_with_its_offset_after_one_session_timeout() {
    let mut history = [
        entry(1, EventKind::Joined, "first"),
        entry(6, EventKind::DuplicateInstance, ""),
        entry(8, EventKind::Joined, "second"),
        entry(47, EventKind::SessionTimeout, "first"),
    ];
    history[0].event.timeout = Some(Duration::from_mins(5));
    history[3].event.timeout = Some(Duration::from_secs(45));
    let found = problems::of_members(
        &history,
        &[],
        stuck(&history, [position(Some(3), 9); 2], 2),
        second(60),
    );
    let [problem] = &found[..] else {
        panic!("the rejection was that of its successor: {found:?}");
    };
    let text = worded(problem, true);
    assert!(
        text.contains("still at offset 3 of orders-0") && text.contains("may be a crash loop"),
        "{text}"
    );
    assert!(!text.contains("max.poll.interval.ms"), "{text}");

    history[0].event.timeout = Some(Duration::from_secs(1));
    let found = problems::of_members(&history, &[], None, second(60));
    assert!(worded(&found[0], true).contains("max.poll.interval.ms"));
}

#[test]
fn a_new_group_that_commits_after_each_long_poll_is_falling_behind_at_its_first_commit() {
    for (start, expected) in [(0, Trend::FallingBehind), (1_000_000, Trend::Unknown)] {
        let mut progress = TopicProgress::default();
        for time in (0..=30).step_by(5) {
            assert_eq!(progress.trend().0, Trend::Unknown);
            let committed = if time == 30 { Some(start + 500) } else { None };
            progress.sample(
                &[position(committed, start + 500 + 100 * time)],
                Phase::Consuming,
                second(time),
            );
        }
        assert_eq!(progress.trend().0, expected);
    }
}

#[test]
fn a_consumer_that_stays_a_while_at_the_end_of_an_idle_topic_has_not_crashed() {
    let mut history = memberships(4, EventKind::Left);
    for left in history.iter_mut().skip(1).step_by(2) {
        left.at = left.at.after(Duration::from_secs(5));
    }
    assert!(stuck(&history, [position(None, 9); 2], 1).is_none());
    assert!(stuck(&history, [position(None, 9), position(None, 10)], 1).is_some());
}

#[test]
fn a_reset_of_the_offsets_is_not_catching_up() {
    let mut progress = TopicProgress::default();
    progress.sample(&[position(Some(5), 100)], Phase::Empty, second(0));
    progress.sample(&[position(Some(6), 100)], Phase::Empty, second(30));
    assert_eq!(progress.trend().0, Trend::Unknown);
}
