//! `cargo acceptance container`: the development image under podman.
#![cfg(feature = "nightly")]

use super::podman::Image;
use super::{image_exercises, start_sequences, startup, testcontainers};
use crate::report::Report;

/// Runs all checks.
pub fn run_suite(report: &mut Report) {
    let Some(image) = report.setup("image", Image::build) else {
        return;
    };
    report.check("startup", || startup::compare(&image));
    report.check("exercises: the image", || image_exercises::check(&image));
    report.check("exercises: Apache Kafka", || {
        image_exercises::check(&image_exercises::ApacheKafka)
    });
    for sequence in &start_sequences::SEQUENCES {
        report.check(&format!("start sequence: {}", sequence.name), || {
            start_sequences::replay(&image, sequence)
        });
    }
    report.check("Testcontainers: Java", || testcontainers::java(&image));
    report.check("Testcontainers: Python", || testcontainers::python(&image));
    report.check("Testcontainers: Node", || testcontainers::node(&image));
}
