//! `certificates create`: creates the CA and issues certificates.

use std::collections::BTreeMap;

use cli_io::error::CliError;
use cli_io::terminal::Style;
use cli_io::terminal::list::join;
use config::Role;
use host::{Clock as _, OsClock};

use super::args::CreateCertificatesArgs;
use super::output::{CommandOutput, join_names};
use super::pki_dir::{PkiDir, SyncChanges};
use super::san::SubjectAltName;
use super::subject::Subject;

/// Creates the CA and certificates that do not exist yet.
///
/// # Errors
/// Fails if a key would have to be replaced, or a file cannot be written.
pub fn run(args: &CreateCertificatesArgs, style: Style) -> Result<(), CliError> {
    let requested = requested_subjects(args)?;
    let now = OsClock::new().wall();
    if PkiDir::has_ca(&args.dir)? && !args.replace {
        check_sans_unchanged(&PkiDir::open_read_only(&args.dir)?, &requested)?;
    }
    let mut pki = if args.dry_run {
        PkiDir::preview(&args.dir, now, args.authority_valid)?
    } else {
        PkiDir::open_or_create(&args.dir, now, args.authority_valid)?
    };
    let mut output = CommandOutput::new(&pki);
    let mut created: Vec<Subject> = Vec::new();
    for (subject, sans) in &requested {
        if pki.find(subject).is_some() && !args.replace {
            output.record_kept(subject);
        } else {
            pki.issue(subject, sans, now, args.valid)?;
            output.record_created(&pki, subject);
            created.push(subject.clone());
        }
    }
    if let Some(install_dir) = &args.at {
        let provided = pki
            .issued
            .iter_mut()
            .filter(|issued| requested.contains_key(&issued.subject));
        provided.for_each(|issued| issued.install_dir.clone_from(install_dir));
    }
    let changed = pki.sync_derived_files()?;
    output.record_synced(&changed);
    add_next_steps(&pki, &created, &changed, &mut output);
    output.print(style);
    Ok(())
}

/// Returns each requested subject once, with its names.
fn requested_subjects(
    args: &CreateCertificatesArgs,
) -> Result<BTreeMap<Subject, Vec<SubjectAltName>>, CliError> {
    let mut requested = BTreeMap::new();
    for node in args.nodes.iter().flat_map(|nodes| &nodes.0) {
        if requested
            .insert(node.subject.clone(), node.sans.clone())
            .is_some()
        {
            // A shell expands an unquoted `broker-{1..3}=broker-{1..3}.example` to nine arguments.
            let line = format!(
                "{0} is given more than once: list all its names in one argument, and put a pattern in \
                 quotes, as in '{0}=…' or 'broker-{{1..3}}=…'",
                node.subject
            );
            return Err(CliError::usage(line));
        }
    }
    requested.extend(args.clients.iter().map(|client| (client.clone(), Vec::new())));
    Ok(requested)
}

/// Runs before anything is written: changing the names requires a new certificate and key.
fn check_sans_unchanged(
    pki: &PkiDir,
    requested: &BTreeMap<Subject, Vec<SubjectAltName>>,
) -> Result<(), CliError> {
    let mut lines = Vec::new();
    for (subject, sans) in requested {
        let Some(issued) = pki.find(subject) else {
            continue;
        };
        let sorted = |sans: &[SubjectAltName]| {
            let mut sans = sans.to_vec();
            sans.sort();
            sans
        };
        if sorted(&issued.certificate.sans) != sorted(sans) {
            lines.push(format!(
                "{subject} already has a certificate for {}; use --replace to create a new key and a \
                 certificate for the given names",
                join(&issued.certificate.sans, ",")
            ));
        }
    }
    if lines.is_empty() {
        Ok(())
    } else {
        Err(CliError::Failed(lines.join("\n")))
    }
}

/// Adds the operator's next steps to the output.
fn add_next_steps(pki: &PkiDir, created: &[Subject], changed: &SyncChanges, output: &mut CommandOutput) {
    let (nodes, clients): (Vec<&Subject>, Vec<&Subject>) =
        created.iter().partition(|subject| subject.role().is_some());
    let is_existing_node = |subject: &&Subject| subject.role().is_some() && !created.contains(subject);
    let others: Vec<&Subject> = changed.properties.iter().filter(is_existing_node).collect();
    if !others.is_empty() {
        output.add_next_step(format!(
            "Before you start the new nodes, copy the new super.users of {} into their \
             server.properties and restart them one at a time.",
            join_names(others)
        ));
    }
    if !nodes.is_empty() {
        output.add_next_step(format!(
            "Copy each node's folder to its host, and make it readable only by that node: {}.",
            join_names(nodes.iter().copied())
        ));
        let listeners = if nodes.iter().any(|node| node.role() == Some(Role::Broker)) {
            ", and use SSL:// for the broker listeners"
        } else {
            ""
        };
        output.add_next_step(format!(
            "Append each node's tls.properties to its server.properties{listeners}."
        ));
    }
    if !clients.is_empty() {
        output.add_next_step(format!(
            "Give each client its folder, and pass client.properties to its tools with --command-config: {}.",
            join_names(clients)
        ));
    }
    if !created.is_empty() {
        output.add_next_step(format!(
            "Keep {} here and protect it: it holds the CA key, which can issue a certificate for any \
             identity. No node needs it.",
            pki.dir().join(super::subject::CA_DIR).display()
        ));
    }
}
