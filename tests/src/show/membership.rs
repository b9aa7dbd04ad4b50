//! `cargo show membership`: controllers and brokers come and go, on processes, in both simulators and on Kubernetes.

use anyhow::{Context, Result, ensure};
use sim::hunt::{SearchConfig, search_seeds};
use sim::marks::Mark;
use sim::plan::Constraints;

use super::sim::{line_of, no_failure};
use super::{Board, at_least, kubernetes, mutants};
use crate::cases::{moves, voters};
use crate::conformance;

const MUTANTS: [&str; 4] = [
    "two_changes_at_once",
    "silent_newcomer_counted",
    "old_incarnation_votes",
    "reassigned_before_in_sync",
];

/// Measures every row.
pub fn show(board: &mut Board) {
    board.row("controllers 1, 3, 5, 3", voters::scaled);
    board.row("controllers of an older release", || {
        let folder = std::env::var_os("MILLRACE_SHOW_RELEASED");
        voters::moved_over(Some(
            folder
                .context("MILLRACE_SHOW_RELEASED is needed: see tests/README.md")?
                .into(),
        ))
    });
    board.row("brokers 3, 5, 3", || moves::scaled(300));
    board.row("brokers: kafka-reassign-partitions", moves::by_kafkas_tool);
    board.row("brokers: drain interrupted", moves::drain_interrupted);
    board.row("brokers: drain of a dead one", moves::drain_of_the_dead);
    board.row("brokers: drain of a coordinator", moves::drain_of_a_coordinator);
    board.row("BC-030", voters::removed_stays_out);
    board.row("BC-031", voters::more_listeners);
    board.row("BC-044", moves::duplicate_id);
    board.row("BC-045", || line_of("--test it transcripts", " 1 passed"));
    board.row("BC-051", voters::renamed);
    board.row("probes", probes);
    board.row("sim reassignments", reassignments);
    board.row("sim voters", || {
        line_of(
            "--config env.TURMOIL_SEEDS='30' --test turmoil seeds_keep -- --nocapture",
            "no law broken",
        )
    });
    for mutant in mutants::ALL
        .iter()
        .filter(|mutant| MUTANTS.contains(&mutant.name))
    {
        mutants::rows(board, std::slice::from_ref(mutant));
    }
    kubernetes::membership(board);
}

fn probes() -> Result<String> {
    let cluster = conformance::cluster()?.start()?;
    let counts = conformance::check(&cluster.bootstrap(), &["quorum/", "reassign/"])?;
    let told = format!("{} same\n{}", counts.same, counts.lines.join("\n"));
    ensure!(
        10 <= counts.same && counts.differs + counts.not_served == 0,
        "{told}"
    );
    Ok(told)
}

fn reassignments() -> Result<String> {
    let found = search_seeds(&SearchConfig {
        first: 1,
        count: 1_000,
        until: None,
        jobs: 2,
        limits: Constraints::default(),
    });
    no_failure(&found)?;
    let reached = |mark: Mark| {
        Ok(format!(
            "{} {}",
            mark.name(),
            at_least(mark.name(), found.coverage.count(mark), 20)?
        ))
    };
    let marks: Result<Vec<String>> = [Mark::Reassigned, Mark::ReassignmentCancelled, Mark::DiskWiped]
        .into_iter()
        .map(reached)
        .collect();
    Ok(format!(
        "{} seeds with all faults: {}",
        found.runs.len(),
        marks?.join(", ")
    ))
}
