//! Dynamic configuration scenarios: changes take effect without a restart, and BC-034.

use anyhow::{Result, ensure};
use tests::cluster::{Cluster, broker};
use tests::raw::Connection;
use tests::raw::admin::{ConfigOp, resource};
use tests::raw::batch::Batch;
use tests::raw::requests::{FetchLimits, NewTopic, code};
use tests::scenarios::configs::APPLY_TIMEOUT;
use tests::scenarios::expect;
use tests::{queries, wait};

use crate::kcat;

/// A config change on an existing topic applies to the next batch.
pub fn dynamic_topic_configs(cluster: &Cluster) -> Result<String> {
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
    Ok("5 configurations of a topic acted while it was written to".to_owned())
}
