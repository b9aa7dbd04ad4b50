//! `cargo acceptance container`: the development image under podman.

mod podman;
mod startup;
mod testcontainers;

use crate::report::Report;
use podman::Image;

/// Runs all checks.
pub fn run_suite(report: &mut Report) {
    let Some(image) = report.setup("image", Image::build) else {
        return;
    };
    report.check("startup", || startup::compare(&image));
    report.check("Testcontainers: Java", || testcontainers::java(&image));
    report.check("Testcontainers: Python", || testcontainers::python(&image));
    report.check("Testcontainers: Node", || testcontainers::node(&image));
}
