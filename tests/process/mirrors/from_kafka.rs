//! Moves topics and groups from Apache Kafka, as the manual describes it, and compares the two clusters afterwards.
#![cfg(feature = "nightly")]

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Result, ensure};
use harness::client_config::SaslCredentials;
use harness::clients::millrace;
use harness::cluster::{Cluster, ClusterBuilder, broker};
use harness::raw::Batch;
use harness::raw::requests::FetchLimits;
use harness::raw::transactions::IsolationLevel::{Committed, Uncommitted};
use harness::tools::kafka;
use harness::{queries, wait};
use wire::batch::Batches;

use super::comparison::{ConsumedRecord, ensure_same_records, read_topic};
use super::fixture::{PASSWORD, secured};
use super::groups::Groups;
use super::load::{CODECS, COMPACTED, Load, PLAIN, TRANSACTIONAL};
use crate::report::at_least;

const TIMEOUT: Duration = Duration::from_secs(120);

/// Three brokers on each side, each of which is killed once. The mirror's user may only read and describe.
pub fn under_faults() -> Result<String> {
    let mut source = secured(cluster(3).apache_kafka()).start()?;
    let mut target = cluster(3).start()?;
    let options = authorize_mirror(&source)?;
    move_over(&mut source, &mut target, &options, |source, target| {
        for round in 1..=3 {
            for (cluster, id) in [
                (&mut *source, broker(round)),
                (&mut *target, broker(round % 3 + 1)),
            ] {
                cluster.kill(id)?;
                wait::sleep(Duration::from_secs(10));
                cluster.start_all()?;
                queries::wait_for_full_isr(&cluster.bootstrap(), PLAIN, TIMEOUT)?;
                queries::wait_for_full_isr(&cluster.bootstrap(), "__consumer_offsets", TIMEOUT)?;
            }
        }
        Ok(())
    })
}

/// One broker of an older release. The broker of the mirror restarts once.
pub fn briefly(jars: PathBuf) -> Result<String> {
    let source = cluster(1).apache_kafka().binaries(jars);
    let (mut source, mut target) = (source.start()?, cluster(1).start()?);
    let options = format!("--source {}", source.bootstrap());
    move_over(&mut source, &mut target, &options, |_, target| {
        target.kill(broker(1))?;
        target.start_all()
    })
}

pub fn cluster(brokers: u32) -> ClusterBuilder {
    (Cluster::builder().brokers(brokers))
        .set("offsets.topic.replication.factor", brokers)
        .set("offsets.topic.num.partitions", 5)
        .set("transaction.state.log.replication.factor", brokers)
        .set("transaction.state.log.min.isr", brokers.min(2))
        .set("transaction.state.log.num.partitions", 5)
        .set("group.initial.rebalance.delay.ms", 0)
        .set("log.cleaner.backoff.ms", 500)
}

/// Adds the ACLs that the manual names, and returns the options with which `millrace mirror` reaches the source.
fn authorize_mirror(source: &Cluster) -> Result<String> {
    for acl in [
        "--topic * --operation Read --operation DescribeConfigs",
        "--group * --operation Describe",
    ] {
        let line = format!("--add --allow-principal User:mirror {acl}");
        kafka::run_with(
            &(&source.bootstrap()).into(),
            "kafka-acls",
            &Vec::from_iter(line.split(' ')),
        )?;
    }
    let [_, config] = source.sasl_configs(&SaslCredentials::Password {
        mechanism: "PLAIN",
        user: "mirror".to_owned(),
        password: PASSWORD.to_owned(),
    });
    let file = source.dir().join("mirror.properties");
    std::fs::write(&file, config.properties())?;
    Ok(format!(
        "--source {} --source-config {}",
        config.bootstrap,
        file.display()
    ))
}

fn move_over(
    source: &mut Cluster,
    target: &mut Cluster,
    options: &str,
    inject_faults: impl FnOnce(&mut Cluster, &mut Cluster) -> Result<()>,
) -> Result<String> {
    let (from, to, mut groups) = (source.bootstrap(), target.bootstrap(), Groups::default());
    let load = Load::start(&from, i16::try_from(source.brokers().len())?)?;
    wait::until("the source has compacted", TIMEOUT, || {
        count_gaps(&read_topic(&from, COMPACTED, Uncommitted)?)
    })?;
    groups.consume(&from, 500)?;
    millrace(&to, &format!("mirror plan --include .* {options}"))?;
    millrace(&to, &format!("mirror create kafka --include .* {options}"))?;
    wait::until("the mirror has its topics", TIMEOUT, || {
        queries::leader(&to, TRANSACTIONAL, 0)
    })?;
    inject_faults(source, target)?;
    groups.consume(&from, 500)?;
    load.finish()?;
    millrace(&to, &format!("mirror verify kafka {options}"))?;
    millrace(&to, "mirror promote kafka")?;

    let comparison = compare([&from, &to])?;
    let [java, librdkafka] = groups.consume(&to, i32::MAX as usize)?;
    at_least("records after the cutover", java.min(librdkafka) as u64, 100)?;
    groups.ensure_exact(&from)?;
    let (_, _, end) = queries::leader(&from, PLAIN, 0)?.list_offset(PLAIN, 0, -1)?;
    let written = queries::leader(&to, PLAIN, 0)?.produce(PLAIN, 0, -1, &Batch::new(&[b"new"]).bytes())?;
    ensure!(
        (written.error, written.base_offset) == (0, end),
        "the first write: {written:?}, not at {end}"
    );
    Ok(format!(
        "{comparison}\nafter the cutover the Java group read {java} records and librdkafka's {librdkafka}, each once"
    ))
}

fn compare(clusters: [&str; 2]) -> Result<String> {
    let plain = ensure_same_records(clusters, PLAIN, Uncommitted)?;
    let all = ensure_same_records(clusters, TRANSACTIONAL, Uncommitted)?;
    let committed = ensure_same_records(clusters, TRANSACTIONAL, Committed)?;
    at_least("aborted records", (all - committed) as u64, 100)?;
    let gaps = compare_compacted(clusters)?;
    for topic in [PLAIN, COMPACTED, TRANSACTIONAL] {
        let fetched = queries::leader(clusters[1], topic, 0)?.fetch(topic, 0, 0, FetchLimits::default())?;
        let batches = Batches::new(fetched.records.into()).map_while(Result::ok);
        // The lowest three bits of the attributes, which end at this position, are the codec.
        let codecs: BTreeSet<u8> = batches.map(|batch| batch.bytes[22] & 7).collect();
        ensure!(
            codecs.len() == CODECS.len(),
            "{topic} has only the codecs {codecs:?}"
        );
    }
    Ok(format!(
        "the same {plain} plain records, {committed} committed and {} aborted ones, and a compacted topic with {gaps} gaps, in 5 codecs",
        all - committed
    ))
}

/// Each cluster compacts on its own, so only the latest record of each key must be in both.
fn compare_compacted(clusters: [&str; 2]) -> Result<u64> {
    let [source, mirror] = clusters.map(|bootstrap| read_topic(bootstrap, COMPACTED, Uncommitted));
    let (source, mirror) = (source?, mirror?);
    let latest = |records: &[ConsumedRecord]| {
        BTreeMap::from_iter(records.iter().map(|record| (record.key.clone(), record.clone())))
    };
    ensure!(
        latest(&source) == latest(&mirror),
        "the latest records of some keys differ"
    );
    for record in &source {
        let found = mirror.binary_search_by_key(&(record.partition, record.offset), |other| {
            (other.partition, other.offset)
        });
        ensure!(
            found.is_err() || found.is_ok_and(|index| mirror[index] == *record),
            "{record:?} differs"
        );
    }
    count_gaps(&mirror)
}

fn count_gaps(records: &[ConsumedRecord]) -> Result<u64> {
    let is_gap = |pair: &&[ConsumedRecord]| {
        pair[0].partition == pair[1].partition && pair[0].offset + 1 < pair[1].offset
    };
    at_least("gaps", records.windows(2).filter(is_gap).count() as u64, 1)
}
