//! `millrace bench floor`: runs the load against a separate process that does only the minimum work of a broker.
//!
//! With several replicas, the process writes every byte that many times, but sends nothing between brokers. It serves
//! no reads.

pub mod sink;
mod synced_files;

use std::collections::BTreeMap;
use std::path::Path;
use std::process::Stdio;

use cli_client::connection_config::ConnectionConfig;
use cli_client::options::Acks;
use cli_io::address::Address;
use cli_io::error::CliError;
use cli_nodes::up::orphans::exit_with_parent;
use host::{Disk as _, OsDisk, Process};
use ids::Uuid;
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::process::{Child, Command};
use wire::ApiVersion;

use super::connection::Connector;
use super::load::{self, LoadResult, Monitors};
use super::process::UsageSource;
use super::spec::{LoadSpec, Reads};
use super::target::{LeaderPartitions, LoadTarget};

/// Runs the load with these partition and replica counts, using temporary files under `dir`.
///
/// # Errors
/// Fails if the process cannot be started or cannot write.
pub async fn run(
    dir: &Path,
    (partitions, replicas): (i32, i16),
    load: &LoadSpec,
) -> Result<LoadResult, CliError> {
    let dir = dir.join(format!("floor-{}", std::process::id()));
    let dir_error = |error| CliError::at_path(&dir, &error);
    OsDisk.create_dir_all(&dir).map_err(dir_error)?;
    let mut load = load.clone();
    // The process does not parse requests, so it responds to each.
    if load.shape.acks == Acks::None {
        load.shape.acks = Acks::Leader;
    }
    let result = measure(&dir, (partitions, replicas), &load).await;
    OsDisk.remove_dir_all(&dir).map_err(dir_error)?;
    result
}

async fn measure(
    dir: &Path,
    (partitions, replicas): (i32, i16),
    load: &LoadSpec,
) -> Result<LoadResult, CliError> {
    // Simulate one broker per replica, and spread the partitions over them.
    let brokers = i32::from(replicas).min(partitions);
    let led = |broker: i32| {
        (0..partitions)
            .filter(|item| item % brokers == broker)
            .collect::<Vec<_>>()
    };
    let batch = load.template();
    let numbers = [led(0).len(), replicas.unsigned_abs().into(), batch.bytes_max()];
    let (mut child, address) = spawn_sink(dir, numbers, load.is_synced).await?;
    let leader = |broker| LeaderPartitions {
        address: address.clone(),
        partitions: led(broker),
        producers: vec![None],
    };
    let target = LoadTarget {
        connector: Connector::new(ConnectionConfig::plaintext(vec![address.clone()])),
        topic: String::new(),
        topic_id: Uuid::default(),
        leaders: (0..brokers).map(leader).collect(),
        produce_version: sink::PRODUCE_VERSION,
        fetch_version: ApiVersion(0),
    };
    let monitors = Monitors {
        brokers: UsageSource::Processes(child.id().map(Process::from_pid).into_iter().collect()),
        metrics_endpoints: Vec::new(),
        all_processes: Vec::new(),
    };
    let load = LoadSpec {
        reads: Reads::None,
        ..load.clone()
    };
    let result = load::write(&target, &load, &BTreeMap::new(), &monitors).await;
    // The process may have exited already.
    let _ = child.kill().await;
    result
}

async fn spawn_sink(dir: &Path, numbers: [usize; 3], is_synced: bool) -> Result<(Child, Address), CliError> {
    let own = std::env::current_exe()
        .map_err(|error| CliError::io("cannot find the path of this program", &error))?;
    let mut sink = Command::new(own);
    sink.args(["bench", "sink"]);
    if is_synced {
        sink.arg("--sync");
    }
    sink.arg("--").arg(dir);
    sink.args(numbers.map(|number| number.to_string()));
    sink.stdin(Stdio::null())
        .stdout(Stdio::piped())
        .kill_on_drop(true);
    let child = exit_with_parent(&mut sink).spawn();
    let mut child =
        child.map_err(|error| CliError::io("cannot start the benchmark floor process", &error))?;
    let out = child.stdout.take().expect("the child's stdout must be piped");
    let line = BufReader::new(out).lines().next_line().await.ok().flatten();
    let line =
        line.ok_or_else(|| CliError::Failed("the benchmark floor process did not start".to_owned()))?;
    Ok((child, line.parse().map_err(CliError::Failed)?))
}
