//! All applications at once on three brokers and three controllers, which are killed in turn. Half way, the Java copier and Streams
//! are killed too, and leave their transactions open.
//!
//! Transactions are counted by their markers in the logs, and a reader with `read_committed` follows each output all along.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};

use super::applications::{Application, Background, Kind};
use crate::cases::transactions::{OFFSETS, STATES};
use crate::cluster::{Cluster, broker};
use crate::load::keyed::{Keyed, Writer, read, read_as};
use crate::load::read::Tail;
use crate::oracle::{Read, Reader};
use crate::raw::Connection;
use crate::raw::batch::HEADER_BYTES;
use crate::raw::bytes;
use crate::raw::requests::{FetchLimits, NewTopic, code};
use crate::show::{Board, at_least};
use crate::{ask, quorum, wait};

const LIMIT: Duration = Duration::from_secs(180);
/// A look costs what the applications would like to have.
const LOOK_EVERY: Duration = Duration::from_millis(500);
const PARTITIONS: i32 = 3;
const KILLS: u64 = 20;
/// Committed by all four together. Fewer applications owe their share.
const TRANSACTIONS: u64 = 5_000;
/// What each application commits before the next kill, so that every kill meets all of them at work.
const BETWEEN_KILLS: u64 = 10;

/// The transactions that have ended in the first partition of a topic: never more than there were.
#[derive(Default)]
struct Markers {
    next: i64,
    open: BTreeSet<i64>,
    commits: u64,
    aborts: u64,
}

impl Markers {
    fn read_on(&mut self, bootstrap: &str, topic: &str) -> Result<()> {
        let mut leader = Connection::open(&ask::leader_address(bootstrap, topic, 0)?)?;
        let fetched = leader.fetch(topic, 0, self.next, FetchLimits::default())?;
        ensure!(fetched.error == code::NONE, "{topic}: error {}", fetched.error);
        let mut batches = bytes::Reader::new(&fetched.records);
        // The last batch may be cut off.
        while let (Ok(base), Ok(batch)) = (batches.i64(), batches.sized()) {
            let mut header = bytes::Reader::new(batch);
            header.raw(9)?;
            let (is_marker, last) = (header.i16()? & 0x20 != 0, header.i32()?);
            header.raw(16)?;
            let producer = header.i64()?;
            self.next = base + i64::from(last) + 1;
            if !is_marker {
                self.open.insert(producer);
            } else if self.open.remove(&producer) {
                // The record's five short fields, then its key: a version, and 1 for a commit.
                match batch.get(HEADER_BYTES - 12 + 8) {
                    Some(1) => self.commits += 1,
                    _ => self.aborts += 1,
                }
            }
        }
        Ok(())
    }
}

struct Watched {
    kind: Kind,
    application: Application,
    tail: Tail,
    markers: Markers,
}

struct Trial {
    all: Vec<Watched>,
    cluster: Cluster,
}

fn row_of(kind: Kind) -> String {
    format!("kills: {kind:?}")
}

pub(super) fn rows(board: &mut Board) {
    let kinds: Vec<Kind> = Kind::ALL
        .into_iter()
        .filter(|kind| board.wants(&row_of(*kind)))
        .collect();
    if kinds.is_empty() {
        return;
    }
    let Some((Trial { all, mut cluster }, fed)) = board.basis("kills", || run(&kinds)) else {
        return;
    };
    for watched in all {
        board.row(&row_of(watched.kind), || {
            judge(watched, &cluster.bootstrap(), fed)
        });
    }
    board.basis("kills: the nodes' logs", || {
        let surprises = cluster.surprises();
        // They are told here, and not once more by a panic when the cluster ends.
        cluster.expect_in_logs("");
        ensure!(surprises.is_empty(), "{}", surprises.join("\n"));
        Ok(((), "no error and no panic".to_owned()))
    });
}

fn run(kinds: &[Kind]) -> Result<((Trial, u64), String)> {
    let mut trial = Trial::start(kinds)?;
    let bootstrap = trial.cluster.bootstrap();
    let feeder = Background::start(move |is_over| feed(&bootstrap, is_over));
    let killed = kill_in_turn(
        &mut trial,
        TRANSACTIONS * kinds.len() as u64 / Kind::ALL.len() as u64,
    );
    let fed = feeder.finish()?.context("the feeder");
    match (killed, fed) {
        (Ok(figure), Ok(fed)) => Ok(((trial, fed), figure)),
        (killed, fed) => {
            trial.cluster.keep_if_asked();
            let failures = trial
                .all
                .drain(..)
                .map(|it| format!("{:?} began anew after {:?}", it.kind, it.application.finish()));
            let failures = failures.collect::<Vec<_>>().join("\n");
            let [killed, fed] = [killed, fed.map(|fed| format!("{fed} numbers fed"))]
                .map(|it| it.unwrap_or_else(|error| format!("{error:#}")));
            bail!("{killed}\n{fed}\n{failures}")
        }
    }
}

fn kill_in_turn(trial: &mut Trial, least: u64) -> Result<String> {
    let mut controllers = 0;
    for kill in 0..KILLS {
        // The transactions are spread over the kills.
        trial
            .go_on(least * kill / KILLS)
            .with_context(|| format!("after {kill} kills"))?;
        trial.until_whole()?;
        let victim = match kill % 4 {
            3 => quorum::active(&trial.cluster)?,
            turn => broker(u32::try_from(turn)? + 1),
        };
        controllers += u64::from(kill % 4 == 3);
        trial.cluster.kill(victim)?;
        if kill == KILLS / 2 {
            trial.restart_applications()?;
        }
        // Two of three come back at once, the third when all have gone on without it.
        if kill % 3 == 0 {
            trial
                .go_on(0)
                .with_context(|| format!("without node {victim}, kill {}", kill + 1))?;
        }
        trial.cluster.start(victim)?;
    }
    trial.go_on(least)?;
    trial.until_whole()?;
    let commits = at_least("committed transactions", trial.commits(), least)?;
    Ok(format!(
        "{} kills of brokers and {controllers} of the active controller, in {commits} committed transactions",
        KILLS - controllers
    ))
}

/// Writes 0, 1, 2, … until it is over, and tells how many.
fn feed(bootstrap: &str, is_over: &AtomicBool) -> Result<u64> {
    let writer = Writer::new(bootstrap, &[("reconnect.backoff.max.ms", "500")])?;
    let mut fed = 0;
    while !is_over.load(Ordering::Relaxed) {
        let numbers = (fed..fed + 9).map(|number: u64| (number.to_string(), Some(number.to_string())));
        fed += writer.write("numbers", numbers)?.len() as u64;
        wait::pass(Duration::from_millis(20));
    }
    Ok(fed)
}

impl Trial {
    fn start(kinds: &[Kind]) -> Result<Trial> {
        let builder = Cluster::builder()
            .controllers(3)
            .brokers(3)
            .set("min.insync.replicas", 2);
        let builder = builder.set("broker.session.timeout.ms", 3_000);
        let cluster = builder.set("broker.heartbeat.interval.ms", 500).start()?;
        let bootstrap = cluster.bootstrap();
        for topic in kinds.iter().map(|kind| kind.output()).chain(["numbers"]) {
            ask::create(&bootstrap, NewTopic::new(topic, PARTITIONS, 3))?;
        }
        let all = kinds.iter().map(|kind| {
            Ok(Watched {
                kind: *kind,
                application: Application::start(*kind, &cluster)?,
                // With librdkafka's default, which is `read_committed`.
                tail: Tail::start(&bootstrap, kind.output(), PARTITIONS, Reader(0))?,
                markers: Markers::default(),
            })
        });
        let all = all.collect::<Result<_>>()?;
        Ok(Trial { all, cluster })
    }

    fn commits(&self) -> u64 {
        self.all.iter().map(|it| it.markers.commits).sum()
    }

    fn count(&mut self) -> Result<()> {
        let bootstrap = self.cluster.bootstrap();
        self.all
            .iter_mut()
            .try_for_each(|it| it.markers.read_on(&bootstrap, it.kind.output()))
    }

    /// Waits until each application has committed some more, and all together so many.
    fn go_on(&mut self, in_all: u64) -> Result<()> {
        wait::until("the markers so far", LIMIT, || self.count())?;
        let before: Vec<u64> = self.all.iter().map(|it| it.markers.commits).collect();
        wait::until("the applications go on", LIMIT, || {
            wait::pass(LOOK_EVERY);
            self.all
                .iter_mut()
                .try_for_each(|it| it.application.look_after())?;
            self.count()?;
            for (it, before) in self.all.iter().zip(&before) {
                ensure!(
                    before + BETWEEN_KILLS <= it.markers.commits,
                    "{:?} stands at {}",
                    it.kind,
                    it.markers.commits
                );
            }
            at_least("transactions", self.commits(), in_all).map(drop)
        })
    }

    fn until_whole(&mut self) -> Result<()> {
        self.cluster.wait_until_serving()?;
        let topics = self.all.iter().map(|it| it.kind.output());
        let mut topics = topics.chain(["numbers", STATES, OFFSETS]);
        topics.try_for_each(|topic| ask::everything_in_sync(&self.cluster.bootstrap(), topic, LIMIT))
    }

    fn restart_applications(&mut self) -> Result<()> {
        for it in &mut self.all {
            if let Application::Java { process, .. } = &mut it.application {
                process.kill()?;
                it.application = Application::start(it.kind, &self.cluster)?;
            }
        }
        Ok(())
    }
}

fn judge(mut watched: Watched, bootstrap: &str, fed: u64) -> Result<String> {
    let (kind, topic) = (watched.kind, watched.kind.output());
    let wanted = kind.wanted(watched.application.given(fed)?);
    let committed = || read_as(bootstrap, (topic, PARTITIONS), "read_committed");
    let caught_up = wait::until("it catches up", LIMIT, || {
        wait::pass(LOOK_EVERY);
        at_least("records", committed()?.len() as u64, wanted.len() as u64)
    });
    // Whatever it would write twice has time to come.
    wait::pass(Duration::from_secs(1));
    let failures = watched.application.finish()?;
    let committed = committed()?;
    exactly(&committed, &wanted)?;
    caught_up?;
    let followed = followed(&watched.tail.finish()?, &committed)?;

    watched.markers.read_on(bootstrap, topic)?;
    let Markers { commits, aborts, .. } = watched.markers;
    let hidden = read(bootstrap, topic, PARTITIONS)?.len() - committed.len();
    if matches!(kind, Kind::Java | Kind::Librdkafka) {
        at_least("aborted transactions", aborts, commits / 20)?;
    }
    let mut told = format!(
        "{} records, each once, in {commits} transactions; {hidden} records of {aborts} aborted ones unseen; {followed} read meanwhile",
        committed.len()
    );
    for failure in failures.iter().collect::<BTreeSet<_>>() {
        let times = failures.iter().filter(|it| *it == failure).count();
        told += &format!("\nbegan anew {times} × after {failure}");
    }
    Ok(told)
}

/// Fails unless each value that is wanted is there once, and no other.
fn exactly(committed: &[Keyed], wanted: &[String]) -> Result<()> {
    let mut surplus: BTreeMap<&str, i64> = wanted.iter().map(|value| (value.as_str(), -1)).collect();
    for record in committed {
        *surplus
            .entry(record.pair.1.as_deref().context("a tombstone")?)
            .or_default() += 1;
    }
    let those = |sign: i64| -> Vec<&str> {
        surplus
            .iter()
            .filter(|(_, count)| count.signum() == sign)
            .map(|(value, _)| *value)
            .collect()
    };
    let (lost, too_many) = (those(-1), those(1));
    ensure!(
        lost.is_empty() && too_many.is_empty(),
        "{} lost, the first {:?}; {} doubled or aborted, the first {:?}",
        lost.len(),
        lost.first(),
        too_many.len(),
        too_many.first()
    );
    Ok(())
}

/// Fails unless what was read during the kills is how each partition begins now, and nearly all of it.
fn followed(reads: &[Read], committed: &[Keyed]) -> Result<u64> {
    for partition in 0..PARTITIONS {
        let mut now = committed.iter().filter(|it| it.partition == partition);
        for then in reads
            .iter()
            .filter(|it| it.partition.0 == partition.cast_unsigned())
        {
            let (then, now) = ((then.offset, str::from_utf8(&then.payload).ok()), now.next());
            let now = now.map(|it| (it.offset, it.pair.1.as_deref()));
            ensure!(
                Some(then) == now,
                "partition {partition}: {then:?} was read where {now:?} is committed"
            );
        }
    }
    at_least(
        "records read meanwhile",
        reads.len() as u64,
        committed.len() as u64 * 9 / 10,
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lost_a_doubled_and_an_aborted_record_are_each_noticed() {
        let holds = |values: &[&str]| {
            let records = values.iter().map(|value| Keyed {
                partition: 0,
                offset: 0,
                timestamp: None,
                pair: (String::new(), Some((*value).to_owned())),
            });
            exactly(&records.collect::<Vec<_>>(), &Kind::Java.wanted(2)).is_ok()
        };
        assert!(holds(&["copy of 1", "copy of 0"]));
        assert!(!holds(&["copy of 0"]));
        assert!(!holds(&["copy of 0", "copy of 1", "copy of 1"]));
        assert!(!holds(&["copy of 0", "aborted 1", "copy of 1"]));
    }
}
