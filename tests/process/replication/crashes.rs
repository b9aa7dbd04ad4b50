//! Elections after every broker has crashed, and the records that an unclean election truncates.
#![cfg(feature = "ci")]

use std::fs::OpenOptions;

use harness::cli::Cli;
use harness::cluster::{Cluster, broker};
use harness::raw::NewTopic;
use harness::tiered::partition::{OffsetSpec, offset};
use harness::{TIMEOUT, queries, wait};

use crate::tiered_storage::fixture::{batch, value};

fn start(replicas: &[i32], min_isr: &str) -> (Cluster, Cli) {
    let cluster = Cluster::builder().brokers(replicas.len() as u32).start().unwrap();
    let topic = NewTopic::new("orders", -1, -1).assigned(&[(0, replicas)]);
    queries::create_topic(&cluster.bootstrap(), topic.with("min.insync.replicas", min_isr)).unwrap();
    let cli = Cli::for_cluster(&cluster).unwrap();
    (cluster, cli)
}

fn write(cluster: &Cluster, offset: i64) {
    let appended = queries::append(&cluster.bootstrap(), ("orders", 0), &batch(offset));
    assert_eq!(appended.unwrap(), offset);
}

/// Kills a broker, and waits until the controller has fenced it.
fn kill(cluster: &mut Cluster, cli: &Cli, id: u32) {
    cluster.kill(broker(id)).unwrap();
    wait_for_state(cli, id, " fenced");
}

fn wait_for_state(cli: &Cli, id: u32, state: &str) {
    cli.wait_for_output(&format!("metadata show /brokers/{id}/state"), state)
        .unwrap();
}

/// The broker that lost power was once elected as the last known leader, and the complete logs were truncated.
#[test]
fn a_last_leader_that_lost_power_waits_for_a_complete_log() {
    let (mut cluster, cli) = start(&[1, 2, 3], "2");
    write(&cluster, 0);
    write(&cluster, 10);
    for id in [3, 2, 1] {
        kill(&mut cluster, &cli, id);
    }
    let segment = cluster
        .data_dir(broker(1))
        .unwrap()
        .join(format!("orders-0/{:020}.log", 0));
    let segment = OpenOptions::new().write(true).open(segment).unwrap();
    segment.set_len(batch(0).bytes().len() as u64).unwrap();
    cluster.start(broker(2)).unwrap();
    wait_for_state(&cli, 2, "unfenced");
    kill(&mut cluster, &cli, 2);

    cluster.start(broker(1)).unwrap();
    wait_for_state(&cli, 1, "unfenced");
    let explained = cli.run("explain partition orders-0").unwrap();
    assert!(
        explained.contains("no leader") && explained.contains("next: start brokers 2,3"),
        "{explained}"
    );
    cluster.start(broker(2)).unwrap();

    let end = || offset(&cluster.bootstrap(), ("orders", 0), OffsetSpec::Latest);
    wait::until_equal("the log end", TIMEOUT, 20, end).unwrap();
    assert!(!cli.run("explain partition orders-0").unwrap().contains("unclean"));
}

#[test]
fn the_records_that_an_unclean_election_loses_can_be_printed() {
    let (mut cluster, cli) = start(&[1, 2], "1");
    write(&cluster, 0);
    kill(&mut cluster, &cli, 2);
    write(&cluster, 10);
    kill(&mut cluster, &cli, 1);
    cluster.start(broker(2)).unwrap();
    wait_for_state(&cli, 2, "unfenced");
    cli.run("partition recover orders-0 --execute").unwrap();

    cluster.start(broker(1)).unwrap();
    queries::wait_for_full_isr(&cluster.bootstrap(), "orders", TIMEOUT).unwrap();

    let dir = cluster.data_dir(broker(1)).unwrap();
    let files = cli.json(&format!("log truncated {}", dir.display())).unwrap();
    assert_eq!(files[0]["first_offset"], 10, "{files}");
    let dump = format!(
        "log dump --detail contents {}",
        files[0]["file"].as_str().unwrap()
    );
    cli.expect_exit(&dump, 0, &[&value(10), &value(19)]).unwrap();
}
