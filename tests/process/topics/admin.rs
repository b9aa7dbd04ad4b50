//! New partitions, auto-creation, DeleteRecords, and invalid names and assignments: BC-154.
#![cfg(feature = "ci")]

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use harness::cluster::{Cluster, broker};
use harness::error_codes::expect;
use harness::raw::requests::FetchLimits;
use harness::raw::{Batch, Connection, NewTopic, code};
use harness::session::{cluster_with_records, run};
use harness::{queries, wait};

/// BC-154: invalid topics are rejected, and nothing is written outside the data directories.
pub fn invalid_topics(cluster: &Cluster) -> Result<String> {
    let bootstrap = cluster.bootstrap();
    let outside = entries(cluster.dir())?;
    let mut connection = Connection::open(bootstrap.split(',').next().context("an address")?)?;
    let mut create = |topic: NewTopic| -> Result<i16> {
        Ok(connection
            .create_topics(&[topic])?
            .first()
            .context("an answer")?
            .1)
    };
    let long = "x".repeat(250);
    for name in ["..", ".", "a/b", &long, "", "a b", "a\0b", "../../escape"] {
        let what = format!("{:?}", &name[..name.len().min(20)]);
        expect(
            &what,
            create(NewTopic::new(name, 1, 1))?,
            &[code::INVALID_TOPIC_EXCEPTION],
        )?;
    }
    queries::create_topic(&bootstrap, NewTopic::new("bc.154", 1, 1))?;
    let clash = create(NewTopic::new("bc_154", 1, 1))?;
    expect(
        "a name that differs by a dot",
        clash,
        &[code::INVALID_TOPIC_EXCEPTION],
    )?;
    expect(
        "the same name again",
        create(NewTopic::new("bc.154", 1, 1))?,
        &[code::TOPIC_ALREADY_EXISTS],
    )?;
    let holes = NewTopic::new("bc-154-holes", 2, 1).assigned(&[(0, &[1]), (2, &[1])]);
    expect(
        "partitions 0 and 2",
        create(holes)?,
        &[code::INVALID_REPLICA_ASSIGNMENT],
    )?;
    let twice = NewTopic::new("bc-154-twice", 1, 1).assigned(&[(0, &[1, 1])]);
    expect(
        "a replica twice",
        create(twice)?,
        &[code::INVALID_REPLICA_ASSIGNMENT],
    )?;
    expect(
        "no partitions",
        create(NewTopic::new("bc-154-zero", 0, 1))?,
        &[code::INVALID_PARTITIONS],
    )?;
    let absurd = NewTopic::new("bc-154-config", 1, 1).with("retention.ms", "soon");
    expect(
        "a config of the wrong type",
        create(absurd)?,
        &[code::INVALID_CONFIG],
    )?;
    ensure!(
        entries(cluster.dir())? == outside,
        "something was written outside the data directories"
    );
    Ok("14 requests refused, nothing outside the data directories".to_owned())
}

/// Returns the sorted names of the entries of `dir`.
fn entries(dir: &Path) -> Result<Vec<String>> {
    let names = std::fs::read_dir(dir)?.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned()));
    let mut names = names.collect::<Result<Vec<String>>>()?;
    names.sort();
    Ok(names)
}

/// Deleted records are gone on every replica when the response arrives, and stay deleted after a failover.
pub fn delete_records_on_all_replicas(cluster: &mut Cluster) -> Result<()> {
    let (topic, bootstrap) = ("deleted", cluster.bootstrap());
    queries::create_topic(
        &bootstrap,
        NewTopic::new(topic, 1, 3).assigned(&[(0, &[1, 2, 3])]),
    )?;
    let mut leader = queries::leader(&bootstrap, topic, 0)?;
    for record in [b"0", b"1", b"2", b"3", b"4"] {
        let produced = leader.produce(topic, 0, -1, &Batch::new(&[record]).bytes())?;
        expect("a record", produced.error, &[code::NONE])?;
    }
    ensure!(
        leader.delete_records(topic, 0, 3)? == (code::NONE, 3),
        "not deleted up to 3"
    );
    ensure!(
        leader.delete_records(topic, 0, 1)? == (code::NONE, 3),
        "the start went back"
    );
    ensure!(
        leader.delete_records(topic, 0, 6)? == (code::OFFSET_OUT_OF_RANGE, -1),
        "what is not there was deleted"
    );
    let old = leader.fetch(topic, 0, 2, FetchLimits::default())?;
    expect("a deleted record", old.error, &[code::OFFSET_OUT_OF_RANGE])?;
    let mut follower = Connection::open(&cluster.address(broker(2))?)?;
    let at_follower = follower.delete_records(topic, 0, 4)?;
    expect(
        "asked of a follower",
        at_follower.0,
        &[code::NOT_LEADER_OR_FOLLOWER],
    )?;

    cluster.kill(broker(1))?;
    let address = cluster.address(broker(2))?;
    wait::until("another leader", Duration::from_secs(30), || {
        let leader = queries::partitions(&address, topic)?[0].leader;
        ensure!([2, 3].contains(&leader), "led by {leader}");
        Ok(())
    })?;
    let (_, _, earliest) = queries::leader(&address, topic, 0)?.list_offset(topic, 0, -2)?;
    ensure!(earliest == 3, "the log starts at {earliest} after a failover");
    cluster.start(broker(1))?;
    queries::wait_for_full_isr(&bootstrap, topic, Duration::from_secs(60))?;
    Ok(())
}

/// A topic that a client requests is auto-created with the defaults, unless its name is invalid.
#[test]
fn auto_created_topic_gets_the_defaults() -> Result<()> {
    let cluster = Cluster::builder()
        .brokers(2)
        .set("num.partitions", 3)
        .set("default.replication.factor", 2)
        .start()?;
    let address = cluster.address(broker(1))?;
    let mut connection = Connection::open(&address)?;
    let first = connection.auto_create_topic("named")?;
    expect("the first answer", first, &[code::UNKNOWN_TOPIC_OR_PARTITION, 5])?;
    wait::until_equal("the topic", Duration::from_secs(30), code::NONE, || {
        connection.auto_create_topic("named")
    })?;
    queries::wait_for_full_isr(&cluster.bootstrap(), "named", Duration::from_secs(30))?;
    expect(
        "no name",
        connection.auto_create_topic("a b")?,
        &[code::INVALID_TOPIC_EXCEPTION],
    )?;
    let partitions = queries::partitions(&address, "named")?;
    assert_eq!((partitions.len(), partitions[0].replicas.len()), (3, 2));
    Ok(())
}

#[test]
fn a_topic_gets_more_partitions_and_keeps_those_it_has() {
    let cluster = Cluster::builder().start().unwrap();
    let bootstrap = cluster.bootstrap();
    queries::create_topic(&bootstrap, NewTopic::new("orders", 1, 1)).unwrap();
    let mut connection = Connection::open(&bootstrap).unwrap();
    assert_eq!(connection.create_partitions("orders", 3).unwrap(), code::NONE);
    wait::until_equal("three partitions", std::time::Duration::from_secs(60), 3, || {
        Ok(queries::partitions(&bootstrap, "orders")?.len())
    })
    .unwrap();
    queries::leader(&bootstrap, "orders", 2).unwrap();
    assert_eq!(
        connection.create_partitions("orders", 3).unwrap(),
        code::INVALID_PARTITIONS
    );
    assert_eq!(
        connection.create_partitions("nothing", 3).unwrap(),
        code::UNKNOWN_TOPIC_OR_PARTITION
    );
}

#[test]
fn a_topic_gets_more_partitions_and_never_fewer() {
    let cluster = cluster_with_records(&[0, 0]);
    run(&cluster, "topic alter t --partitions 9 --validate-only").success();
    assert_eq!(
        run(&cluster, "topic alter t --partitions 5").success(),
        "t has 5 partitions instead of 2\n"
    );
    run(&cluster, "topic alter t --partitions 3").expect_exit(1, "INVALID_PARTITIONS");
    run(&cluster, "topic alter __consumer_offsets --partitions 99")
        .expect_exit(1, "cannot change the partition count");
    assert_eq!(queries::partitions(&cluster.bootstrap(), "t").unwrap().len(), 5);
}
