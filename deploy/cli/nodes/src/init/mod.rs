//! `millrace cluster init`: writes the files for a cluster on several machines, for the package's systemd units.
//!
//! It uses no network, and checks its input before it writes anything.

pub mod args;
mod dir;
pub mod machine;
mod output;
mod profile;
mod settings;
mod topology;

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use cli_io::error::CliError;
use cli_io::parse::flatten_lists;
use cli_io::terminal::{Style, shell_path};
use host::{Clock as _, OsClock, OsEntropy};
use ids::properties::parse_properties;

use self::args::InitArgs;
use self::dir::{ClusterDir, Mode};
use self::output::{HostView, InitOutput};
use self::profile::OperatorProfile;
use self::settings::{CONFIG_DIR, tls_folder};
use self::topology::{Node, Topology};
use crate::certificates::pki_dir::PkiDir;
use crate::certificates::properties::{KEYSTORE, TRUSTSTORE};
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
    let path = std::path::absolute(&args.dir).map_err(|error| CliError::io("DIR", &error))?;
    let mut dir = ClusterDir {
        path: path.components().collect(),
        mode: if args.dry_run { Mode::DryRun } else { Mode::Write },
        changed: Vec::new(),
    };
    let operator: Subject = "operator".parse().expect("this is the name of a client");
    let known = dir.load_topology()?;
    let is_first_run = known.is_none();
    let topology = resolve_topology(args, known)?;
    let profile = OperatorProfile::choose(args, &dir, &topology, &operator)?;
    if is_first_run {
        profile.check_is_new()?;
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
    let _locked = issue_certificates(&dir, &topology, &operator)?;
    dir.save_topology(&topology)?;
    let mut output = InitOutput {
        cluster_id: topology.cluster_id.clone(),
        profile: profile.name.clone(),
        warnings: topology.warnings(),
        dry_run: args.dry_run,
        ..InitOutput::default()
    };
    let outdated = write_machines(&mut dir, &topology, &operator, &mut output.hosts)?;
    if !args.dry_run {
        profile.save()?;
        output.next = next_steps(&args.dir, &output, &outdated);
        if is_first_run {
            output.next.extend(first_steps(&args.dir, &profile.name));
        }
    }
    output.print(style);
    Ok(())
}

/// The configuration files that lack principals in `super.users`.
#[derive(Default)]
struct OutdatedFiles {
    names: Vec<String>,
    principals: BTreeSet<String>,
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
    topology.map_err(|reason| CliError::Usage(vec![reason]))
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

fn write_machines(
    dir: &mut ClusterDir,
    topology: &Topology,
    operator: &Subject,
    views: &mut Vec<HostView>,
) -> Result<OutdatedFiles, CliError> {
    let super_users = settings::super_users(topology, operator);
    let mut outdated = OutdatedFiles::default();
    for node in topology.nodes() {
        let host = node.machine.host.to_string();
        let folder = dir.hosts().join(&host);
        let file = format!("{}.properties", node.role.name());
        let text = dir.create(&folder.join(&file), settings::node_file(topology, node, operator))?;
        let missing = missing_super_users(&text, &super_users);
        if !missing.is_empty() {
            outdated.names.push(format!("{host}/{file}"));
            outdated.principals.extend(missing);
        }
        copy_stores(dir, node, &folder)?;
        let index = match views.iter().position(|view| view.host == host) {
            Some(index) => index,
            None => {
                let comment =
                    "For millrace-backup.service, which connects with the key of this machine's node.";
                let tls_dir = Path::new(CONFIG_DIR).join(tls_folder(node.role));
                dir.create(
                    &folder.join("backup.properties"),
                    settings::client_file(topology, comment, &tls_dir),
                )?;
                views.push(HostView {
                    host,
                    rack: node.machine.rack.clone(),
                    nodes: Vec::new(),
                    folder: folder.display().to_string(),
                    changed: false,
                });
                views.len() - 1
            }
        };
        views[index].nodes.push(node.subject().to_string());
        views[index].changed = dir.changed.iter().any(|path| path.starts_with(&folder));
    }
    Ok(outdated)
}

fn copy_stores(dir: &mut ClusterDir, node: Node<'_>, folder: &Path) -> Result<(), CliError> {
    let original = dir.certificates().join(node.subject().name());
    for name in [KEYSTORE, TRUSTSTORE] {
        dir.copy(
            &original.join(name),
            &folder.join(tls_folder(node.role)).join(name),
        )?;
    }
    Ok(())
}

fn missing_super_users(file: &str, wanted: &[String]) -> Vec<String> {
    let pairs = parse_properties(file).unwrap_or_default();
    let listed = pairs.iter().rfind(|(key, _)| key == "super.users");
    let listed: Vec<&str> = listed
        .iter()
        .flat_map(|(_, value)| value.split(';'))
        .map(str::trim)
        .collect();
    wanted
        .iter()
        .filter(|principal| !listed.contains(&principal.as_str()))
        .cloned()
        .collect()
}

fn next_steps(dir: &Path, output: &InitOutput, outdated: &OutdatedFiles) -> Vec<String> {
    let hosts = shell_path(&dir.join("hosts"));
    let mut steps = Vec::new();
    if !outdated.names.is_empty() {
        steps.push(format!(
            "Before you start a new node, add {} to super.users in these files in {hosts}, copy them to their machines, and \
             restart those nodes one at a time: {}.",
            Vec::from_iter(outdated.principals.iter().cloned()).join(";"),
            outdated.names.join(", ")
        ));
    }
    let changed: Vec<&str> = output
        .hosts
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

fn first_steps(dir: &Path, profile: &str) -> [String; 3] {
    [
        "On each machine, enable the units of its nodes, and the backup: `systemctl enable --now millrace-controller \
         millrace-broker millrace-backup.timer`."
            .to_owned(),
        format!("Run `millrace profile use {profile}`, and then `millrace status --check`."),
        format!(
            "Keep {} and protect it: it has the keys of the CA and of the operator. Certificates expire in a year.",
            shell_path(dir)
        ),
    ]
}
