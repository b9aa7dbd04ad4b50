//! `cargo acceptance roll`: rolling restarts of 300 partitions under load, in batches and one by one.
#![cfg(feature = "nightly")]

use anyhow::Result;

use super::roll_under_load::{RollTiming, roll, roll_with_second_operator, start_cluster, with_load};
use crate::measurement::Measurement;
use crate::report::Report;

const PARTITIONS: i32 = 300;

/// Runs all checks.
pub fn run_suite(report: &mut Report) {
    for brokers in [3, 6] {
        report.measure(&format!("roll of 3 + {brokers}"), || {
            Measurement::median_of(3, || roll_twice(brokers))
        });
        report.check(&format!("second operator on 3 + {brokers}"), || {
            let (told, verdict) = with_load(
                &mut start_cluster(brokers, PARTITIONS)?,
                PARTITIONS,
                |cluster, _| roll_with_second_operator(cluster),
            )?;
            Ok(format!("{told}\n{verdict}"))
        });
    }
}

fn roll_twice(brokers: u32) -> Result<Measurement> {
    let both =
        |cluster: &mut _, load: &_| Ok([roll(cluster, load, "")?, roll(cluster, load, "--max-batch 1")?]);
    let ([batched, single], verdict) = with_load(&mut start_cluster(brokers, PARTITIONS)?, PARTITIONS, both)?;
    let describe = |timing: &RollTiming| {
        format!(
            "{} steps in {:.1?}, longest gap {:.2?}",
            timing.steps, timing.total, timing.longest_gap
        )
    };
    let text = format!(
        "as planned: {}; one by one: {}\nno ISR under its minimum; {verdict}",
        describe(&batched),
        describe(&single)
    );
    let gap = batched.longest_gap.max(single.longest_gap);
    Measurement::new(text).with_wait("longest gap in s", gap.as_secs_f64())
}
