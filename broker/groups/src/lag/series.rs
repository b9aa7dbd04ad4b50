//! The series of a lag gauge, by group and topic. A broker exports only its largest and its oldest lags.

use std::cmp::Reverse;

use broker_state::Node;
use coordinator_core::{CoordinatorType, local_coordinator_partition};
use observe::Collected;

/// The maximum number of series per broker.
const SERIES_MAX: usize = 1_000;
/// The others are chosen by age, because a group that has stopped may be only a few records behind.
const LARGEST_MAX: usize = 750;

/// The lag of a group in a topic, with the details that its gauge needs.
pub struct Lag<T> {
    pub group: String,
    pub topic: String,
    pub records: u64,
    /// The time since which the group has made no progress, in ms since 1970. `None` if it is not known to be stopped.
    pub idle_since_ms: Option<i64>,
    pub details: T,
}

/// The lags that a broker exports.
#[derive(Default)]
pub struct LagSeries<T> {
    pub largest: Vec<Lag<T>>,
    /// The number of series beyond [`SERIES_MAX`].
    omitted: usize,
    /// The number of series for which a partition's lag is unknown. A partial sum would understate their lag.
    unknown: usize,
}

impl<T> Lag<T> {
    /// Returns the labels of the series.
    pub fn labels(&self) -> [(&str, &str); 2] {
        [("group", &self.group), ("topic", &self.topic)]
    }
}

impl<T> LagSeries<T> {
    /// Keeps the largest and the oldest lags. `None` stands for an unknown one.
    pub fn new(lags: Vec<Option<Lag<T>>>) -> Self {
        let total = lags.len();
        let mut largest: Vec<_> = lags.into_iter().flatten().collect();
        let known = largest.len();
        largest.sort_by_key(|lag| Reverse(lag.records));
        if let Some(others) = largest.get_mut(LARGEST_MAX..) {
            others.sort_by_key(|lag| lag.idle_since_ms.unwrap_or(i64::MAX));
        }
        largest.truncate(SERIES_MAX);
        Self {
            omitted: known - largest.len(),
            unknown: total - known,
            largest,
        }
    }

    /// Returns the lags of the groups whose coordinator has not moved since the sample.
    pub fn coordinated_by(&self, node: &Node) -> Vec<&Lag<T>> {
        let image = &node.published.load().image;
        let is_local = |lag: &&Lag<T>| {
            local_coordinator_partition(image, node.id, CoordinatorType::Groups, &lag.group).is_some()
        };
        self.largest.iter().filter(is_local).collect()
    }

    /// Collects the numbers of series that the gauge `name` lacks.
    pub fn collect_missing(&self, name: &str, collected: &mut Collected) {
        collected.gauge(
            &format!("{name}_series_omitted"),
            "Lag series that are not exported because they exceed the limit per broker.",
            self.omitted as f64,
        );
        collected.gauge(
            &format!("{name}_series_unknown"),
            "Lag series that are not exported because a leader or a coordinator did not respond.",
            self.unknown as f64,
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_group_that_stopped_long_ago_is_exported_beside_larger_lags() {
        let lag = |group: &str, records, idle_since_ms| Lag {
            group: group.to_owned(),
            topic: "orders".to_owned(),
            records,
            idle_since_ms: Some(idle_since_ms),
            details: (),
        };
        let busy = (0..2 * SERIES_MAX).map(|_| lag("busy", 500, 9000));

        let series = LagSeries::new(busy.chain([lag("stopped", 1, 0)]).map(Some).collect());

        assert_eq!(series.largest.len(), SERIES_MAX);
        assert!(series.largest.iter().any(|lag| lag.group == "stopped"));
    }
}
