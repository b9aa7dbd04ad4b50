//! Dynamic configuration scenarios: changes take effect without a restart, and BC-034.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};

use super::expect;
use crate::cluster::{Cluster, broker};
use crate::raw::Connection;
use crate::raw::admin::{ConfigOp, resource};
use crate::raw::batch::Batch;
use crate::raw::requests::{NewTopic, code};
use crate::{queries, wait};

/// The timeout for an acknowledged change to take effect on every broker.
pub const APPLY_TIMEOUT: Duration = Duration::from_secs(60);

/// A cluster-wide default applies to topics without an override, a per-broker value takes precedence on that broker,
/// and both can be deleted.
pub fn dynamic_broker_configs(cluster: &Cluster) -> Result<String> {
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
    Ok("5 changes for one broker and for all acted, one was refused".to_owned())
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
