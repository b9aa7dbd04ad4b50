//! `cargo acceptance compaction`: compacted topics, checked with Apache Kafka's tools and compared with Apache Kafka.
#![cfg(feature = "nightly")]

use anyhow::{Context, Result, ensure};
use harness::clients::millrace;
use harness::cluster::broker;
use harness::queries;
use harness::raw::NewTopic;
use harness::tools::kafka;
use harness::tools::load::keyed::{
    KeyedProducer, expect_same, latest_per_key, read, round, wait_for_records,
};
use sim::coverage::Mark;
use sim::plan::{Constraints, FaultKind, Feature};
use sim::seed_search::{SearchConfig, search_seeds};

use super::fixture::fast_cleaner;
use super::{cleaner, clients, connect, interchange, speed, topics};
use crate::consumer_groups::offset_expiry;
use crate::mutants::checks;
use crate::produce_fetch::{follower_fetching, validation};
use crate::report::{Report, at_least};
use crate::simulator::{expect_no_failure, test_output_line};

const MUTANTS: [&str; 6] = [
    "keys_taken_for_one",
    "tombstones_go_at_once",
    "last_batch_of_producer_cleaned",
    "cleaned_past_watermark",
    "cleaned_segment_not_synced",
    "old_segments_go_first",
];

/// Runs all checks.
pub fn run_suite(report: &mut Report) {
    for codec in ["none", "zstd"] {
        report.check(&format!("LogCompactionTester {codec}"), || {
            log_compaction_tester(codec)
        });
    }
    report.check("Connect", connect::rebuilt_after_kills);
    interchange::checks(report);
    clients::checks(report);
    report.check("upgrade", upgraded);
    report.check("three replicas", topics::latest_values_on_every_replica);
    report.check("offsets topic", topics::commits_are_compacted);
    report.check("BC-059", || validation::keyless(&fast_cleaner().start()?));
    report.check("BC-096", cleaner::reports_uncleanable_log);
    report.check("BC-097", cleaner::idles_when_clean);
    report.check("BC-098", topics::delete_records_during_compaction);
    report.check("BC-099", topics::tombstones_wait_for_all_replicas);
    report.check("BC-101", cleaner::aborts_on_policy_change);
    report.check("BC-096 split", || {
        test_output_line(
            "--test it output_is_split_at_the_segment_size_and_offset_limits",
            " 1 passed",
        )
    });
    report.check("BC-099 markers", || {
        test_output_line("--test it markers_of_empty", " 1 passed")
    });
    report.check("BC-100", || {
        test_output_line(
            "--test it read_at_a_removed_offset_returns_the_next_record_unchanged",
            " 1 passed",
        )
    });
    report.check("BC-117", || {
        test_output_line("--lib nothing_expires_while_a_group_rebalances", " 1 passed")
    });
    report.check("expiry", offset_expiry::expires_after_a_minute);
    report.check("racks", || {
        follower_fetching::consumers_fall_back_to_leader([follower_fetching::RackClient::Console; 2])
    });
    report.check("sim every change of a cleaning", || {
        test_output_line("--test it of_compaction_loses_nothing", " 1 passed")?;
        test_output_line("--test it during_compaction_loses_nothing", " 1 passed")
    });
    report.check("sim made-up history", || {
        test_output_line(
            "--lib compacted_log_that_contradicts_the_writes_is_rejected",
            " 1 passed",
        )
    });
    report.check("sim cleanings, with crashes", simulate_cleaner_crashes);
    checks::checks_by_name(report, &MUTANTS);
    speed::checks(report);
}

/// Runs Kafka's LogCompactionTester, which rewrites and deletes keys, waits, and compares each key's last value with
/// what it reads.
fn log_compaction_tester(codec: &str) -> Result<String> {
    let cluster = fast_cleaner()
        .brokers(3)
        .set("log.segment.bytes", 1 << 20)
        .set("log.cleaner.min.cleanable.ratio", 0.1)
        .start()?;
    let line = format!(
        "--bootstrap-server {} --messages 500000 --duplicates 10 --percent-deletes 10 --topics 2 --sleep 10 \
         --compression-type {codec}",
        cluster.bootstrap()
    );
    let output = kafka::run(
        "kafka-log-compaction-tester",
        &line.split(' ').collect::<Vec<_>>(),
    )?;
    ensure!(output.contains("Data verification is completed"), "{output}");
    let line = output.lines().find(|line| line.contains("reduction"));
    let line = line.with_context(|| output.clone())?;
    let percent = line
        .split('%')
        .next()
        .and_then(|before| before.rsplit(['(', ' ']).next());
    let percent: f64 = percent.with_context(|| line.to_owned())?.parse()?;
    ensure!(percent >= 30.0, "{line}");
    Ok(format!("{line}, verified"))
}

/// Upgrades from an earlier release that accepted `cleanup.policy=compact` but kept every record.
fn upgraded() -> Result<String> {
    let released = std::env::var_os("MILLRACE_ACCEPTANCE_RELEASED");
    let released = released.context("MILLRACE_ACCEPTANCE_RELEASED is needed: see tests/README.md")?;
    let mut cluster = fast_cleaner().binaries(released.into()).start()?;
    let bootstrap = cluster.bootstrap();
    let topic = NewTopic::new("users", 2, 1).with("cleanup.policy", "compact");
    queries::create_topic(&bootstrap, topic.with("segment.bytes", "1048576"))?;
    let writer = KeyedProducer::new(&bootstrap, &[("compression.type", "lz4")])?;
    let written = writer.write("users", (0..20).flat_map(|number| round(10_000, number)))?;
    expect_same(&read(&bootstrap, "users", 2)?, &written)?;
    for id in cluster.brokers().into_iter().chain(cluster.controllers()) {
        cluster.terminate(id)?;
        cluster.upgrade(id)?;
    }
    cluster.configure(broker(1), &[("log.cleaner.threads", "0")])?;
    cluster.start_all()?;
    expect_same(&read(&bootstrap, "users", 2)?, &written)?;
    millrace(&bootstrap, "config set topic:users max.compaction.lag.ms=1000")?;
    cluster.terminate(broker(1))?;
    cluster.configure(broker(1), &[("log.cleaner.threads", "1")])?;
    cluster.start_all()?;
    let expected = latest_per_key(&written);
    wait_for_records(&bootstrap, ("users", 2), &expected)?;
    Ok(format!(
        "{} records open whole, {} stay",
        written.len(),
        expected.len()
    ))
}

/// Each kind of cleaner crash must occur often.
fn simulate_cleaner_crashes() -> Result<String> {
    let found = search_seeds(&SearchConfig {
        first: 1,
        count: 100,
        until: None,
        jobs: 2,
        limits: Constraints {
            only: Some(vec![FaultKind::CleanerCrash]),
            ..Constraints::from_features(Feature::BASE)
        },
    });
    expect_no_failure(&found)?;
    let marks = [
        Mark::LogCleaned,
        Mark::CrashAtCleanerWrite,
        Mark::CrashAtCleanerSync,
        Mark::CrashAtCleanerRename,
    ];
    let reached = marks.into_iter().map(|mark| {
        let count = at_least(mark.name(), found.coverage.count(mark), 10)?;
        Ok(format!("{} {count}", mark.name()))
    });
    let reached = reached.collect::<Result<Vec<_>>>()?.join(", ");
    Ok(format!("{} seeds: {reached}", found.runs.len()))
}
