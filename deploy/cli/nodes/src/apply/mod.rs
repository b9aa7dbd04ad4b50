//! `millrace cluster apply`: makes the servers match the directory of `cluster init`.
//!
//! Each run finds its work by comparing the machines with the directory, so an interrupted run is simply repeated. No machine may
//! change before every file has passed its check on its own machine.

pub mod args;
mod cluster;
mod execute;
mod machines;
mod node_list;
mod plan;
mod stage;

use std::collections::BTreeSet;
use std::path::Path;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use cli_io::command::CommandFuture;
use cli_io::config_files::{exists, is_cluster_dir};
use cli_io::error::CliError;
use cli_io::terminal::table::pluralize;
use cli_io::terminal::{Style, eprint, print, print_json, print_lines};
use host::{Disk as _, LockGuard, OsDisk};
use serde_json::json;

use self::args::{ApplyArgs, hosts};
use self::cluster::Cluster;
use self::machines::{MachinePlan, for_each};
use self::node_list::INSTALLED;
use self::plan::Known;
use self::stage::Stage;
use crate::init;
use crate::init::dir::{ClusterDir, Mode};
use crate::init::topology::{Node, Topology};

/// Ten times the size of a release.
const PACKAGE_BYTES_MAX: u64 = 256 << 20;
const PACKAGE_MAGIC: &[u8] = b"!<arch>\ndebian-binary";

/// Runs the command.
///
/// # Errors
/// A file is invalid or a machine cannot be reached, and nothing has changed; or a step fails.
pub fn run(args: &ApplyArgs, style: Style) -> CommandFuture<'_> {
    Box::pin(async move {
        if !is_cluster_dir(&args.dir) {
            return Err(CliError::invalid_file(
                &args.dir,
                "this is not a directory of `millrace cluster init`",
            ));
        }
        let mode = if args.dry_run { Mode::DryRun } else { Mode::Write };
        let mut dir = ClusterDir::new(&args.dir, mode)?;
        let _locked = lock(&dir)?;
        let topology = dir.load_topology()?.expect("the directory has a topology");
        let mut removed = topology.removed_nodes();
        removed.retain(|node| exists(&dir.removed(&node.host())));
        let stages = stages(args, &topology, &removed, mode)?;
        let applied = apply(args, &mut dir, &topology, &stages, &removed, style).await;
        // The next run replaces a folder that stays.
        let _ = for_each(&stages, async |stage| stage.run("finish", &[]).await).await;
        applied
    })
}

async fn apply(
    args: &ApplyArgs,
    dir: &mut ClusterDir,
    topology: &Topology,
    stages: &[Stage],
    removed: &[Node<'_>],
    style: Style,
) -> Result<(), CliError> {
    let package = args.package.as_deref().map(read_package).transpose()?;
    let mut warnings = init::refresh(dir, topology)?;
    let without = hosts(&args.without);
    let skipped = topology
        .nodes()
        .into_iter()
        .filter(|node| without.contains(&node.host()));
    let cluster = Cluster {
        args,
        id: &topology.cluster_id,
        connection: init::operator_connection(dir, topology, &args.bootstrap)?,
        without: skipped.map(|node| node.cluster_node()).collect(),
    };
    eprint(&format!("checking {}", pluralize(stages.len(), "machine")));
    let mut subjects = Vec::from_iter(topology.nodes().iter().map(Node::subject));
    if args.bootstrap.command_config.is_none() {
        subjects.push(init::operator());
    }
    let known = Known {
        cluster_id: &topology.cluster_id,
        installed: INSTALLED.load(dir)?,
        principals: subjects
            .iter()
            .map(|subject| subject.principal().to_string())
            .collect(),
    };
    let plan = async |stage| MachinePlan::new(stage, dir, topology, package.as_deref(), &known).await;
    let machines = for_each(stages, plan).await?;
    let nodes = Vec::from_iter(machines.iter().flat_map(|machine| &machine.nodes));
    let objections = plan::objections(&nodes, &hosts(&args.replace), topology.controllers.len());
    if !objections.is_empty() {
        return Err(CliError::Usage(objections));
    }
    warnings.extend(machines.iter().flat_map(MachinePlan::warnings));
    let difference = describe(&machines, removed);
    if style == Style::Text {
        print_lines(&difference);
        warnings
            .iter()
            .for_each(|warning| eprint(&format!("warning: {warning}")));
    }
    if !args.dry_run {
        execute::execute(dir, &cluster, &machines, removed).await?;
    }
    match style {
        Style::Json => {
            let removed = Vec::from_iter(removed.iter().map(Node::host));
            print_json(
                &json!({ "machines": machines, "removed": removed, "warnings": warnings, "dry_run": args.dry_run }),
            );
        }
        Style::Text if args.dry_run && !difference.is_empty() => print("Nothing was changed."),
        Style::Text if without.is_empty() => print("The machines match the directory."),
        Style::Text => print(&format!(
            "The machines match the directory, except for {}.",
            without.join(", ")
        )),
    }
    Ok(())
}

fn lock(dir: &ClusterDir) -> Result<Option<LockGuard>, CliError> {
    if dir.mode == Mode::DryRun {
        return Ok(None);
    }
    host::create_files_as_private();
    let path = dir.path.join("apply.lock");
    match OsDisk.lock(&path) {
        Ok(guard) => Ok(Some(guard)),
        Err(error) if error.kind() == std::io::ErrorKind::WouldBlock => Err(CliError::usage(
            "another `millrace cluster apply` runs for this directory; wait for it",
        )),
        Err(error) => Err(CliError::at_path(&path, &error)),
    }
}

/// Returns a stage for each machine that is to be contacted.
fn stages(
    args: &ApplyArgs,
    topology: &Topology,
    removed: &[Node<'_>],
    mode: Mode,
) -> Result<Vec<Stage>, CliError> {
    let known = BTreeSet::from_iter(topology.nodes().iter().chain(removed).map(Node::host));
    let without = hosts(&args.without);
    let named = [hosts(&args.replace), without.clone()].concat();
    let was_removed = |host: &String| topology.removed_nodes().iter().any(|node| node.host() == *host);
    if let Some(unknown) = named
        .iter()
        .find(|host| !known.contains(*host) && !was_removed(host))
    {
        return Err(CliError::usage(format!(
            "{} has no machine {unknown}; topology.properties lists them",
            args.dir.display()
        )));
    }
    let contacted = known.into_iter().filter(|host| !without.contains(host));
    Ok(contacted.map(|host| Stage::new(host, mode)).collect())
}

/// Returns the package in base64.
fn read_package(path: &Path) -> Result<String, CliError> {
    let bytes = OsDisk.read_file(path, PACKAGE_BYTES_MAX);
    let bytes = bytes.map_err(|error| CliError::invalid_file(path, error))?;
    if !bytes.starts_with(PACKAGE_MAGIC) {
        return Err(CliError::invalid_file(
            path,
            "this is not a Debian package; install an archive on the machines yourself, and omit --package",
        ));
    }
    Ok(BASE64_STANDARD.encode(bytes))
}

fn describe(machines: &[MachinePlan<'_>], removed: &[Node<'_>]) -> Vec<String> {
    let mut lines = Vec::new();
    for machine in machines {
        let own = machine.lines();
        if !own.is_empty() {
            lines.push(machine.host.to_owned());
            lines.extend(own.iter().map(|line| format!("  {line}")));
        }
    }
    for node in removed {
        lines.push(node.host());
        lines.push(format!(
            "  drain and stop {}, and delete its key",
            node.cluster_node()
        ));
    }
    lines
}
