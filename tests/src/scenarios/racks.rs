//! Fetching from a follower in the consumer's rack (KIP-392). Broker 1 is the leader, and broker n is in `rack-n`.

use anyhow::{Result, ensure};

use super::expect;
use crate::cluster::{Cluster, ClusterBuilder, broker};
use crate::queries;
use crate::raw::Connection;
use crate::raw::batch::{Batch, decode_records};
use crate::raw::requests::{FetchContext, FetchLimits, FetchResult, NewTopic, code};

pub const TOPIC: &str = "orders";
pub const RACK_AWARE: &str = "org.apache.kafka.common.replica.RackAwareReplicaSelector";
/// Longer than any timeout here, so a response never results from an expired fetch wait.
const NEVER_MS: i32 = 600_000;

/// Starts `brokers` brokers with this replica selector, and one partition replicated on all of them.
pub fn cluster(builder: ClusterBuilder, brokers: i32, selector: &str) -> Result<Cluster> {
    let builder = builder.brokers(brokers.cast_unsigned());
    let mut cluster = builder.set("replica.selector.class", selector).prepare()?;
    for id in cluster.brokers() {
        cluster.configure(id, &[("broker.rack", &format!("rack-{id}"))])?;
    }
    cluster.start_all()?;
    let replicas: Vec<i32> = (1..=brokers).collect();
    queries::create_topic(
        &cluster.bootstrap(),
        NewTopic::new(TOPIC, 1, 1).assigned(&[(0, &replicas)]),
    )?;
    Ok(cluster)
}

/// Appends one record to `TOPIC` through its leader.
pub fn produce(cluster: &Cluster, value: &str) -> Result<()> {
    let mut leader = queries::leader(&cluster.address(broker(1))?, TOPIC, 0)?;
    let produced = leader.produce(TOPIC, 0, -1, &Batch::new(&[value.as_bytes()]).bytes())?;
    expect("a record", produced.error, &[code::NONE])
}

/// Sends one fetch with a practically unlimited wait. Returns `None` if the response omits the partition.
fn fetch(at: &mut Connection, fetcher: &mut FetchContext, offset: i64) -> Result<Option<FetchResult>> {
    let limits = FetchLimits {
        wait_ms: NEVER_MS,
        ..FetchLimits::default()
    };
    Ok(at.fetch_as(fetcher, &[(TOPIC, 0, offset)], limits)?.pop())
}

/// Returns the error code, preferred read replica, high watermark and record count.
fn summarize(fetched: Option<FetchResult>) -> Result<(i16, i32, i64, usize)> {
    let fetched = fetched.ok_or_else(|| anyhow::anyhow!("the partition is left out"))?;
    let records = decode_records(&fetched.records)?.len();
    Ok((
        fetched.error,
        fetched.preferred_read_replica,
        fetched.high_watermark,
        records,
    ))
}

/// Checks the choice of preferred read replica (F-44, F-45), also in a fetch session (F-19), and that a follower serves
/// committed records without waiting for more (F-14).
pub fn preferred_read_replica() -> Result<String> {
    let builder = Cluster::builder()
        .set("replica.fetch.wait.max.ms", NEVER_MS)
        .set("replica.socket.timeout.ms", 2 * NEVER_MS)
        .set("replica.lag.time.max.ms", 2 * NEVER_MS);
    let cluster = cluster(builder, 3, RACK_AWARE)?;
    produce(&cluster, "first")?;
    let mut leader = Connection::open(&cluster.address(broker(1))?)?;
    for (rack, offset, expected) in [
        ("rack-2", 0, (code::NONE, 2, 1, 0)),
        ("rack-3", 1, (code::NONE, 3, 1, 0)),
        ("rack-1", 0, (code::NONE, -1, 1, 1)),
        ("rack-9", 0, (code::NONE, -1, 1, 1)),
        ("", 0, (code::NONE, -1, 1, 1)),
        ("rack-2", 2, (code::OFFSET_OUT_OF_RANGE, -1, -1, 0)),
    ] {
        let actual = summarize(fetch(&mut leader, &mut FetchContext::for_rack(rack), offset)?)?;
        ensure!(
            actual == expected,
            "{rack:?} at {offset}: {actual:?} instead of {expected:?}"
        );
    }
    let mut session = FetchContext::for_rack("rack-2").with_session();
    for request in 0..3 {
        let actual = summarize(fetch(&mut leader, &mut session, 1)?)?;
        ensure!(
            actual == (code::NONE, 2, 1, 0),
            "request {request} of a session: {actual:?}"
        );
    }
    ensure!(session.session_id != 0, "there was no session");

    let mut follower = Connection::open(&cluster.address(broker(2))?)?;
    let mut session = FetchContext::for_rack("rack-2").with_session();
    for offset in 1..20 {
        produce(&cluster, "next")?;
        let actual = summarize(fetch(&mut follower, &mut session, offset)?)?;
        ensure!(
            actual == (code::NONE, -1, offset + 1, 1),
            "at the follower, {offset}: {actual:?}"
        );
    }
    Ok(
        "sent by rack, in sessions too; 19 records at a follower whose fetches would wait ten minutes"
            .to_owned(),
    )
}

/// An unsupported selector class is logged as a warning, and consumers read from the leader.
pub fn unknown_selector() -> Result<String> {
    let cluster = cluster(Cluster::builder(), 2, "com.example.Nearest")?;
    produce(&cluster, "first")?;
    let mut leader = Connection::open(&cluster.address(broker(1))?)?;
    let actual = summarize(fetch(&mut leader, &mut FetchContext::for_rack("rack-2"), 0)?)?;
    ensure!(actual == (code::NONE, -1, 1, 1), "{actual:?}");
    let warns = |line: &str| line.contains("WARN") && line.contains("com.example.Nearest");
    ensure!(
        cluster.log(broker(1))?.lines().any(warns),
        "no warning names the class"
    );
    Ok("a warning, and the record from the leader".to_owned())
}
