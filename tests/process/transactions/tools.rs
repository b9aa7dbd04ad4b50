//! `kafka-transactions` and `kafka-dump-log` print the same for Millrace as for Apache Kafka after the same requests.
#![cfg(feature = "nightly")]

use anyhow::{Result, ensure};
use harness::cluster::{Cluster, ClusterBuilder, broker};
use harness::load::transactional::{TxnProducer, TxnVersion, stable_offset};
use harness::orders::{ORDERS, brokers, start_with_topic};
use harness::raw::transactions::TxnResult;
use harness::tools::kafka;
use harness::tools::tool_comparison::compare_with;
use wire::ErrorCode;

use crate::report::Report;

/// Commands with their minimum number of output lines. Order matters, because some depend on earlier ones.
const TRANSACTIONS: [(&str, usize); 14] = [
    ("list", 6),
    ("list --transactional-id-pattern op.*", 2),
    ("describe --transactional-id open", 2),
    ("describe --transactional-id First", 2),
    ("describe --transactional-id Second", 2),
    ("describe --transactional-id nobody", 1),
    ("describe-producers --topic orders --partition 0", 5),
    ("find-hanging --broker-id 1", 1),
    ("find-hanging --broker-id 1 --max-transaction-timeout 0", 2),
    ("abort --topic orders --partition 0 --start-offset 1", 1),
    ("abort --topic orders --partition 0 --start-offset 12", 0),
    ("forceTerminateTransaction --transactionalId open", 0),
    ("describe-producers --topic orders --partition 0", 5),
    ("list", 6),
];

/// Dump commands with their minimum number of output lines. Paths are relative to the log directory.
const DUMPS: [(&str, usize); 4] = [
    (
        "--transaction-log-decoder --files __transaction_state-0/00000000000000000000.log",
        40,
    ),
    (
        "--offsets-decoder --files __consumer_offsets-0/00000000000000000000.log",
        16,
    ),
    ("--print-data-log --files orders-0/00000000000000000000.log", 24),
    ("--files orders-0/00000000000000000000.txnindex", 3),
];

pub fn checks(report: &mut Report) {
    if !report.selects_any("tool") {
        return;
    }
    let both = report.setup("tools: the same requests to both", || {
        let both = [
            prepared_cluster(brokers(1))?,
            prepared_cluster(brokers(1).apache_kafka())?,
        ];
        Ok((
            both,
            "commits and aborts of both versions, an open and a hanging transaction".to_owned(),
        ))
    });
    let Some(both) = both else { return };
    report.check("tool kafka-dump-log", || compare(&both, "kafka-dump-log", &DUMPS));
    report.check("tool kafka-transactions", || {
        compare(&both, "kafka-transactions", &TRANSACTIONS)
    });
}

fn prepared_cluster(builder: ClusterBuilder) -> Result<Cluster> {
    let (cluster, bootstrap) =
        start_with_topic(builder.set("transaction.partition.verification.enable", false))?;
    stable_offset(&bootstrap, "readers", ORDERS)?;
    TxnProducer::start(&bootstrap, "idle", TxnVersion::First)?;
    for protocol in TxnVersion::BOTH {
        let mut producer = TxnProducer::start(&bootstrap, &format!("{protocol:?}"), protocol)?;
        for (offset, end) in [(1, TxnResult::Commit), (2, TxnResult::Abort)] {
            producer.write(ORDERS, &["one", "two"])?;
            producer.commit_offset("readers", ORDERS, offset)?;
            producer.complete(end)?;
        }
    }
    let code = TxnProducer::start(&bootstrap, "hanging", TxnVersion::First)?.send(ORDERS, &["at 12"])?;
    ensure!(code == ErrorCode::NONE, "the batch that is to hang: {code}");
    TxnProducer::start(&bootstrap, "open", TxnVersion::Second)?.write(ORDERS, &["at 13"])?;
    Ok(cluster)
}

fn compare(both: &[Cluster; 2], tool: &str, all: &[(&str, usize)]) -> Result<String> {
    let output = |cluster: &Cluster, arguments: &str| tool_output(cluster, tool, arguments);
    let is_long_enough = |lines: &[String], min: &usize| lines.len() > *min;
    Ok(compare_with(both, all, output, is_long_enough)? + ", but for times, checksums and topic ids")
}

/// Returns a tool's exit status and output.
fn tool_output(cluster: &Cluster, tool: &str, arguments: &str) -> Result<Vec<String>> {
    let mut command = kafka::tool(tool)?;
    let is_table = tool == "kafka-transactions";
    if is_table {
        command.args(["--bootstrap-server", &cluster.bootstrap()]);
    }
    let output = command
        .current_dir(cluster.data_dir(broker(1))?)
        .args(arguments.split(' '))
        .output()?;
    let text = String::from_utf8([output.stdout, output.stderr].concat())?;
    // Ignore stack traces.
    let lines = text
        .lines()
        .filter(|line| !line.trim().is_empty() && !line.starts_with('\t'));
    let mut lines: Vec<String> = lines.map(normalize).collect();
    if is_table {
        without_durations(&mut lines);
        // Rows come in hash table order.
        lines.sort();
    }
    lines.insert(0, output.status.to_string());
    Ok(lines)
}

/// Masks what differs between runs: timestamps, checksums and topic IDs.
fn normalize(line: &str) -> String {
    let mut words: Vec<&str> = line
        .split([' ', '\t', ',', ':', '{', '}'])
        .filter(|word| !word.is_empty())
        .collect();
    for at in 0..words.len() {
        let is_time = words[at].len() == 13 && words[at].parse::<u64>().is_ok();
        if is_time || (at > 0 && ["crc", "\"topicId\""].contains(&words[at - 1])) {
            words[at] = "*";
        }
    }
    // A transaction's topics come in hash table order. Each takes four words here.
    let is_topic = |at: &usize| words[*at] == "\"topic\"" && words.get(at + 2) == Some(&"\"partitionIds\"");
    let topics: Vec<usize> = (0..words.len()).filter(is_topic).collect();
    if let Some(first) = topics.first() {
        words[*first..first + 4 * topics.len()]
            .as_chunks_mut::<4>()
            .0
            .sort_unstable();
    }
    words.join(" ")
}

fn without_durations(table: &mut [String]) {
    let Some((head, rows)) = table.split_first_mut() else {
        return;
    };
    let Some(column) = head.split(' ').position(|name| name.contains("Duration")) else {
        return;
    };
    for row in rows {
        let words = row.split(' ').enumerate();
        let words = words.map(|(at, word)| {
            if at == column && word.parse::<u64>().is_ok() {
                "*"
            } else {
                word
            }
        });
        *row = words.collect::<Vec<_>>().join(" ");
    }
}
