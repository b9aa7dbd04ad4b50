//! Runs every command of `deploy/docs/production/three-machines.md`, and loses each machine with its disks under load.
#![cfg(feature = "nightly")]

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use harness::client_config::ConnectionConfig;
use harness::tools::librdkafka;
use harness::{http_probe, wait};
use rdkafka::consumer::{BaseConsumer, CommitMode, Consumer};
use rdkafka::{Offset, TopicPartitionList};

use super::machines::{MACHINES, Machines};
use super::units;
use crate::backup_restore::manual;
use crate::monitoring::cluster_metrics::values;
use crate::report::Report;
use crate::tls::network::lan::fqdn;
use crate::tls::network::loads::{Loads, TOPICS};

const PAGE: &str = include_str!("../../../deploy/docs/production/three-machines.md");
const REPLACE: &str = "Replace a machine";
const ADD: &str = "Add a machine";
const REMOVE: &str = "Remove a machine";
const CHANGE: &str = "Change a setting";
const UPGRADE: &str = "Upgrade";
const RENEW: &str = "Renew the certificates";
/// Enough for every broker to coordinate some.
const GROUPS: usize = 12;
const TIMEOUT: Duration = Duration::from_secs(120);

/// Runs the checks, each of which builds on the previous one.
pub fn checks(report: &mut Report) {
    if !report.selects_any("three machines") {
        return;
    }
    let Some(machines) = report.setup("three machines: steps 1 to 4", set_up) else {
        return;
    };
    for (round, name) in (1..).zip(&MACHINES[..3]) {
        report.check(&format!("three machines: lose {name}"), || {
            lose(&machines, name, round)
        });
    }
    report.check("three machines: change a setting", || change_setting(&machines));
    report.check("three machines: add one, renew and remove it", || {
        add_renew_and_remove(&machines)
    });
    // These come last, because the nodes log errors.
    report.check("three machines: a node that cannot start", || {
        units::failed_starts(&machines)
    });
    report.check("three machines: an unmounted disk", || {
        units::unmounted_disk(&machines)
    });
    report.check("three machines: recover the quorum", || {
        manual::lost_quorum(&machines)
    });
    report.check("three machines: restore a backup", || {
        manual::restored_backup(&machines)
    });
}

/// Returns the commands of the sections with matching titles, for the test network's domain.
fn commands(is_selected: impl Fn(&str) -> bool) -> String {
    let sections = PAGE
        .split("\n## ")
        .filter(|section| section.lines().next().is_some_and(&is_selected));
    let blocks = sections.flat_map(|section| section.split("```sh\n").skip(1));
    let script: String = blocks.filter_map(|block| block.split("```").next()).collect();
    script.replace(".example", &fqdn(""))
}

fn set_up() -> Result<(Machines, String)> {
    let machines = Machines::create()?;
    let script = commands(|title| title.starts_with(char::is_numeric));
    let output = machines.run(&script)?;
    ensure!(output.ends_with("hello\n"), "{output}");
    let denied = machines.run("echo x | millrace produce other --command-config shop.properties");
    ensure!(
        format!("{denied:?}").contains("TOPIC_AUTHORIZATION_FAILED"),
        "{denied:?}"
    );
    let checked = machines.run("millrace cluster check")?;
    Ok((
        machines,
        format!("{} lines; {}", script.lines().count(), checked.trim()),
    ))
}

fn operator(machines: &Machines) -> ConnectionConfig {
    let brokers: Vec<String> = MACHINES[..3]
        .iter()
        .map(|name| format!("{}:9092", fqdn(name)))
        .collect();
    let files = machines.dir.join("prod/certificates/operator");
    ConnectionConfig::tls(&brokers.join(","), &files.join("truststore.pem"))
        .with_keystore(&files.join("keystore.pem"))
}

fn lose(machines: &Machines, name: &str, round: i64) -> Result<String> {
    let config = operator(machines);
    let loads = Loads::start(&config)?;
    loads.wait_for_min_records()?;
    for group in 0..GROUPS {
        consumer(&config, group)?.commit(&offsets(Offset::Offset(round))?, CommitMode::Sync)?;
    }

    machines.lose(name)?;

    // With its default timeouts, librdkafka waits a minute for a leader that does not respond.
    loads.wait_for_progress_within(TIMEOUT)?;
    let survivors: Vec<&str> = config
        .bootstrap
        .split(',')
        .filter(|broker| !broker.starts_with(name))
        .collect();
    expect_offsets(&config.with_bootstrap(&survivors.join(",")), round)?;
    machines.boot(name)?;
    let refused = machines.run(&commands(|title| title == UPGRADE));
    ensure!(format!("{refused:?}").contains("add --replace"), "{refused:?}");
    machines.run(&commands(|title| title == REPLACE).replace("kafka-2", name))?;
    expect_offsets(&config, round)?;
    expect_leadership_to_work(machines)?;
    finish(machines, loads)
}

/// A new topic gives the replaced broker its first leaderships. A follower that used an old connection to the lost machine
/// would hold up the writes for `replica.socket.timeout.ms`, which is 30 s.
fn expect_leadership_to_work(machines: &Machines) -> Result<()> {
    machines.run(
        "millrace topic create first-leaderships --partitions 6
         for partition in {0..5}; do timeout 20 millrace produce first-leaderships --partition $partition --value x; done
         millrace topic delete first-leaderships",
    )?;
    Ok(())
}

fn change_setting(machines: &Machines) -> Result<String> {
    let loads = Loads::start(&operator(machines))?;
    let processes = machines.processes()?;
    let mistyped =
        machines.run(&commands(|title| title == CHANGE).replace("num.partitions", "num.partitons"));
    ensure!(format!("{mistyped:?}").contains("num.partitons"), "{mistyped:?}");
    machines.run("sed -i /num.partitons/d prod/brokers.properties")?;
    // The package is the installed one.
    machines.run(&commands(|title| title == UPGRADE))?;
    ensure!(
        machines.processes()? == processes,
        "a node has restarted without need"
    );

    machines.run(&commands(|title| title == CHANGE))?;

    for id in 1..=3 {
        let value = machines.run(&format!("millrace config get broker:{id} num.partitions"))?;
        ensure!(value.split_whitespace().any(|word| word == "6"), "{value}");
    }
    machines.run("millrace roll run --dir prod --only controllers")?;
    finish(machines, loads)
}

fn add_renew_and_remove(machines: &Machines) -> Result<String> {
    let loads = Loads::start(&operator(machines))?;
    let processes = machines.processes()?;
    machines.run(&commands(|title| title == ADD))?;
    // This finds a node with another super.users.
    wait::until("cluster check finds nothing", TIMEOUT, || {
        machines.run("millrace cluster check")
    })?;
    machines.run_on(
        "kafka-4",
        "millrace status --check; millrace topic describe orders",
    )?;
    let before = expiries()?;
    machines.run(&commands(|title| title == RENEW))?;
    wait::until("the nodes have loaded their new certificates", TIMEOUT, || {
        let after = expiries()?;
        ensure!(
            before.iter().zip(&after).all(|(old, new)| old < new),
            "{before:?} {after:?}"
        );
        Ok(())
    })?;
    ensure!(
        machines.processes()? == processes,
        "a node has restarted without need"
    );
    machines.run(&commands(|title| title == REMOVE))?;
    machines.run_on(
        "kafka-4",
        "test ! -e /etc/millrace/tls/broker && ! systemctl is-active millrace-broker",
    )?;
    machines.run("millrace cluster apply prod")?;
    let brokers = machines.run("millrace broker list")?;
    ensure!(!brokers.contains("kafka-4"), "{brokers}");
    loads.wait_for_min_records()?;
    finish(machines, loads)
}

/// Returns the time at which each node's first certificate expires.
fn expiries() -> Result<Vec<f64>> {
    let brokers = MACHINES.iter().map(|name| (name, 9404));
    let controllers = MACHINES[..3].iter().map(|name| (name, 9405));
    let expiry = |(name, port): (&&str, u16)| {
        let scrape = http_probe::scrape(&format!("{}:{port}", fqdn(name)))?.body;
        let times = values(&scrape, "millrace_certificate_expiry_timestamp_seconds");
        times.into_iter().reduce(f64::min).context("no certificate")
    };
    brokers.chain(controllers).map(expiry).collect()
}

/// Audits the records, and removes their topics for the next check.
fn finish(machines: &Machines, loads: Loads) -> Result<String> {
    loads.wait_for_progress()?;
    let summary = loads.finish()?;
    wait::until("cluster check finds nothing", TIMEOUT, || {
        machines.run("millrace cluster check")
    })?;
    machines.run(&format!("millrace topic delete {}", TOPICS.join(" ")))?;
    machines.expect_no_errors()?;
    Ok(summary)
}

fn consumer(config: &ConnectionConfig, group: usize) -> Result<BaseConsumer> {
    Ok(librdkafka::config(config)
        .set("group.id", format!("billing-{group}"))
        .create()?)
}

fn offsets(offset: Offset) -> Result<TopicPartitionList> {
    let mut offsets = TopicPartitionList::new();
    offsets.add_partition_offset("orders", 0, offset)?;
    Ok(offsets)
}

fn expect_offsets(config: &ConnectionConfig, expected: i64) -> Result<()> {
    for group in 0..GROUPS {
        let committed = consumer(config, group)?.committed_offsets(offsets(Offset::Invalid)?, TIMEOUT)?;
        let offset = committed
            .find_partition("orders", 0)
            .context("no partition")?
            .offset();
        ensure!(
            offset == Offset::Offset(expected),
            "group {group} is at {offset:?}, not {expected}"
        );
    }
    Ok(())
}
