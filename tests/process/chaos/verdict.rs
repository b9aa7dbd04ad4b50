//! Compares what one client was told with the final contents of its topics.
#![cfg(feature = "nightly")]

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use anyhow::{Result, ensure};
use harness::tools::load::read::read_all;
use harness::{queries, wait};
use oracle::{Anomaly, AnomalyClass, History, Read, Reader};

use super::journal::{Journal, PARTITIONS, Role};
use super::load::{HANG_TIMEOUT, Load};
use super::session::GROUP;
use super::worker::Client;

/// The reader of the final log.
const AUDITOR: Reader = Reader(1);
const READ_TIMEOUT: Duration = Duration::from_secs(60);

/// The result of one client.
pub struct Verdict {
    pub journal: Journal,
    /// The records that were acknowledged, in a transaction only if it committed.
    pub acknowledged: u64,
    /// With the producer of their topic.
    anomalies: Vec<(Role, Anomaly)>,
    /// Transactions of which only some records can be read.
    torn: usize,
}

/// Ends the load on a healthy cluster, and returns each client's verdict.
pub fn finish(mut load: Load, bootstrap: &str) -> Result<Vec<(Client, Verdict)>> {
    load.wait_until_idle();
    let mut logs = Vec::new();
    for (client, shared) in &load.clients {
        let topic = Role::Transactional.name(*client);
        if let Err(error) = wait_until_stable(bootstrap, &topic) {
            shared.lock().journal.problems.push(format!("{error:#}"));
        }
        let log = read_topics(bootstrap, *client)?;
        // If the group does not get there, the oracle names the records that it lacks.
        let _ = wait::until("the group has read everything", HANG_TIMEOUT, || {
            let journal = &mut shared.lock().journal;
            for (producer, records) in &log {
                let seen = &journal.topic(*producer).reads;
                ensure!(last_offsets(seen) == last_offsets(records), "not yet");
            }
            Ok(())
        });
        logs.push(log);
    }
    load.stop();
    let verdicts = load.clients.iter().zip(logs).map(|((client, shared), log)| {
        (
            *client,
            Verdict::new(std::mem::take(&mut shared.lock().journal), log),
        )
    });
    Ok(verdicts.collect())
}

/// Reads the committed records of a client's topics.
pub fn read_topics(bootstrap: &str, client: Client) -> Result<BTreeMap<Role, Vec<Read>>> {
    let read = |producer: Role| {
        let topic = producer.name(client);
        let records = read_all(bootstrap, &topic, PARTITIONS.cast_signed(), AUDITOR, READ_TIMEOUT)?;
        Ok((producer, records))
    };
    Role::PRODUCERS.into_iter().map(read).collect()
}

fn wait_until_stable(bootstrap: &str, topic: &str) -> Result<()> {
    wait::until(
        &format!("every transaction of {topic} has ended"),
        HANG_TIMEOUT,
        || {
            for index in 0..PARTITIONS.cast_signed() {
                let fetched =
                    queries::leader(bootstrap, topic, index)?.fetch_committed((topic, index), 0, 0)?;
                let (stable, end) = (fetched.last_stable_offset, fetched.high_watermark);
                ensure!(
                    0 <= stable && stable == end,
                    "partition {index} is stable up to {stable} of {end}"
                );
            }
            Ok(())
        },
    )
}

fn last_offsets(reads: &[Read]) -> BTreeMap<u32, i64> {
    reads.iter().map(|read| (read.partition.0, read.offset)).collect()
}

impl Verdict {
    /// Checks a journal against the records in each producer's topic.
    pub fn new(mut journal: Journal, log: BTreeMap<Role, Vec<Read>>) -> Verdict {
        let (mut acknowledged, mut torn) = (0, 0);
        let mut anomalies = Vec::new();
        for (producer, mut reads) in log {
            if producer == Role::Transactional {
                torn = count_torn(&journal, &reads);
            }
            let topic = journal.topics.remove(&producer).unwrap_or_default();
            reads.extend(topic.reads);
            let checked = oracle::check(&History {
                sends: topic.sends,
                reads,
                complete: [AUDITOR].into(),
                settled: [GROUP].into(),
                ..History::default()
            });
            acknowledged += checked.acknowledged as u64;
            let violations = checked
                .anomalies
                .into_iter()
                .filter(|anomaly| !is_allowed(producer, anomaly));
            anomalies.extend(violations.map(|anomaly| (producer, anomaly)));
        }
        Verdict {
            journal,
            acknowledged,
            anomalies,
            torn,
        }
    }

    /// Counts the anomalies of a class in the topics of these producers.
    pub fn count(&self, producers: &[Role], class: AnomalyClass) -> usize {
        let anomalies = self.anomalies.iter();
        let found =
            anomalies.filter(|(producer, anomaly)| producers.contains(producer) && anomaly.class == class);
        found.map(|(_, anomaly)| anomaly.count).sum()
    }

    /// Forgets the anomalies that concern only the order of a producer's records.
    pub fn allow_reordering(&mut self) {
        let classes = [AnomalyClass::Reordered, AnomalyClass::AcknowledgedOutOfOrder];
        self.anomalies
            .retain(|(_, anomaly)| !classes.contains(&anomaly.class));
    }

    /// Returns true if every guarantee held and no worker hung.
    pub fn is_clean(&self) -> bool {
        self.anomalies.is_empty() && self.torn + self.journal.rewound == 0 && self.journal.problems.is_empty()
    }
}

fn is_allowed(producer: Role, anomaly: &Anomaly) -> bool {
    match anomaly.class {
        // The application was not told that the missing record had been written.
        AnomalyClass::Gap => true,
        // A new member repeats what the group has not committed. `Journal::rewound` counts other repeats.
        AnomalyClass::WentBack => true,
        // Markers and aborted records have offsets too.
        AnomalyClass::Hole => producer == Role::Transactional,
        _ => false,
    }
}

fn count_torn(journal: &Journal, log: &[Read]) -> usize {
    let values: BTreeSet<&[u8]> = log.iter().map(|read| read.payload.as_slice()).collect();
    let is_read = |value: usize| values.contains(value.to_string().as_bytes());
    let transactions = journal.commits_requested.iter();
    transactions
        .filter(|&sends| sends.clone().any(is_read) && !sends.clone().all(is_read))
        .count()
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let journal = &self.journal;
        writeln!(
            f,
            "{} acknowledged, {} lost, {} doubled, {} reordered",
            self.acknowledged,
            self.count(&[Role::Idempotent], AnomalyClass::Lost),
            self.count(&Role::PRODUCERS, AnomalyClass::Duplicate),
            self.count(&Role::PRODUCERS, AnomalyClass::Reordered),
        )?;
        writeln!(
            f,
            "{} commits, {} aborts, {} torn; {} reads of aborted records, {} committed records missing",
            journal.commits,
            journal.aborts,
            self.torn,
            self.count(&[Role::Transactional], AnomalyClass::RefusedYetRead),
            self.count(&[Role::Transactional], AnomalyClass::Lost),
        )?;
        write!(
            f,
            "the group missed {} records and repeated {} after their commit; {} restarts after a fatal error",
            self.count(&Role::PRODUCERS, AnomalyClass::Unseen),
            journal.rewound,
            journal.restarts,
        )?;
        for ((role, kind), count) in &journal.errors {
            write!(f, "\n  {} error × {count}: {kind}", role.word())?;
        }
        for (producer, anomaly) in &self.anomalies {
            let Anomaly {
                class,
                count,
                example,
            } = anomaly;
            write!(f, "\n{} topic: {class:?} × {count}: {example}", producer.word())?;
        }
        journal
            .problems
            .iter()
            .try_for_each(|problem| write!(f, "\n{problem}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use oracle::{Outcome, Partition, Send};

    /// Checks a transactional topic with these sends, of which the first two are one requested commit. The log and the group
    /// have `values`, at the offsets of the same numbers.
    fn verdict(outcomes: &[Outcome], values: &[u8]) -> Verdict {
        let mut journal = Journal::default();
        journal.commits_requested.push(0..2);
        let reads = |reader| {
            values.iter().map(move |value| Read {
                reader,
                partition: Partition(0),
                offset: i64::from(*value),
                payload: value.to_string().into_bytes(),
            })
        };
        let topic = journal.topic(Role::Transactional);
        topic.reads.extend(reads(GROUP));
        topic
            .sends
            .extend(outcomes.iter().enumerate().map(|(value, outcome)| Send {
                producer: 0,
                partition: Partition(0),
                payload: value.to_string().into_bytes(),
                batch: None,
                outcome: *outcome,
            }));
        Verdict::new(journal, [(Role::Transactional, reads(AUDITOR).collect())].into())
    }

    #[test]
    fn a_commit_without_a_result_may_leave_all_records_or_none() {
        let outcomes = [Outcome::Unknown, Outcome::Unknown, Outcome::Acknowledged(2)];
        assert!(verdict(&outcomes, &[0, 1, 2]).is_clean());
        assert!(verdict(&outcomes, &[2]).is_clean());
        let torn = verdict(&outcomes, &[1, 2]);
        assert!(!torn.is_clean());
        assert!(torn.to_string().contains("1 torn"), "{torn}");
    }

    #[test]
    fn aborted_records_that_are_read_and_committed_ones_that_are_not_are_counted() {
        let outcomes = [
            Outcome::Acknowledged(0),
            Outcome::Acknowledged(1),
            Outcome::Refused,
        ];
        let wrong = verdict(&outcomes, &[2]);
        assert!(!wrong.is_clean());
        let expected = "2 reads of aborted records, 2 committed records missing";
        assert!(wrong.to_string().contains(expected), "{wrong}");
    }
}
