//! Metrics for certificate expiry and for rejected certificate reloads.

use std::collections::BTreeSet;
use std::sync::Arc;

use tls::Tls;

use crate::metrics::Metrics;
use crate::scrape_time::Collected;

/// Adds the certificates of these TLS configurations to the metrics, for the life of the process.
pub fn register_certificates(metrics: &Metrics, configs: Vec<Arc<Tls>>) {
    let registered = Arc::clone(&metrics.tls_configs);
    let is_first = {
        let mut registered = registered.lock();
        let is_first = registered.is_empty() && !configs.is_empty();
        registered.extend(configs);
        is_first
    };
    if is_first {
        metrics.register_collector(move |collected| collect(&registered.lock(), collected));
    }
}

fn collect(configs: &[Arc<Tls>], collected: &mut Collected) {
    // Listeners may share a file.
    let mut registered = BTreeSet::new();
    for certificate in configs.iter().flat_map(|tls| tls.certificates()) {
        if registered.insert((certificate.key.clone(), certificate.subject.clone())) {
            collected.gauge_with_labels(
                "millrace_certificate_expiry_timestamp_seconds",
                "Expiry time of a certificate in use, in seconds since 1970.",
                &[("key", &certificate.key), ("subject", &certificate.subject)],
                certificate.not_after as f64 / 1_000.0,
            );
        }
    }
    let rejected = configs.iter().filter(|tls| tls.reload_error().is_some()).count();
    collected.gauge(
        "millrace_certificate_replacement_refused",
        "TLS configurations whose replaced key or certificates were rejected; the previous ones are still in use.",
        rejected as f64,
    );
}
