//! Dry runs, which show the effect of a change without making it, and config changes that must be made in steps.

use anyhow::{Context, Result, ensure};

use super::{Cli, TIMEOUT, write};
use crate::cluster::{Cluster, broker};
use crate::raw::Connection;
use crate::raw::admin::{ConfigOp, resource};
use crate::raw::requests::{NewTopic, code};
use crate::scenarios::expect;
use crate::{queries, wait};

/// A dry run reports the partitions that would fall below their minimum ISR and the bytes that retention would delete.
/// The real change then deletes them.
pub fn effects() -> Result<String> {
    let mut cluster = Cluster::builder()
        .brokers(2)
        .set("log.retention.check.interval.ms", 200)
        .start()?;
    let cli = Cli::for_cluster(&cluster)?;
    queries::create_topic(
        &cluster.bootstrap(),
        NewTopic::new("orders", 1, 2).assigned(&[(0, &[1, 2])]),
    )?;
    write(&cluster, "orders", -1, 100)?;
    let segment = cluster
        .data_dir(broker(1))?
        .join("orders-0/00000000000000000000.log");
    let bytes = segment.metadata()?.len();
    let effect = |change: &str| cli.json(&format!("config set {change} --dry-run"));
    for change in ["topic:orders retention.ms=1", "brokers log.retention.ms=1"] {
        wait::until_equal("what would be deleted", TIMEOUT, Some(2 * bytes), || {
            Ok(effect(change)?["effect"]["deleted_bytes"]["orders"].as_u64())
        })?;
    }
    cli.expect_exit(
        "config set topic:orders retention.ms=86400000 --dry-run",
        0,
        &["no additional data"],
    )?;
    cli.expect_exit(
        "config set topic:orders retention.ms=soon --dry-run",
        1,
        &["retention.ms"],
    )?;
    cli.expect_exit("topic delete orders --dry-run", 0, &["orders"])?;
    cluster.terminate(broker(2))?;
    let line = "config set topic:orders min.insync.replicas=2 --dry-run";
    let output = cli.wait_for_output(line, "1 partition would fall below min.insync.replicas")?;
    write(&cluster, "orders", -1, 1)?;
    ensure!(bytes < segment.metadata()?.len(), "a dry run has deleted");
    cli.run("config set topic:orders retention.ms=1")?;
    wait::until_equal("it is deleted", TIMEOUT, false, || Ok(segment.exists()))?;
    Ok(output)
}

/// A cordoned directory gets no new replicas until it is uncordoned.
pub fn cordoned_directory() -> Result<String> {
    let cluster = Cluster::builder().directories(2).start()?;
    let cli = Cli::for_cluster(&cluster)?;
    let cordoned = cluster
        .directories(broker(1))?
        .into_iter()
        .next()
        .context("no directory")?;
    let replicas_in = |topic: &str| -> Result<usize> {
        queries::create_topic(&cluster.bootstrap(), NewTopic::new(topic, 4, 1))?;
        let all = cluster.directories(broker(1))?;
        let count = |dir: &std::path::PathBuf| {
            (0..4)
                .filter(|n| dir.join(format!("{topic}-{n}")).exists())
                .count()
        };
        wait::until_equal("all logs", TIMEOUT, 4, || Ok(all.iter().map(count).sum()))?;
        Ok(count(&cordoned))
    };
    cli.expect_exit("config set broker:1 cordoned.log.dirs=/nowhere", 1, &["/nowhere"])?;
    cli.run(&format!(
        "config set broker:1 cordoned.log.dirs={}",
        cordoned.display()
    ))?;
    cli.wait_for_output("explain broker 1", "get no new replicas")?;
    ensure!(replicas_in("first")? == 0, "the cordoned directory got a replica");
    cli.run("config set broker:1 --delete cordoned.log.dirs")?;
    wait::until_equal("it is open", TIMEOUT, false, || {
        Ok(cli.run("explain broker 1")?.contains("no new"))
    })?;
    ensure!(replicas_in("second")? == 4, "the empty directory was passed over");
    Ok("none of 4 replicas while it was cordoned, all 4 afterwards".to_owned())
}

/// BC-053: a dynamic value overrides a changed config file and is reported as the source. Thread counts change only in
/// steps.
pub fn static_and_dynamic_config() -> Result<String> {
    const KEY: &str = "num.io.threads";
    let mut cluster = Cluster::builder().start()?;
    let address = cluster.address(broker(1))?;
    let set = |value| {
        Connection::open(&address)?.alter_config(resource::BROKER, "1", &[(KEY, ConfigOp::Set(value))])
    };
    expect("8 to 4", set("4")?, &[code::NONE])?;
    cluster.terminate(broker(1))?;
    cluster.configure(broker(1), &[(KEY, "14")])?;
    cluster.start_all()?;
    let entry = Connection::open(&address)?.describe_config(resource::BROKER, "1", KEY)?;
    ensure!((entry.value.as_str(), entry.source) == ("4", 2), "{entry:?}");
    for (value, expected) in [
        ("14", code::INVALID_REQUEST),
        ("1", code::INVALID_REQUEST),
        ("8", code::NONE),
        ("14", code::NONE),
    ] {
        expect(value, set(value)?, &[expected])?;
    }
    Ok("4 stood after the restart; 14 was refused, and reached by way of 8".to_owned())
}
