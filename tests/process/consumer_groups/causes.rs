//! Stock clients fail in the ways that applications do, and the coordinator must name each cause within a minute.
#![cfg(feature = "nightly")]

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use harness::cluster::Cluster;
use harness::process::Process;
use harness::raw::NewTopic;
use harness::session::{brokers, run};
use harness::tools::load::{Load, LoadConfig};
use harness::{TIMEOUT, queries, wait};
use rdkafka::ClientConfig;
use rdkafka::consumer::{BaseConsumer, Consumer as _};
use serde_json::Value;

use super::events::EventReader;
use super::member::{Client, GROUP, MemberProcess, Protocol, TOPIC, java_program};
use crate::report::Report;

const LIMIT: Duration = Duration::from_mins(1);
const RESTART_DELAY: Duration = Duration::from_secs(2);

/// The groups and their findings. The healthy ones must have none.
const EXPECTED: [(&str, &str); 6] = [
    ("assignors", "group-assignors-differ"),
    ("crash", "group-crash-loop"),
    ("hang", "group-poll-timeout"),
    (GROUP, "group-session-timeout"),
    ("slow", "group-falling-behind"),
    ("twins", "group-instance-duplicated"),
];

/// Adds one check for each client and protocol.
pub fn checks(report: &mut Report) {
    for (client, name) in [(Client::Java, "java"), (Client::Librdkafka, "librdkafka")] {
        for protocol in [Protocol::Classic, Protocol::Consumer] {
            report.check(&format!("causes/{name}/{}", protocol.name()), || {
                check(client, protocol)
            });
        }
    }
}

/// Returns the settings of each consumer. It sleeps for `pause` ms per record, and restarts after `lifetime` ms. In the
/// group `crash` it restarts at its first record.
fn consumers(bootstrap: &str, client: Client, protocol: Protocol) -> Vec<String> {
    let assignors = match (protocol, client) {
        (Protocol::Consumer, _) => ["group.remote.assignor=range", "group.remote.assignor=uniform"],
        (_, Client::Java) => [
            "partition.assignment.strategy=org.apache.kafka.clients.consumer.RangeAssignor",
            "partition.assignment.strategy=org.apache.kafka.clients.consumer.RoundRobinAssignor",
        ],
        _ => [
            "partition.assignment.strategy=range",
            "partition.assignment.strategy=roundrobin",
        ],
    };
    // librdkafka rejects a poll interval below the session timeout.
    let session = if protocol == Protocol::Classic {
        " session.timeout.ms=6000"
    } else {
        ""
    };
    let mut consumers = vec![
        "group.id=crash enable.auto.commit=false".to_owned(),
        format!("group.id=hang pause=20000 max.poll.interval.ms=7000{session}"),
        "group.id=slow pause=50".to_owned(),
        "group.id=twins group.instance.id=pod-0".to_owned(),
        "group.id=twins group.instance.id=pod-0".to_owned(),
    ];
    consumers.extend(assignors.map(|assignor| format!("group.id=assignors {assignor}")));
    for lifetime in [13_000, 17_000, 21_000] {
        consumers.push(format!("group.id=healthy lifetime={lifetime}"));
        consumers.push(format!(
            "group.id=healthy-static group.instance.id=pod-{lifetime} lifetime={lifetime}"
        ));
    }
    let common = format!(
        "bootstrap.servers={bootstrap} group.protocol={} auto.offset.reset=earliest pause=0 lifetime=3600000",
        protocol.name()
    );
    consumers.iter().map(|own| format!("{common} {own}")).collect()
}

fn check(client: Client, protocol: Protocol) -> Result<String> {
    let cluster = brokers(1).set("group.initial.rebalance.delay.ms", 3000).start()?;
    let bootstrap = cluster.bootstrap();
    queries::create_topic(&bootstrap, NewTopic::new(TOPIC, 3, 1))?;
    let mut coordinator = queries::loaded_coordinator(&bootstrap, GROUP)?;
    let load = Load::start(LoadConfig {
        records_per_second: 100,
        ..LoadConfig::new(&bootstrap, TOPIC, 3)
    })?;
    EventReader::create(cluster.dir())?;
    let victim = MemberProcess::start(client, protocol, "victim", &bootstrap, cluster.dir())?;
    wait::until("the victim's first commit", TIMEOUT, || {
        ensure!(
            coordinator
                .committed(GROUP, TOPIC, 3)?
                .iter()
                .any(|committed| committed.offset > 0)
        );
        Ok(())
    })?;
    victim.kill()?;
    let consumers = consumers(&bootstrap, client, protocol);
    let is_done = AtomicBool::new(false);
    let result = std::thread::scope(|scope| {
        let mut _java = None;
        if client == Client::Java {
            let mut command = java_program("Troubled.java")?;
            command.args(&consumers);
            _java = Some(Process::start(command, &cluster.dir().join("troubled.log"))?);
        } else {
            for settings in &consumers {
                scope.spawn(|| run_librdkafka(settings, &is_done));
            }
        }
        let result = watch(&cluster);
        is_done.store(true, Ordering::Relaxed);
        result
    });
    load.finish()?;
    result
}

/// Watches the findings for the whole minute, because the healthy groups must have none at any time.
fn watch(cluster: &Cluster) -> Result<String> {
    let started = Instant::now();
    let mut named: BTreeMap<(String, String), u64> = BTreeMap::new();
    while started.elapsed() < LIMIT {
        let status: Value = serde_json::from_str(&run(cluster, "status --json").success())?;
        for finding in status["findings"].as_array().into_iter().flatten() {
            let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
            let key = (text(&finding["subject"]["group"]), text(&finding["code"]));
            named.entry(key).or_insert(started.elapsed().as_secs());
        }
        wait::sleep(Duration::from_secs(1));
    }
    let history = |group: &str| run(cluster, &format!("group history {group}")).success();
    let mut times = Vec::new();
    for (group, code) in EXPECTED {
        let seconds = named.remove(&(group.to_owned(), code.to_owned()));
        ensure!(seconds.is_some(), "no {code}, only {named:?}\n{}", history(group));
        times.extend(seconds.map(|seconds| format!("{code} after {seconds} s")));
    }
    // A dead member commits nothing until its session has expired, and a rejected client keeps failing.
    named.retain(|(group, code), _| {
        code != "application-failing"
            && !([GROUP, "hang"].contains(&group.as_str()) && code == "group-falling-behind")
    });
    if let Some((group, code)) = named.keys().next() {
        anyhow::bail!("{group} has the finding {code}\n{}", history(group));
    }
    ensure!(
        history("healthy").matches(" left ").count() >= 3,
        "{}",
        history("healthy")
    );
    Ok(times.join(", "))
}

fn run_librdkafka(settings: &str, is_done: &AtomicBool) -> Result<()> {
    let mut settings = BTreeMap::from_iter(settings.split(' ').filter_map(|setting| setting.split_once('=')));
    let mut take_millis = |key| {
        settings
            .remove(key)
            .unwrap_or_default()
            .parse()
            .map(Duration::from_millis)
    };
    let pause = take_millis("pause")?;
    let lifetime = take_millis("lifetime")?;
    let crashes = settings["group.id"] == "crash";
    let config = ClientConfig::from_iter(
        settings
            .iter()
            .map(|(key, value)| (key.to_string(), value.to_string())),
    );
    while !is_done.load(Ordering::Relaxed) {
        let consumer: BaseConsumer = config.create()?;
        consumer.subscribe(&[TOPIC])?;
        let started = Instant::now();
        while started.elapsed() < lifetime && !is_done.load(Ordering::Relaxed) {
            if let Some(Ok(_)) = consumer.poll(Duration::from_millis(100)) {
                if crashes {
                    break;
                }
                wait::sleep(pause);
            }
            if consumer.client().fatal_error().is_some() {
                // Closing a consumer after a fatal error can block.
                std::mem::forget(consumer);
                return Ok(());
            }
        }
        drop(consumer);
        wait::sleep(RESTART_DELAY);
    }
    Ok(())
}
