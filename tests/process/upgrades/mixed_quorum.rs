//! A quorum whose controllers run two releases: each Raft message goes from each release to the other.
#![cfg(feature = "nightly")]

use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use harness::cli::Cli;
use harness::cluster::{Cluster, NodeId, broker, controller};
use harness::raw::{Connection, NewTopic, code};
use harness::{quorum, wait};

use crate::quorum::faults::wait_for_convergence;
use crate::quorum::store::churn_configs;
use crate::quorum::voters::{TIMEOUT, status, wait_for_voters};
use crate::report::at_least;

/// The log gets this many changes of one key, so that it is purged and a snapshot is far smaller.
const CHANGES: u32 = 500;
const CHANGE_BYTES: usize = 30_000;

/// Rolls three controllers from the release in `older` to this one and back, while a client creates topics.
pub fn upgrade_and_roll_back(older: &Path) -> Result<String> {
    let builder = Cluster::builder().controllers(3).partitionable();
    let mut cluster = builder.binaries(older.to_owned()).start()?;
    churn_configs(&cluster, CHANGES, CHANGE_BYTES)?;
    let address = cluster.address(broker(1))?;
    let is_done = AtomicBool::new(false);
    let (rolled, acknowledged) = std::thread::scope(|scope| {
        let client = scope.spawn(|| create_topics(&address, &is_done));
        let rolled = roll(&mut cluster, None)
            .context("during the upgrade")
            .and_then(|()| roll(&mut cluster, Some(older)).context("during the rollback"));
        is_done.store(true, Ordering::Relaxed);
        (rolled, client.join().expect("the client does not panic"))
    });
    rolled?;
    wait_for_convergence(&cluster, TIMEOUT)?;
    for id in cluster.controllers() {
        let image = quorum::image(&cluster.address(id)?)?;
        let lost = acknowledged
            .iter()
            .find(|name| image.topic_by_name(name).is_none());
        ensure!(lost.is_none(), "controller {id} lacks the topic {lost:?}");
    }
    let count = at_least("topics", acknowledged.len() as u64, 100)?;
    Ok(format!(
        "an election, a snapshot, voter changes and a transfer in each direction; all have the {count} acknowledged topics"
    ))
}

/// Returns the names of the topics whose creation was acknowledged.
fn create_topics(address: &str, is_done: &AtomicBool) -> Vec<String> {
    let mut acknowledged = Vec::new();
    for number in (0..).take_while(|_| !is_done.load(Ordering::Relaxed)) {
        let name = format!("topic-{number}");
        let created = Connection::open(address)
            .and_then(|mut connection| connection.create_topics(&[NewTopic::new(&name, 1, 1)]));
        if created.is_ok_and(|topics| topics[0].1 == code::NONE) {
            acknowledged.push(name);
        }
        wait::sleep(Duration::from_millis(50));
    }
    acknowledged
}

/// Moves all controllers to this release, or to the one in `older`. The first one leads the others before they follow it.
fn roll(cluster: &mut Cluster, older: Option<&Path>) -> Result<()> {
    let [first, second, third] = [1, 2, 3].map(controller);
    switch_release(cluster, first, older)?;
    elect(cluster, first, second, third).context("an election")?;
    install_snapshot(cluster, first, second).context("a snapshot")?;
    transfer(cluster, first, second, third).context("a transfer")?;
    switch_release(cluster, second, older)?;
    switch_release(cluster, third, older)
}

fn switch_release(cluster: &mut Cluster, id: NodeId, older: Option<&Path>) -> Result<()> {
    cluster.terminate(id)?;
    match older {
        Some(dir) => cluster.roll_back(id, dir)?,
        None => cluster.upgrade(id)?,
    }
    cluster.start(id)?;
    wait_for_voters(cluster, 1..=3)
}

/// Elects `winner` with the vote of `voter`, whose log is shorter, while `absent` is down.
fn elect(cluster: &mut Cluster, winner: NodeId, voter: NodeId, absent: NodeId) -> Result<()> {
    cluster.kill(voter)?;
    let from = wait::until("a leader", TIMEOUT, || status(cluster))?.committed_end;
    wait::until("more commits", TIMEOUT, || {
        ensure!(from + 20 < status(cluster)?.committed_end, "too few");
        Ok(())
    })?;
    cluster.kill(absent)?;
    cluster.restart(winner)?;
    cluster.start(voter)?;
    expect_leader(cluster, winner)?;
    cluster.start(absent)?;
    wait_for_voters(cluster, 1..=3)
}

/// The leader also moves the follower's vote to its new directory.
fn install_snapshot(cluster: &mut Cluster, leader: NodeId, follower: NodeId) -> Result<()> {
    cluster.kill(follower)?;
    cluster.wipe(follower)?;
    let bytes_before = cluster.bytes_between_nodes();
    cluster.start(follower)?;
    wait_for_voters(cluster, 1..=3)?;
    let sent_bytes = cluster.bytes_between_nodes() - bytes_before;
    ensure!(
        sent_bytes < CHANGES as usize * CHANGE_BYTES,
        "{sent_bytes} bytes were sent, which may be the whole log"
    );
    expect_leader(cluster, leader)
}

/// With `removed` out of the quorum, `target` needs the vote of `leader`, which resigns because it is removed too.
fn transfer(cluster: &mut Cluster, leader: NodeId, target: NodeId, removed: NodeId) -> Result<()> {
    let cli = Cli::for_cluster(cluster)?;
    let log_start = cluster.log(leader)?.len();
    cli.run(&format!("controller remove {removed} --timeout 90"))?;
    let term = status(cluster)?.term;
    cli.run(&format!("controller remove {leader} --timeout 90"))?;
    expect_leader(cluster, target)?;
    ensure!(
        status(cluster)?.term == term + 1,
        "it took more than one election"
    );
    ensure!(
        cluster.log(leader)?[log_start..].contains("transferred quorum leadership"),
        "{leader} reports no transfer"
    );
    for id in [leader, removed] {
        cli.run(&format!("controller add {id} --timeout 90"))?;
    }
    wait_for_voters(cluster, 1..=3)
}

fn expect_leader(cluster: &Cluster, expected: NodeId) -> Result<()> {
    let leader = quorum::active(cluster)?;
    ensure!(leader == expected, "{leader} leads instead of {expected}");
    Ok(())
}
