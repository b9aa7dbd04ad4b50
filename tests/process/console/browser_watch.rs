//! Watches the console's overview in a browser while a broker fails.
#![cfg(feature = "ci")]

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use harness::cluster::{Cluster, broker};
use harness::console::names_a_cause;
use harness::queries;
use harness::raw::NewTopic;
use harness::tools::browser::Browser;

/// Kills broker 3 of a healthy cluster while the overview is open, and returns the time until the page names the cause.
pub fn kill_broker_under_overview(cluster: &mut Cluster, browser: &Browser) -> Result<Duration> {
    queries::create_topic(&cluster.bootstrap(), NewTopic::new("orders", 6, 3))?;
    browser.wait_for("#verdict", "Healthy 6 partitions: all in sync")?;
    let killed_at = Instant::now();
    cluster.kill(broker(3))?;
    let problems = browser.wait_for("#problems", "broker 3 is fenced: ")?;
    let elapsed = killed_at.elapsed();
    ensure!(names_a_cause(&problems), "{problems}");
    Ok(elapsed)
}
