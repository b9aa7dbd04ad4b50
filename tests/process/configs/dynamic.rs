//! Dynamic configuration: changes take effect without a restart. BC-034, BC-053.
#![cfg(feature = "ci")]

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use harness::cluster::{Cluster, broker};
use harness::error_codes::expect;
use harness::raw::admin::{ConfigOp, resource};
use harness::raw::requests::FetchLimits;
use harness::raw::{Batch, Connection, NewTopic, code};
use harness::tools::kcat;
use harness::{needs, queries, wait};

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

/// The timeout for an acknowledged change to take effect on every broker.
pub const APPLY_TIMEOUT: Duration = Duration::from_secs(60);

/// A cluster-wide default applies to topics without an override, a per-broker value takes precedence on that broker,
/// and both can be deleted.
fn dynamic_broker_configs(cluster: &Cluster) -> Result<()> {
    let (bootstrap, topic) = (cluster.bootstrap(), "fallen-back");
    queries::create_topic(&bootstrap, NewTopic::new(topic, 1, 1).assigned(&[(0, &[1])]))?;
    let mut connection = Connection::open(&cluster.address(broker(1))?)?;
    let mut leader = queries::leader(&bootstrap, topic, 0)?;
    let batch = Batch::new(&[&[b'x'; 500][..]]).bytes();
    let key = "message.max.bytes";
    let steps = [
        ("", ConfigOp::Set("200"), code::MESSAGE_TOO_LARGE),
        ("1", ConfigOp::Set("2000"), code::NONE),
        ("", ConfigOp::Delete, code::NONE),
        ("1", ConfigOp::Set("200"), code::MESSAGE_TOO_LARGE),
        ("1", ConfigOp::Delete, code::NONE),
    ];
    for (name, operation, expected) in steps {
        let changed = connection.alter_config(resource::BROKER, name, &[(key, operation)])?;
        expect("the change", changed, &[code::NONE])?;
        let what = format!("{key} {operation:?} for {name:?}");
        wait::until_equal(&what, APPLY_TIMEOUT, expected, || {
            Ok(leader.produce(topic, 0, -1, &batch)?.error)
        })?;
    }
    let read_only =
        connection.alter_config(resource::BROKER, "1", &[("num.partitions", ConfigOp::Set("2"))])?;
    expect(
        "a key that is read at the start",
        read_only,
        &[code::INVALID_REQUEST],
    )?;
    Ok(())
}

/// BC-034: controllers survive thousands of config changes that race with snapshots and log purging. Runs `connections`
/// concurrent clients for `seconds`. The cluster must snapshot every few changes.
pub fn busy_configs(cluster: &mut Cluster, seconds: u64, connections: u32) -> Result<String> {
    let bootstrap = cluster.bootstrap();
    let until = Instant::now() + Duration::from_secs(seconds);
    let changed: u64 = std::thread::scope(|scope| {
        let workers: Vec<_> = (0..connections)
            .map(|worker| {
                let address = cluster.address(broker(1 + worker % 3));
                let (bootstrap, topic) = (&bootstrap, format!("bc-034-{worker}"));
                scope.spawn(move || -> Result<u64> {
                    queries::create_topic(bootstrap, NewTopic::new(&topic, 1, 1))?;
                    let mut connection = Connection::open(&address?)?;
                    let mut changed = 0;
                    while Instant::now() < until {
                        // A 1 KB value that differs each time.
                        let replicas = format!("{}:1,{}", 100_000 + changed, "1:1,".repeat(250));
                        let replicas = replicas.trim_end_matches(',');
                        let key = "leader.replication.throttled.replicas";
                        let set = [(key, ConfigOp::Set(replicas))];
                        let code = connection.alter_config(resource::TOPIC, &topic, &set)?;
                        expect("a change", code, &[code::NONE])?;
                        changed += 1;
                    }
                    Ok(changed)
                })
            })
            .collect();
        workers.into_iter().try_fold(0, |sum, worker| {
            let changed = worker
                .join()
                .map_err(|_| anyhow::anyhow!("a worker panicked"))??;
            Ok::<u64, anyhow::Error>(sum + changed)
        })
    })?;
    for id in cluster.controllers() {
        ensure!(cluster.is_running(id), "controller {id} has died");
    }
    queries::create_topic(&bootstrap, NewTopic::new("bc-034-after", 3, 3))?;
    Ok(format!(
        "{changed} changes in {seconds} s, every controller lives"
    ))
}

/// A config change on an existing topic applies to the next batch.
fn dynamic_topic_configs(cluster: &Cluster) -> Result<()> {
    let (bootstrap, topic) = (cluster.bootstrap(), "live");
    queries::create_topic(&bootstrap, NewTopic::new(topic, 1, 1))?;
    let mut leader = queries::leader(&bootstrap, topic, 0)?;
    let set = |key: &str, operation: ConfigOp<'_>| -> Result<()> {
        let mut connection = Connection::open(&cluster.address(broker(1))?)?;
        let changed = connection.alter_config(resource::TOPIC, topic, &[(key, operation)])?;
        expect(key, changed, &[code::NONE])
    };
    let batch = Batch::new(&[&[b'x'; 500][..]]).bytes();
    let mut produce = || leader.produce(topic, 0, -1, &batch);
    expect("a batch at first", produce()?.error, &[code::NONE])?;

    set("max.message.bytes", ConfigOp::Set("200"))?;
    wait::until_equal("a smaller limit", APPLY_TIMEOUT, code::MESSAGE_TOO_LARGE, || {
        Ok(produce()?.error)
    })?;
    set("max.message.bytes", ConfigOp::Delete)?;
    wait::until_equal(
        "no such limit",
        APPLY_TIMEOUT,
        code::NONE,
        || Ok(produce()?.error),
    )?;

    set("message.timestamp.type", ConfigOp::Set("LogAppendTime"))?;
    wait::until("the broker's own time", APPLY_TIMEOUT, || {
        let produced = produce()?;
        ensure!(produced.log_append_time > 0, "{produced:?}");
        Ok(())
    })?;
    set("cleanup.policy", ConfigOp::Set("compact"))?;
    wait::until_equal("keys are needed", APPLY_TIMEOUT, code::INVALID_RECORD, || {
        Ok(produce()?.error)
    })?;
    set("cleanup.policy", ConfigOp::Delete)?;

    set("compression.type", ConfigOp::Set("gzip"))?;
    let mut at = 0;
    wait::until("a batch stored with gzip", APPLY_TIMEOUT, || {
        let produced = leader.produce(topic, 0, -1, &batch)?;
        expect("a batch", produced.error, &[code::NONE])?;
        let fetched = leader.fetch(topic, 0, produced.base_offset, FetchLimits::default())?;
        ensure!(fetched.records[22] & 7 == 1, "codec {}", fetched.records[22] & 7);
        at = produced.base_offset;
        Ok(())
    })?;
    let read = kcat::consume(&bootstrap, topic, at, 1)?;
    ensure!(
        read == [&[b'x'; 500][..], b"\n"].concat(),
        "{} bytes read",
        read.len()
    );
    Ok(())
}

#[test]
fn dynamic_configs_apply_at_run_time() {
    needs!(Kcat);
    let cluster = Cluster::builder().start().unwrap();
    dynamic_topic_configs(&cluster).unwrap();
    dynamic_broker_configs(&cluster).unwrap();
}

#[test]
fn controllers_survive_many_config_changes() {
    let mut cluster = Cluster::builder()
        .controllers(3)
        .brokers(3)
        .set("metadata.log.max.record.bytes.between.snapshots", 200_000)
        .start()
        .unwrap();
    busy_configs(&mut cluster, 5, 6).unwrap();
}

#[test]
fn bc_053_static_and_dynamic_config_change_a_key_in_turn() {
    static_and_dynamic_config().unwrap();
}
