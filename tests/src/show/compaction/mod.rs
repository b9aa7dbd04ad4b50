//! `cargo show compaction`: topics that keep the newest value, judged by Apache Kafka's own tools and beside it.

mod connect;
mod interchange;
mod speed;

use anyhow::{Context, Result, ensure};
use sim::hunt::{SearchConfig, search_seeds};
use sim::marks::Mark;
use sim::plan::{Constraints, FaultKind};

use super::sim::{line_of, no_failure};
use super::{Board, at_least, mutants};
use crate::cases::compaction::{cleaner, eager, topics};
use crate::cases::{expiry, produce, racks};
use crate::clients::millrace;
use crate::cluster::broker;
use crate::load::keyed::{Writer, expect_same, newest, read, round, until_it_holds};
use crate::raw::requests::NewTopic;
use crate::{ask, kafka};

const MUTANTS: [&str; 6] = [
    "keys_taken_for_one",
    "tombstones_go_at_once",
    "last_batch_of_producer_cleaned",
    "cleaned_past_watermark",
    "cleaned_segment_not_synced",
    "old_segments_go_first",
];

/// Measures every row.
pub fn show(board: &mut Board) {
    for codec in ["none", "zstd"] {
        board.row(&format!("LogCompactionTester {codec}"), || tester(codec));
    }
    board.row("Connect", connect::rebuilt_after_kills);
    interchange::rows(board);
    board.row("upgrade", upgraded);
    board.row("three replicas", topics::newest_values_stay_on_every_replica);
    board.row("offsets topic", topics::commits_are_compacted);
    board.row("BC-059", || produce::keyless(&eager().start()?));
    board.row("BC-096", cleaner::tells_what_it_cannot_clean);
    board.row("BC-097", cleaner::rests_when_nothing_is_left_to_do);
    board.row("BC-098", topics::records_are_deleted_under_the_cleaner);
    board.row("BC-099", topics::tombstones_go_when_every_replica_has_seen_them);
    board.row("BC-101", cleaner::stops_when_the_policy_changes);
    board.row("BC-096 split", || {
        line_of("--test compaction what_outgrows_a_segment", " 1 passed")
    });
    board.row("BC-099 markers", || {
        line_of("--test compaction markers_of_empty", " 1 passed")
    });
    board.row("BC-100", || {
        line_of("--test compaction a_reader_of_an_offset", " 1 passed")
    });
    board.row("BC-117", || {
        line_of("--lib nothing_expires_while_a_group_rebalances", " 1 passed")
    });
    board.row("expiry", expiry::after_a_minute);
    board.row("racks", || racks::consumers_go_on([racks::Client::Console; 2]));
    board.row("sim every change of a cleaning", || {
        line_of("--test compaction crashes::", " 2 passed")
    });
    board.row("sim made-up history", || {
        line_of("--lib a_compacted_log_that_says", " 1 passed")
    });
    board.row("sim cleanings, with crashes", || {
        cleanings(100, Some(vec![FaultKind::CleanerCrash]), 10)
    });
    board.row("sim cleanings, with all faults", || cleanings(300, None, 1));
    for mutant in mutants::ALL.iter().filter(|it| MUTANTS.contains(&it.name)) {
        mutants::rows(board, std::slice::from_ref(mutant));
    }
    speed::rows(board);
}

/// It writes keys again and again, deletes some, waits, and compares the last value of each key with what it reads.
fn tester(codec: &str) -> Result<String> {
    let cluster = eager()
        .brokers(3)
        .set("log.segment.bytes", 1 << 20)
        .set("log.cleaner.min.cleanable.ratio", 0.1)
        .start()?;
    let line = format!(
        "--bootstrap-server {} --messages 500000 --duplicates 10 --percent-deletes 10 --topics 2 --sleep 10 \
         --compression-type {codec}",
        cluster.bootstrap()
    );
    let said = kafka::run(
        "kafka-log-compaction-tester",
        &line.split(' ').collect::<Vec<_>>(),
    )?;
    ensure!(said.contains("Data verification is completed"), "{said}");
    let line = said.lines().find(|line| line.contains("reduction"));
    let line = line.with_context(|| said.clone())?;
    let percent = line.split('%').next().and_then(|it| it.rsplit(['(', ' ']).next());
    let percent: f64 = percent.with_context(|| line.to_owned())?.parse()?;
    ensure!(30.0 <= percent, "{line}");
    Ok(format!("{line}, verified"))
}

/// An earlier release took `cleanup.policy=compact` and kept everything.
fn upgraded() -> Result<String> {
    let released = std::env::var_os("MILLRACE_SHOW_RELEASED");
    let released = released.context("MILLRACE_SHOW_RELEASED is needed: see tests/README.md")?;
    let mut cluster = eager().binaries(released.into()).start()?;
    let bootstrap = cluster.bootstrap();
    let topic = NewTopic::new("users", 2, 1).with("cleanup.policy", "compact");
    ask::create(&bootstrap, topic.with("segment.bytes", "1048576"))?;
    let writer = Writer::new(&bootstrap, &[("compression.type", "lz4")])?;
    let written = writer.write("users", (0..20).flat_map(|number| round(10_000, number)))?;
    expect_same(&read(&bootstrap, "users", 2)?, &written)?;
    for id in cluster.brokers().into_iter().chain(cluster.controllers()) {
        cluster.term(id)?;
        cluster.upgrade(id)?;
    }
    cluster.configure(broker(1), &[("log.cleaner.threads", "0")])?;
    cluster.start_all()?;
    expect_same(&read(&bootstrap, "users", 2)?, &written)?;
    millrace(&bootstrap, "config set topic:users max.compaction.lag.ms=1000")?;
    cluster.term(broker(1))?;
    cluster.configure(broker(1), &[("log.cleaner.threads", "1")])?;
    cluster.start_all()?;
    let wanted = newest(&written);
    until_it_holds(&bootstrap, ("users", 2), &wanted)?;
    Ok(format!(
        "{} records open whole, {} stay",
        written.len(),
        wanted.len()
    ))
}

/// So many seeds with these faults, in which each kind of end must come at least so often.
fn cleanings(count: u64, only: Option<Vec<FaultKind>>, least: u64) -> Result<String> {
    let found = search_seeds(&SearchConfig {
        first: 1,
        count,
        until: None,
        jobs: 2,
        limits: Constraints {
            only,
            ..Constraints::default()
        },
    });
    no_failure(&found)?;
    let marks = [
        Mark::LogCleaned,
        Mark::CrashAtCleanerWrite,
        Mark::CrashAtCleanerSync,
        Mark::CrashAtCleanerRename,
    ];
    let reached = marks.into_iter().map(|mark| {
        let count = at_least(mark.name(), found.coverage.count(mark), least)?;
        Ok(format!("{} {count}", mark.name()))
    });
    let reached = reached.collect::<Result<Vec<_>>>()?.join(", ");
    Ok(format!("{} seeds: {reached}", found.runs.len()))
}
