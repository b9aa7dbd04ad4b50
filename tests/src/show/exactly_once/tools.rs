//! `kafka-transactions` and `kafka-dump-log` print here what they print for Apache Kafka, after the same requests to both.

use anyhow::{Context, Result, ensure};
use wire::ErrorCode;

use crate::cases::transactions::{ORDERS, brokers, with_orders};
use crate::cluster::{Builder, Cluster, broker};
use crate::kafka;
use crate::load::transactional::{Producer, Protocol, stable_offset};
use crate::raw::transactions::End;
use crate::show::Board;

/// In this order: some see what others did. With each, how many lines it prints at least.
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

/// The same for files, which are named from the broker's folder.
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

pub(super) fn rows(board: &mut Board) {
    if !board.wants_some_of("tool") {
        return;
    }
    let both = board.basis("tools: the same requests to both", || {
        let both = [played(brokers(1))?, played(brokers(1).apache_kafka())?];
        Ok((
            both,
            "commits and aborts of both versions, an open and a hanging transaction".to_owned(),
        ))
    });
    let Some(both) = both else { return };
    board.row("tool kafka-dump-log", || compare(&both, "kafka-dump-log", &DUMPS));
    board.row("tool kafka-transactions", || {
        compare(&both, "kafka-transactions", &TRANSACTIONS)
    });
}

fn played(builder: Builder) -> Result<Cluster> {
    let (cluster, bootstrap) = with_orders(builder.set("transaction.partition.verification.enable", false))?;
    stable_offset(&bootstrap, "readers", ORDERS)?;
    Producer::start(&bootstrap, "idle", Protocol::First)?;
    for protocol in Protocol::BOTH {
        let mut producer = Producer::start(&bootstrap, &format!("{protocol:?}"), protocol)?;
        for (offset, end) in [(1, End::Commit), (2, End::Abort)] {
            producer.write(ORDERS, &["one", "two"])?;
            producer.stage("readers", ORDERS, offset)?;
            producer.complete(end)?;
        }
    }
    let code = Producer::start(&bootstrap, "hanging", Protocol::First)?.send(ORDERS, &["at 12"])?;
    ensure!(code == ErrorCode::NONE, "the batch that is to hang: {code}");
    Producer::start(&bootstrap, "open", Protocol::Second)?.write(ORDERS, &["at 13"])?;
    Ok(cluster)
}

fn compare([ours, theirs]: &[Cluster; 2], tool: &str, all: &[(&str, usize)]) -> Result<String> {
    let (mut different, mut lines) = (Vec::new(), 0);
    for (arguments, least) in all {
        let (here, there) = std::thread::scope(|scope| {
            let here = scope.spawn(|| said(ours, tool, arguments));
            let there = said(theirs, tool, arguments);
            anyhow::Ok((here.join().ok().context("it panicked")??, there?))
        })?;
        ensure!(
            *least < there.len(),
            "{arguments} shows too little of Apache Kafka: {there:?}"
        );
        lines += there.len() - 1;
        if let Some(at) = (0..here.len().max(there.len())).find(|at| here.get(*at) != there.get(*at)) {
            let [here, there] = [&here, &there].map(|lines| lines.get(at).map_or("nothing", String::as_str));
            different.push(format!(
                "{arguments}\n  Apache Kafka: {there}\n  here:         {here}"
            ));
        }
    }
    ensure!(
        different.is_empty(),
        "{} of {} commands differ\n{}",
        different.len(),
        all.len(),
        different.join("\n")
    );
    Ok(format!(
        "{} commands print the same {lines} lines, but for times, checksums and topic ids",
        all.len()
    ))
}

/// How a tool ended, and what it printed.
fn said(cluster: &Cluster, tool: &str, arguments: &str) -> Result<Vec<String>> {
    let mut command = kafka::tool(tool)?;
    let is_table = tool == "kafka-transactions";
    if is_table {
        command.args(["--bootstrap-server", &cluster.bootstrap()]);
    }
    let output = command
        .current_dir(cluster.data(broker(1))?)
        .args(arguments.split(' '))
        .output()?;
    let text = String::from_utf8([output.stdout, output.stderr].concat())?;
    // Where in its code the tool gave up is its own affair.
    let lines = text
        .lines()
        .filter(|line| !line.trim().is_empty() && !line.starts_with('\t'));
    let mut lines: Vec<String> = lines.map(without_chance).collect();
    if is_table {
        without_durations(&mut lines);
        // Rows come as they came out of a hash table.
        lines.sort();
    }
    lines.insert(0, output.status.to_string());
    Ok(lines)
}

/// A line without what differs from run to run: times, and checksums over them, and topic ids.
fn without_chance(line: &str) -> String {
    let mut words: Vec<&str> = line
        .split([' ', '\t', ',', ':', '{', '}'])
        .filter(|word| !word.is_empty())
        .collect();
    for at in 0..words.len() {
        let is_time = words[at].len() == 13 && words[at].parse::<u64>().is_ok();
        if is_time || (0 < at && ["crc", "\"topicId\""].contains(&words[at - 1])) {
            words[at] = "*";
        }
    }
    // The topics of a transaction come out of a hash table; each takes four words here.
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
