//! `millrace bench floor`: the same load on a program that does the least that a broker must, in a process of its own.
//!
//! With several replicas it writes every byte so many times, and sends none from broker to broker. Nobody reads from it.

pub mod sink;

use std::collections::BTreeMap;
use std::path::Path;
use std::process::Stdio;

use host::{Disk as _, OsDisk, Process};
use ids::Uuid;
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::process::{Child, Command};
use wire::ApiVersion;

use super::batch::Template;
use super::link::Links;
use super::load::{self, Eyes, Load, Measured};
use super::process::Watched;
use super::target::{Leader, Target};
use crate::address::Address;
use crate::cluster::access::Access;
use crate::commands::up::orphans::end_with_parent;
use crate::outcome::Failure;

/// Measures with so many partitions and replicas, whose files lie below `dir` meanwhile.
///
/// # Errors
/// When the program cannot be started, or cannot write.
pub async fn run(dir: &Path, (partitions, replicas): (i32, i16), load: &Load) -> Result<Measured, Failure> {
    load::expect_answers(load)?;
    let dir = dir.join(format!("floor-{}", std::process::id()));
    let of_dir = |error| Failure::machine(&dir.display().to_string(), &error);
    OsDisk.create_dir_all(&dir).map_err(of_dir)?;
    let measured = measure(&dir, (partitions, replicas), load).await;
    OsDisk.remove_dir_all(&dir).map_err(of_dir)?;
    measured
}

async fn measure(dir: &Path, (partitions, replicas): (i32, i16), load: &Load) -> Result<Measured, Failure> {
    // As many brokers as replicas, among which the partitions are shared out.
    let brokers = i32::from(replicas).min(partitions);
    let led = |broker: i32| {
        (0..partitions)
            .filter(|one| one % brokers == broker)
            .collect::<Vec<_>>()
    };
    let batch = Template::new(load.record_size, load.shape.batch_size as usize);
    let numbers = [led(0).len(), replicas.unsigned_abs().into(), batch.bytes_max()];
    let (mut child, address) = start(dir, numbers).await?;
    let leader = |broker| Leader {
        address: address.clone(),
        partitions: led(broker),
    };
    let target = Target {
        links: Links::new(Access::plain(vec![address.clone()])),
        topic: String::new(),
        topic_id: Uuid::default(),
        leaders: (0..brokers).map(leader).collect(),
        produce: sink::PRODUCE,
        fetch: ApiVersion(0),
        producer: None,
    };
    let eyes = Eyes {
        brokers: Watched::Processes(child.id().map(Process::from_pid).into_iter().collect()),
        pages: Vec::new(),
        everything: Vec::new(),
    };
    let load = Load {
        reads: false,
        ..load.clone()
    };
    let measured = load::write(&target, &load, &BTreeMap::new(), &eyes).await;
    // It may have ended by itself.
    let _ = child.kill().await;
    measured
}

async fn start(dir: &Path, numbers: [usize; 3]) -> Result<(Child, Address), Failure> {
    let own =
        std::env::current_exe().map_err(|error| Failure::machine("the path of this program", &error))?;
    let mut sink = Command::new(own);
    sink.args(["bench", "sink", "--"]).arg(dir);
    sink.args(numbers.map(|number| number.to_string()));
    sink.stdin(Stdio::null())
        .stdout(Stdio::piped())
        .kill_on_drop(true);
    let child = end_with_parent(&mut sink).spawn();
    let mut child = child.map_err(|error| Failure::machine("the program of the floor", &error))?;
    let out = child.stdout.take().expect("it was asked for");
    let told = BufReader::new(out).lines().next_line().await.ok().flatten();
    let told = told.ok_or_else(|| Failure::Refused("the program of the floor did not begin".to_owned()))?;
    Ok((child, told.parse().map_err(Failure::Refused)?))
}
