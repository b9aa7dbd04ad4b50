//! Runs the wire probes of `tests/conformance` and counts their results. The probes are Python; this module never
//! inspects a response, so it cannot weaken a check.

use std::path::PathBuf;
use std::process::{Command, Output};

use anyhow::{Result, bail, ensure};

use super::declared::Tool;
use super::kafka;
use crate::apache_kafka;
use crate::binaries::workspace;
use crate::cluster::{Cluster, ClusterBuilder};

/// Selects the cases for tiered storage. They mostly wait for background tasks, so many run at once.
const TIERED_CASES: [&str; 4] = ["--cases", "tiered", "--jobs", "6"];
const TIERED_RECORDING: &str = "recorded/kafka-4.4.0-tiered.json";

/// The number of cases with each result.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// The response matches Apache Kafka's.
    pub same: usize,
    /// The response differs, and the accepted file gives a reason.
    pub accepted: usize,
    /// The response differs, and the difference is not accepted.
    pub differs: usize,
    /// Needs an API or version that is not advertised.
    pub not_served: usize,
    /// Every line that is not `same`.
    pub lines: Vec<String>,
}

fn dir() -> PathBuf {
    workspace().join("tests/conformance")
}

/// A Python with the codecs that the probes use.
pub fn python() -> Result<PathBuf> {
    python_with("cramjam", "cramjam")
}

/// A Python with a module of a package: the system's, or one in the cache if the system's lacks it.
pub fn python_with(package: &str, module: &str) -> Result<PathBuf> {
    Tool::Python.assert_declared();
    let has_it = |python: &PathBuf| {
        let mut command = Command::new(python);
        command
            .args(["-c", &format!("import {module}")])
            .output()
            .is_ok_and(|output| output.status.success())
    };
    let system = PathBuf::from("python3");
    if has_it(&system) {
        return Ok(system);
    }
    let home = apache_kafka::cache()?.join("python");
    let own = home.join("bin/python3");
    if !own.exists() {
        let created = Command::new(&system).args(["-m", "venv"]).arg(&home).status()?;
        ensure!(created.success(), "python3 -m venv failed");
    }
    if !has_it(&own) {
        let installed = Command::new(&own)
            .args(["-m", "pip", "install", "-q", package])
            .status()?;
        ensure!(installed.success(), "pip install {package} failed");
    }
    Ok(own)
}

/// A cluster with the settings that the recorded responses assume.
pub fn cluster() -> Result<ClusterBuilder> {
    with_settings(
        Cluster::builder().controllers(3).brokers(3),
        "probe/settings.properties",
    )
}

fn tiered_cluster() -> Result<ClusterBuilder> {
    with_settings(Cluster::builder().brokers(2), "probe/tiered/settings.properties")
}

fn with_settings(nodes: ClusterBuilder, file: &str) -> Result<ClusterBuilder> {
    let settings = std::fs::read_to_string(dir().join(file))?;
    let pairs = settings
        .lines()
        .filter(|line| !line.starts_with('#'))
        .filter_map(|line| line.split_once('='));
    Ok(pairs.fold(nodes, |builder, (key, value)| builder.set(key, value)))
}

fn script(name: &str, arguments: &[&str]) -> Result<Output> {
    let mut command = Command::new(python()?);
    command.current_dir(dir().join("probe")).arg(name).args(arguments);
    command.env("PYTHONDONTWRITEBYTECODE", "1");
    Ok(command.output()?)
}

/// Runs the cases whose names start with one of `only`, or all cases if it is empty.
pub fn check(bootstrap: &str, only: &[&str]) -> Result<Counts> {
    let mut selection = vec!["--jobs", "3"];
    selection.extend(only.iter().flat_map(|prefix| ["--only", prefix]));
    compare(bootstrap, &selection)
}

/// Runs the cases for tiered storage on a new cluster whose store is a directory.
pub fn check_tiered() -> Result<Counts> {
    let store = tempfile::tempdir()?;
    let url = format!("file://{}", store.path().display());
    let cluster = tiered_cluster()?.set("object.store.url", url).start()?;
    compare(
        &cluster.bootstrap(),
        &[&TIERED_CASES[..], &["--against", TIERED_RECORDING]].concat(),
    )
}

/// Starts Apache Kafka with its `LocalTieredStorage` plugin, and records its responses to the cases for tiered storage.
pub fn record_tiered() -> Result<()> {
    let store = tempfile::tempdir()?;
    let plugin = "org.apache.kafka.server.log.remote.storage.LocalTieredStorage";
    let class_path = kafka::tiered_storage_jars()?.join("*");
    let cluster = tiered_cluster()?
        .apache_kafka()
        .set("remote.log.storage.manager.class.name", plugin)
        .set("remote.log.storage.manager.class.path", class_path.display())
        .set("rsm.config.dir", store.path().display())
        .set("remote.log.metadata.manager.listener.name", "PLAINTEXT")
        .set("rlmm.config.remote.log.metadata.topic.replication.factor", 1)
        .set("rlmm.config.remote.log.metadata.topic.min.isr", 1)
        .set("rlmm.config.remote.log.metadata.topic.num.partitions", 1)
        .start()?;
    let arguments = ["record", &cluster.bootstrap(), "--out", TIERED_RECORDING];
    let output = script("probe.py", &[arguments, TIERED_CASES].concat())?;
    let text = String::from_utf8_lossy(&output.stdout);
    // The last line is the total.
    let is_complete = text.lines().rev().skip(1).all(|line| line.starts_with("ok "));
    ensure!(
        output.status.success() && is_complete,
        "the recording is incomplete:\n{text}{}",
        String::from_utf8_lossy(&output.stderr)
    );
    Ok(())
}

fn compare(bootstrap: &str, selection: &[&str]) -> Result<Counts> {
    let arguments = ["check", bootstrap, "--show", "--accepted", "../accepted.txt"];
    let output = script("probe.py", &[&arguments, selection].concat())?;
    let text = String::from_utf8_lossy(&output.stdout);
    let counts = parse_counts(&text)?;
    ensure!(
        output.status.success() == (counts.differs == 0),
        "the probes ended with {}:\n{text}{}",
        output.status,
        String::from_utf8_lossy(&output.stderr)
    );
    Ok(counts)
}

/// Reads the lines that the probes print.
pub fn parse_counts(text: &str) -> Result<Counts> {
    let mut counts = Counts::default();
    let mut totals = None;
    for line in text.lines() {
        let count = match line {
            line if line.starts_with("same, though") => &mut counts.differs,
            line if line.starts_with("same ") => {
                counts.same += 1;
                continue;
            }
            line if line.starts_with("accepted ") => &mut counts.accepted,
            line if line.starts_with("differs ") || line.starts_with("error ") => &mut counts.differs,
            line if line.starts_with("not served ") => &mut counts.not_served,
            line if line.starts_with("skip ") => bail!("a skipped case: {line}"),
            line if line.ends_with(" skipped") => {
                totals = Some(line.to_owned());
                continue;
            }
            // A detail line of the previous case.
            line => {
                counts.lines.push(line.to_owned());
                continue;
            }
        };
        *count += 1;
        counts.lines.push(line.to_owned());
    }
    ensure!(totals.is_some(), "the probes did not reach their end:\n{text}");
    Ok(counts)
}

/// Calls every API at every version that `address` advertises. Returns whether all responses decoded exactly, and the
/// output.
pub fn versions(address: &str) -> Result<(bool, String)> {
    let output = script("versions.py", &[address])?;
    let text = [output.stdout, output.stderr].concat();
    Ok((
        output.status.success(),
        String::from_utf8_lossy(&text).into_owned(),
    ))
}

/// Runs these cases on a new cluster. Fails if one differs or is not served, or if `is_enough` rejects the counts.
pub fn expect_no_difference(cases: &[&str], is_enough: impl Fn(&Counts) -> bool) -> Result<String> {
    let cluster = cluster()?.start()?;
    let counts = check(&cluster.bootstrap(), cases)?;
    ensure!(
        counts.differs + counts.not_served == 0 && is_enough(&counts),
        "{counts:#?}"
    );
    let lines = counts.lines.join("\n");
    Ok(format!(
        "{} the same, {} accepted\n{lines}",
        counts.same, counts.accepted
    ))
}
