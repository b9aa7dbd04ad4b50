//! Brokers that are down, cut off or without their files.
#![cfg(feature = "ci")]

use anyhow::{Context as _, Result, bail};
use harness::cluster::{broker, controller};
use harness::findings::Views;
use harness::session::{brokers, run};
use harness::{TIMEOUT, wait};

use super::fixture::{check_ledger, start_named, wait_for_metric, write_ledger};

#[test]
fn stopped_brokers_are_started_as_advised() -> Result<()> {
    let mut cluster = brokers(4).set("min.insync.replicas", 2).start()?;
    write_ledger(&cluster, &[1, 2, 3]);
    let views = Views::open(&cluster)?;

    cluster.terminate(broker(3))?;
    views.agree_on("partition-under-replicated")?;
    let fenced = views.agree_on("broker-fenced")?;
    wait_for_metric(&cluster, controller(1), "broker-fenced", "degraded")?;
    start_named(&mut cluster, &fenced.step(0).text)?;
    views.cleared(&["partition-under-replicated", "broker-fenced"])?;

    cluster.kill(broker(3))?;
    views.agree_on("broker-fenced")?;
    cluster.kill(broker(2))?;
    crate::cli::fixture::wait_for(&cluster, "status", 0, &["because brokers 2,3 are down"]);
    let read_only = views.agree_on("partition-under-min-isr")?;
    start_named(&mut cluster, &read_only.step(0).text)?;
    views.cleared(&["partition-under-min-isr"])?;
    check_ledger(&cluster)
}

/// `status` once promised that one of the two would be enough.
#[test]
fn a_partition_whose_replicas_have_all_crashed_gets_a_leader_from_the_first_step() -> Result<()> {
    let mut cluster = brokers(3).set("min.insync.replicas", 2).start()?;
    write_ledger(&cluster, &[2, 3]);
    let views = Views::open(&cluster)?;
    cluster.kill_all(&[broker(2), broker(3)])?;
    crate::cli::fixture::wait_for(&cluster, "status", 0, &["because brokers 2,3 are down"]);

    let finding = views.agree_on("partition-leaderless")?;

    assert!(finding.step(1).gives_up_data);
    let status: serde_json::Value = serde_json::from_str(&run(&cluster, "status --json").success())?;
    let causes = status["explained"]["causes"].as_array().context("the causes")?;
    assert!(
        !causes.is_empty() && causes.iter().all(|cause| cause["since"].is_object()),
        "{causes:?}"
    );
    start_named(&mut cluster, &finding.step(0).text)?;
    views.cleared(&["partition-leaderless"])?;
    check_ledger(&cluster)
}

#[test]
fn the_last_resort_for_a_partition_elects_a_leader_and_its_loss_is_acknowledged_as_advised() -> Result<()> {
    let mut cluster = brokers(2).set("min.insync.replicas", 1).start()?;
    cluster.expect_in_logs("unclean");
    cluster.expect_in_logs("truncated");
    write_ledger(&cluster, &[2, 1]);
    let views = Views::open(&cluster)?;
    cluster.terminate(broker(1))?;
    cluster.terminate(broker(2))?;
    cluster.start(broker(1))?;
    crate::cli::fixture::wait_for(
        &cluster,
        "status",
        0,
        &["has no leader, because broker 2 is down"],
    );

    let mut last_resort = views.agree_on("partition-leaderless")?.step(1);
    views.follow(&last_resort, "")?;
    last_resort.command = last_resort
        .command
        .map(|command| command.replace("--preview", "--execute"));
    views.follow(&last_resort, "")?;

    cluster.start(broker(2))?;
    views.follow(&views.agree_on("records-lost")?.step(0), "")?;
    views.cleared(&["partition-leaderless", "records-lost"])?;
    check_ledger(&cluster)
}

#[test]
fn an_unfenced_broker_that_hangs_or_is_cut_off_is_named_until_it_is_back() -> Result<()> {
    let builder = brokers(2)
        .partitionable()
        .set("broker.session.timeout.ms", 600_000);
    let mut cluster = builder.set("broker.session.witnesses.enable", false).start()?;
    write_ledger(&cluster, &[1]);
    let views = Views::open(&cluster)?;

    cluster.partition(broker(2), controller(1));
    assert!(
        views
            .agree_on("broker-not-following")?
            .step(0)
            .text
            .starts_with("restore its connection")
    );
    cluster.heal_link(broker(2), controller(1));
    views.cleared(&["broker-not-following"])?;

    cluster.pause(broker(2))?;
    assert!(
        views
            .agree_on("broker-unresponsive")?
            .step(0)
            .text
            .starts_with("start broker 2")
    );
    cluster.resume(broker(2))?;
    views.cleared(&["broker-unresponsive"])?;
    check_ledger(&cluster)
}

#[test]
fn a_failed_disk_is_repaired_as_advised_and_replacing_the_only_copy_is_a_last_resort() -> Result<()> {
    let builder = brokers(1).directories(2);
    let mut cluster = builder
        .set("replica.high.watermark.checkpoint.interval.ms", 100)
        .start()?;
    cluster.expect_in_logs("offline");
    cluster.expect_in_logs("the disk failed");
    write_ledger(&cluster, &[1]);
    let views = Views::open(&cluster)?;
    let mut directories = cluster.directories(broker(1))?.into_iter();
    let data = directories
        .find(|dir| dir.join("ledger-0").exists())
        .context("the log")?;
    let away = cluster.dir().join("away");
    std::fs::rename(&data, &away)?;

    let finding = views.agree_on("log-dir-offline")?;

    assert!(finding.step(0).text.starts_with("repair the disk") && finding.step(1).gives_up_data);
    std::fs::rename(&away, &data)?;
    cluster.restart(broker(1))?;
    views.cleared(&["log-dir-offline", "partition-leaderless"])?;
    check_ledger(&cluster)
}

#[test]
fn a_key_store_that_cannot_be_loaded_is_named_until_it_is_corrected() -> Result<()> {
    let protocols = "CONTROLLER:PLAINTEXT,SSL:SSL,PLAINTEXT:PLAINTEXT";
    let cluster = brokers(1)
        .tls()
        .set("listener.security.protocol.map", protocols)
        .start()?;
    let views = Views::open(&cluster)?;
    let store = cluster.dir().join("keystore.pem");
    let intact = std::fs::read(&store)?;
    std::fs::write(&store, &intact[..intact.len() / 2])?;

    let finding = views.agree_on("certificate-rejected")?;

    assert!(finding.step(0).text.starts_with("correct the files"));
    std::fs::write(&store, intact)?;
    views.cleared(&["certificate-rejected"])
}

/// `status` once said only that such a broker is restarting.
#[test]
fn a_broker_whose_disk_fails_after_every_start_is_named_with_that_cause() -> Result<()> {
    let mut cluster = brokers(2)
        .set("replica.high.watermark.checkpoint.interval.ms", 100)
        .start()?;
    cluster.expect_in_logs("ERROR");
    write_ledger(&cluster, &[2, 1]);
    let views = Views::open(&cluster)?;
    let data = cluster.data_dir(broker(2))?;
    let away = cluster.dir().join("away");

    wait::until("the finding", TIMEOUT * 3, || {
        cluster.wait_until_serving()?;
        std::fs::rename(&data, &away)?;
        cluster.wait_for_exit(broker(2))?;
        std::fs::rename(&away, &data)?;
        if !run(&cluster, "status").success().contains("broker-crash-looping") {
            cluster.start(broker(2))?;
            bail!("it has not exited often enough");
        }
        Ok(())
    })?;

    let finding = views.agree_on("broker-crash-looping")?;
    assert!(
        finding.summary().contains("every log directory is offline"),
        "{finding:?}"
    );
    cluster.start(broker(2))?;
    views.cleared(&["broker-crash-looping"])?;
    check_ledger(&cluster)
}

/// The brokers keep serving from the files that they have open, so nothing else shows it before a restart.
#[test]
fn a_folder_that_was_moved_away_under_its_brokers_is_named_until_it_is_back() -> Result<()> {
    let mut cluster = brokers(2).start()?;
    cluster.expect_in_logs("has disappeared");
    write_ledger(&cluster, &[1, 2]);
    let views = Views::open(&cluster)?;
    let mut moves = Vec::new();
    for id in cluster.brokers() {
        moves.push((
            cluster.data_dir(id)?.join("ledger-0"),
            cluster.dir().join(format!("away-{id}")),
        ));
    }

    moves
        .iter()
        .try_for_each(|(folder, away)| std::fs::rename(folder, away))?;
    let finding = views.agree_on("partition-files-missing")?;

    assert!(finding.summary().contains("ledger-0") && finding.step(0).text.contains("move it back"));
    wait_for_metric(&cluster, broker(1), "partition-files-missing", "degraded")?;
    moves
        .iter()
        .try_for_each(|(folder, away)| std::fs::rename(away, folder))?;
    views.cleared(&["partition-files-missing"])?;
    cluster.restart(broker(1))?;
    check_ledger(&cluster)
}

#[test]
fn stray_logs_are_listed_by_the_advised_command_and_end_when_they_are_moved() -> Result<()> {
    let mut cluster = brokers(2)
        .set("replica.high.watermark.checkpoint.interval.ms", 200)
        .start()?;
    write_ledger(&cluster, &[1]);
    crate::cli::fixture::create_topic(&cluster, "gone", &[1, 2]);
    run(&cluster, "produce gone --value one").success();
    cluster.terminate(broker(2))?;
    run(&cluster, "topic delete gone").success();
    cluster.start(broker(2))?;
    let views = Views::open(&cluster)?;

    let command = views.agree_on("stray-logs")?.step(0).command.unwrap_or_default();
    let listing = String::from_utf8(
        std::process::Command::new("sh")
            .args(["-c", &command])
            .output()?
            .stdout,
    )?;

    let folder = listing.trim_end().split_once('\t').unwrap_or_default().1;
    std::fs::rename(folder, cluster.dir().join("kept"))?;
    views.cleared(&["stray-logs"])?;
    check_ledger(&cluster)
}
