//! `millrace cluster init`: writes the files for a cluster on several machines, for the package's systemd units.
//!
//! It uses no network, and checks its input before it writes anything.

pub mod args;
pub(crate) mod dir;
pub(crate) mod hosts;
pub mod machine;
mod monitoring;
pub(crate) mod node_file;
mod output;
mod profile;
mod settings;
pub(crate) mod topology;

use std::path::Path;
use std::time::Duration;

use cli_client::connection_config::ConnectionConfig;
use cli_client::options::{BootstrapArgs, parse_client_config};
use cli_io::config_files::CONFIG_DIR;
use cli_io::error::CliError;
use cli_io::parse::flatten_lists;
use cli_io::terminal::{Style, shell_path};
use host::{Clock as _, Disk as _, OsClock, OsDisk, OsEntropy};

use self::args::InitArgs;
use self::dir::{ClusterDir, Mode};
use self::hosts::HostFolders;
use self::output::InitOutput;
use self::profile::OperatorProfile;
use self::settings::tls_folder;
use self::topology::Topology;
use crate::certificates::pki_dir::PkiDir;
use crate::certificates::subject::{CA_DIR, Subject};
use crate::cluster_id;

/// The defaults of `millrace certificates`.
const VALIDITY: Duration = Duration::from_hours(365 * 24);
const CA_VALIDITY: Duration = Duration::from_hours(3_650 * 24);

/// Runs the command.
///
/// # Errors
/// The machines are invalid or contradict an earlier run, or a file cannot be written.
pub fn run(args: &InitArgs, style: Style) -> Result<(), CliError> {
    let mode = if args.dry_run { Mode::DryRun } else { Mode::Write };
    let mut dir = ClusterDir::new(&args.dir, mode)?;
    let known = dir.load_topology()?;
    let topology = resolve_topology(args, known.clone())?;
    let mut profile = None;
    let mut warnings = topology.warnings();
    if known.is_none() || args.name.is_some() {
        let chosen = OperatorProfile::choose(args, &dir, &topology, &operator())?;
        if known.is_none() {
            warnings.extend(chosen.check_fits_new_cluster(&topology)?);
        }
        profile = Some(chosen);
    }
    // A new CA would replace every truststore, and cut the running nodes off from each other.
    if known.is_some() && !PkiDir::has_ca(&dir.certificates())? {
        let missing = dir.certificates().join(CA_DIR);
        return Err(CliError::Failed(format!(
            "the CA is missing; put it back in {}",
            missing.display()
        )));
    }

    host::create_files_as_private();
    // This comes first, because once the directory has files, repeating a failed command would not create the profile.
    if !args.dry_run
        && let Some(profile) = &profile
    {
        OsDisk
            .create_dir_all(&dir.path)
            .map_err(|error| CliError::at_path(&dir.path, &error))?;
        profile.save()?;
    }
    let _locked = issue_certificates(&dir, &topology, &operator())?;
    let folders = write_files(&mut dir, &topology, known.as_ref())?;
    let mut next = Vec::new();
    if !args.dry_run {
        next = next_steps(&args.dir, &folders, profile.as_ref());
    }
    let output = InitOutput {
        cluster_id: topology.cluster_id.clone(),
        profile: profile.map(|profile| profile.name),
        hosts: folders.views,
        warnings: [warnings, folders.warnings].concat(),
        next,
        dry_run: args.dry_run,
    };
    output.print(style);
    Ok(())
}

/// Updates the derived files of an existing directory, and returns warnings.
pub(crate) fn refresh(dir: &mut ClusterDir, topology: &Topology) -> Result<Vec<String>, CliError> {
    host::create_files_as_private();
    monitoring::write(dir, topology)?;
    Ok(HostFolders::write(dir, topology, &operator())?.warnings)
}

/// Returns the connection that the options name, or else that of the directory's operator.
pub(crate) fn operator_connection(
    dir: &ClusterDir,
    topology: &Topology,
    options: &BootstrapArgs,
) -> Result<ConnectionConfig, CliError> {
    if options.command_config.is_some() {
        return options.conn_config();
    }
    let tls_dir = dir.certificates().join(operator().name());
    let text = settings::client_file(topology, "", &tls_dir);
    let mut connection = parse_client_config(&text, &dir.path.display().to_string())?;
    if !options.bootstrap.is_empty() {
        connection.brokers = flatten_lists(&options.bootstrap);
    }
    Ok(connection)
}

/// Returns the subject of the operator's certificate.
pub(crate) fn operator() -> Subject {
    "operator".parse().expect("this is the name of a client")
}

/// The topology is saved after the changes that only a comparison with the known one shows, so that a failed run can be repeated.
fn write_files(
    dir: &mut ClusterDir,
    topology: &Topology,
    known: Option<&Topology>,
) -> Result<HostFolders, CliError> {
    let known_ids = Vec::from_iter(known.iter().flat_map(|known| known.nodes()).map(|node| node.id));
    let mut added = topology.nodes();
    added.retain(|node| !known_ids.contains(&node.id));
    for node in &added {
        dir.move_folder(&dir.removed(&node.host()), &dir.hosts().join(node.host()))?;
    }
    hosts::update_super_users(dir, topology, &added)?;
    for node in topology.removed_nodes() {
        dir.move_folder(&dir.hosts().join(node.host()), &dir.removed(&node.host()))?;
    }
    dir.save_topology(topology)?;
    monitoring::write(dir, topology)?;
    HostFolders::write(dir, topology, &operator())
}

fn resolve_topology(args: &InitArgs, known: Option<Topology>) -> Result<Topology, CliError> {
    let brokers = flatten_lists(&args.brokers);
    let controllers = flatten_lists(&args.controllers);
    let removed = flatten_lists(&args.remove);
    let dir = args.dir.display().to_string();
    let topology = match known {
        None if !removed.is_empty() => Err(format!("{dir} has no cluster")),
        None if brokers.iter().any(|machine| machine.is_named_like(&dir)) => Err(format!(
            "{dir} looks like a machine, but the first argument is the directory for the files; put a name such as prod before \
             it, or write ./{dir}"
        )),
        None => Topology::new(cluster_id::generate(&OsEntropy), brokers, controllers),
        Some(known) if !removed.is_empty() => known
            .remove(&removed)
            .map_err(|reason| format!("{dir}: {reason}")),
        Some(known) => known
            .extend(&brokers, &controllers)
            .map_err(|reason| format!("{dir}: {reason}. For another cluster, choose a new directory")),
    };
    topology.map_err(CliError::usage)
}

/// Creates the missing certificates. The result keeps other commands out of the directory.
fn issue_certificates(dir: &ClusterDir, topology: &Topology, operator: &Subject) -> Result<PkiDir, CliError> {
    let now = OsClock::new().wall();
    let mut pki = match dir.mode {
        Mode::Write => PkiDir::open_or_create(&dir.certificates(), now, CA_VALIDITY)?,
        Mode::DryRun => PkiDir::preview(&dir.certificates(), now, CA_VALIDITY)?,
    };
    let mut wanted = vec![(
        operator.clone(),
        Vec::new(),
        dir.certificates().join(operator.name()),
    )];
    for node in topology.nodes() {
        let install_dir = Path::new(CONFIG_DIR).join(tls_folder(node.role));
        wanted.push((node.subject(), vec![node.machine.host.clone()], install_dir));
    }
    for (subject, sans, _) in &wanted {
        let issued = pki.find(subject);
        if issued.is_some_and(|issued| !sans.iter().all(|host| issued.certificate.sans.contains(host))) {
            let folder = dir.certificates().join(subject.name());
            return Err(CliError::Failed(format!(
                "{} is for another host than {}; if no node uses it, move it away",
                folder.display(),
                sans[0]
            )));
        }
    }
    for (subject, sans, install_dir) in wanted {
        if pki.find(&subject).is_none() {
            pki.issue(&subject, &sans, now, VALIDITY)?;
        }
        for issued in pki.issued.iter_mut().filter(|issued| issued.subject == subject) {
            issued.install_dir.clone_from(&install_dir);
        }
    }
    pki.sync_derived_files()?;
    Ok(pki)
}

fn next_steps(dir: &Path, folders: &HostFolders, profile: Option<&OperatorProfile>) -> Vec<String> {
    let dir = shell_path(dir);
    let changed = folders.views.iter().filter(|view| view.changed);
    let changed = Vec::from_iter(changed.map(|view| &*view.host));
    let mut steps = Vec::new();
    if !changed.is_empty() {
        steps.push(format!(
            "Run `millrace cluster apply {dir}`, with --package FILE if a machine lacks Millrace. These have new files: {}.",
            changed.join(", ")
        ));
    }
    if let Some(profile) = profile {
        steps.push(format!(
            "Run `millrace profile use {}`, and then `millrace status --check`.",
            profile.name
        ));
        steps.push(format!(
            "Keep {dir} and protect it: it has the keys of the CA and of the operator. Certificates last a year."
        ));
    }
    steps
}
