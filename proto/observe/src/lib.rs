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

mod acceptor;
mod certificates;
mod collector;
mod denials;
mod endpoint;
mod histogram;
pub mod log_limiter;
mod log_writer;
mod logging;
mod metrics;
mod panics;
mod rejected_connections;
mod signals;

pub use acceptor::Acceptor;
pub use certificates::register_certificates;
pub use collector::Collected;
pub use denials::{Denial, DenialLog};
pub use endpoint::{HealthSource, MetricsEndpoint, NotReady, bind};
pub use histogram::{LatencyHistogram, LatencyHistogramVec};
pub use log_writer::{LogWriter, stderr, stdout};
pub use logging::log_filter;
pub use metrics::{Counter, Gauge, Metrics};
pub use panics::install_panic_hook;
pub use rejected_connections::RejectedConnections;
pub use signals::Signals;
