//! `cargo show versions`: Apache Kafka's tools on both, an upgrade and its way back, explanations, and a million partitions.

mod scale;
mod tools;

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use sim::corpus;
use sim::hunt::{SearchConfig, search_seeds};
use sim::plan::{Constraints, FaultKind};

use super::sim::{line_of, no_failure};
use super::{Board, at_least, mutants};
use crate::cases::versions::{dry_runs, explained, leaders, levels, past, store};
use crate::cases::{configs, elections, quorum};
use crate::cluster::Cluster;
use crate::conformance;

const PROBES: [&str; 5] = ["features/", "elections/", "configs/", "quorum/", "cluster/"];
const MUTANTS: [&str; 3] = [
    "finalised_past_old_broker",
    "written_below_its_level",
    "unclean_takes_the_first",
];

/// Measures every row.
pub fn show(board: &mut Board) {
    tools::rows(board);
    board.row("probes", probes);
    board.row("upgrade drill, BC-132", || {
        let folder = std::env::var_os("MILLRACE_SHOW_RELEASED");
        levels::drill(Path::new(
            &folder.context("MILLRACE_SHOW_RELEASED is needed: see tests/README.md")?,
        ))
    });
    board.row("explain", explained::situations);
    board.row("history", past::who_changed_what);
    board.row("dry runs", dry_runs::effects);
    board.row("scale 100,000", scale::hundred_thousand);
    board.row("scale 1,000,000", scale::million);
    cases(board);
    board.row("sim with all faults", || seeds(300, None, 5));
    board.row("sim upgrades and unclean elections", || {
        seeds(
            100,
            Some(vec![
                FaultKind::Upgrade,
                FaultKind::LoseIsr,
                FaultKind::TransferLeadership,
            ]),
            20,
        )
    });
    for mutant in mutants::ALL.iter().filter(|it| MUTANTS.contains(&it.name)) {
        mutants::rows(board, std::slice::from_ref(mutant));
    }
}

fn probes() -> Result<String> {
    let cluster = conformance::cluster()?.start()?;
    let counts = conformance::check(&cluster.bootstrap(), &PROBES)?;
    let told = format!(
        "{} the same, {} accepted\n{}",
        counts.same,
        counts.accepted,
        counts.lines.join("\n")
    );
    ensure!(
        50 <= counts.same && counts.differs + counts.not_served == 0,
        "{told}"
    );
    Ok(told)
}

fn cases(board: &mut Board) {
    let nodes = || Cluster::builder().controllers(3).brokers(3);
    board.row("BC-014", leaders::last_replica_standing);
    board.row("BC-016, 019, 133, 138, 159", || {
        line_of("--test it transcripts", " 1 passed")
    });
    board.row("BC-018", leaders::best_log);
    board.row("BC-022", || leaders::two_at_once(20));
    board.row("BC-025", || elections::unclean_at_run_time(&mut nodes().start()?));
    board.row("BC-026", || store::snapshots_deleted(2_000));
    board.row("BC-027", || {
        quorum::isolated_leader(&mut nodes().cuttable().start()?, Duration::from_secs(20))
    });
    board.row("BC-032", store::huge_requests);
    board.row("BC-034", || {
        let builder = nodes().set("metadata.log.max.record.bytes.between.snapshots", 200_000);
        configs::busy_configs(&mut builder.start()?, 40, 12)
    });
    board.row("BC-035, 038", || store::restarts_from_snapshots(10));
    board.row("BC-041", || {
        line_of("--test it a_record_of_a_newer_release", " 1 passed")
    });
    board.row("BC-042, 137", store::written_by_a_newer_release);
    board.row("BC-053", dry_runs::file_and_cluster_by_turns);
    board.row("BC-133 on processes", levels::finalised_and_lowered);
    board.row("BC-161", || store::store_stays_small(50_000, 5_000));
}

/// So many seeds with these faults, in which each rare branch must be reached at least so often.
fn seeds(count: u64, only: Option<Vec<FaultKind>>, least: u64) -> Result<String> {
    let limits = Constraints {
        only,
        ..Constraints::default()
    };
    let found = search_seeds(&SearchConfig {
        first: 1,
        count,
        until: None,
        jobs: 2,
        limits,
    });
    no_failure(&found)?;
    let reached = corpus::VERSION_MARKS.iter().map(|mark| {
        Ok(format!(
            "{} {}",
            mark.name(),
            at_least(mark.name(), found.coverage.count(*mark), least)?
        ))
    });
    Ok(format!(
        "{count} seeds: {}",
        reached.collect::<Result<Vec<_>>>()?.join(", ")
    ))
}
