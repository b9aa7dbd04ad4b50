//! Metrics that are computed at scrape time. They are written as text at once, because there can be thousands of series.

use std::collections::BTreeMap;
use std::fmt::Write as _;

/// The metrics collected so far in one scrape.
#[derive(Default)]
pub struct Collected {
    families: Vec<Family>,
    /// The position of each name in `families`.
    indexes: BTreeMap<String, usize>,
}

/// The series of one name, which must be exported together.
struct Family {
    name: String,
    help: String,
    kind: &'static str,
    /// One line for each series, without the name.
    samples: String,
}

impl Collected {
    /// Adds a gauge.
    pub fn gauge(&mut self, name: &str, help: &str, value: f64) {
        self.gauge_with_labels(name, help, &[], value);
    }

    /// Adds a gauge with labels, which must have few distinct values.
    pub fn gauge_with_labels(&mut self, name: &str, help: &str, labels: &[(&str, &str)], value: f64) {
        self.family(name, help, "gauge").add(labels, value);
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
        self.family(name, help, "counter").add(labels, value);
    }

    /// Repeats the series of `name`, if there are any, under another name.
    pub(crate) fn add_alias(&mut self, name: &str, alias: &str, help: &str) {
        if let Some(index) = self.indexes.get(name) {
            let original = &self.families[*index];
            let samples = original.samples.clone();
            self.family(alias, help, original.kind).samples = samples;
        }
    }

    /// Appends the metrics in Prometheus' text format.
    pub(crate) fn encode(&self, text: &mut String) {
        for Family {
            name,
            help,
            kind,
            samples,
        } in &self.families
        {
            let help = help.replace('\\', r"\\").replace('\n', r"\n");
            writeln!(text, "# HELP {name} {help}\n# TYPE {name} {kind}")
                .expect("writing to a string cannot fail");
            for sample in samples.split_inclusive('\n') {
                text.push_str(name);
                text.push_str(sample);
            }
        }
    }

    fn family(&mut self, name: &str, help: &str, kind: &'static str) -> &mut Family {
        if let Some(index) = self.indexes.get(name) {
            return &mut self.families[*index];
        }
        self.indexes.insert(name.to_owned(), self.families.len());
        self.families.push_mut(Family {
            name: name.to_owned(),
            help: help.to_owned(),
            kind,
            samples: String::new(),
        })
    }
}

impl Family {
    fn add(&mut self, labels: &[(&str, &str)], value: f64) {
        let text = &mut self.samples;
        for (index, (name, value)) in labels.iter().enumerate() {
            text.push(if index == 0 { '{' } else { ',' });
            text.push_str(name);
            text.push_str("=\"");
            push_escaped(text, value);
            text.push('"');
        }
        if !labels.is_empty() {
            text.push('}');
        }
        writeln!(text, " {value}").expect("writing to a string cannot fail");
    }
}

fn push_escaped(text: &mut String, label_value: &str) {
    for character in label_value.chars() {
        match character {
            '\\' => text.push_str(r"\\"),
            '"' => text.push_str("\\\""),
            '\n' => text.push_str(r"\n"),
            other => text.push(other),
        }
    }
}

#[cfg(test)]
mod tests {
    use prometheus::{GaugeVec, Opts, Registry, TextEncoder};

    use super::*;

    #[test]
    fn text_is_that_of_the_prometheus_library_even_for_odd_labels() {
        let help = "a \\ b\nc";
        let group = "x\"} 1\n\\é";
        let gauges = GaugeVec::new(Opts::new("lag", help), &["group", "topic"]).unwrap();
        gauges.with_label_values(&[group, "t"]).set(1.5);
        let registry = Registry::new();
        registry.register(Box::new(gauges)).unwrap();
        let mut collected = Collected::default();
        collected.gauge_with_labels("lag", help, &[("group", group), ("topic", "t")], 1.5);

        let mut text = String::new();
        collected.encode(&mut text);

        assert_eq!(
            text,
            TextEncoder::new().encode_to_string(&registry.gather()).unwrap()
        );
    }
}
