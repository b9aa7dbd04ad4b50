//! A partition's files go from Apache Kafka to us and from us to it, also those of a broker that died while it cleaned.

use std::fs;
use std::path::Path;
use std::time::Duration;

use anyhow::{Result, ensure};

use crate::cases::compaction::{eager, sizes};
use crate::clients::millrace;
use crate::cluster::{Cluster, broker};
use crate::load::keyed::{Keyed, Writer, expect_same, newest, read, read_as, round};
use crate::raw::requests::NewTopic;
use crate::show::Board;
use crate::{ask, wait};

const LIMIT: Duration = Duration::from_secs(120);
const COMPACT: &str = "cleanup.policy=compact min.cleanable.dirty.ratio=0.001";

/// How the broker that has written the files ends.
#[derive(Clone, Copy)]
enum End {
    /// When it has cleaned, by SIGTERM.
    InOrder,
    /// By SIGKILL, while it writes a cleaned segment.
    Writing,
    /// By itself, as a rename fails: a directory that is not empty stands where this file of the first segment is to go.
    Renaming(&'static str),
}

const ENDS: [(&str, End); 4] = [
    ("stopped", End::InOrder),
    ("died-writing", End::Writing),
    ("died-renaming", End::Renaming("timeindex.swap")),
    ("died-swapping", End::Renaming("log.deleted")),
];

pub(super) fn rows(board: &mut Board) {
    if !board.wants_some_of("files") {
        return;
    }
    let both = board.basis("files: both run", || {
        let mut both = [eager().apache_kafka().start()?, eager().start()?];
        // One of them is made to fail.
        both.iter_mut().for_each(|it| it.expect_in_logs(""));
        Ok((both, "one broker each".to_owned()))
    });
    let Some([mut kafka, mut ours]) = both else { return };
    for (name, end) in ENDS {
        board.row(&format!("files of Kafka, {name}"), || {
            handed_over(&mut kafka, &mut ours, &format!("kafka-{name}"), end)
        });
        board.row(&format!("files of ours, {name}"), || {
            handed_over(&mut ours, &mut kafka, &format!("ours-{name}"), end)
        });
    }
    board.row("files with transactions, there and back", || {
        transactions(&mut kafka, &mut ours)
    });
}

/// Starts its broker anew, with or without a cleaner.
fn restart(cluster: &mut Cluster, cleans: bool) -> Result<()> {
    stop(cluster)?;
    cluster.configure(broker(1), &[("log.cleaner.enable", &cleans.to_string())])?;
    cluster.start_all()
}

fn stop(cluster: &mut Cluster) -> Result<()> {
    if cluster.runs(broker(1)) {
        cluster.term(broker(1))?;
    }
    Ok(())
}

/// Makes a topic in both, of which the first cleans.
fn prepare(from: &mut Cluster, to: &mut Cluster, topic: &str) -> Result<()> {
    restart(from, true)?;
    to.start_all()?;
    for cluster in [from, to] {
        let new = NewTopic::new(topic, 1, 1).with("segment.bytes", "1048576");
        ask::create(&cluster.bootstrap(), new)?;
    }
    Ok(())
}

/// Puts the files of a partition in place of the other broker's, which keeps its own id of the topic. Gives their endings.
fn copy(from: &Cluster, to: &Cluster, topic: &str) -> Result<String> {
    let [from, to] = [from, to].map(|it| it.data(broker(1)).map(|data| data.join(format!("{topic}-0"))));
    let (from, to) = (from?, to?);
    let files = |folder: &Path| -> Result<Vec<_>> {
        let names = fs::read_dir(folder)?.flatten().map(|file| file.file_name());
        Ok(names.filter(|name| name != "partition.metadata").collect())
    };
    for name in files(&to)? {
        fs::remove_file(to.join(name))?;
    }
    for name in files(&from)? {
        fs::copy(from.join(&name), to.join(&name))?;
    }
    let endings = [".log", ".cleaned", ".swap", ".deleted"].into_iter();
    let counted = endings.map(|ending| Ok(format!("{} {ending}", sizes(&to, ending)?.len())));
    Ok(counted.collect::<Result<Vec<_>>>()?.join(", "))
}

fn handed_over(from: &mut Cluster, to: &mut Cluster, topic: &str, end: End) -> Result<String> {
    prepare(from, to, topic)?;
    let mut written = Vec::new();
    for (number, codec) in ["gzip", "snappy", "lz4", "zstd", "none"].into_iter().enumerate() {
        let writer = Writer::new(&from.bootstrap(), &[("compression.type", codec)])?;
        let pairs = round(90_000 - 10_000 * number, number).enumerate();
        let pairs = pairs.map(|(at, (key, value))| (key, value.filter(|_| at % 11 != number)));
        written.extend(writer.write(topic, pairs)?);
    }
    clean_and_end(from, topic, end, written.len())?;
    match end {
        End::InOrder => stop(to)?,
        _ => to.kill(broker(1))?,
    }
    let files = copy(from, to, topic)?;

    restart(to, false)?;
    restart(from, false)?;
    let [own, other] = [&from, &to].map(|it| read(&it.bootstrap(), topic, 1));
    let (own, other) = (own?, other?);
    expect_same(&other, &own)?;
    expect_same(&newest(&other), &newest(&written))?;
    millrace(
        &from.bootstrap(),
        &format!("config set topic:{topic} cleanup.policy=delete"),
    )?;
    Ok(format!(
        "both read the same {} of {} records from {files}",
        own.len(),
        written.len()
    ))
}

fn clean_and_end(cluster: &mut Cluster, topic: &str, end: End, written: usize) -> Result<()> {
    let (bootstrap, folder) = (
        cluster.bootstrap(),
        cluster.data(broker(1))?.join(format!("{topic}-0")),
    );
    let compact = || millrace(&bootstrap, &format!("config set topic:{topic} {COMPACT}"));
    let throttle = |rate: &str| {
        millrace(
            &bootstrap,
            &format!("config set brokers log.cleaner.io.max.bytes.per.second={rate}"),
        )
    };
    match end {
        End::InOrder => {
            throttle("1e12")?;
            compact()?;
            until_fewer_than(cluster, topic, written / 2)?;
            stop(cluster)
        }
        End::Writing => {
            throttle("1000000")?;
            compact()?;
            // Stopped before the look that counts, so that it is what the kill leaves.
            let is_writing = || Ok(sizes(&folder, ".log.cleaned")?.iter().any(|size| 0 < *size));
            wait::until("a cleaned segment is written", LIMIT, || {
                cluster.stop(broker(1))?;
                let caught: Result<bool> = is_writing();
                if !caught? {
                    cluster.cont(broker(1))?;
                    anyhow::bail!("not now");
                }
                cluster.kill(broker(1))
            })
        }
        End::Renaming(ending) => {
            throttle("1e12")?;
            let obstacle = folder.join(format!("{:020}.{ending}", 0));
            fs::create_dir_all(obstacle.join("in the way"))?;
            compact()?;
            cluster.wait_for_end(broker(1))?;
            fs::remove_dir_all(obstacle)?;
            ensure!(!sizes(&folder, ".swap")?.is_empty(), "it has ended elsewhere");
            Ok(())
        }
    }
}

fn until_fewer_than(cluster: &Cluster, topic: &str, most: usize) -> Result<()> {
    wait::until("it is cleaned", LIMIT, || {
        let left = read(&cluster.bootstrap(), topic, 1)?.len();
        ensure!(left < most, "{left} records");
        Ok(())
    })
}

/// Apache Kafka writes transactions, we clean them, and its readers get the newest values that were committed.
fn transactions(kafka: &mut Cluster, ours: &mut Cluster) -> Result<String> {
    const TOPIC: &str = "transactions";
    prepare(kafka, ours, TOPIC)?;
    let writer = Writer::new(&kafka.bootstrap(), &[("transactional.id", "writer")])?;
    let (mut committed, mut all): (Vec<Keyed>, usize) = (Vec::new(), 0);
    for number in 0..30 {
        let commits = number % 3 != 2;
        let written = writer.transact(TOPIC, round(12_000 - 300 * number, number), commits)?;
        all += written.len();
        committed.extend(written.into_iter().filter(|_| commits));
    }
    drop(writer);
    stop(kafka)?;
    stop(ours)?;
    copy(kafka, ours, TOPIC)?;
    restart(ours, true)?;
    let line = format!("config set topic:{TOPIC} {COMPACT} max.compaction.lag.ms=1000");
    millrace(&ours.bootstrap(), &line)?;
    let wanted = newest(&committed);
    until_fewer_than(ours, TOPIC, wanted.len() + 1)?;
    stop(ours)?;
    let files = copy(ours, kafka, TOPIC)?;
    restart(kafka, false)?;
    expect_same(
        &read_as(&kafka.bootstrap(), (TOPIC, 1), "read_committed")?,
        &wanted,
    )?;
    Ok(format!(
        "{} of {all} records stay, none of the aborted, in {files}",
        wanted.len()
    ))
}
