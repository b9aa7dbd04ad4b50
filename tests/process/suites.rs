//! `cargo acceptance NAME`: runs an acceptance suite, prints one line per check, and exits with success only if all pass.
//!
//! ```text
//! cargo acceptance path                      every check
//! cargo acceptance path --only kill          checks whose name has this prefix
//! cargo acceptance path --skip mutant        all but the checks whose name has this prefix
//! cargo acceptance path --mutant NAME        the tests that must catch a mutant
//! cargo acceptance whole                     what a user's first application needs, including its mutants
//! cargo acceptance access                    every SASL mechanism, and tool output compared with Apache Kafka
//! cargo acceptance hosts                     three replicas under load while disks, descriptors and brokers fail; needs root
//! cargo acceptance clients --seed N          six clients under overlapping faults for ten `--minutes`, and while producers expire; needs root
//! cargo acceptance network                   six hosts over TLS, certificate rotation, clients accepted and rejected; needs root
//! cargo acceptance production                the manual's three machines and sizing formulas, and the lag in seconds; needs root
//! cargo acceptance kubernetes                StatefulSets under load while pods, volumes and nodes fail; needs a spare cluster
//! cargo acceptance membership                adds and removes nodes under load; the last checks also need a spare cluster
//! cargo acceptance compaction                compacted topics, with Apache Kafka's tools and compared with Apache Kafka
//! cargo acceptance versions                  Kafka's tools on both, upgrade and rollback, explanations, and a million partitions
//! cargo acceptance exactly-once              Streams, Connect and copiers while nodes are killed; tools, scenarios, and speed against Apache Kafka
//! cargo acceptance consumer-groups           the consumer protocol (KIP-848): three clients under faults, migration, tools, and speed against Apache Kafka
//! cargo acceptance share-groups              share groups (KIP-932): Java and librdkafka workers under faults, tools, and speed against Apache Kafka
//! cargo acceptance tiered --size PERCENT     tiered storage under faults, its costs, and speed against Apache Kafka; the default size is 100
//! cargo acceptance container                 the development image under podman: its start beside Kafka's, and Testcontainers
//! cargo acceptance pipelines                 Debezium's outbox, Flink and the Iceberg sink while nodes and the worker are killed
//! cargo acceptance diskless                  diskless topics: exactly-once while all brokers are wiped, latency, failover, costs and restore
//! cargo acceptance mirrors                   mirrors: the move from Apache Kafka under faults, a lost source, and speed
//! cargo acceptance streams-groups            Kafka Streams with group.protocol=streams under faults, its tools, and client telemetry
//! cargo acceptance balancer                  the repair of a lost broker, skewed traffic, filling disks, and 100,000 partitions
//! cargo acceptance schemas                   the schema registry: serializers in three languages, outside judges, failovers, and speed
//! cargo acceptance console                   the web console: the time until it names a failure, and its cost with 10,000 partitions
//! cargo acceptance drills                    the cost of a lost host against Apache Kafka, and no fencing on benign faults; one check needs root
//! cargo acceptance roll                      `millrace roll run` under load, in batches and one by one, and with a second operator
//! cargo acceptance partitions                the cost of 3,000 and 30,000 idle partitions: at rest, under light load and in bulk operations
//! cargo acceptance mutants                   every mutant, with the check that catches it
//! cargo acceptance sim --minutes N           the duration of the seed search; the check fails under ten minutes
//! ```
#![cfg(feature = "nightly")]

use std::process::ExitCode;

use harness::namespace;

use crate::admin_tools::{application_tools, data_tools};
use crate::cli::{bench, speed};
use crate::consumer_groups::{self, classic_faults, librdkafka_member};
use crate::kubernetes::{self, in_pod};
use crate::log_dirs::{host_faults, journal_speed, segment_format};
use crate::mutants::{application, checks, data_path, table};
use crate::packages::{self, programs};
use crate::protocol::{all_probes, hostile};
use crate::quorum::{self, store_crashes};
use crate::replication::kill_script;
use crate::report::Report;
use crate::restarts::{self, stock_clients};
use crate::tls::network;
use crate::topics::{self, scale};
use crate::{
    authentication, balancer, cases, cluster_setup, compaction, console, diskless, drills, mirrors,
    schema_registry, share_groups, simulator, streams_groups, tiered_storage, transactions, upgrades,
};
use crate::{chaos, connectors};

/// Runs the suite that the command line names.
pub fn run() -> ExitCode {
    let mut args = std::env::args().skip(1);
    let Some(name) = args.next() else { return usage() };
    if name == in_pod::NAME {
        return in_pod::run(&args.collect::<Vec<_>>());
    }
    if name == librdkafka_member::NAME {
        return librdkafka_member::run(&args.collect::<Vec<_>>());
    }
    let (mut only, mut mutant, mut minutes) = (Vec::new(), None, None);
    let mut skipped = Vec::new();
    let mut size_percent = 100;
    let mut seed = None;
    while let Some(arg) = args.next() {
        match (arg.as_str(), args.next()) {
            ("--only", Some(prefix)) => only.push(prefix),
            ("--skip", Some(prefix)) => skipped.push(prefix),
            ("--mutant", Some(chosen)) => mutant = Some(chosen),
            ("--minutes", Some(count)) if count.parse::<u64>().is_ok() => minutes = count.parse().ok(),
            ("--seed", Some(number)) if number.parse::<u64>().is_ok() => seed = number.parse().ok(),
            ("--size", Some(percent)) => match percent.parse() {
                Ok(percent @ 1..=1_000) => size_percent = percent,
                _ => return usage(),
            },
            _ => return usage(),
        }
    }
    let mut report = Report::new(only).without(skipped);
    if has_mounts(&name, &report) && !namespace::is_inside() {
        return run_in_namespace(&name);
    }
    match (name.as_str(), mutant) {
        ("path", None) => path(&mut report),
        ("whole", None) => whole(&mut report),
        ("access", None) => authentication::suite::run_suite(&mut report),
        ("balancer", None) => balancer::suite::run_suite(&mut report),
        ("clients", None) => chaos::suite::run_suite(&mut report, minutes, seed),
        ("compaction", None) => compaction::suite::run_suite(&mut report),
        ("console", None) => console::suite::run_suite(&mut report),
        ("consumer-groups", None) => consumer_groups::suite::run_suite(&mut report),
        ("share-groups", None) => share_groups::suite::run_suite(&mut report),
        ("container", None) => packages::suite::run_suite(&mut report),
        ("pipelines", None) => connectors::run_suite(&mut report),
        ("diskless", None) => diskless::suite::run_suite(&mut report),
        ("drills", None) => drills::suite::run_suite(&mut report, minutes),
        ("exactly-once", None) => transactions::suite::run_suite(&mut report),
        ("hosts", None) => host_faults::run_suite(&mut report),
        ("kubernetes", None) => kubernetes::suite::run_suite(&mut report),
        ("membership", None) => quorum::suite::run_suite(&mut report),
        ("mirrors", None) => mirrors::suite::run_suite(&mut report),
        ("streams-groups", None) => streams_groups::suite::run_suite(&mut report),
        ("network", None) => network::run_suite(&mut report),
        ("partitions", None) => topics::suite::run_suite(&mut report),
        ("production", None) => cluster_setup::suite::run_suite(&mut report),
        ("roll", None) => restarts::suite::run_suite(&mut report),
        ("schemas", None) => schema_registry::suite::run_suite(&mut report),
        ("tiered", None) => tiered_storage::suite::run_suite(&mut report, size_percent),
        ("versions", None) => upgrades::suite::run_suite(&mut report),
        ("mutants", None) => checks::checks(&mut report, table::ALL),
        ("path", Some(mutant)) => data_path::check_one(&mut report, &mutant),
        ("sim", None) => simulator::run_suite(&mut report, minutes),
        _ => return usage(),
    }
    if report.finish() {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    }
}

fn has_mounts(suite: &str, report: &Report) -> bool {
    matches!(suite, "balancer" | "clients" | "hosts" | "network" | "production")
        || suite == "drills" && report.is_selected(drills::suite::ON_PROCESSES)
}

/// Reruns this command in a namespace, so that its mounts disappear when it exits.
fn run_in_namespace(name: &str) -> ExitCode {
    match namespace::run() {
        Ok(Some(status)) if status.success() => ExitCode::SUCCESS,
        Ok(_) => ExitCode::FAILURE,
        Err(error) => {
            eprintln!("cargo acceptance {name}: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn usage() -> ExitCode {
    eprintln!("cargo acceptance path|whole [--only PREFIX]… [--mutant NAME]");
    eprintln!(
        "cargo acceptance access|balancer|compaction|console|consumer-groups|container|diskless|exactly-once|hosts|kubernetes|membership|mirrors|network|partitions|pipelines|production|roll|schemas|share-groups|streams-groups|versions [--only PREFIX]…"
    );
    eprintln!("cargo acceptance mutants [--only PREFIX]…");
    eprintln!("cargo acceptance drills|sim [--only PREFIX]… [--minutes N]");
    eprintln!("cargo acceptance clients [--only PREFIX]… [--minutes N] [--seed N]");
    eprintln!("cargo acceptance tiered [--only PREFIX]… [--size PERCENT]");
    eprintln!("Every suite also takes [--skip PREFIX]…");
    ExitCode::from(2)
}

/// Runs all checks, the quick ones first.
pub fn path(report: &mut Report) {
    programs::checks(report);
    data_tools::checks(report);
    speed::checks(report);
    all_probes::checks(report);
    segment_format::checks(report);
    hostile::checks(report);
    cases::checks(report);
    kill_script::checks(report);
    store_crashes::checks(report);
    data_path::checks(report);
}

/// Runs all checks.
pub fn whole(report: &mut Report) {
    classic_faults::checks(report);
    application::checks(report);
    stock_clients::checks(report);
    scale::checks(report);
    application_tools::checks(report);
    all_probes::checks(report);
    journal_speed::checks(report);
    bench::checks(report);
}
