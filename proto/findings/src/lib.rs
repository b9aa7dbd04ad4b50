//! Turns a [`Snapshot`] of a cluster into findings. `millrace status`, `explain`, `cluster check`, the console and the metric
//! `millrace_findings` only filter and show them, and must not judge anything themselves.
//!
//! ```text
//!  snapshot   what the nodes and the metadata say
//!  rules      one function for each kind of problem; `code` lists the kinds
//!  filter     selects the findings about a broker, a topic or a group
//!  explain    describes such a resource, and adds its findings
//! ```
//!
//! This crate is pure. It has no I/O, clocks, randomness, threads, async code or hash order.
#![deny(clippy::unwrap_used)]

mod code;
mod crash_loops;
pub mod explain;
mod filter;
mod finding;
mod hosts;
pub mod metric;
mod origin;
mod replicas;
pub mod rules;
pub mod snapshot;
mod step;

pub use code::{Code, Exporter, Severity};
pub use crash_loops::CrashLoops;
pub use filter::{Filter, Focus};
pub use finding::{Application, Fact, Finding, Subject, finding_lines, listed};
pub use origin::OriginView;
pub use replicas::configured_min_isr;
pub use snapshot::Snapshot;
pub use step::{Cost, Step};
