//! The audit of one client's records: its longest wait, its failed sends, and lost or duplicated records.
#![cfg(feature = "nightly")]

use std::fmt::{self, Write as _};
use std::ops::Range;
use std::time::{Duration, Instant};

use harness::load::Acknowledgements;
use harness::tools::load::SendHistory;
use harness::tools::load::java::ProducerReport;
use oracle::{AnomalyClass, History, Reader, Send, Verdict, check};

use super::reading::ReadResult;

/// The records of one client, and what readers found of them.
pub struct RecordAudit {
    pub client: &'static str,
    pub acknowledged: usize,
    /// The longest time between two acknowledgements of a partition.
    pub gap: Duration,
    /// Errors that the client could not recover from.
    pub failed: Vec<String>,
    /// Every record that was sent.
    pub sends: Vec<Send>,
    /// For each source: its name, the oracle's verdict, and any read errors.
    pub read_results: Vec<(String, Verdict, Vec<String>)>,
}

impl RecordAudit {
    /// Starts the audits of librdkafka and of the Java client, in this order. Only gaps within `window` count.
    pub fn of_both_clients(
        librdkafka: SendHistory,
        java: ProducerReport,
        window: Range<Instant>,
    ) -> [Self; 2] {
        let audit = |client, acknowledgements: &Acknowledgements, sends, failed| Self {
            client,
            acknowledged: acknowledgements.count(),
            gap: acknowledgements.longest_gap(window.start, window.end),
            failed,
            sends,
            read_results: Vec::new(),
        };
        [
            audit(
                "librdkafka",
                &librdkafka.acknowledgements,
                librdkafka.sends,
                librdkafka.errors,
            ),
            audit("Java", &java.acknowledgements, java.sends(), java.errors),
        ]
    }

    /// Checks the records read from `source`.
    pub fn verify(&mut self, source: &str, reading: ReadResult) {
        let ReadResult { reads, errors } = reading;
        let verdict = check(&History {
            sends: self.sends.clone(),
            reads,
            complete: [Reader(1)].into(),
            ..History::default()
        });
        self.read_results.push((source.to_owned(), verdict, errors));
    }

    /// Returns true if there was no loss, duplicate, failed send or other anomaly.
    pub fn is_clean(&self) -> bool {
        let mut readings = self.read_results.iter();
        self.failed.is_empty() && readings.all(|(_, verdict, errors)| verdict.is_valid() && errors.is_empty())
    }
}

fn count(verdict: &Verdict, class: AnomalyClass) -> usize {
    let found = verdict.anomalies.iter().find(|anomaly| anomaly.class == class);
    found.map_or(0, |anomaly| anomaly.count)
}

impl fmt::Display for RecordAudit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let RecordAudit {
            client,
            acknowledged,
            failed,
            ..
        } = self;
        let gap = self.gap.as_millis();
        write!(
            f,
            "{client:<10} {acknowledged:>6} acknowledged, longest gap {gap:>5} ms, {} given up",
            failed.len()
        )?;
        let mut examples = String::new();
        for (source, verdict, errors) in &self.read_results {
            let (lost, duplicated) = (
                count(verdict, AnomalyClass::Lost),
                count(verdict, AnomalyClass::Duplicate),
            );
            write!(f, "; {source}: {lost} lost, {duplicated} doubled")?;
            for anomaly in &verdict.anomalies {
                let (class, count, witness) = (anomaly.class, anomaly.count, &anomaly.example);
                write!(examples, "\n  {source}: {class:?} × {count}: {witness}")?;
            }
            for stop in errors {
                write!(examples, "\n  {source}: not read on: {stop}")?;
            }
        }
        if let Some(first) = failed.first() {
            write!(f, "\n  given up: {first}")?;
        }
        f.write_str(&examples)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use oracle::{Outcome, Partition, Read};

    fn audit(outcomes: &[Outcome]) -> RecordAudit {
        let sends = outcomes.iter().enumerate().map(|(index, outcome)| Send {
            producer: 1,
            partition: Partition(0),
            payload: vec![b'a' + u8::try_from(index).unwrap_or_default()],
            batch: None,
            outcome: *outcome,
        });
        RecordAudit {
            client: "a client",
            acknowledged: outcomes.len(),
            gap: Duration::from_millis(7),
            failed: Vec::new(),
            sends: sends.collect(),
            read_results: Vec::new(),
        }
    }

    fn reads(payloads: &[u8]) -> ReadResult {
        let read = |(offset, payload): (i64, &u8)| Read {
            reader: Reader(1),
            partition: Partition(0),
            offset,
            payload: vec![*payload],
        };
        ReadResult {
            reads: (0..).zip(payloads).map(read).collect(),
            errors: Vec::new(),
        }
    }

    #[test]
    fn a_loss_on_one_source_is_not_hidden_by_another() {
        let mut account = audit(&[Outcome::Acknowledged(0), Outcome::Acknowledged(1)]);
        account.verify("all", reads(b"ab"));
        assert!(account.is_clean());
        account.verify("one alone", reads(b"a"));
        assert!(!account.is_clean());
        let summary = account.to_string();
        assert!(
            summary.contains("all: 0 lost, 0 doubled; one alone: 1 lost, 0 doubled"),
            "{summary}"
        );
    }

    #[test]
    fn a_record_stored_twice_counts_as_a_duplicate() {
        let mut account = audit(&[Outcome::Acknowledged(0), Outcome::Acknowledged(2)]);
        account.verify("all", reads(b"aab"));
        assert!(account.to_string().contains("0 lost, 1 doubled"), "{account}");
    }

    #[test]
    fn client_errors_fail_the_audit() {
        let mut account = audit(&[Outcome::Acknowledged(0)]);
        account.verify("all", reads(b"a"));
        account.failed.push("timed out".to_owned());
        assert!(!account.is_clean());
        assert!(account.to_string().contains("1 given up"), "{account}");
    }
}
