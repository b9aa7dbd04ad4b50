//! Replication scenarios: BC-024, leader epochs, and truncation after a leader failure.
#![cfg(feature = "ci")]

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use harness::cluster::{Cluster, NodeId, broker};
use harness::error_codes::expect;
use harness::raw::batch::decode_records;
use harness::raw::requests::FetchLimits;
use harness::raw::{Batch, Connection, NewTopic, code};
use harness::{queries, wait};

/// BC-024: the high watermark does not advance while the ISR is smaller than `min.insync.replicas`.
pub fn high_watermark_below_min_isr(cluster: &mut Cluster) -> Result<String> {
    let name = "bc-024";
    let new_topic = NewTopic::new(name, 1, 3)
        .assigned(&[(0, &[1, 2, 3])])
        .with("min.insync.replicas", "2");
    queries::create_topic(&cluster.bootstrap(), new_topic)?;
    let first = Batch::new(&[b"committed"]).bytes();
    let mut leader = queries::leader(&cluster.bootstrap(), name, 0)?;
    expect(
        "acks=all",
        leader.produce(name, 0, -1, &first)?.error,
        &[code::NONE],
    )?;

    cluster.kill(broker(2))?;
    cluster.kill(broker(3))?;
    let address = cluster.address(broker(1))?;
    wait::until("broker 1 alone in sync", Duration::from_secs(60), || {
        let partition = &queries::partitions(&address, name)?[0];
        ensure!(partition.leader == 1 && partition.isr == [1], "{partition:?}");
        Ok(())
    })?;
    let mut leader = Connection::open(&address)?;
    let five: [&[u8]; 5] = [b"1", b"2", b"3", b"4", b"5"];
    let actual = leader.produce(name, 0, 1, &Batch::new(&five).bytes())?;
    expect("acks=1 with one in sync", actual.error, &[code::NONE])?;
    for _ in 0..20 {
        let fetched = leader.fetch(name, 0, 1, FetchLimits::default())?;
        ensure!(
            fetched.high_watermark == 1,
            "the watermark is {}",
            fetched.high_watermark
        );
        ensure!(fetched.records.is_empty(), "uncommitted records were served");
        let (_, _, latest) = leader.list_offset(name, 0, -1)?;
        ensure!(latest == 1, "the latest offset is {latest}");
    }
    cluster.start(broker(2))?;
    wait::until("the five appear", Duration::from_secs(60), || {
        let mut leader = queries::leader(&address, name, 0)?;
        let read = decode_records(&leader.fetch(name, 0, 1, FetchLimits::default())?.records)?;
        ensure!(read.len() == 5, "{} of 5", read.len());
        Ok(())
    })?;
    cluster.start(broker(3))?;
    queries::wait_for_full_isr(&cluster.bootstrap(), name, Duration::from_secs(60))?;
    Ok("5 records hidden with one in sync, visible with two".to_owned())
}

/// Waits for a leader other than `old`. Returns its id and leader epoch.
fn wait_for_new_leader(address: &str, topic: &str, old: i32) -> Result<(i32, i32)> {
    wait::until("another leader", Duration::from_secs(60), || {
        let partition = &queries::partitions(address, topic)?[0];
        ensure!(partition.leader >= 0 && partition.leader != old, "{partition:?}");
        Ok((partition.leader, partition.leader_epoch))
    })
}

/// Every leader change bumps the leader epoch. Otherwise a stale leader could not be detected.
pub fn new_leader_bumps_epoch(cluster: &mut Cluster) -> Result<String> {
    let name = "new-epoch";
    queries::create_topic(
        &cluster.bootstrap(),
        NewTopic::new(name, 1, 3).assigned(&[(0, &[1, 2, 3])]),
    )?;
    let before = queries::partitions(&cluster.bootstrap(), name)?.remove(0);
    cluster.kill(NodeId(before.leader.cast_unsigned()))?;
    let other = before
        .replicas
        .iter()
        .find(|id| **id != before.leader)
        .context("another replica")?;
    let (leader, epoch) = wait_for_new_leader(
        &cluster.address(NodeId(other.cast_unsigned()))?,
        name,
        before.leader,
    )?;
    cluster.start(NodeId(before.leader.cast_unsigned()))?;
    queries::wait_for_full_isr(&cluster.bootstrap(), name, Duration::from_secs(60))?;
    let old = before.leader_epoch;
    ensure!(
        epoch > old,
        "leader {leader} leads in epoch {epoch}, its predecessor in {old}"
    );
    Ok(format!("epoch {old}, then {epoch}"))
}

/// A leader with unreplicated records is killed. After it restarts, its log is byte-identical to the others.
pub fn diverged_leader_truncates(cluster: &mut Cluster) -> Result<String> {
    let name = "diverged";
    let new_topic = NewTopic::new(name, 1, 3)
        .assigned(&[(0, &[1, 2, 3])])
        .with("min.insync.replicas", "2");
    queries::create_topic(&cluster.bootstrap(), new_topic)?;
    let address = cluster.address(broker(1))?;
    let mut leader = queries::leader(&cluster.bootstrap(), name, 0)?;
    let kept = leader.produce(name, 0, -1, &Batch::new(&[b"a", b"b", b"c"]).bytes())?;
    expect("acks=all", kept.error, &[code::NONE])?;

    cluster.pause(broker(2))?;
    cluster.pause(broker(3))?;
    // One record per batch: truncation removes whole batches, so an off-by-one error must hit an existing batch.
    let mut alone = Connection::open(&address)?;
    for value in [b"lost 1", b"lost 2", b"lost 3"] {
        expect(
            "acks=1",
            alone.produce(name, 0, 1, &Batch::new(&[value]).bytes())?.error,
            &[code::NONE],
        )?;
    }
    cluster.kill(broker(1))?;
    cluster.resume(broker(2))?;
    cluster.resume(broker(3))?;
    let other_address = cluster.address(broker(2))?;
    let (next, _) = wait_for_new_leader(&other_address, name, 1)?;
    let mut leader = queries::leader(&other_address, name, 0)?;
    for value in [b"kept 1", b"kept 2"] {
        expect(
            "acks=all",
            leader.produce(name, 0, -1, &Batch::new(&[value]).bytes())?.error,
            &[code::NONE],
        )?;
    }
    cluster.start(broker(1))?;
    queries::wait_for_full_isr(&cluster.bootstrap(), name, Duration::from_secs(60))?;

    let segment = |id: NodeId| -> Result<Vec<u8>> {
        let dir = cluster.data_dir(id)?.join(format!("{name}-0"));
        Ok(std::fs::read(dir.join("00000000000000000000.log"))?)
    };
    let new_topic = segment(NodeId(next.cast_unsigned()))?;
    for id in cluster.brokers() {
        wait::until(
            &format!("broker {id} holds what the leader holds"),
            Duration::from_secs(20),
            || {
                let content = segment(id)?;
                ensure!(
                    content == new_topic,
                    "{} bytes, the leader {}",
                    content.len(),
                    new_topic.len()
                );
                Ok(())
            },
        )?;
    }
    Ok(format!("{} bytes, the same on all three", new_topic.len()))
}

#[test]
fn bc_024_the_high_watermark_stays_while_the_isr_is_below_its_minimum() {
    let mut cluster = Cluster::builder().brokers(3).start().unwrap();
    high_watermark_below_min_isr(&mut cluster).unwrap();
}
