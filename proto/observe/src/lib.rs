//! How a process is watched: named metrics in Prometheus' text form, the HTTP endpoint for them and for probes, what is
//! logged, the signals that people send it, the doors that stay open when descriptors run short, who is not let in at them,
//! what is denied to whom, and when certificates end.
//!
//! Names are Kafka's, as its operators chart them: an MBean `domain:type=T,name=N` is `domain_t_n` in lower case, with
//! `_total` in place of `PerSec` and `_percent` in place of `Percent`. Times keep Kafka's unit, milliseconds.
//!
//! Counting is one atomic addition: no lock, nothing allocated. Everything else happens when somebody looks. Must not
//! know what is counted, or decide whether a process is ready.
#![deny(clippy::unwrap_used)]

mod certificates;
mod denials;
mod door;
mod endpoint;
mod gathered;
pub mod log_limiter;
mod logging;
mod metrics;
mod outlet;
mod panics;
mod signals;
mod times;
mod turned_away;

pub use certificates::register_certificates;
pub use denials::{Denial, DenialLog};
pub use door::Acceptor;
pub use endpoint::{HealthSource, MetricsEndpoint, NotReady, bind};
pub use gathered::Collected;
pub use logging::log_filter;
pub use metrics::{Counter, Gauge, Metrics};
pub use outlet::{LogWriter, stderr, stdout};
pub use panics::install_panic_hook;
pub use signals::Signals;
pub use times::{LatencyHistogram, LatencyHistogramVec};
pub use turned_away::RejectedConnections;
