//! `certificates list`: shows expiry dates.

use std::time::Duration;

use cli_io::error::CliError;
use cli_io::terminal::table::table;
use cli_io::terminal::{Style, print_json, print_lines, shell_path};
use host::{Clock as _, OsClock, WallMs};
use serde::Serialize;

use super::args::ListCertificatesArgs;
use super::certificate::{CertificateInfo, format_date, format_timestamp};
use super::pki_dir::PkiDir;
use super::subject::CA_DIR;

const DAY_MS: i64 = 24 * 60 * 60 * 1_000;

#[derive(Debug, Serialize)]
struct Row {
    name: String,
    subject: String,
    names: Vec<String>,
    signed_by: String,
    ends: String,
    days_left: i64,
    #[serde(skip)]
    at: WallMs,
}

/// Lists all certificates, soonest expiry first.
///
/// # Errors
/// Fails if they cannot be read or, with `--check`, if one expires soon.
pub fn run(args: &ListCertificatesArgs, style: Style) -> Result<(), CliError> {
    let pki = PkiDir::open_read_only(&args.dir)?;
    let now = OsClock::new().wall();
    let rows = rows(&pki, now);
    match style {
        Style::Json => print_json(&rows),
        Style::Text => {
            let cells = |row: &Row| {
                let left = if row.at <= now {
                    "ended".to_owned()
                } else {
                    format!("{} days", row.days_left)
                };
                vec![row.name.clone(), format_date(row.at), left, row.names.join(",")]
            };
            let cells: Vec<_> = rows.iter().map(cells).collect();
            let lines = table(&["name", "expires", "left", "names"], &cells);
            print_lines(&lines);
        }
    }
    let expiring: Vec<&str> = (rows.iter())
        .filter(|row| expires_within(row.at, now, args.within))
        .map(|row| row.name.as_str())
        .collect();
    if args.check && !expiring.is_empty() {
        let command = if expiring.iter().any(|name| name.starts_with(CA_DIR)) {
            "exchange"
        } else {
            "renew"
        };
        return Err(CliError::Failed(format!(
            "certificates expire soon: {}; run `millrace certificates {command} {}`",
            expiring.join(", "),
            shell_path(&args.dir)
        )));
    }
    Ok(())
}

/// Returns true if `not_after` has passed or is within `within` from now.
pub fn expires_within(not_after: WallMs, now: WallMs, within: Duration) -> bool {
    let within = i64::try_from(within.as_millis()).unwrap_or(i64::MAX);
    not_after.0 <= now.0.saturating_add(within)
}

fn rows(pki: &PkiDir, now: WallMs) -> Vec<Row> {
    let row = |name: &str, certificate: &CertificateInfo| Row {
        name: name.to_owned(),
        subject: certificate.subject.clone(),
        names: certificate.sans.iter().map(ToString::to_string).collect(),
        signed_by: certificate.issuer.clone(),
        ends: format_timestamp(certificate.not_after),
        days_left: (certificate.not_after.0 - now.0).div_euclid(DAY_MS),
        at: certificate.not_after,
    };
    let mut rows = vec![row(CA_DIR, &pki.ca.certificate)];
    if let Some(next) = &pki.next_ca {
        rows.push(row("authority (next)", &next.certificate));
    }
    for issued in &pki.issued {
        rows.push(row(issued.subject.name(), &issued.certificate));
    }
    rows.sort_by_key(|row| row.at);
    rows
}
