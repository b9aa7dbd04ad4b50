//! The `client-metrics` configs, and what they request from one client (D-7).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use ids::Uuid;
use metadata::image::Image;
use metadata::record::ConfigResource;
use parking_lot::Mutex;
use regex::bytes::Regex;
use server::full_match;
use tracing::warn;

const DEFAULT_INTERVAL: Duration = Duration::from_mins(5);
/// The entry of `metrics` that selects all metrics.
const ALL_METRICS: &str = "*";

type Configs = Arc<BTreeMap<String, String>>;

/// The combined request of the subscriptions that match a client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Subscription {
    /// The prefixes of metric names.
    pub metrics: BTreeSet<String>,
    pub interval: Duration,
}

impl Subscription {
    /// Returns true if the metric is requested.
    pub fn includes(&self, name: &str) -> bool {
        self.metrics
            .iter()
            .any(|prefix| prefix == ALL_METRICS || name.starts_with(prefix))
    }

    /// Returns a checksum for one client instance, which is the same on every broker. A push with another ID is rejected.
    pub fn id(&self, instance: Uuid) -> i32 {
        let interval = self.interval.as_millis().to_be_bytes();
        let start = crc32c::crc32c_append(crc32c::crc32c(&instance.to_bytes()), &interval);
        let append =
            |crc, prefix: &String| crc32c::crc32c_append(crc32c::crc32c_append(crc, b","), prefix.as_bytes());
        self.metrics.iter().fold(start, append).cast_signed()
    }
}

/// One `client-metrics` resource.
struct Rule {
    configs: Configs,
    /// The attributes of a client and their patterns. A pattern that is too large to compile matches nothing.
    selectors: Vec<(String, Option<Regex>)>,
}

impl Rule {
    fn new(configs: &Configs) -> Self {
        let selector = |(name, pattern): (&str, &str)| {
            let regex = full_match::compile(pattern.trim());
            if regex.is_none() {
                warn!(
                    selector = name,
                    "a client metrics subscription matches no client, because its pattern is too large or not ASCII"
                );
            }
            (name.trim().to_owned(), regex)
        };
        Self {
            selectors: list(configs, "match")
                .filter_map(|item| item.split_once('='))
                .map(selector)
                .collect(),
            configs: Arc::clone(configs),
        }
    }
}

/// The compiled subscriptions of the latest image.
#[derive(Default)]
pub struct SubscriptionCache(Mutex<Arc<[Rule]>>);

impl SubscriptionCache {
    /// Merges the subscriptions that match a client, which `attribute` describes by the names of Kafka's selectors.
    pub fn for_client(&self, image: &Image, attribute: impl Fn(&str) -> Option<String>) -> Subscription {
        let matches = |(name, regex): &(String, Option<Regex>)| {
            regex
                .as_ref()
                .zip(attribute(name))
                .is_some_and(|(regex, value)| regex.is_match(value.as_bytes()))
        };
        let mut merged = Subscription {
            metrics: BTreeSet::new(),
            interval: DEFAULT_INTERVAL,
        };
        let rules = self.rules(image);
        let mut intervals = Vec::new();
        for rule in rules.iter().filter(|rule| rule.selectors.iter().all(matches)) {
            merged
                .metrics
                .extend(list(&rule.configs, "metrics").map(str::to_owned));
            intervals.extend(
                rule.configs
                    .get("interval.ms")
                    .and_then(|text| text.trim().parse().ok())
                    .map(Duration::from_millis),
            );
        }
        // As in Kafka, an interval above the default has no effect.
        merged.interval = intervals.into_iter().fold(DEFAULT_INTERVAL, Duration::min);
        if merged.metrics.contains(ALL_METRICS) {
            merged.metrics.retain(|prefix| prefix == ALL_METRICS);
        }
        merged
    }

    fn rules(&self, image: &Image) -> Arc<[Rule]> {
        let mut rules = self.0.lock();
        if !rules.iter().map(|rule| &rule.configs).eq(resources(image)) {
            *rules = resources(image).map(Rule::new).collect();
        }
        Arc::clone(&rules)
    }
}

fn resources(image: &Image) -> impl Iterator<Item = &Configs> {
    let from_first = image
        .configs
        .range(ConfigResource::ClientMetrics(String::new())..);
    from_first
        .take_while(|(resource, _)| matches!(resource, ConfigResource::ClientMetrics(_)))
        .map(|(_, configs)| configs)
}

fn list<'a>(configs: &'a Configs, key: &str) -> impl Iterator<Item = &'a str> + use<'a> {
    let items = configs.get(key).into_iter().flat_map(|text| text.split(','));
    items.map(str::trim).filter(|item| !item.is_empty())
}
