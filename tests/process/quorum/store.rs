//! Controller storage scenarios: BC-026, BC-032, BC-035, BC-038, BC-042, BC-137, BC-161.
#![cfg(feature = "ci")]

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use harness::cli::Cli;
use harness::cluster::{Cluster, ClusterBuilder, NodeId, broker, controller};
use harness::error_codes::expect;
use harness::quorum::{self, active, status};
use harness::raw::admin::{ConfigOp, resource};
use harness::raw::{Connection, NewTopic, code};
use harness::{TIMEOUT, queries, wait};

use super::faults::wait_for_convergence;

fn with_snapshots_every(bytes: u32) -> ClusterBuilder {
    Cluster::builder().set("metadata.log.max.record.bytes.between.snapshots", bytes)
}

/// Returns a controller's snapshot files, oldest first.
pub fn snapshots(cluster: &Cluster, id: NodeId) -> Result<Vec<PathBuf>> {
    let files = fs::read_dir(cluster.data_dir(id)?.join("__cluster_metadata-0/snapshots"))?;
    let files = files.flatten().map(|entry| entry.path());
    let mut files: Vec<PathBuf> = files
        .filter(|path| path.extension().is_some_and(|extension| extension == "snapshot"))
        .collect();
    files.sort();
    Ok(files)
}

/// Makes `count` config changes, each padded by `bytes`. A controller keeps 4 MiB of log behind a snapshot.
pub fn churn_configs(cluster: &Cluster, count: u32, bytes: usize) -> Result<()> {
    let mut connection = Connection::open(&cluster.address(broker(1))?)?;
    (0..count).try_for_each(|n| {
        let value = (1_000_000 + n).to_string();
        let filler = format!("{value}{}", "x".repeat(bytes));
        let changes = [
            ("log.retention.ms", ConfigOp::Set(&value)),
            ("filler", ConfigOp::Set(&filler)),
        ];
        let changed = connection.alter_config(resource::BROKER, "", &changes)?;
        expect("a change", changed, &[code::NONE])
    })
}

/// Starts a node that must exit immediately and log `message`.
fn expect_start_failure(cluster: &mut Cluster, id: NodeId, message: &str) -> Result<()> {
    cluster.expect_in_logs(message);
    let known = cluster.log(id)?.len();
    cluster.start(id)?;
    let (status, log) = (cluster.wait_for_exit(id)?, cluster.log(id)?);
    ensure!(
        !status.success() && log[known..].contains(message),
        "{status}: {}",
        &log[known..]
    );
    Ok(())
}

/// BC-026: a controller refuses to start if the snapshots that replaced its purged log are missing.
pub fn snapshots_deleted(changes: u32) -> Result<String> {
    const HOLE: &str = "gap between the newest readable snapshot and the start of the log";
    let mut cluster = with_snapshots_every(2_000)
        .set("metadata.max.retention.bytes", 4_096)
        .start()?;
    churn_configs(&cluster, changes, 30_000)?;
    let (cli, id, last) = (
        Cli::for_cluster(&cluster)?,
        controller(1),
        (1_000_000 + changes - 1).to_string(),
    );
    cluster.expect_in_logs(HOLE);
    // The purge is not observable. Until then the log is complete and the start must succeed.
    for _ in 0..20 {
        wait::sleep(Duration::from_secs(2));
        cluster.terminate(id)?;
        snapshots(&cluster, id)?.iter().try_for_each(fs::remove_file)?;
        cluster.start(id)?;
        let runs = wait::until("its end, or all that was set", TIMEOUT, || {
            if cluster.is_running(id) {
                cli.expect_exit("metadata show /brokers", 0, &[&last])
                    .map(|_| true)
            } else {
                Ok(false)
            }
        })?;
        if !runs {
            break;
        }
    }
    let status = cluster.wait_for_exit(id)?;
    ensure!(!status.success() && cluster.log(id)?.contains(HOLE), "{status}");
    Ok(format!(
        "{changes} changes; without its snapshots it does not start"
    ))
}

/// BC-035, BC-038: controllers are killed and wiped between large batches and snapshots. All end up with the same
/// metadata as one that never stopped.
pub fn restarts_from_snapshots(rounds: u32) -> Result<String> {
    let mut cluster = with_snapshots_every(10_240).controllers(3).start()?;
    let (cli, all) = (Cli::for_cluster(&cluster)?, cluster.controllers());
    for round in 0..rounds {
        wait::until("a topic", TIMEOUT, || {
            let response = Connection::open(&cluster.address(broker(1))?)?
                .create_topics(&[NewTopic::new(&format!("t{round}"), 300, 1)])?;
            expect(
                "a topic",
                response[0].1,
                &[code::NONE, code::TOPIC_ALREADY_EXISTS],
            )
        })?;
        churn_configs(&cluster, 100, 30_000)?;
        let end = status(&cluster.address(active(&cluster)?)?)?.committed_end;
        let one = all[round as usize / 3 % 3];
        let before = cli.wait_for_output("metadata show /topics", &format!("/t{round}/"))?;
        cluster.kill_all(if round % 3 == 2 {
            &all
        } else {
            std::slice::from_ref(&one)
        })?;
        if round % 3 == 1 {
            cluster.wipe(one)?;
        }
        cluster.start_all()?;
        wait_for_convergence(&cluster, TIMEOUT)?;
        wait::until("three that vote", TIMEOUT, || {
            let voters = status(&cluster.address(active(&cluster)?)?)?.voters;
            ensure!(
                voters.len() == 3 && voters.iter().all(|voter| voter.log_end.is_some()),
                "{voters:?}"
            );
            Ok(())
        })?;
        for id in &all {
            ensure!(
                end <= status(&cluster.address(*id)?)?.committed_end,
                "controller {id} went back"
            );
            let own = quorum::image(&cluster.address(*id)?)?;
            let own = metadata_history::history::values(&own, &"/topics".parse()?).into_iter();
            let own: String = own.map(|(path, value)| format!("{path} = {value}\n")).collect();
            ensure!(own == before, "controller {id} has other topics in round {round}");
        }
    }
    Ok(format!(
        "{rounds} rounds; the same {} partitions everywhere",
        300 * rounds
    ))
}

/// BC-032: oversized requests are rejected entirely, and the controller stays active.
pub fn huge_requests() -> Result<String> {
    let cluster = Cluster::builder().start()?;
    let term = || Ok::<_, anyhow::Error>(status(&cluster.address(controller(1))?)?.term);
    queries::create_topic(&cluster.bootstrap(), NewTopic::new("small", 1, 1))?;
    let (before, mut connection) = (term()?, Connection::open(&cluster.address(broker(1))?)?);
    let many: Vec<NewTopic> = (0..20).map(|n| NewTopic::new(&format!("t{n}"), 600, 1)).collect();
    for _ in 0..5 {
        for topics in [&[NewTopic::new("huge", 10_001, 1)][..], &many] {
            for (name, error, reason) in connection.create_topics(topics)? {
                ensure!(
                    error == code::POLICY_VIOLATION && !reason.is_empty(),
                    "{name}: {error} {reason}"
                );
            }
        }
        expect(
            "more partitions",
            connection.create_partitions("small", 10_050)?,
            &[code::POLICY_VIOLATION],
        )?;
    }
    let created: usize = connection
        .metadata(None)?
        .topics
        .iter()
        .map(|topic| topic.partitions.len())
        .sum();
    ensure!(
        created == 1 && term()? == before,
        "{created} partitions, term {}",
        term()?
    );
    Ok("15 refused, nothing made, the same term".to_owned())
}

/// BC-042, BC-137: a file in a newer format is left unchanged, and the error names both versions.
pub fn written_by_a_newer_release() -> Result<String> {
    let mut cluster = Cluster::builder().start()?;
    cluster.terminate(broker(1))?;
    cluster.terminate(controller(1))?;
    let properties: fn(&[u8]) -> Vec<u8> = |text| {
        String::from_utf8_lossy(text)
            .replace("version=1", "version=99")
            .into()
    };
    let checkpoint: fn(&[u8]) -> Vec<u8> = |bytes| {
        let slot = [b"MFL9", &bytes[4..44]].concat();
        [&slot[..], &crc32c::crc32c(&slot).to_be_bytes(), &bytes[48..]].concat()
    };
    for (id, file, newer, message) in [
        (
            broker(1),
            "meta.properties",
            properties,
            "version 99, expected version 1",
        ),
        (
            controller(1),
            "meta.properties",
            properties,
            "version 99, expected version 1",
        ),
        (
            controller(1),
            "metadata.floor",
            checkpoint,
            "format MFL9, but this release reads only MFL1",
        ),
    ] {
        let file = cluster.data_dir(id)?.join(file);
        let original = fs::read(&file)?;
        fs::write(&file, newer(&original))?;
        expect_start_failure(&mut cluster, id, message)?;
        ensure!(
            fs::read(&file)? == newer(&original),
            "{} was changed",
            file.display()
        );
        fs::write(&file, original)?;
    }
    cluster.start_all()?;
    Ok("3 files refused and untouched".to_owned())
}

fn size(path: &Path) -> u64 {
    match fs::read_dir(path) {
        Ok(entries) => entries.flatten().map(|entry| size(&entry.path())).sum(),
        Err(_) => path.metadata().map_or(0, |metadata| metadata.len()),
    }
}

/// A history that leaves no state behind. It is written in ten bursts.
pub struct Churn {
    /// The number of config changes. Half of them must far exceed the 4 MiB of log that a controller keeps behind a snapshot.
    pub changes: u32,
    pub change_size_bytes: usize,
    /// The number of topics that are created and deleted.
    pub topics: u32,
    /// The time without changes after each burst.
    pub quiet_period: Duration,
}

/// BC-161: disk and memory use grow with the state, not with the number of changes.
pub fn store_stays_small(churn: &Churn) -> Result<String> {
    let Churn { changes, topics, .. } = *churn;
    let cluster = with_snapshots_every(100_000)
        .set("metadata.max.retention.bytes", 200_000)
        .start()?;
    let mut connection = Connection::open(&cluster.address(broker(1))?)?;
    let mut seen = Vec::new();
    for part in 0..10 {
        churn_configs(&cluster, changes / 10, churn.change_size_bytes)?;
        let names: Vec<String> = (0..topics / 10).map(|n| format!("t{part}-{n}")).collect();
        for names in names.chunks(100) {
            let created = connection.create_topics(
                &names
                    .iter()
                    .map(|name| NewTopic::new(name, 1, 1))
                    .collect::<Vec<_>>(),
            )?;
            let deleted = connection.delete_topics(&names.iter().map(String::as_str).collect::<Vec<_>>())?;
            ensure!(
                created.iter().all(|result| result.1 == 0) && deleted.iter().all(|result| result.1 == 0),
                "{created:?} {deleted:?}"
            );
        }
        wait::sleep(churn.quiet_period);
        seen.push((
            size(&cluster.data_dir(controller(1))?) >> 10,
            cluster.process_stats(controller(1))?.resident_bytes >> 10,
        ));
    }
    let max = |part: &[(u64, u64)]| {
        (
            part.iter().map(|sample| sample.0).max(),
            part.iter().map(|sample| sample.1).max(),
        )
    };
    let ((Some(disk), Some(memory)), last) = (max(&seen[..5]), seen.last().context("nothing")?) else {
        anyhow::bail!("nothing was measured");
    };
    let output =
        format!("{changes} changes and {topics} topics; KiB on disk and resident after each tenth: {seen:?}");
    ensure!(last.0 <= disk * 3 / 2 && last.1 <= memory * 3 / 2, "{output}");
    Ok(output)
}

#[test]
fn bc_026_a_controller_does_not_start_without_its_snapshots() {
    snapshots_deleted(200).unwrap();
}

#[test]
fn bc_032_controller_survives_huge_requests() {
    huge_requests().unwrap();
}

#[test]
fn bc_035_controllers_start_from_snapshots_with_the_same_metadata() {
    restarts_from_snapshots(3).unwrap();
}

#[test]
fn bc_042_files_of_a_newer_release_are_rejected_and_left_untouched() {
    written_by_a_newer_release().unwrap();
}

#[test]
fn bc_161_a_controllers_store_does_not_grow_with_its_history() {
    let churn = Churn {
        changes: 1_000,
        change_size_bytes: 30_000,
        topics: 50,
        // Once a second, a controller either takes a snapshot or purges its log.
        quiet_period: Duration::from_millis(2_500),
    };
    store_stays_small(&churn).unwrap();
}
