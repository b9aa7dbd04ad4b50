//! `cargo acceptance pipelines`: the examples of the manual's page on change data capture, while brokers, the active controller and
//! the Connect worker are killed.
#![cfg(feature = "nightly")]

mod outbox;
mod pipeline;
mod postgres;
mod sinks;

use self::pipeline::Pipeline;
use crate::report::Report;

/// Runs all checks. The sinks read the topic that the outbox has filled.
pub fn run_suite(report: &mut Report) {
    let outbox = || {
        let mut pipeline = Pipeline::start()?;
        let summary = outbox::run(&mut pipeline)?;
        Ok((pipeline, summary))
    };
    if let Some(mut pipeline) = report.setup("outbox", outbox) {
        report.check("Flink", || sinks::flink(&mut pipeline));
        report.check("Iceberg", || sinks::iceberg(&mut pipeline));
    }
}
