//! `certificates renew`: new keys and certificates for the same names.

use std::path::Path;

use cli_io::config_files::is_cluster_dir;
use cli_io::error::CliError;
use cli_io::terminal::{Style, print, shell_path};
use host::{Clock as _, OsClock, WallMs};

use super::args::RenewArgs;
use super::certificate::format_date;
use super::list::expires_within;
use super::output::{CommandOutput, join_names};
use super::pki_dir::{IssuedCertificate, PkiDir};
use super::subject::Subject;

/// Renews the named certificates, all of them, or those that expire soon.
///
/// # Errors
/// Fails without renewing anything if a subject has no certificate or one from another CA.
pub fn run(args: &RenewArgs, style: Style) -> Result<(), CliError> {
    let mut pki = if args.dry_run {
        PkiDir::open_read_only(&args.dir)?
    } else {
        PkiDir::open(&args.dir)?
    };
    let now = OsClock::new().wall();
    let chosen = select_for_renewal(&pki, args, now)?;
    let mut output = CommandOutput::new(&pki);
    for issued in &chosen {
        pki.issue(&issued.subject, &issued.certificate.sans, now, args.valid)?;
        output.record_created(&pki, &issued.subject);
    }
    output.record_synced(&pki.sync_derived_files()?);
    if chosen.is_empty() && style == Style::Text {
        let first = pki
            .issued
            .iter()
            .min_by_key(|issued| issued.certificate.not_after);
        let first = first.map(|issued| {
            format!(
                "; the next to expire is {}, on {}",
                issued.subject,
                format_date(issued.certificate.not_after)
            )
        });
        print(&format!(
            "No certificate expires soon{}.",
            first.unwrap_or_default()
        ));
    }
    if !chosen.is_empty() {
        output.add_next_step(copy_instructions(
            &args.dir,
            chosen.iter().map(|issued| &issued.subject),
        ));
    }
    if expires_within(
        pki.signer().certificate.not_after,
        now,
        args.within.max(args.valid),
    ) {
        output.add_next_step(format!(
            "The CA expires soon, and certificates cannot outlive it. Run `millrace certificates \
             exchange {}` for the steps to replace it.",
            shell_path(&args.dir)
        ));
    }
    output.print(style);
    Ok(())
}

/// Returns the instructions for distributing folders with new keys.
pub fn copy_instructions<'a>(dir: &Path, subjects: impl Iterator<Item = &'a Subject>) -> String {
    if let Some(cluster) = dir.parent().filter(|parent| is_cluster_dir(parent)) {
        let cluster = if cluster.as_os_str().is_empty() {
            Path::new(".")
        } else {
            cluster
        };
        return format!(
            "Run `millrace cluster apply {}`, which restarts no node for this. Give clients their new files, and restart those \
             that use Java.",
            shell_path(cluster)
        );
    }
    format!(
        "Copy these folders to their hosts again: {}. Nodes reload the files within seconds, without a \
         restart. Restart Java clients, which read the files only at startup.",
        join_names(subjects)
    )
}

fn select_for_renewal(
    pki: &PkiDir,
    args: &RenewArgs,
    now: WallMs,
) -> Result<Vec<IssuedCertificate>, CliError> {
    if let Some(unknown) = args.names.iter().find(|name| pki.find(name).is_none()) {
        return Err(CliError::Failed(format!(
            "{unknown} has no certificate in {}; create one with `millrace certificates create`",
            args.dir.display()
        )));
    }
    let is_chosen = |issued: &&IssuedCertificate| {
        if args.names.is_empty() {
            args.all || expires_within(issued.certificate.not_after, now, args.within)
        } else {
            args.names.contains(&issued.subject)
        }
    };
    let chosen: Vec<IssuedCertificate> = pki.issued.iter().filter(is_chosen).cloned().collect();
    match chosen.iter().find(|issued| !pki.has_signed(&issued.certificate)) {
        None => Ok(chosen),
        Some(foreign) => Err(CliError::Failed(format!(
            "the certificate of {} was signed by {}, not by the CA in this directory; renew it with \
             that CA, or replace it with `millrace certificates create --replace`",
            foreign.subject, foreign.certificate.issuer
        ))),
    }
}
