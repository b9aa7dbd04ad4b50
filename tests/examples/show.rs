//! `cargo show NAME`: what an issue must show, one row per line, with an exit status that says whether all held.
//!
//! ```text
//! cargo show path                      every row
//! cargo show path --only kill          rows whose name begins so
//! cargo show path --mutant NAME        the tests that must catch a planted fault
//! cargo show whole                     the same for what a user's first application needs, its mutants included
//! cargo show access                    clients log in by every mechanism, and tools print what they print against Apache Kafka
//! cargo show hosts                     three replicas under load while disks, descriptors and brokers end; needs root
//! cargo show network                   six machines by TLS, certificates exchanged, clients served and refused; needs root
//! cargo show kubernetes                StatefulSets under load while pods, volumes and machines go; needs a cluster to spare
//! cargo show membership                controllers and brokers come and go under load; its last rows need such a cluster too
//! cargo show compaction                topics that keep the newest value, by Apache Kafka's tools and beside it
//! cargo show versions                  Kafka's tools on both, an upgrade and its way back, explanations, and a million partitions
//! cargo show exactly-once              Streams, Connect and copiers while nodes are killed; tools, cases, and speed beside Apache Kafka
//! cargo show drills                    what a lost host costs beside Apache Kafka, and that trouble fences nobody; one row needs root
//! cargo show mutants                   every planted fault, with its judge
//! cargo show sim --minutes N           the hunt lasts so long; under ten minutes it does not hold
//! ```
#![allow(clippy::print_stderr, reason = "a command that talks to a terminal")]

use std::process::ExitCode;

use tests::acceptance::{
    Report, application, compaction, data_path, drills, exactly_once, host_faults, kubernetes, membership,
    mutants, security, sim, tls_cluster, versions,
};
use tests::namespace;

fn main() -> ExitCode {
    let mut args = std::env::args().skip(1);
    let Some(name) = args.next() else { return usage() };
    if name == kubernetes::in_pod::NAME {
        return kubernetes::in_pod::run(&args.collect::<Vec<_>>());
    }
    let (mut only, mut mutant, mut minutes) = (Vec::new(), None, None);
    while let Some(arg) = args.next() {
        match (arg.as_str(), args.next()) {
            ("--only", Some(prefix)) => only.push(prefix),
            ("--mutant", Some(chosen)) => mutant = Some(chosen),
            ("--minutes", Some(count)) => match count.parse() {
                Ok(count) => minutes = Some(count),
                Err(_) => return usage(),
            },
            _ => return usage(),
        }
    }
    let mut report = Report::new(only);
    let mounts = matches!(name.as_str(), "hosts" | "network")
        || name == "drills" && report.is_selected(drills::ON_PROCESSES);
    if mounts && !namespace::is_inside() {
        return run_in_namespace(&name);
    }
    match (name.as_str(), mutant) {
        ("path", None) => data_path::run_suite(&mut report),
        ("whole", None) => application::run_suite(&mut report),
        ("access", None) => security::run_suite(&mut report),
        ("compaction", None) => compaction::run_suite(&mut report),
        ("drills", None) => drills::run_suite(&mut report, minutes),
        ("exactly-once", None) => exactly_once::run_suite(&mut report),
        ("hosts", None) => host_faults::run_suite(&mut report),
        ("kubernetes", None) => kubernetes::run_suite(&mut report),
        ("membership", None) => membership::run_suite(&mut report),
        ("network", None) => tls_cluster::run_suite(&mut report),
        ("versions", None) => versions::run_suite(&mut report),
        ("mutants", None) => mutants::checks(&mut report, mutants::ALL),
        ("path", Some(mutant)) => data_path::mutants::check_one(&mut report, &mutant),
        ("sim", None) => sim::run_suite(&mut report, minutes),
        _ => return usage(),
    }
    if report.finish() {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    }
}

/// Runs the same command where what it mounts ends with it.
fn run_in_namespace(name: &str) -> ExitCode {
    match namespace::run() {
        Ok(Some(status)) if status.success() => ExitCode::SUCCESS,
        Ok(_) => ExitCode::FAILURE,
        Err(error) => {
            eprintln!("cargo show {name}: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn usage() -> ExitCode {
    eprintln!("cargo show path|whole [--only PREFIX]… [--mutant NAME]");
    eprintln!(
        "cargo show access|compaction|exactly-once|hosts|kubernetes|membership|network|versions [--only PREFIX]…"
    );
    eprintln!("cargo show mutants [--only PREFIX]…");
    eprintln!("cargo show drills|sim [--only PREFIX]… [--minutes N]");
    ExitCode::from(2)
}
