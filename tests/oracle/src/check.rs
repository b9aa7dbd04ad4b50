//! The oracle's checks. There is one function per guarantee. Each counts the violations of its class and keeps the
//! first as an example.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use super::history::{History, Outcome, Partition, Read, Reader};

/// The guarantee that was violated.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum AnomalyClass {
    /// An acknowledged record is missing.
    Lost,
    /// A record of an idempotent producer is stored at two offsets.
    Duplicate,
    /// A record was read at a different offset than the acknowledged one.
    Moved,
    /// Two records were seen at one offset of one partition.
    Divergent,
    /// A producer's records are stored in a different order than they were sent.
    Reordered,
    /// A record of an idempotent producer is missing although a later one is present.
    Gap,
    /// The log has unused offsets between records.
    Hole,
    /// A record was read that no producer sent.
    Phantom,
    /// A permanently rejected record was read.
    RefusedYetRead,
    /// A reader was given an offset that it had already passed.
    WentBack,
    /// A record that was read is not in the final log: the log was truncated below the committed offset.
    RolledBack,
    /// A reader received a record without receiving an earlier one.
    Skipped,
    /// A reader that read to the end never received a record that is in the log.
    Unseen,
    /// The records of a batch are incomplete or not contiguous.
    TornBatch,
    /// A later send was acknowledged with a lower offset.
    AcknowledgedOutOfOrder,
    /// Nothing was acknowledged, or no reader read everything, so the history proves nothing.
    ProvesNothing,
}

/// The violations of one class: a count and an example.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Anomaly {
    pub class: AnomalyClass,
    pub count: usize,
    /// A description of the violation with the lowest partition and offset.
    pub example: String,
}

/// The oracle's result for a history.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Verdict {
    /// Sends that were acknowledged.
    pub acknowledged: usize,
    /// Sends with an unknown outcome.
    pub unknown: usize,
    /// Records in the final log.
    pub in_log: usize,
    /// The violations, one entry per class.
    pub anomalies: Vec<Anomaly>,
}

impl Verdict {
    /// Returns true if no guarantee was violated.
    pub fn is_valid(&self) -> bool {
        self.anomalies.is_empty()
    }

    /// The classes that were found, sorted.
    pub fn classes(&self) -> Vec<AnomalyClass> {
        self.anomalies.iter().map(|anomaly| anomaly.class).collect()
    }
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Verdict {
            acknowledged,
            unknown,
            in_log,
            anomalies,
        } = self;
        write!(
            f,
            "{acknowledged} acknowledged, {unknown} unknown, {in_log} in the log"
        )?;
        for Anomaly {
            class,
            count,
            example,
        } in anomalies
        {
            write!(f, "\n{class:?} × {count}: {example}")?;
        }
        Ok(())
    }
}

/// Collects violations, keeping the one with the lowest partition and offset as each class's example.
#[derive(Default)]
struct Violations(BTreeMap<AnomalyClass, (usize, (Partition, i64), String)>);

impl Violations {
    fn add(&mut self, class: AnomalyClass, partition: Partition, offset: i64, example: String) {
        let position = (partition, offset);
        let entry = self
            .0
            .entry(class)
            .or_insert_with(|| (0, position, example.clone()));
        entry.0 += 1;
        if position < entry.1 {
            (entry.1, entry.2) = (position, example);
        }
    }
}

/// A history with the indexes that the checks share.
struct HistoryIndex<'a> {
    history: &'a History,
    /// The index of each send, by partition and payload.
    sent: BTreeMap<(Partition, &'a [u8]), usize>,
    /// The payloads that complete readers saw, by partition and offset.
    log: BTreeMap<(Partition, i64), &'a [u8]>,
    /// The offsets at which complete readers saw each payload.
    offsets: BTreeMap<(Partition, &'a [u8]), BTreeSet<i64>>,
}

impl<'a> HistoryIndex<'a> {
    fn new(history: &'a History) -> HistoryIndex<'a> {
        let sends = history.sends.iter().enumerate();
        let sent = sends
            .map(|(index, send)| ((send.partition, send.payload.as_slice()), index))
            .collect();
        let mut log = BTreeMap::new();
        let mut offsets_by_payload: BTreeMap<_, BTreeSet<i64>> = BTreeMap::new();
        for read in history
            .reads
            .iter()
            .filter(|read| history.complete.contains(&read.reader))
        {
            log.insert((read.partition, read.offset), read.payload.as_slice());
            offsets_by_payload
                .entry((read.partition, read.payload.as_slice()))
                .or_default()
                .insert(read.offset);
        }
        HistoryIndex {
            history,
            sent,
            log,
            offsets: offsets_by_payload,
        }
    }
}

/// Shortens a payload for an example.
fn abbreviate(payload: &[u8]) -> String {
    let text = String::from_utf8_lossy(&payload[..payload.len().min(32)]);
    if payload.len() > 32 {
        format!("`{text}…`")
    } else {
        format!("`{text}`")
    }
}

/// Checks `history` against every guarantee.
pub fn check(history: &History) -> Verdict {
    let indexed = HistoryIndex::new(history);
    let mut violations = Violations::default();
    check_no_loss(&indexed, &mut violations);
    check_no_duplicates(&indexed, &mut violations);
    check_no_divergence(&indexed, &mut violations);
    check_producer_order(&indexed, &mut violations);
    check_no_holes(&indexed, &mut violations);
    check_no_phantoms(&indexed, &mut violations);
    check_monotonic_reads(&indexed, &mut violations);
    check_no_rollback(&indexed, &mut violations);
    check_no_skips(&indexed, &mut violations);
    check_all_read(&indexed, &mut violations);
    check_atomic_batches(&indexed, &mut violations);
    check_ack_order(&indexed, &mut violations);
    let count = |predicate: fn(&Outcome) -> bool| {
        history
            .sends
            .iter()
            .filter(|send| predicate(&send.outcome))
            .count()
    };
    let acknowledged = count(|outcome| matches!(outcome, Outcome::Acknowledged(_) | Outcome::Confirmed));
    if acknowledged == 0 || history.complete.is_empty() {
        let readers = history.complete.len();
        let example = format!("{acknowledged} acknowledged, {readers} complete readers");
        violations.add(AnomalyClass::ProvesNothing, Partition(0), 0, example);
    }
    let anomalies = violations.0.into_iter();
    Verdict {
        acknowledged,
        unknown: count(|outcome| matches!(outcome, Outcome::Unknown)),
        in_log: indexed.log.len(),
        anomalies: anomalies
            .map(|(class, (count, _, example))| Anomaly {
                class,
                count,
                example,
            })
            .collect(),
    }
}

fn check_no_loss(indexed: &HistoryIndex<'_>, violations: &mut Violations) {
    if indexed.history.complete.is_empty() {
        return;
    }
    for send in &indexed.history.sends {
        let acked_offset = match send.outcome {
            Outcome::Acknowledged(offset) => Some(offset),
            Outcome::Confirmed => None,
            Outcome::Refused | Outcome::Unknown => continue,
        };
        let payload = abbreviate(&send.payload);
        let at = acked_offset.map_or("?".to_owned(), |offset| offset.to_string());
        let acknowledged = format!("{payload} acknowledged at {:?}@{at}", send.partition);
        let offset = acked_offset.unwrap_or(-1);
        match indexed.offsets.get(&(send.partition, send.payload.as_slice())) {
            None => {
                let example = format!("{acknowledged}, never read");
                violations.add(AnomalyClass::Lost, send.partition, offset, example);
            }
            Some(offsets) if acked_offset.is_some_and(|offset| !offsets.contains(&offset)) => {
                let example = format!("{acknowledged}, read at {offsets:?}");
                violations.add(AnomalyClass::Moved, send.partition, offset, example);
            }
            Some(_) => {}
        }
    }
}

fn check_no_duplicates(indexed: &HistoryIndex<'_>, violations: &mut Violations) {
    for ((partition, payload), offsets) in indexed.offsets.iter().filter(|(_, offsets)| offsets.len() > 1) {
        let send = indexed
            .sent
            .get(&(*partition, payload))
            .map(|index| &indexed.history.sends[*index]);
        if send.is_some_and(|send| !indexed.history.non_idempotent.contains(&send.producer)) {
            let first = offsets.first().copied().unwrap_or_default();
            let example = format!("{} stands at {partition:?}@{offsets:?}", abbreviate(payload));
            violations.add(AnomalyClass::Duplicate, *partition, first, example);
        }
    }
}

fn check_no_divergence(indexed: &HistoryIndex<'_>, violations: &mut Violations) {
    let mut seen: BTreeMap<(Partition, i64), &Read> = BTreeMap::new();
    for read in &indexed.history.reads {
        let first = seen.entry((read.partition, read.offset)).or_insert(read);
        if first.payload != read.payload {
            let (one, other) = (abbreviate(&first.payload), abbreviate(&read.payload));
            let position = format!("{:?}@{}", read.partition, read.offset);
            let example = format!(
                "{position}: {:?} read {one}, {:?} read {other}",
                first.reader, read.reader
            );
            violations.add(AnomalyClass::Divergent, read.partition, read.offset, example);
        }
    }
}

fn check_producer_order(indexed: &HistoryIndex<'_>, violations: &mut Violations) {
    // For each producer and partition: the offset of the newest record seen so far, and what was skipped.
    let mut newest: BTreeMap<(u32, Partition), i64> = BTreeMap::new();
    let mut skipped: BTreeMap<(u32, Partition), usize> = BTreeMap::new();
    for (index, send) in indexed.history.sends.iter().enumerate() {
        if indexed.history.non_idempotent.contains(&send.producer) {
            continue;
        }
        let key = (send.producer, send.partition);
        let position = indexed.offsets.get(&(send.partition, send.payload.as_slice()));
        let Some(offset) = position.and_then(|offsets| offsets.first().copied()) else {
            // A missing acknowledged record is already reported as lost, and a rejected one must be missing.
            if send.outcome == Outcome::Unknown {
                skipped.entry(key).or_insert(index);
            }
            continue;
        };
        if let Some(before) = skipped.remove(&key) {
            let (missing, later) = (
                abbreviate(&indexed.history.sends[before].payload),
                abbreviate(&send.payload),
            );
            let example = format!(
                "{missing} is missing, {later} of the same producer is at {:?}@{offset}",
                key.1
            );
            violations.add(AnomalyClass::Gap, send.partition, offset, example);
        }
        if newest.get(&key).is_some_and(|before| *before > offset) {
            let example = format!(
                "{} was sent later and stands earlier, at {:?}@{offset}",
                abbreviate(&send.payload),
                key.1
            );
            violations.add(AnomalyClass::Reordered, send.partition, offset, example);
        }
        let newest = newest.entry(key).or_insert(offset);
        *newest = offset.max(*newest);
    }
}

fn check_no_holes(indexed: &HistoryIndex<'_>, violations: &mut Violations) {
    let mut before: Option<(Partition, i64)> = None;
    for (partition, offset) in indexed.log.keys().copied() {
        let expected = match before {
            Some((same, last)) if same == partition => last + 1,
            _ => 0,
        };
        if offset != expected {
            let example = format!("{partition:?} goes from {} to {offset}", expected - 1);
            violations.add(AnomalyClass::Hole, partition, expected, example);
        }
        before = Some((partition, offset));
    }
}

fn check_no_phantoms(indexed: &HistoryIndex<'_>, violations: &mut Violations) {
    for read in &indexed.history.reads {
        let position = format!(
            "{} at {:?}@{}",
            abbreviate(&read.payload),
            read.partition,
            read.offset
        );
        match indexed.sent.get(&(read.partition, read.payload.as_slice())) {
            None => violations.add(
                AnomalyClass::Phantom,
                read.partition,
                read.offset,
                format!("nobody sent {position}"),
            ),
            Some(index) if indexed.history.sends[*index].outcome == Outcome::Refused => {
                let example = format!("{position} had been refused");
                violations.add(AnomalyClass::RefusedYetRead, read.partition, read.offset, example);
            }
            Some(_) => {}
        }
    }
}

fn check_monotonic_reads(indexed: &HistoryIndex<'_>, violations: &mut Violations) {
    let mut last: BTreeMap<(Reader, Partition), i64> = BTreeMap::new();
    for read in &indexed.history.reads {
        let before = last.insert((read.reader, read.partition), read.offset);
        if let Some(before) = before.filter(|before| *before >= read.offset) {
            let position = format!("{:?} of {:?}", read.reader, read.partition);
            let example = format!("{position} was given {} after {before}", read.offset);
            violations.add(AnomalyClass::WentBack, read.partition, read.offset, example);
        }
    }
}

fn check_no_skips(indexed: &HistoryIndex<'_>, violations: &mut Violations) {
    let mut last: BTreeMap<(Reader, Partition), i64> = BTreeMap::new();
    for read in &indexed.history.reads {
        let before = last.insert((read.reader, read.partition), read.offset);
        let Some(before) = before.filter(|before| *before < read.offset) else {
            continue;
        };
        let between = (read.partition, before + 1)..(read.partition, read.offset);
        if let Some(((partition, offset), payload)) = indexed.log.range(between).next() {
            let example = format!(
                "{:?} was given {} after {before} of {partition:?}, and not {} at {offset}",
                read.reader,
                read.offset,
                abbreviate(payload)
            );
            violations.add(AnomalyClass::Skipped, *partition, *offset, example);
        }
    }
}

fn check_all_read(indexed: &HistoryIndex<'_>, violations: &mut Violations) {
    for reader in &indexed.history.settled {
        let reads = indexed.history.reads.iter().filter(|read| read.reader == *reader);
        let seen: BTreeSet<(Partition, i64)> = reads.map(|read| (read.partition, read.offset)).collect();
        let unseen = indexed
            .log
            .iter()
            .filter(|(position, _)| !seen.contains(position));
        for ((partition, offset), payload) in unseen {
            let example = format!(
                "{reader:?} never got {} at {partition:?}@{offset}",
                abbreviate(payload)
            );
            violations.add(AnomalyClass::Unseen, *partition, *offset, example);
        }
    }
}

fn check_atomic_batches(indexed: &HistoryIndex<'_>, violations: &mut Violations) {
    // The offsets of each batch's records in send order, with `None` for a missing record.
    let mut batches: BTreeMap<(u32, Partition, u64), Vec<Option<i64>>> = BTreeMap::new();
    for send in &indexed.history.sends {
        let Some(batch) = send.batch else { continue };
        if indexed.history.non_idempotent.contains(&send.producer) {
            continue;
        }
        let position = indexed.offsets.get(&(send.partition, send.payload.as_slice()));
        let offset = position.and_then(|offsets| offsets.first().copied());
        let batch = batches.entry((send.producer, send.partition, batch));
        batch.or_default().push(offset);
    }
    for ((producer, partition, _), offsets) in batches {
        let Some(first) = offsets.iter().flatten().min().copied() else {
            continue;
        };
        let is_complete = (first..)
            .zip(&offsets)
            .all(|(expected, actual)| *actual == Some(expected));
        if !is_complete {
            let example = format!("a batch of producer {producer} stands at {partition:?}@{offsets:?}");
            violations.add(AnomalyClass::TornBatch, partition, first, example);
        }
    }
}

fn check_no_rollback(indexed: &HistoryIndex<'_>, violations: &mut Violations) {
    if indexed.history.complete.is_empty() {
        return;
    }
    for read in indexed
        .history
        .reads
        .iter()
        .filter(|read| !indexed.history.complete.contains(&read.reader))
    {
        if !indexed.log.contains_key(&(read.partition, read.offset)) {
            let position = format!("{:?}@{}", read.partition, read.offset);
            let example = format!(
                "{:?} read {} at {position}, now gone",
                read.reader,
                abbreviate(&read.payload)
            );
            violations.add(AnomalyClass::RolledBack, read.partition, read.offset, example);
        }
    }
}

fn check_ack_order(indexed: &HistoryIndex<'_>, violations: &mut Violations) {
    let mut last: BTreeMap<(u32, Partition), i64> = BTreeMap::new();
    for send in &indexed.history.sends {
        let Outcome::Acknowledged(offset) = send.outcome else {
            continue;
        };
        if indexed.history.non_idempotent.contains(&send.producer) {
            continue;
        }
        let before = last.insert((send.producer, send.partition), offset);
        if let Some(before) = before.filter(|before| *before >= offset) {
            let payload = abbreviate(&send.payload);
            let example = format!(
                "{payload} acknowledged at {:?}@{offset}, after {before}",
                send.partition
            );
            violations.add(
                AnomalyClass::AcknowledgedOutOfOrder,
                send.partition,
                offset,
                example,
            );
        }
    }
}
