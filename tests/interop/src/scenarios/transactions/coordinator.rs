//! Transaction coordinator outages and mass expiry of transactional ids: BC-109, BC-110.

use anyhow::{Context, Result, ensure};
use tests::cluster::{NodeId, broker};
use tests::load::transactional::{TxnProducer, TxnVersion, coordinator, stable_offset};
use tests::raw::Connection;
use tests::raw::transactions::TxnResult;
use tests::scenarios::transactions::{
    OFFSETS_TOPIC, ORDERS, TIMEOUT, TOPIC, TXN_STATE_TOPIC, brokers, create_partition_per_broker, expect,
    start_with_topic,
};
use tests::{queries, wait};
use wire::ErrorCode;

use super::{expect_read, partition_of};

/// BC-110: while the coordinator is down or loading, old clients get only errors that they know to be retriable.
pub fn old_clients_get_known_errors() -> Result<String> {
    let mut cluster = two_brokers_without_replication()?;
    let bootstrap = cluster.bootstrap();
    create_partition_per_broker(&cluster, TOPIC)?;
    let (victim, _) = coordinator(&bootstrap, "any")?;
    let survivor = broker(3 - victim.0);
    let (partition, group) = ((TOPIC, partition_of(survivor)), group_at(&bootstrap, survivor)?);
    let mut done = TxnProducer::start(&bootstrap, "done", TxnVersion::First)?;
    done.write(partition, &["before"])?;
    done.complete(TxnResult::Commit)?;
    let mut open = TxnProducer::start(&bootstrap, "open", TxnVersion::First)?;
    open.add_partition(partition)?;
    open.add_offsets(&group)?;

    cluster.kill(victim)?;
    let mut other = Connection::open(&cluster.address(survivor)?)?;
    let identity = open.identity.clone();
    let no_replicas = [ErrorCode::NOT_ENOUGH_REPLICAS];
    let no_coordinator = [
        ErrorCode::COORDINATOR_LOAD_IN_PROGRESS,
        ErrorCode::COORDINATOR_NOT_AVAILABLE,
    ];
    let retriable = [no_coordinator[0], no_coordinator[1], ErrorCode::NOT_COORDINATOR];
    let produce = |at: &mut Connection| at.produce_txn(10, &identity, partition, (0, &["after"]));
    let commit_offset = |at: &mut Connection| at.txn_offset_commit(3, &identity, &group, (partition, 7));
    let codes = [
        produce(&mut other)?,
        commit_offset(&mut other)?,
        other.add_partition(&identity, partition)?,
    ];
    expect("Produce v10", codes[0], &no_replicas)?;
    expect("TxnOffsetCommit v3", codes[1], &no_coordinator)?;
    expect("AddPartitionsToTxn v3", codes[2], &retriable)?;

    cluster.start(victim)?;
    let back = cluster.address(victim)?;
    let at_back = || Connection::open(&back);
    let end_again = || Ok(at_back()?.end_txn(1, &done.identity, TxnResult::Commit)?.0);
    std::thread::scope(|scope| {
        let at_other = || Connection::open(&cluster.address(survivor)?);
        let threads = [
            scope.spawn(move || {
                retry_until_success("Produce v10", &no_replicas, || produce(&mut at_other()?))
            }),
            scope.spawn(move || {
                retry_until_success("TxnOffsetCommit v3", &retriable, || {
                    commit_offset(&mut at_other()?)
                })
            }),
            scope.spawn(|| {
                retry_until_success("AddPartitionsToTxn v3", &retriable, || {
                    Connection::open(&back)?.add_partition(&identity, partition)
                })
            }),
            scope.spawn(|| retry_until_success("EndTxn v1 again", &retriable, end_again)),
        ];
        threads
            .into_iter()
            .try_for_each(|thread| thread.join().ok().context("it panicked")?)
    })?;
    open.end(TxnResult::Commit)?;
    expect_read(&bootstrap, 2, &["before", "after"])?;
    ensure!(
        stable_offset(&bootstrap, &group, partition)? == 7,
        "the offset is lost"
    );
    let [produced, committed, added] = codes;
    Ok(format!("{produced}, {committed}, {added}; then all go on"))
}

fn two_brokers_without_replication() -> Result<tests::cluster::Cluster> {
    let builder = brokers(2).set("transaction.state.log.replication.factor", 1);
    let builder = builder.set("offsets.topic.replication.factor", 1);
    builder.set("offsets.topic.num.partitions", 4).start()
}

fn group_at(bootstrap: &str, id: NodeId) -> Result<String> {
    let mut names = (0..).map(|number| format!("group-{number}"));
    let group = wait::until("a group of that broker", TIMEOUT, || {
        let group = names.next().context("names have no end")?;
        ensure!(
            queries::coordinator(bootstrap, &group)?.0 == id.0.cast_signed(),
            "elsewhere"
        );
        Ok(group)
    })?;
    queries::wait_for_full_isr(bootstrap, OFFSETS_TOPIC, TIMEOUT)?;
    stable_offset(bootstrap, &group, ORDERS).map(|_| group)
}

/// Retries while the request fails or returns a `retriable` code. The next response must be a success.
fn retry_until_success(
    what: &str,
    retriable: &[ErrorCode],
    request: impl Fn() -> Result<ErrorCode>,
) -> Result<()> {
    let code = wait::until(what, TIMEOUT, || {
        let code = request()?;
        ensure!(!retriable.contains(&code), "{code}");
        Ok(code)
    })?;
    expect(what, code, &[ErrorCode::NONE])
}

/// Recovers as Flink does: a client with only the producer id and epoch from a checkpoint commits, and commits again
/// after the next failure. The coordinator is killed before each commit.
pub fn commit_is_resumed() -> Result<String> {
    let (mut cluster, bootstrap) = start_with_topic(brokers(3))?;
    let mut checkpoint = Vec::new();
    for txn_version in TxnVersion::BOTH {
        let mut producer = TxnProducer::start(&bootstrap, &format!("sink-{txn_version:?}"), txn_version)?;
        producer.write(ORDERS, &[&format!("{txn_version:?}")])?;
        checkpoint.push((producer.identity, txn_version));
    }
    let resumed = || {
        checkpoint
            .iter()
            .map(|(identity, txn_version)| TxnProducer::resume(&bootstrap, identity.clone(), *txn_version))
    };
    for _ in 0..2 {
        [TXN_STATE_TOPIC, TOPIC]
            .iter()
            .try_for_each(|topic| queries::wait_for_full_isr(&bootstrap, topic, TIMEOUT))?;
        cluster.restart(coordinator(&bootstrap, "any")?.0)?;
        resumed().try_for_each(|mut producer| producer.complete(TxnResult::Commit))?;
        cluster.wait_until_serving()?;
        expect_read(&bootstrap, 1, &["First", "Second"])?;
    }
    for producer in resumed() {
        TxnProducer::start(&bootstrap, &producer.identity.transactional_id, TxnVersion::First)?;
        producer.expect_fenced()?;
    }
    Ok("committed twice after a kill each, stored once, and fenced by a successor; both versions".to_owned())
}
