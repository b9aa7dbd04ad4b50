//! Adding, removing and moving controllers.
#![cfg(feature = "ci")]

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use grpc::v1::StatusReply;
use harness::clients::millrace;
use harness::cluster::{Cluster, NodeId, broker, controller, ports};
use harness::error_codes::expect_failure;
use harness::raw::NewTopic;
use harness::tools::kafka;
#[cfg(feature = "librdkafka")]
use harness::tools::load::under_load;
use harness::{http_probe, needs, queries, quorum, wait};

pub const TIMEOUT: Duration = Duration::from_secs(90);

/// Returns the active controller's status.
pub fn status(cluster: &Cluster) -> Result<StatusReply> {
    quorum::status(&cluster.address(quorum::active_now(cluster)?)?)
}

/// Returns the directory ID in a node's `meta.properties`.
pub fn directory_id(cluster: &Cluster, id: NodeId) -> Result<String> {
    let text = std::fs::read_to_string(cluster.data_dir(id)?.join("meta.properties"))?;
    let found = text.lines().find_map(|line| line.strip_prefix("directory.id="));
    Ok(found.context("no directory.id")?.to_owned())
}

/// Waits until exactly these controllers are voters, with their current directory ids, and are ready.
pub fn wait_for_voters(cluster: &Cluster, expected: impl IntoIterator<Item = u32>) -> Result<()> {
    let expected: Vec<NodeId> = expected.into_iter().map(controller).collect();
    wait::until(&format!("{expected:?} vote"), TIMEOUT, || {
        let voters = status(cluster)?.voters;
        ensure!(voters.len() == expected.len(), "{voters:?}");
        for (id, voter) in expected.iter().zip(voters) {
            ensure!(voter.directory == directory_id(cluster, *id)?, "{voter:?}");
            http_probe::ready(&cluster.metrics_address(*id)?)?;
        }
        Ok(())
    })
}

/// BC-031: a follower starts while the leader has more listeners than the voter list names.
pub fn more_listeners() -> Result<String> {
    let mut cluster = Cluster::builder().controllers(3).start()?;
    wait_for_voters(&cluster, 1..=3)?;
    for id in [1, 2].map(controller) {
        let listeners = format!(
            "CONTROLLER://{},SECOND://127.0.0.1:{}",
            cluster.address(id)?,
            ports::free()?
        );
        cluster.configure(
            id,
            &[
                ("listeners", &listeners),
                ("controller.listener.names", "CONTROLLER,SECOND"),
            ],
        )?;
        cluster.terminate(id)?;
        cluster.start(id)?;
        wait_for_voters(&cluster, 1..=3)?;
    }
    cluster.terminate(controller(3))?;
    let leader = quorum::active(&cluster)?;
    cluster.start(controller(3))?;
    wait_for_voters(&cluster, 1..=3)?;
    Ok(format!(
        "103 has one listener, and follows {leader}, which has two"
    ))
}

const AUTO_JOIN: &str = "controller.quorum.auto.join.enable";

/// Replaces a node's static voters with the first `first` controllers as bootstrap servers. Takes effect at its next
/// start.
fn use_bootstrap_servers(cluster: &Cluster, id: NodeId, first: u32) -> Result<()> {
    let servers: Vec<String> = (1..=first)
        .map(|n| cluster.address(controller(n)))
        .collect::<Result<_>>()?;
    let keys = [
        ("controller.quorum.voters", ""),
        ("controller.quorum.bootstrap.servers", &servers.join(",")),
    ];
    cluster.configure(id, &keys)
}

/// Waits until a controller has replicated for two seconds, long enough to be promoted, and is still an observer.
fn expect_observer(cluster: &Cluster, id: NodeId) -> Result<()> {
    let from = wait::until("a leader", TIMEOUT, || status(cluster))?.committed_end;
    wait::until(&format!("{id} observes"), TIMEOUT, || {
        let observers = status(cluster)?.observers;
        ensure!(
            observers
                .iter()
                .any(|one| one.id == id.0.cast_signed() && from + 5 <= one.log_end),
            "{observers:?}"
        );
        let output = http_probe::get(&cluster.metrics_address(id)?, "/readyz")?.body;
        ensure!(output.starts_with("observer"), "{output}");
        Ok(())
    })
}

fn lose_disk(cluster: &mut Cluster, n: u32, among: u32) -> Result<()> {
    let id = controller(n);
    cluster.kill(id)?;
    cluster.wipe(id)?;
    use_bootstrap_servers(cluster, id, among)?;
    cluster.start(id)
}

/// Scales the quorum 1 → 3 → 5 → 3 under load, and each controller loses its disk once. The brokers are configured with
/// only the first controller, which is eventually removed.
#[cfg(feature = "librdkafka")]
pub fn scale_out_and_in() -> Result<String> {
    let all = Cluster::builder().controllers(5).brokers(3);
    let mut cluster = all.set("min.insync.replicas", 2).prepare()?;
    for id in [cluster.controllers(), cluster.brokers()].concat() {
        use_bootstrap_servers(&cluster, id, 1)?;
    }
    for id in [controller(1), broker(1), broker(2), broker(3)] {
        cluster.start(id)?;
    }
    cluster.wait_until_serving()?;
    let bootstrap = cluster.bootstrap();
    under_load::run(&bootstrap.as_str().into(), "orders", 6, || {
        for id in [2, 3].map(controller) {
            cluster.configure(id, &[(AUTO_JOIN, "true")])?;
            cluster.start(id)?;
        }
        wait_for_voters(&cluster, 1..=3)?;
        for n in [1, 2] {
            lose_disk(&mut cluster, n, 3)?;
            wait_for_voters(&cluster, 1..=3)?;
        }
        for id in [4, 5].map(controller) {
            cluster.start(id)?;
            millrace(&bootstrap, &format!("controller add {id} --timeout 90"))?;
        }
        wait_for_voters(&cluster, 1..=5)?;
        lose_disk(&mut cluster, 4, 5)?;
        lose_disk(&mut cluster, 5, 5)?;
        wait_for_voters(&cluster, 1..=5)?;
        let third = cluster.address(controller(3))?;
        for id in [1, 2].map(controller) {
            millrace(
                "nowhere:1",
                &format!("controller remove {id} --timeout 90 --controllers {third}"),
            )?;
            cluster.terminate(id)?;
        }
        wait_for_voters(&cluster, 3..=5)?;
        lose_disk(&mut cluster, 3, 5)?;
        wait_for_voters(&cluster, 3..=5)?;
        cluster.kill(quorum::active(&cluster)?)?;
        queries::create_topic(&bootstrap, NewTopic::new("after", 1, 3))
    })
}

/// BC-030, with Kafka's tool: the active controller is removed, and stays out although it is a static voter with
/// auto-join enabled.
pub fn removed_stays_out() -> Result<String> {
    let mut cluster = Cluster::builder().controllers(3).start()?;
    wait_for_voters(&cluster, 1..=3)?;
    let (bootstrap, gone) = (cluster.bootstrap(), quorum::active(&cluster)?);
    let tool = |line: &str| {
        let line = format!("--bootstrap-server {bootstrap} {line}");
        kafka::run("kafka-metadata-quorum", &line.split(' ').collect::<Vec<_>>())
    };
    let remove = format!(
        "remove-controller --controller-id {gone} --controller-directory-id={}",
        directory_id(&cluster, gone)?
    );
    tool(&remove)?;
    expect_observer(&cluster, gone)?;
    expect_failure(
        millrace(&bootstrap, &format!("controller remove {gone}")),
        "VOTER_NOT_FOUND",
    )?;
    cluster.configure(gone, &[(AUTO_JOIN, "true")])?;
    for id in cluster.controllers() {
        cluster.restart(id)?;
    }
    expect_observer(&cluster, gone)?;

    tool(&format!(
        "--command-config {} add-controller",
        cluster.config_path(gone)?.display()
    ))?;
    wait_for_voters(&cluster, 1..=3)?;
    expect_failure(
        millrace(&bootstrap, &format!("controller add {gone}")),
        "DUPLICATE_VOTER",
    )?;
    cluster.terminate(gone)?;
    tool(&remove)?;
    cluster.start(gone)?;
    expect_observer(&cluster, gone)?;
    lose_disk(&mut cluster, gone.0 - 100, 3)?;
    wait_for_voters(&cluster, 1..=3)?;
    Ok(format!(
        "{gone} led, was removed running and stopped, and observed; added by the tool, and by itself on a new directory"
    ))
}

/// BC-051: all host names in the log stop resolving at once. Then each controller moves again in turn, without
/// reconfiguring the other nodes.
pub fn renamed() -> Result<String> {
    let mut cluster = Cluster::builder().controllers(3).use_hostnames().start()?;
    let bootstrap = cluster.bootstrap();
    queries::create_topic(&bootstrap, NewTopic::new("before", 1, 1))?;
    wait_for_voters(&cluster, 1..=3)?;
    for id in [cluster.brokers(), cluster.controllers()].concat() {
        cluster.terminate(id)?;
        cluster.unresolve(id)?;
        use_bootstrap_servers(&cluster, id, 3)?;
    }
    cluster.start_all()?;
    for id in cluster.controllers() {
        wait_for_voters(&cluster, 1..=3)?;
        // The broker must learn of each move before its last known address disappears.
        queries::create_topic(&bootstrap, NewTopic::new(&format!("while-{id}"), 1, 1))?;
        cluster.terminate(id)?;
        cluster.move_to(id, "127.0.0.2")?;
        cluster.unresolve(id)?;
        cluster.start(id)?;
    }
    wait_for_voters(&cluster, 1..=3)?;
    wait::until("the log has the last address", TIMEOUT, || {
        let logs: String = cluster
            .controllers()
            .into_iter()
            .map(|id| cluster.log(id))
            .collect::<Result<_>>()?;
        let last = cluster.address(controller(3))?;
        logs.lines()
            .position(|line| line.contains("updated the membership entry") && line.contains(&last))
            .context("not yet")
    })?;
    queries::create_topic(&bootstrap, NewTopic::new("meanwhile", 1, 1))?;
    // No config file contains their current addresses.
    cluster.kill_all(&cluster.controllers())?;
    cluster.start_all()?;
    wait_for_voters(&cluster, 1..=3)?;
    queries::create_topic(&bootstrap, NewTopic::new("after", 1, 1))?;
    queries::wait_for_full_isr(&bootstrap, "before", TIMEOUT)?;
    Ok("all at once and one by one, without a command".to_owned())
}

/// Three static voters, running `initial_binaries` if given, are rolled to bootstrap servers under load. Then one is
/// replaced.
#[cfg(feature = "librdkafka")]
pub fn static_to_dynamic_quorum(initial_binaries: Option<PathBuf>) -> Result<String> {
    let all = Cluster::builder().controllers(4).brokers(3);
    let mut cluster = initial_binaries
        .into_iter()
        .fold(all, |all, dir| all.binaries(dir))
        .prepare()?;
    let (three, _) = cluster.voters().rsplit_once(',').context("four voters")?;
    let (three, initial_nodes) = (
        three.to_owned(),
        [[1, 2, 3].map(controller), [1, 2, 3].map(broker)].concat(),
    );
    for id in &initial_nodes {
        cluster.configure(*id, &[("controller.quorum.voters", &three)])?;
        cluster.start(*id)?;
    }
    cluster.wait_until_serving()?;
    let bootstrap = cluster.bootstrap();
    under_load::run(&bootstrap.as_str().into(), "orders", 6, || {
        for id in initial_nodes.into_iter().chain([controller(4)]) {
            wait_for_voters(&cluster, 1..=3)?;
            queries::wait_for_full_isr(&bootstrap, "orders", TIMEOUT)?;
            if cluster.is_running(id) {
                cluster.terminate(id)?;
            }
            cluster.upgrade(id)?;
            use_bootstrap_servers(&cluster, id, 3)?;
            cluster.start(id)?;
        }
        expect_observer(&cluster, controller(4))?;
        millrace(&bootstrap, "controller add 104 --timeout 90")?;
        millrace(&bootstrap, "controller remove 101 --timeout 90")?;
        wait_for_voters(&cluster, 2..=4)
    })
}

#[test]
#[cfg(feature = "librdkafka")]
fn quorum_scales_and_replaces_every_disk_without_client_errors() {
    scale_out_and_in().unwrap();
}

/// BC-030.
#[test]
fn a_controller_that_was_removed_does_not_join_again_by_itself() {
    needs!(Java);
    removed_stays_out().unwrap();
}

/// BC-051.
#[test]
fn controllers_find_each_other_under_new_names() {
    needs!(Unshare);
    renamed().unwrap();
}

#[test]
#[cfg(feature = "librdkafka")]
fn static_quorum_migrates_to_dynamic_without_downtime() {
    static_to_dynamic_quorum(None).unwrap();
}

/// BC-031.
#[test]
fn a_follower_starts_beside_a_leader_with_more_listeners() {
    more_listeners().unwrap();
}
