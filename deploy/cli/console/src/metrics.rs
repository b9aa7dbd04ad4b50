//! Serves the number of findings with each code, including those that no single node can know.

use std::sync::Arc;

use findings::{Exporter, Filter, metric, rules};
use host::OsClock;
use observe::{HealthSource, Metrics, NotReady};

use crate::request::Console;

/// The console's metrics. They name nothing, so they need no login.
pub struct ConsoleMetrics(Metrics);

impl ConsoleMetrics {
    /// Registers the gauge.
    pub fn new(console: Arc<Console>) -> Self {
        let metrics = Metrics::new(Arc::new(OsClock::new()));
        metrics.register_collector(move |collected| {
            let mut findings = console
                .monitor
                .state
                .lock()
                .with_snapshot(|snapshot| rules::current(snapshot, &Filter::ALL));
            // The check repeats those, but less often.
            findings.retain(|finding| finding.severity != findings::Severity::Risk);
            let risks = console
                .check
                .lock()
                .value
                .iter()
                .flat_map(|report| report.all_findings())
                .collect::<Vec<_>>();
            findings.extend(
                risks
                    .into_iter()
                    .filter(|finding| finding.severity == findings::Severity::Risk),
            );
            for (labels, count) in metric::series(&findings, Exporter::Console) {
                collected.gauge_with_labels(metric::NAME, metric::HELP, &labels, count as f64);
            }
        });
        Self(metrics)
    }
}

impl HealthSource for ConsoleMetrics {
    fn metrics(&self) -> Result<String, String> {
        self.0.encode()
    }

    fn ready(&self) -> Result<(), NotReady> {
        Ok(())
    }
}
