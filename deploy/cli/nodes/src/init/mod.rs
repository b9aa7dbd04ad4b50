//! `millrace cluster init`: writes the files for a cluster on several machines, for the package's systemd units.
//!
//! It uses no network, and checks its input before it writes anything.

pub mod args;
mod dir;
mod hosts;
pub mod machine;
mod output;
mod profile;
mod settings;
mod topology;

use std::path::Path;
use std::time::Duration;

use cli_io::error::CliError;
use cli_io::parse::flatten_lists;
use cli_io::terminal::{Style, shell_path};
use host::{Clock as _, OsClock, OsEntropy};

use self::args::InitArgs;
use self::dir::{ClusterDir, Mode};
use self::hosts::HostFolders;
use self::output::InitOutput;
use self::profile::OperatorProfile;
use self::settings::{CONFIG_DIR, tls_folder};
use self::topology::Topology;
use crate::certificates::pki_dir::PkiDir;
use crate::certificates::subject::{CA_DIR, Subject};
use crate::cluster_id;

/// The defaults of `millrace certificates`.
const VALIDITY: Duration = Duration::from_hours(365 * 24);
const CA_VALIDITY: Duration = Duration::from_hours(3_650 * 24);

const START_STEP: &str = "On each new machine, run `systemctl enable --now` for millrace-broker if it has a broker, and for \
                          millrace-controller and millrace-backup.timer if it has a controller.";

/// Runs the command.
///
/// # Errors
/// The machines are invalid or contradict an earlier run, or a file cannot be written.
pub fn run(args: &InitArgs, style: Style) -> Result<(), CliError> {
    let path = std::path::absolute(&args.dir).map_err(|error| CliError::io("DIR", &error))?;
    let mut dir = ClusterDir {
        path: path.components().collect(),
        mode: if args.dry_run { Mode::DryRun } else { Mode::Write },
        changed: Vec::new(),
    };
    let operator: Subject = "operator".parse().expect("this is the name of a client");
    let known = dir.load_topology()?;
    let known_brokers = known.as_ref().map_or(0, |topology| topology.brokers.len());
    let is_first_run = known.is_none();
    let topology = resolve_topology(args, known)?;
    let mut profile = None;
    if is_first_run || args.name.is_some() {
        let chosen = OperatorProfile::choose(args, &dir, &topology, &operator)?;
        if is_first_run {
            chosen.check_fits_new_cluster()?;
        }
        profile = Some(chosen);
    }
    // A new CA would replace every truststore, and cut the running nodes off from each other.
    if !is_first_run && !PkiDir::has_ca(&dir.certificates())? {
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
        profile.save()?;
    }
    let _locked = issue_certificates(&dir, &topology, &operator)?;
    dir.save_topology(&topology)?;
    let folders = HostFolders::write(&mut dir, &topology, &operator)?;
    let mut next = next_steps(&args.dir, &folders);
    if topology.brokers.len() > known_brokers {
        next.push(START_STEP.to_owned());
    }
    if args.dry_run {
        next.clear();
    } else if let Some(profile) = &profile {
        next.push(format!(
            "Run `millrace profile use {}`, and then `millrace status --check`.",
            profile.name
        ));
        next.push(format!(
            "Keep {} and protect it: it has the keys of the CA and of the operator. Certificates last a year.",
            shell_path(&args.dir)
        ));
    }
    let output = InitOutput {
        cluster_id: topology.cluster_id.clone(),
        profile: profile.map(|profile| profile.name),
        hosts: folders.views,
        warnings: [topology.warnings(), folders.warnings].concat(),
        next,
        dry_run: args.dry_run,
    };
    output.print(style);
    Ok(())
}

fn resolve_topology(args: &InitArgs, known: Option<Topology>) -> Result<Topology, CliError> {
    let brokers = flatten_lists(&args.brokers);
    let controllers = flatten_lists(&args.controllers);
    let topology = match known {
        None => Topology::new(cluster_id::generate(&OsEntropy), brokers, controllers),
        Some(known) => known.extend(&brokers, &controllers).map_err(|reason| {
            format!(
                "{}: {reason}. For another cluster, choose a new directory",
                args.dir.display()
            )
        }),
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

fn next_steps(dir: &Path, folders: &HostFolders) -> Vec<String> {
    let hosts = shell_path(&dir.join("hosts"));
    let mut steps = Vec::new();
    if !folders.outdated_files.is_empty() {
        steps.push(format!(
            "Before you start a new node, add {} to super.users in these files in {hosts}, copy them to their machines, and \
             restart those nodes one at a time: {}.",
            Vec::from_iter(folders.missing_principals.iter().cloned()).join(";"),
            folders.outdated_files.join(", ")
        ));
    }
    let changed: Vec<&str> = folders
        .views
        .iter()
        .filter(|view| view.changed)
        .map(|view| &*view.host)
        .collect();
    if !changed.is_empty() {
        steps.push(format!(
            "Copy the contents of each of these folders in {hosts} to {CONFIG_DIR} on its machine, for the user millrace: {}.",
            changed.join(", ")
        ));
    }
    steps
}
