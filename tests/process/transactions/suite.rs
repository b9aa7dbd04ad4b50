//! `cargo acceptance exactly-once`: transactions with stock clients while nodes are killed, with Apache Kafka's tools, and
//! compared with Apache Kafka.
#![cfg(feature = "nightly")]

use std::time::Duration;

use anyhow::Result;
use harness::cluster::Cluster;
use harness::orders::brokers;
use harness::tools::conformance;

use super::{coordinator, epochs, hanging, keys, kills, offsets, peers, reading, speed, timeouts, tools};
use crate::acls::transactions;
use crate::mutants::checks;
use crate::produce_fetch::idempotence;
use crate::report::Report;
use crate::restarts::in_cluster;
use crate::simulator::test_output_line;

/// Name prefixes of the transaction and Produce probes.
const PROBES: [&str; 10] = [
    "txn/",
    "produce/",
    "producerid/",
    "cluster/transaction",
    "coordinator/find-transaction",
    "coordinator/wrong-node-transactions",
    "fetch/committed-and-aborted",
    "fetch/open-transaction",
    "fetch/produce-plain-while-transaction-open",
    "fetch/transaction-limits-wait",
];
/// The number of probes with these prefixes.
const PROBES_MIN: usize = 79;

const MUTANTS: [&str; 8] = [
    "markers_before_decision",
    "prepared_completed_unmarked",
    "failed_marker_counts_as_written",
    "fence_keeps_epoch",
    "transaction_answered_before_written",
    "aborted_offsets_count",
    "aborted_not_indexed_again",
    "stable_past_open_transaction",
];

/// Runs all checks.
pub fn run_suite(report: &mut Report) {
    kills::checks(report);
    tools::checks(report);
    report.check("probes", probes);
    scenarios(report);
    simulated(report);
    speed::checks(report);
}

fn probes() -> Result<String> {
    conformance::expect_no_difference(&PROBES, |counts| counts.same + counts.accepted >= PROBES_MIN)
}

fn scenarios(report: &mut Report) {
    report.check("BC-010", || {
        let builder = Cluster::builder().controllers(3).brokers(3);
        in_cluster::leadership_returns(builder.set("auto.leader.rebalance.enable", false).start()?)
    });
    report.check("BC-063", || {
        let expiration = Duration::from_secs(3);
        let builder = Cluster::builder().set("producer.id.expiration.ms", expiration.as_millis());
        idempotence::idle_producer(
            &builder
                .set("producer.id.expiration.check.interval.ms", 500)
                .start()?,
            expiration,
        )
    });
    report.check("BC-065", reading::stops_at_open_transaction);
    report.check("BC-106", || offsets::visible_once_commit_returns(500, 50));
    report.check("BC-107", epochs::outage_consumes_no_epochs);
    report.check("BC-109", || coordinator::many_ids_expire_together(50_000));
    report.check("BC-110", coordinator::old_clients_get_known_errors);
    report.check("BC-115", offsets::pending_offsets_keep_group);
    report.check("BC-116", offsets::later_in_the_log_wins);
    report.check("BC-135", peers::old_coordinators_skip_verification);
    report.check("BC-160", hanging::found_and_aborted);
    report.check("BC-166", || offsets::compaction_stops_at_open_txn(100_000, 50));
    report.check("last epoch", || {
        epochs::exhaustion_rotates_producer_id(epochs::EpochSetup::Bumped)
    });
    report.check("resumed commit", coordinator::commit_is_resumed);
    for level in [1, 2] {
        report.check(&format!("timeout at transaction.version {level}"), || {
            timeouts::java_continues(
                brokers(1).set("initial.feature.levels", format!("transaction.version={level}")),
            )
        });
    }
    report.check("two phases", keys::two_phase_commit);
    report.check("damaged .txnindex", reading::corrupt_txn_index_is_rebuilt);
    report.check("rights", transactions::check_each_request);
}

fn simulated(report: &mut Report) {
    report.check("sim made-up aborted read", || {
        test_output_line(
            "--lib read_of_an_uncommitted_transaction_is_rejected",
            " 1 passed",
        )
    });
    report.check("sim made-up torn transaction", || {
        test_output_line("--lib partially_visible_transaction_is_rejected", " 1 passed")
    });
    checks::checks_by_name(report, &MUTANTS);
}
