//! Subscriptions by regular expression (G-38). The shell matches the topic names, because that takes time in proportion
//! to the cluster and needs a member's permissions.

use std::sync::Arc;
use std::time::Duration;

use super::group::ConsumerGroup;
use crate::consumer_record::{ConsumerRecord, ResolvedRegex};
use crate::context::GroupContext;
use crate::request::RegexMatches;

/// The minimum time between two lookups of the same regular expression.
const LOOKUP_INTERVAL_MIN: Duration = Duration::from_secs(10);

impl ConsumerGroup {
    /// Returns true if the matches of a subscribed regular expression are not known yet.
    pub(super) fn has_unresolved_regex(&self) -> bool {
        self.index
            .regexes
            .keys()
            .any(|regex| !self.resolved_regexes.contains_key(regex))
    }

    /// Returns the regular expressions that are new, or whose matches may be out of date.
    pub(super) fn start_regex_lookup(&mut self, ctx: &GroupContext<'_>) -> Vec<String> {
        self.regex_lookup
            .take_if(|(at, _)| ctx.at.now.since(*at) >= LOOKUP_INTERVAL_MIN);
        let refresh_ms =
            i64::try_from(ctx.settings.consumer.regex_refresh_interval.as_millis()).unwrap_or(i64::MAX);
        let is_outdated = |resolved: &ResolvedRegex| {
            resolved.version < ctx.topics_changed_at.0
                || refresh_ms <= ctx.at.wall_ms.abs_diff(resolved.timestamp_ms).cast_signed()
        };
        let due: Vec<String> = (self.index.regexes.keys())
            .filter(|regex| {
                self.regex_lookup
                    .as_ref()
                    .is_none_or(|(_, recent)| !recent.contains(*regex))
            })
            .filter(|regex| self.resolved_regexes.get(*regex).is_none_or(is_outdated))
            .cloned()
            .collect();
        if !due.is_empty() {
            let (_, recent) = self
                .regex_lookup
                .get_or_insert_with(|| (ctx.at.now, Default::default()));
            recent.extend(due.iter().cloned());
        }
        due
    }

    /// Stores the matches of the regular expressions that are still subscribed.
    pub fn on_regexes_resolved(&mut self, ctx: &GroupContext<'_>, result: RegexMatches) {
        for (regex, topics) in result.matches {
            if !self.index.regexes.contains_key(&regex) {
                continue;
            }
            let before = self.resolved_regexes.get(&regex);
            let has_changed = before.is_none_or(|before| *before.topics != topics);
            let resolved = ResolvedRegex {
                topics: Arc::new(topics),
                version: result.version,
                timestamp_ms: ctx.at.wall_ms,
            };
            if has_changed {
                self.needs_rebalance = true;
                self.record(ConsumerRecord::Regex(regex.clone(), Some(resolved.clone())));
            }
            self.resolved_regexes.insert(regex, resolved);
        }
        self.assert_invariants();
    }

    /// Forgets the regular expressions that no member subscribes to.
    pub(super) fn remove_unused_regexes(&mut self) {
        let is_used = |regex: &String| self.index.regexes.contains_key(regex);
        if let Some((_, recent)) = &mut self.regex_lookup {
            recent.retain(is_used);
        }
        let unused: Vec<_> = self
            .resolved_regexes
            .extract_if(.., |regex, _| !is_used(regex))
            .collect();
        for (regex, _) in unused {
            self.record(ConsumerRecord::Regex(regex, None));
        }
    }
}
