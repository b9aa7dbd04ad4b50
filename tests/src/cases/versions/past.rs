//! The history of the metadata: what was, what changed, and who did it.

use std::fs::File;

use anyhow::{Context, Result, ensure};

use super::{Operator, WITHIN};
use crate::cluster::{Cluster, broker, controller};
use crate::process::Process;
use crate::raw::Connection;
use crate::raw::admin::{Operation, resource};
use crate::wait;

const KEY: &str = "/topics/orders/config/retention.ms";

/// Two clients change one key. It is all told, also after snapshots have taken the place of the log and the controller was killed.
pub fn who_changed_what() -> Result<String> {
    let builder = Cluster::builder().set("metadata.log.max.record.bytes.between.snapshots", 200);
    let mut cluster = builder.start()?;
    let operator = Operator::of(&cluster)?;
    let followed = cluster.folder().join("followed.txt");
    let _follower = Process::start(operator.command("metadata log --follow /topics")?, &followed)?;
    operator.runs("topic create orders --config retention.ms=1000000")?;
    let origin = || anyhow::Ok(operator.json(&format!("metadata blame {KEY}"))?[0]["origin"].clone());
    let first = origin()?;
    let mut other = Connection::open(&cluster.address(broker(1))?)?;
    other.alter_config(
        resource::TOPIC,
        "orders",
        &[("retention.ms", Operation::Set("5"))],
    )?;
    other.alter_config(
        resource::BROKER,
        "1",
        &[("unknown.key", Operation::Set("hunter2"))],
    )?;
    let second = origin()?;
    ensure!(
        first["client_id"] == "millrace" && second["client_id"] != "millrace",
        "{first} {second}"
    );
    ensure!(second["host"] == "127.0.0.1", "{second}");

    cluster.restart(controller(1))?;
    operator.awaits("topic delete orders", "")?;
    let [first, second] = [first, second].map(|it| it["offset"].as_i64().context("no offset"));
    let (first, second) = (first?, second?);
    operator.hears(
        &format!("metadata show --at {} {KEY}", second - 1),
        0,
        &["= 1000000"],
    )?;
    operator.hears(
        &format!("metadata show --at {second} topic:orders"),
        0,
        &["retention.ms = 5\n"],
    )?;
    operator.hears(&format!("metadata show {KEY}"), 1, &["there is nothing at"])?;
    operator.hears("metadata show --at 2001-01-01", 1, &["the cluster began at"])?;
    operator.hears(
        &format!("metadata diff {first} {second} /topics"),
        0,
        &[KEY, "1000000", "5"],
    )?;
    operator.hears(
        &format!("metadata blame {KEY}"),
        0,
        &["(removed)", "millrace", "127.0.0.1"],
    )?;
    let all = operator.hears("metadata log", 0, &["unknown.key"])? + &operator.runs("metadata show")?;
    ensure!(!all.contains("hunter2"), "a secret is shown");
    let told = operator.runs("metadata log /topics")?;
    wait::until("the follower has told the same", WITHIN, || {
        let followed = std::io::read_to_string(File::open(&followed)?)?;
        ensure!(told.lines().all(|line| followed.contains(line)), "{followed}");
        Ok(())
    })?;
    Ok(told)
}

/// With no room for a history the present is still told, and the past is said not to be known.
pub fn none_is_kept() -> Result<String> {
    let cluster = Cluster::builder()
        .set("metadata.max.retention.bytes", 0)
        .start()?;
    let operator = Operator::of(&cluster)?;
    operator.runs("topic create orders --config retention.ms=1000000")?;
    operator.hears("explain topic orders", 0, &["all in sync"])?;
    let history = cluster.data(controller(1))?.join("__cluster_metadata-0/history");
    ensure!(
        !history.exists() || history.read_dir()?.next().is_none(),
        "there is a history"
    );
    operator.hears(&format!("metadata blame {KEY}"), 0, &["1000000"])
}
