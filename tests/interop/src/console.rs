//! Watches the console's overview in a browser while a broker fails.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use tests::cluster::{Cluster, broker};
use tests::console::names_a_cause;
use tests::queries;
use tests::raw::requests::NewTopic;

use crate::browser::Browser;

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
