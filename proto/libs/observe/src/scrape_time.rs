//! Metrics that are computed at scrape time.

use std::collections::BTreeMap;

use prometheus::proto::{Counter, Gauge, LabelPair, Metric, MetricFamily, MetricType};

/// The metrics collected so far in one scrape.
#[derive(Default)]
pub struct Collected {
    families: Vec<MetricFamily>,
    /// The position of each name in `families`.
    indexes: BTreeMap<String, usize>,
}

impl Collected {
    /// Adds a gauge.
    pub fn gauge(&mut self, name: &str, help: &str, value: f64) {
        self.gauge_with_labels(name, help, &[], value);
    }

    /// Adds a gauge with labels, which must have few distinct values.
    pub fn gauge_with_labels(&mut self, name: &str, help: &str, labels: &[(&str, &str)], value: f64) {
        let mut gauge = Gauge::default();
        gauge.set_value(value);
        let mut metric = metric_with_labels(labels);
        metric.set_gauge(gauge);
        self.put(name, help, MetricType::GAUGE, metric);
    }

    /// Adds a counter. Its name must end with `_total`.
    pub fn counter_with_labels(&mut self, name: &str, help: &str, labels: &[(&str, &str)], value: u64) {
        self.float_counter_with_labels(name, help, labels, value as f64);
    }

    /// Adds a counter of seconds. Its name must end with `_seconds_total`.
    pub fn seconds_total(&mut self, name: &str, help: &str, seconds: f64) {
        self.float_counter_with_labels(name, help, &[], seconds);
    }

    /// Adds a counter whose value need not be whole. Its name must end with `_total`.
    pub fn float_counter_with_labels(&mut self, name: &str, help: &str, labels: &[(&str, &str)], value: f64) {
        let mut counter = Counter::default();
        counter.set_value(value);
        let mut metric = metric_with_labels(labels);
        metric.set_counter(counter);
        self.put(name, help, MetricType::COUNTER, metric);
    }

    fn put(&mut self, name: &str, help: &str, kind: MetricType, metric: Metric) {
        // Each name appears once, with all its samples.
        if let Some(index) = self.indexes.get(name) {
            return self.families[*index].mut_metric().push(metric);
        }
        self.indexes.insert(name.to_owned(), self.families.len());
        let mut family = MetricFamily::default();
        family.set_name(name.to_owned());
        family.set_help(help.to_owned());
        family.set_field_type(kind);
        family.set_metric(vec![metric]);
        self.families.push(family);
    }

    pub(crate) fn into_families(self) -> Vec<MetricFamily> {
        self.families
    }
}

pub(crate) fn metric_with_labels(labels: &[(&str, &str)]) -> Metric {
    let mut metric = Metric::default();
    let pairs = labels.iter().map(|(name, value)| {
        let mut pair = LabelPair::default();
        pair.set_name((*name).to_owned());
        pair.set_value((*value).to_owned());
        pair
    });
    metric.set_label(pairs.collect());
    metric
}
