//! The series of a lag gauge, by group and topic. A broker exports only its largest lags.

use std::cmp::Reverse;

use broker_state::Node;
use coordinator_core::{CoordinatorType, local_coordinator_partition};
use observe::Collected;

/// The maximum number of series per broker.
const SERIES_MAX: usize = 1_000;

/// The lag of a group in a topic, with the details that its gauge needs.
pub struct Lag<T> {
    pub group: String,
    pub topic: String,
    pub records: u64,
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
    /// Keeps the largest lags. `None` stands for an unknown one.
    pub fn new(lags: Vec<Option<Lag<T>>>) -> Self {
        let total = lags.len();
        let mut largest: Vec<_> = lags.into_iter().flatten().collect();
        let known = largest.len();
        largest.sort_by_key(|lag| Reverse(lag.records));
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
