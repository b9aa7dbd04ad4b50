//! Cluster metrics are correct and include everything that dashboards and alerts use.

use std::time::Duration;

use tests::cluster::{Cluster, broker, controller};
use tests::fixtures::metrics::{scrape_all, sum, values};
use tests::raw::batch::Batch;
use tests::raw::requests::{NewTopic, code};
use tests::{http_probe, queries, wait};

const TIMEOUT: Duration = Duration::from_secs(60);

/// Uses more partitions than get per-partition series.
#[test]
fn under_replicated_counts_follow_the_isr() {
    let mut cluster = Cluster::builder()
        .brokers(2)
        .set("min.insync.replicas", 2)
        .start()
        .unwrap();
    queries::create_topic(&cluster.bootstrap(), NewTopic::new("orders", 230, 2)).unwrap();
    wait::until_equal("its logs are shown", TIMEOUT, 201, || {
        Ok(values(&scrape_all(&cluster, &[broker(1)])?, "kafka_log_log_size").len())
    })
    .unwrap();
    let counted = |cluster: &Cluster| {
        let scrape = scrape_all(cluster, &[broker(1)])?;
        assert_eq!(values(&scrape, "kafka_log_log_size").len(), 201);
        let names = [
            "kafka_server_replicamanager_underreplicatedpartitions",
            "kafka_server_replicamanager_underminisrpartitioncount",
            "kafka_cluster_partition_underminisr",
            "kafka_cluster_partition_atminisr",
            "kafka_server_replicamanager_isrexpands_total",
        ];
        Ok(names.map(|name| sum(&scrape, name) as u32))
    };
    cluster.terminate(broker(2)).unwrap();
    wait::until_equal("one is away", TIMEOUT, [230, 230, 230, 0, 0], || {
        counted(&cluster)
    })
    .unwrap();
    cluster.start(broker(2)).unwrap();
    wait::until_equal("it is back", TIMEOUT, [0, 0, 0, 230, 230], || counted(&cluster)).unwrap();
}

#[test]
fn an_unclean_election_is_counted_once_and_the_log_names_its_partition() {
    let mut cluster = Cluster::builder().start().unwrap();
    let (bootstrap, only) = (cluster.bootstrap(), controller(1));
    queries::create_topic(&bootstrap, NewTopic::new("orders", 1, 1)).unwrap();
    cluster.terminate(broker(1)).unwrap();
    cluster.wipe(broker(1)).unwrap();
    cluster.start_all().unwrap();
    let counted = |cluster: &Cluster| {
        http_probe::ready(&cluster.metrics_address(only)?)?;
        Ok(sum(
            &scrape_all(cluster, &[only])?,
            "kafka_controller_controllerstats_uncleanleaderelections_total",
        ))
    };
    wait::until_equal("it is counted", TIMEOUT, 1.0, || counted(&cluster)).unwrap();

    cluster.terminate(only).unwrap();
    let log = cluster.log(only).unwrap();
    let output = log.lines().find(|line| line.contains("unclean leader election"));
    assert!(output.unwrap().ends_with("partition=orders-0 leader=1"), "{log}");
    cluster.start(only).unwrap();
    assert_eq!(
        wait::until("it has replayed its log", TIMEOUT, || counted(&cluster)).unwrap(),
        0.0
    );
}

/// Each follower's session holds 200 idle partitions, so reading them all would cost 400 reads per record.
#[test]
fn replica_fetches_do_not_read_idle_partitions() {
    const RECORDS: u32 = 300;
    let cluster = Cluster::builder().brokers(3).start().unwrap();
    let bootstrap = cluster.bootstrap();
    for (topic, partitions) in [("idle", 600), ("busy", 1)] {
        queries::create_topic(&bootstrap, NewTopic::new(topic, partitions, 3)).unwrap();
    }
    let batch = Batch::new(&[b"x"]).bytes();
    wait::until_equal("a first write", TIMEOUT, code::NONE, || {
        let mut leader = queries::leader(&bootstrap, "busy", 0)?;
        Ok(leader.produce("busy", 0, -1, &batch)?.error)
    })
    .unwrap();
    let reads = || {
        let scrape = scrape_all(&cluster, &[broker(1), broker(2), broker(3)]).unwrap();
        sum(&scrape, "millrace_broker_fetch_partition_reads_total")
    };

    let before = reads();
    let mut leader = queries::leader(&bootstrap, "busy", 0).unwrap();
    for _ in 0..RECORDS {
        assert_eq!(leader.produce("busy", 0, -1, &batch).unwrap().error, code::NONE);
    }

    let reads_per_record = (reads() - before) / f64::from(RECORDS);
    assert!((2.0..50.0).contains(&reads_per_record), "{reads_per_record}");
}
