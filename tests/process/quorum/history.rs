//! Metadata history scenarios: past states, changes, and their origin.
#![cfg(feature = "ci")]

use std::fs::File;

use anyhow::{Context, Result, ensure};
use harness::cli::Cli;
use harness::cluster::{Cluster, broker, controller};
use harness::process::Process;
use harness::raw::Connection;
use harness::raw::admin::{ConfigOp, resource};
use harness::{TIMEOUT, wait};

const KEY: &str = "/topics/orders/config/retention.ms";

/// Two clients change one key. The history attributes both changes, also after snapshots have replaced the log and the
/// controller was killed.
pub fn changes_are_attributed() -> Result<String> {
    let builder = Cluster::builder().set("metadata.log.max.record.bytes.between.snapshots", 200);
    let mut cluster = builder.start()?;
    let cli = Cli::for_cluster(&cluster)?;
    let followed = cluster.dir().join("followed.txt");
    let _follower = Process::start(cli.command("metadata log --follow /topics")?, &followed)?;
    cli.run("topic create orders --config retention.ms=1000000")?;
    let origin = || anyhow::Ok(cli.json(&format!("metadata blame {KEY}"))?[0]["origin"].clone());
    let first = origin()?;
    let mut other = Connection::open(&cluster.address(broker(1))?)?;
    other.alter_config(resource::TOPIC, "orders", &[("retention.ms", ConfigOp::Set("5"))])?;
    other.alter_config(
        resource::BROKER,
        "1",
        &[("unknown.key", ConfigOp::Set("hunter2"))],
    )?;
    let second = origin()?;
    ensure!(
        first["client_id"] == "millrace" && second["client_id"] != "millrace",
        "{first} {second}"
    );
    ensure!(second["host"] == "127.0.0.1", "{second}");

    cluster.restart(controller(1))?;
    cli.wait_for_output("topic delete orders", "")?;
    let [first, second] = [first, second].map(|entry| entry["offset"].as_i64().context("no offset"));
    let (first, second) = (first?, second?);
    cli.expect_exit(
        &format!("metadata show --at {} {KEY}", second - 1),
        0,
        &["= 1000000"],
    )?;
    cli.expect_exit(
        &format!("metadata show --at {second} topic:orders"),
        0,
        &["retention.ms = 5\n"],
    )?;
    cli.expect_exit(&format!("metadata show {KEY}"), 1, &["nothing found at"])?;
    cli.expect_exit(
        "metadata show --at 2001-01-01",
        1,
        &["the cluster was created at"],
    )?;
    cli.expect_exit(
        &format!("metadata diff {first} {second} /topics"),
        0,
        &[KEY, "1000000", "5"],
    )?;
    cli.expect_exit(
        &format!("metadata blame {KEY}"),
        0,
        &["(removed)", "millrace", "127.0.0.1"],
    )?;
    let all = cli.expect_exit("metadata log", 0, &["unknown.key"])? + &cli.run("metadata show")?;
    ensure!(!all.contains("hunter2"), "a secret is shown");
    let output = cli.run("metadata log /topics")?;
    wait::until("the follower has reported the same", TIMEOUT, || {
        let followed = std::io::read_to_string(File::open(&followed)?)?;
        ensure!(output.lines().all(|line| followed.contains(line)), "{followed}");
        Ok(())
    })?;
    Ok(output)
}

/// With history retention set to zero, the current state is still reported and the past is reported as unknown.
#[test]
fn history_can_be_disabled() -> Result<()> {
    let cluster = Cluster::builder()
        .set("metadata.max.retention.bytes", 0)
        .start()?;
    let cli = Cli::for_cluster(&cluster)?;
    cli.run("topic create orders --config retention.ms=1000000")?;
    cli.expect_exit("explain topic orders", 0, &["all in sync"])?;
    let history = cluster
        .data_dir(controller(1))?
        .join("__cluster_metadata-0/history");
    ensure!(
        !history.exists() || history.read_dir()?.next().is_none(),
        "there is a history"
    );
    cli.expect_exit(&format!("metadata blame {KEY}"), 0, &["1000000"])?;
    Ok(())
}

#[test]
fn history_records_who_changed_what() {
    changes_are_attributed().unwrap();
}
