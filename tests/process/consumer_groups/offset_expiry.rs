//! Offsets and groups expire on time and no earlier: BC-117.
#![cfg(feature = "ci")]

use std::io::Write as _;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use harness::cluster::{Cluster, broker};
use harness::error_codes::expect;
use harness::raw::batch::{Record, now_ms};
use harness::raw::bytes::Writer;
use harness::raw::members::GroupMember;
use harness::raw::{Batch, Connection, NewTopic, code};
use harness::{TIMEOUT, queries, wait};

const OFFSETS: &str = "__consumer_offsets";
const TOPIC: &str = "orders";
const OTHER_TOPIC: &str = "refunds";
const EXPIRATIONS: &str = "kafka_server_group_coordinator_metrics_offset_expiration_count_total";
const HOUR_MS: i64 = 3_600_000;
/// The tombstones for this many offsets are several times the cluster's batch size limit.
const MANY: i32 = 5_000;

/// Starts one broker with one coordinator that retains offsets for `minutes` and checks for expiry often.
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

/// Returns the committed offset of partition 0, or −1 if there is none.
fn offset(connection: &mut Connection, group: &str, topic: &str) -> Result<i64> {
    let committed = connection.committed(group, topic, 1)?[0];
    expect("a committed offset", committed.error, &[code::NONE])?;
    Ok(committed.offset)
}

/// Waits for an expiry check that covers all commits so far, by committing an offset with zero retention and waiting
/// for it to expire.
fn wait_for_expiry_check(connection: &mut Connection) -> Result<()> {
    connection.commit_with_retention(&GroupMember::standalone("witness"), TOPIC, 1, 0)?;
    wait::until_equal("the witness is gone", TIMEOUT, -1, || {
        offset(connection, "witness", TOPIC)
    })
}

/// BC-117: offsets past their retention are kept while the group subscribes to their topic or rebalances, and expire
/// when the last member leaves.
#[test]
fn offsets_do_not_expire_while_they_may_be_in_use() -> Result<()> {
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
    Ok(())
}

/// Expiry uses the timestamps in the log and the current `offsets.retention.minutes`.
#[test]
fn offsets_and_groups_expire_by_the_times_in_the_log() -> Result<()> {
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
    let counted = cluster.metric(node, EXPIRATIONS)?;
    ensure!(counted == f64::from(MANY + 1), "{counted} offsets are counted");

    cluster.configure(node, &[("offsets.retention.minutes", &i32::MAX.to_string())])?;
    cluster.restart(node)?;
    let back = coordinator(&cluster)?.list_groups()?;
    ensure!(back == all[..1], "{back:?} after the next start");
    Ok(())
}

/// Tests the minimum retention in real time (about 90 seconds). Retention starts when the member leaves and continues
/// across a restart.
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
    // Record timestamps are whole milliseconds.
    ensure!(kept >= 59.99, "gone {kept:.1} s after the member left");
    Ok(format!("gone {kept:.1} s after the member left"))
}

/// The key and value of a group coordinator record.
type CoordinatorRecord = (Writer, Writer);

/// Builds a commit of offset 7 with timestamp `at_ms`.
fn offset_commit_record(group: &str, partition: i32, at_ms: i64) -> CoordinatorRecord {
    let (mut key, mut value) = (Writer::new(), Writer::new());
    key.i16(1).string(group).string(TOPIC).i32(partition);
    value.i16(3).i64(7).i32(-1).string("").i64(at_ms);
    (key, value)
}

/// Builds the record of a group that became empty at `at_ms`.
fn empty_group_record(group: &str, at_ms: i64) -> CoordinatorRecord {
    let (mut key, mut value) = (Writer::new(), Writer::new());
    key.i16(2).string(group);
    value.i16(3).string("consumer").i32(2).null_string().null_string();
    value.i64(at_ms).count(0);
    (key, value)
}

/// Kills the broker, appends the records to its segment file and restarts it. Clients cannot write to the offsets
/// topic, and the clock cannot be set back.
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
