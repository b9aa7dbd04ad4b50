//! Metrics that are computed at scrape time.

use prometheus::proto::{Counter, Gauge, LabelPair, Metric, MetricFamily, MetricType};

/// The metrics collected so far in one scrape.
#[derive(Default)]
pub struct Collected {
    families: Vec<MetricFamily>,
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
        self.put_counter(name, help, labels, value as f64);
    }

    /// Adds a counter of seconds. Its name must end with `_seconds_total`.
    pub fn seconds_total(&mut self, name: &str, help: &str, seconds: f64) {
        self.put_counter(name, help, &[], seconds);
    }

    fn put_counter(&mut self, name: &str, help: &str, labels: &[(&str, &str)], value: f64) {
        let mut counter = Counter::default();
        counter.set_value(value);
        let mut metric = metric_with_labels(labels);
        metric.set_counter(counter);
        self.put(name, help, MetricType::COUNTER, metric);
    }

    fn put(&mut self, name: &str, help: &str, kind: MetricType, metric: Metric) {
        // Each name appears once, with all its samples. Samples of one name are usually consecutive, so search from the
        // end.
        let mut latest_first = self.families.iter_mut().rev();
        if let Some(family) = latest_first.find(|family| family.name() == name) {
            family.mut_metric().push(metric);
            return;
        }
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
