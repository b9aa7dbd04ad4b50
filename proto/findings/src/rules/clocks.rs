//! Finds the nodes whose clocks differ from those of most others.

use std::ops::RangeInclusive;

use text::times::format_duration;

use crate::code::Code;
use crate::filter::Filter;
use crate::finding::{Finding, Reach};
use crate::snapshot::{ReportingNode, Role, Snapshot};

/// Synchronised clocks are far closer. Beyond this, the metadata history counts a controller failover as a clock jump.
const NOTICEABLE_MS: i64 = 2_000;
/// Kerberos rejects a larger difference by default.
const HARMFUL_MS: i64 = 5 * 60 * 1000;
/// A broker rejects records whose timestamps are further than this from its clock.
const AFTER_MAX: &str = "log.message.timestamp.after.max.ms";
const BEFORE_MAX: &str = "log.message.timestamp.before.max.ms";

/// Finds the clocks that differ.
pub fn differences(snapshot: &Snapshot<'_>, _: &Filter<'_>) -> Vec<Finding> {
    compare(&Vec::from_iter(snapshot.reports.nodes()))
}

/// Compares each clock with the median one. This machine has a vote too, which decides between two nodes. Only the part of a
/// difference that the round trips cannot explain counts.
fn compare(nodes: &[ReportingNode<'_>]) -> Vec<Finding> {
    let local = 0..=0;
    let timed = || (nodes.iter()).filter_map(|node| Some((node, node.report.clock_ahead_ms.as_ref()?)));
    let middle = |clock: &RangeInclusive<i64>| clock.start().midpoint(*clock.end());
    let mut all = Vec::from_iter(timed().map(|(_, clock)| clock).chain([&local]));
    all.sort_by_key(|clock| middle(clock));
    let medians = [all[(all.len() - 1) / 2], all[all.len() / 2]].into_iter();
    let reference = medians
        .min_by_key(|clock| middle(clock).unsigned_abs())
        .unwrap_or(&local);
    let mut found = Vec::new();
    for (node, clock) in timed() {
        let Some(ahead_ms) = difference(clock, reference) else {
            continue;
        };
        let limit_key = if ahead_ms < 0 { AFTER_MAX } else { BEFORE_MAX };
        let limit = node.report.setting(limit_key).and_then(|text| text.parse().ok());
        let is_harmful = limit.unwrap_or(HARMFUL_MS).min(HARMFUL_MS) < ahead_ms.saturating_abs();
        let (code, reach) = if is_harmful {
            (Code::ClockWrong, Reach::Led)
        } else {
            (Code::ClockSkewed, Reach::Subject)
        };
        let finding = Finding::new(
            code,
            format!("the clock of {node} is {} most other clocks", describe(ahead_ms)),
        )
        .reaching(reach)
        .step(
            "synchronise its machine with NTP, because timestamps, retention and authentication depend on it",
        );
        found.push(match node.role {
            Role::Broker => finding.broker(node.id),
            Role::Controller => finding.controller(node.id),
        });
    }
    // This machine need not be a client's, so its clock proves no harm.
    found.extend(difference(&local, reference).map(|ahead_ms| {
        Finding::new(
            Code::ClockSkewed,
            format!(
                "the clock of this machine is {} those of most nodes",
                describe(ahead_ms)
            ),
        )
        .step("synchronise it with NTP or, if it is right, the nodes' machines")
    }));
    found
}

/// Returns the least by which a clock is ahead of the reference, or behind it if negative. `None` if that is too little.
fn difference(clock: &RangeInclusive<i64>, reference: &RangeInclusive<i64>) -> Option<i64> {
    let least = clock.start().saturating_sub(*reference.end());
    let most = clock.end().saturating_sub(*reference.start());
    if NOTICEABLE_MS <= least {
        Some(least)
    } else {
        (most <= -NOTICEABLE_MS).then_some(most)
    }
}

fn describe(ahead_ms: i64) -> String {
    let direction = if ahead_ms < 0 { "behind" } else { "ahead of" };
    // Round to the nearest second.
    let duration = format_duration(ahead_ms.saturating_abs().saturating_add(500));
    format!("{duration} {direction}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::snapshot::NodeView;

    const HOUR_MS: i64 = 3_600_000;

    /// Compares the clocks of brokers that accept timestamps up to a minute ahead.
    fn compared(clocks: &[RangeInclusive<i64>]) -> Vec<(String, bool)> {
        let report = |clock: &RangeInclusive<i64>| NodeView {
            clock_ahead_ms: Some(clock.clone()),
            settings: [(AFTER_MAX.to_owned(), "60000".to_owned())].into(),
            ..NodeView::default()
        };
        let reports = Vec::from_iter(clocks.iter().map(report));
        let role = Role::Broker;
        let nodes =
            Vec::from_iter(
                (1..)
                    .zip(&reports)
                    .map(|(id, report)| ReportingNode { role, id, report }),
            );
        let found = compare(&nodes).into_iter();
        found
            .map(|clock| (clock.summary, clock.code == Code::ClockWrong))
            .collect()
    }

    fn exactly(ahead_ms: i64) -> RangeInclusive<i64> {
        ahead_ms..=ahead_ms
    }

    #[test]
    fn this_machine_decides_which_of_two_nodes_is_wrong() {
        let text = "the clock of broker 1 is 2 h 0 min behind most other clocks";
        assert_eq!(
            compared(&[exactly(-2 * HOUR_MS), 0..=3]),
            [(text.to_owned(), true)]
        );
    }

    #[test]
    fn slow_response_is_no_difference() {
        assert_eq!(compared(&[0..=1, 0..=1, -4900..=100, -100..=4900]), []);
    }

    #[test]
    fn wrong_clock_of_this_machine_blames_no_node() {
        let text = "the clock of this machine is 1 h 0 min behind those of most nodes";
        assert_eq!(
            compared(&[exactly(HOUR_MS), exactly(HOUR_MS)]),
            [(text.to_owned(), false)]
        );
    }

    #[test]
    fn difference_is_harmful_only_beyond_a_limit_that_applies_to_its_direction() {
        let is_harmful = |ahead_ms| compared(&[exactly(ahead_ms), 0..=1])[0].1;
        assert_eq!(
            [-30_000, -90_000, 90_000, 400_000].map(is_harmful),
            [false, true, false, true]
        );
    }
}
