//! What an operator sees of the cleaner, and can tell it.

use std::fs;
use std::time::Duration;

use anyhow::{Context, Result, ensure};

use super::{LIMIT, counted, eager, logged, sizes};
use crate::cases::expect_refused;
use crate::clients::millrace;
use crate::cluster::{Cluster, broker};
use crate::load::keyed::{Keyed, Writer, expect_same, newest, read, round, until_it_holds};
use crate::raw::requests::NewTopic;
use crate::{ask, wait};

const MOVED: &str = "kafka_utils_throttler_cleaner_io_total";
/// Twenty looks of a cleaner that has nothing to do.
const A_WHILE: Duration = Duration::from_secs(1);
const COMPACT: &str = "cleanup.policy=compact max.compaction.lag.ms=300";

/// A topic of many small segments that is not compacted yet, with `keys` keys written three times.
fn dirty(cluster: &Cluster, topic: &str, keys: usize) -> Result<Vec<Keyed>> {
    let bootstrap = cluster.bootstrap();
    let new = NewTopic::new(topic, 1, 1).with("internal.segment.bytes", "16384");
    ask::create(&bootstrap, new)?;
    let writer = Writer::new(&bootstrap, &[("batch.num.messages", "50")])?;
    writer.write(topic, (0..3).flat_map(|number| round(keys, number)))
}

/// BC-097.
pub fn rests_when_nothing_is_left_to_do() -> Result<String> {
    let mut cluster = eager().start()?;
    let bootstrap = cluster.bootstrap();
    let mut written = dirty(&cluster, "users", 1_000)?;
    millrace(&bootstrap, &format!("config set topic:users {COMPACT}"))?;
    until_it_holds(&bootstrap, ("users", 1), &newest(&written))?;
    cluster.restart(broker(1))?;
    written.extend(Writer::new(&bootstrap, &[])?.write("users", round(1, 3))?);
    until_it_holds(&bootstrap, ("users", 1), &newest(&written))?;
    let moved = wait::until("the cleaner rests", LIMIT, || {
        let before = counted(&cluster, broker(1), MOVED)?;
        wait::pass(A_WHILE);
        let after = counted(&cluster, broker(1), MOVED)?;
        ensure!(after <= before, "{before} bytes, then {after}");
        Ok(after)
    })?;
    Ok(format!("{moved} bytes since the start, and no more"))
}

/// BC-101, with a cleaning that its throttle holds back.
pub fn stops_when_the_policy_changes() -> Result<String> {
    let cluster = eager().start()?;
    let bootstrap = cluster.bootstrap();
    let written = dirty(&cluster, "users", 1_000)?;
    millrace(
        &bootstrap,
        "config set brokers log.cleaner.io.max.bytes.per.second=100",
    )?;
    logged(&cluster, broker(1), &["other settings", "Some(100)"])?;
    millrace(&bootstrap, &format!("config set topic:users {COMPACT}"))?;
    wait::until("a cleaning is under way", LIMIT, || {
        ensure!(0.0 < counted(&cluster, broker(1), MOVED)?);
        Ok(())
    })?;

    millrace(&bootstrap, "config set topic:users cleanup.policy=delete")?;
    logged(&cluster, broker(1), &["called off", "users-0"])?;
    millrace(
        &bootstrap,
        "config set brokers log.cleaner.io.max.bytes.per.second=1e12",
    )?;
    let other = dirty(&cluster, "other", 100)?;
    millrace(&bootstrap, &format!("config set topic:other {COMPACT}"))?;
    until_it_holds(&bootstrap, ("other", 1), &newest(&other))?;
    expect_same(&read(&bootstrap, "users", 1)?, &written)?;
    Ok(format!("called off, all {} records stay", written.len()))
}

/// `log.cleaner.enable`, `log.cleaner.threads`, and a buffer for fewer keys than there are.
pub fn keeps_within_what_it_is_given() -> Result<String> {
    let mut cluster = eager().set("log.cleaner.enable", false).start()?;
    let bootstrap = cluster.bootstrap();
    let written = dirty(&cluster, "users", 2_000)?;
    millrace(&bootstrap, &format!("config set topic:users {COMPACT}"))?;
    wait::pass(A_WHILE);
    expect_same(&read(&bootstrap, "users", 1)?, &written)?;

    cluster.term(broker(1))?;
    let keys = [
        ("log.cleaner.enable", "true"),
        ("log.cleaner.threads", "2"),
        ("log.cleaner.dedupe.buffer.size", "48000"),
        ("log.cleaner.io.buffer.load.factor", "0.5"),
    ];
    cluster.configure(broker(1), &keys)?;
    cluster.start_all()?;
    until_it_holds(&bootstrap, ("users", 1), &newest(&written))?;
    let log = cluster.log(broker(1))?;
    let cleanings = log.lines().filter(|line| line.contains("log cleaned"));
    let keys = cleanings.filter_map(|line| line.split(' ').find_map(|it| it.strip_prefix("keys=")));
    let keys: Vec<u32> = keys.map(str::parse).collect::<Result<_, _>>()?;
    // Half of one thread's share, at 20 bytes or more for a key.
    ensure!(
        keys.iter().all(|keys| *keys <= 600),
        "keys in each round: {keys:?}"
    );
    Ok(format!("{} rounds for 2000 keys", keys.len()))
}

/// BC-096's bad log: it is told in three places, holds no other up, and is cleaned once it is mended.
pub fn tells_what_it_cannot_clean() -> Result<String> {
    let mut cluster = eager().start()?;
    cluster.expect_in_logs("a log is uncleanable");
    let (bootstrap, data) = (cluster.bootstrap(), cluster.data(broker(1))?);
    let (damaged, sound) = (
        dirty(&cluster, "damaged", 1_000)?,
        dirty(&cluster, "sound", 1_000)?,
    );
    let first = data.join("damaged-0/00000000000000000000.log");
    let flip = || -> Result<()> {
        use std::os::unix::fs::FileExt;
        let (file, mut byte) = (fs::File::options().read(true).write(true).open(&first)?, [0]);
        file.read_exact_at(&mut byte, 70)?;
        Ok(file.write_all_at(&[byte[0] ^ 1], 70)?)
    };
    flip()?;
    let before = sizes(&data.join("damaged-0"), ".log")?.iter().sum::<u64>();
    for topic in ["damaged", "sound"] {
        millrace(&bootstrap, &format!("config set topic:{topic} {COMPACT}"))?;
    }

    let line = logged(&cluster, broker(1), &["ERROR", "uncleanable", "damaged-0"])?;
    until_it_holds(&bootstrap, ("sound", 1), &newest(&sound))?;
    let series = format!(
        "kafka_log_logcleanermanager_uncleanable_partitions_count{{logDirectory=\"{}\"}}",
        data.display()
    );
    let marked = || Ok(0.5 < counted(&cluster, broker(1), &series)?);
    wait::until_equal("the metric", LIMIT, true, marked)?;
    expect_refused(millrace(&bootstrap, "status --check"), "damaged-0 is uncleanable")?;
    let after = sizes(&data.join("damaged-0"), ".log")?.iter().sum::<u64>();
    ensure!(before == after, "{before} bytes have become {after}");

    flip()?;
    logged(&cluster, broker(1), &["not uncleanable any more", "damaged-0"])?;
    until_it_holds(&bootstrap, ("damaged", 1), &newest(&damaged))?;
    wait::until_equal("the metric", LIMIT, false, marked)?;
    millrace(&bootstrap, "status --check")?;
    Ok(line.split_once("why=").context("no reason")?.1.to_owned())
}
