//! Offsets and groups that are forgotten in time, and not before: BC-117.

use std::io::Write as _;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};

use super::expect;
use crate::cluster::{Cluster, broker};
use crate::raw::Connection;
use crate::raw::batch::{Batch, Record, now_ms};
use crate::raw::bytes::Writer;
use crate::raw::members::GroupMember;
use crate::raw::requests::{NewTopic, code};
use crate::{http_probe, queries, wait};

const OFFSETS: &str = "__consumer_offsets";
const TOPIC: &str = "orders";
const OTHER_TOPIC: &str = "refunds";
const EXPIRATIONS: &str = "kafka_server_group_coordinator_metrics_offset_expiration_count_total";
const TIMEOUT: Duration = Duration::from_secs(60);
const HOUR_MS: i64 = 3_600_000;
/// Their tombstones take several times what the cluster allows a batch.
const MANY: i32 = 5_000;

/// One broker with one coordinator, which keeps offsets for so many minutes and looks at them often.
fn cluster(minutes: i32) -> Result<Cluster> {
    let cluster = Cluster::builder()
        .set("offsets.topic.replication.factor", 1)
        .set("offsets.topic.num.partitions", 1)
        .set("group.initial.rebalance.delay.ms", 0)
        .set("message.max.bytes", 20_000)
        .set("offsets.retention.minutes", minutes)
        .set("offsets.retention.check.interval.ms", 50)
        .start()?;
    for topic in [TOPIC, OTHER_TOPIC] {
        queries::create_topic(&cluster.bootstrap(), NewTopic::new(topic, 1, 1))?;
    }
    Ok(cluster)
}

fn coordinator(cluster: &Cluster) -> Result<Connection> {
    wait::until("a coordinator that serves", TIMEOUT, || {
        let (_, address) = queries::coordinator(&cluster.bootstrap(), "any")?;
        let mut connection = Connection::open(&address)?;
        offset(&mut connection, "any", TOPIC)?;
        Ok(connection)
    })
}

/// What is committed in partition 0; −1 is nothing.
fn offset(connection: &mut Connection, group: &str, topic: &str) -> Result<i64> {
    let committed = connection.committed(group, topic, 1)?[0];
    expect("a committed offset", committed.error, &[code::NONE])?;
    Ok(committed.offset)
}

/// Waits until the coordinator has looked at everything that is committed by now: an offset without any time is gone then.
fn wait_for_expiry_check(connection: &mut Connection) -> Result<()> {
    connection.commit_with_retention(&GroupMember::standalone("witness"), TOPIC, 1, 0)?;
    wait::until_equal("the witness is gone", TIMEOUT, -1, || {
        offset(connection, "witness", TOPIC)
    })
}

/// BC-117: offsets whose time is over stay while their topic is read and while their group rebalances, and go with the
/// last member.
pub fn retained_while_in_use() -> Result<String> {
    let (cluster, group) = (cluster(10_080)?, "bc-117");
    let (mut first, mut second) = (coordinator(&cluster)?, coordinator(&cluster)?);
    first.send_join(group, TOPIC)?;
    let member = first.receive_join(group)?;
    first.sync_alone(&member)?;
    let both = |connection: &mut Connection| {
        wait_for_expiry_check(connection)?;
        anyhow::Ok([
            offset(connection, group, TOPIC)?,
            offset(connection, group, OTHER_TOPIC)?,
        ])
    };

    first.commit_with_retention(&member, TOPIC, 7, 0)?;
    first.commit_with_retention(&member, OTHER_TOPIC, 8, 0)?;
    let stable = both(&mut first)?;
    ensure!(
        stable == [7, -1],
        "{stable:?} in a stable group that reads the first"
    );

    second.send_join(group, TOPIC)?;
    wait::until_equal("a rebalance", TIMEOUT, code::REBALANCE_IN_PROGRESS, || {
        first.heartbeat(group, member.generation, &member.member)
    })?;
    first.commit_with_retention(&member, OTHER_TOPIC, 9, 0)?;
    let preparing = both(&mut first)?;
    ensure!(preparing == [7, 9], "{preparing:?} while a member is waited for");

    first.leave(&member)?;
    let successor = second.receive_join(group)?;
    let completing = both(&mut first)?;
    ensure!(
        completing == [7, 9],
        "{completing:?} while an assignment is waited for"
    );

    second.leave(&successor)?;
    let empty = both(&mut first)?;
    ensure!(empty == [-1, -1], "{empty:?} in an empty group");
    wait::until_equal("no group is left", TIMEOUT, Vec::new(), || first.list_groups())?;
    Ok(
        "kept while read, while members join and while they wait for their parts; gone with the last"
            .to_owned(),
    )
}

/// Times count on from what the log says, by `offsets.retention.minutes` as it is now.
pub fn expires_by_log_timestamps() -> Result<String> {
    let (mut cluster, node) = (cluster(i32::MAX)?, broker(1));
    wait_for_expiry_check(&mut coordinator(&cluster)?)?;
    let ago = |hours: i64| now_ms() - hours * HOUR_MS;
    let mut records = vec![
        empty_group_record("long-ago", ago(2)),
        offset_commit_record("long-ago", 0, ago(3)),
        offset_commit_record("lately", 0, ago(3)),
        empty_group_record("lately", ago(0)),
    ];
    records.extend((0..MANY).map(|partition| offset_commit_record("many", partition, ago(2))));
    append_while_down(&mut cluster, records)?;

    let mut connection = coordinator(&cluster)?;
    wait_for_expiry_check(&mut connection)?;
    let all = ["lately", "long-ago", "many"].map(str::to_owned);
    wait::until_equal("all are kept", TIMEOUT, all.to_vec(), || connection.list_groups())?;

    cluster.configure(node, &[("offsets.retention.minutes", "60")])?;
    cluster.restart(node)?;
    let mut connection = coordinator(&cluster)?;
    wait::until_equal("one is left", TIMEOUT, all[..1].to_vec(), || {
        connection.list_groups()
    })?;
    let kept = offset(&mut connection, "lately", TOPIC)?;
    ensure!(kept == 7, "{kept} in the group that was left lately");
    let counted = http_probe::value(
        &http_probe::scrape(&cluster.metrics_address(node)?)?.body,
        EXPIRATIONS,
    )?;
    ensure!(counted == f64::from(MANY + 1), "{counted} offsets are counted");

    cluster.configure(node, &[("offsets.retention.minutes", &i32::MAX.to_string())])?;
    cluster.restart(node)?;
    let back = coordinator(&cluster)?.list_groups()?;
    ensure!(back == all[..1], "{back:?} after the next start");
    Ok(format!(
        "{counted} offsets and two groups gone for good, one group kept"
    ))
}

/// The shortest retention by the clock, which takes a minute and a half: it counts from the member's leaving, and through a
/// restart.
pub fn expires_after_a_minute() -> Result<String> {
    let (mut cluster, group, pause) = (cluster(1)?, "minute", Duration::from_secs(15));
    let mut connection = coordinator(&cluster)?;
    connection.send_join(group, TOPIC)?;
    let member = connection.receive_join(group)?;
    connection.sync_alone(&member)?;
    connection.commit_with_retention(&member, TOPIC, 7, -1)?;
    wait::sleep(pause);
    let left = Instant::now();
    connection.leave(&member)?;
    wait::sleep(pause);
    cluster.restart(broker(1))?;

    let mut connection = coordinator(&cluster)?;
    wait::until_equal("it is gone", 2 * TIMEOUT, -1, || {
        offset(&mut connection, group, TOPIC)
    })?;
    let kept = left.elapsed().as_secs_f64();
    // Times in records are whole milliseconds.
    ensure!(59.99 <= kept, "gone {kept:.1} s after the member left");
    Ok(format!("gone {kept:.1} s after the member left"))
}

/// The key and the value of a record of the coordinator's.
type CoordinatorRecord = (Writer, Writer);

/// Offset 7, as it was committed then.
fn offset_commit_record(group: &str, partition: i32, at_ms: i64) -> CoordinatorRecord {
    let (mut key, mut value) = (Writer::new(), Writer::new());
    key.i16(1).string(group).string(TOPIC).i32(partition);
    value.i16(3).i64(7).i32(-1).string("").i64(at_ms);
    (key, value)
}

/// A group that its last member left then.
fn empty_group_record(group: &str, at_ms: i64) -> CoordinatorRecord {
    let (mut key, mut value) = (Writer::new(), Writer::new());
    key.i16(2).string(group);
    value.i16(3).string("consumer").i32(2).null_string().null_string();
    value.i64(at_ms).count(0);
    (key, value)
}

/// No client may write there, and no clock can be set back: the records are put into the file of a broker that was killed.
fn append_while_down(cluster: &mut Cluster, records: Vec<CoordinatorRecord>) -> Result<()> {
    let (_, _, end) = queries::leader(&cluster.bootstrap(), OFFSETS, 0)?.list_offset(OFFSETS, 0, -1)?;
    cluster.kill(broker(1))?;
    let path = cluster
        .data_dir(broker(1))?
        .join(format!("{OFFSETS}-0/{:020}.log", 0));
    let mut file = std::fs::OpenOptions::new().append(true).open(path)?;
    for (base_offset, (key, value)) in (end..).zip(records) {
        let record = Record {
            offset_delta: 0,
            timestamp_delta: 0,
            key: Some(key.bytes().to_vec()),
            value: Some(value.bytes().to_vec()),
        };
        let batch = Batch {
            base_offset,
            leader_epoch: 0,
            records: vec![record],
            ..Batch::new(&[b""])
        };
        file.write_all(&batch.bytes())?;
    }
    cluster.start(broker(1))
}
