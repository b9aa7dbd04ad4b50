//! Groups input lines into batches, with at most one batch per partition for each Produce request. Pure logic: it sends
//! nothing.

use std::collections::BTreeMap;

use bytes::Bytes;
use cli_client::TopicLeaders;
use cli_io::error::CliError;
use wire::batch::{Batch, BatchBuilder, ProducerState};
use wire::codec::Codec;

use super::args::ProduceArgs;
use super::encoder::{EncodedRecord, Encoders};
use super::murmur::partition_for_key;

/// The maximum uncompressed batch size, far below the brokers' default limit of 1 MiB.
const BATCH_BYTES_MAX: usize = 256 << 10;

/// An idempotent producer and the next sequence of each partition.
#[derive(Debug, Clone)]
pub struct IdempotentProducer {
    pub id: i64,
    pub epoch: i16,
    /// By partition. A missing entry means 0.
    pub next_sequences: BTreeMap<i32, i32>,
}

/// A batch that is ready to be sent.
#[derive(Debug, Clone)]
pub struct ProducerBatch {
    pub partition: i32,
    /// The input line number of each record.
    pub lines: Vec<u64>,
    /// The total size of the keys and values.
    pub uncompressed_bytes: usize,
    pub batch: Bytes,
}

impl ProducerBatch {
    /// Splits the batch in two, preserving sequence numbers. Returns `None` for a single record.
    pub fn split(&self) -> Option<[Self; 2]> {
        let middle = Some(self.lines.len() / 2).filter(|middle| 0 < *middle)?;
        let whole = Batch::parse(&self.batch).ok()?;
        let header = &whole.header;
        let body = whole.body(2 * BATCH_BYTES_MAX).ok()?;
        let codec = Codec::from_id(header.attributes.codec_id())?;
        let mut records = whole.records(&body).flatten();
        Some([0..middle, middle..self.lines.len()].map(|part| {
            let producer = (0 <= header.producer_id).then(|| ProducerState {
                id: header.producer_id,
                epoch: header.producer_epoch,
                base_sequence: increment_sequence(header.base_sequence, part.start),
            });
            let mut open = OpenBatch::new(codec);
            for (line, record) in self.lines[part].iter().zip(&mut records) {
                open.append(
                    *line,
                    header.base_timestamp,
                    record.key,
                    record.value.unwrap_or_default(),
                );
            }
            open.close(self.partition, producer)
        }))
    }
}

/// Partitions input lines and builds batches from them.
#[derive(Debug)]
#[doc(alias = "RecordAccumulator")]
pub struct Accumulator {
    partitions: Vec<i32>,
    fixed_partition: Option<i32>,
    separator: Option<Vec<u8>>,
    skips_empty: bool,
    batch_bytes_max: usize,
    codec: Codec,
    producer: Option<IdempotentProducer>,
    encoders: Encoders,
    /// Selects the partition for lines without a key, until its batch is full.
    sticky_index: usize,
    line_count: u64,
}

struct OpenBatch {
    builder: BatchBuilder,
    lines: Vec<u64>,
    uncompressed_bytes: usize,
}

impl OpenBatch {
    fn new(codec: Codec) -> Self {
        Self {
            builder: BatchBuilder::new(codec),
            lines: Vec::new(),
            uncompressed_bytes: 0,
        }
    }

    fn append(&mut self, line: u64, now_ms: i64, key: Option<&[u8]>, value: &[u8]) {
        self.builder.append(now_ms, key, Some(value), &[]);
        self.lines.push(line);
        self.uncompressed_bytes += key.map_or(0, <[u8]>::len) + value.len();
    }

    fn close(self, partition: i32, producer: Option<ProducerState>) -> ProducerBatch {
        let builder = match producer {
            None => self.builder,
            Some(producer) => self.builder.producer(producer),
        };
        ProducerBatch {
            partition,
            lines: self.lines,
            uncompressed_bytes: self.uncompressed_bytes,
            batch: builder.build(),
        }
    }
}

impl Accumulator {
    /// Creates an accumulator for a topic.
    pub fn new(
        args: &ProduceArgs,
        topic: &TopicLeaders,
        producer: Option<IdempotentProducer>,
        encoders: Encoders,
    ) -> Self {
        Self {
            partitions: topic.leaders.keys().copied().collect(),
            fixed_partition: args.partition,
            separator: args.key_separator.as_ref().map(|text| text.clone().into_bytes()),
            skips_empty: args.skip_empty || args.encode,
            encoders,
            batch_bytes_max: BATCH_BYTES_MAX,
            codec: args.compression,
            producer,
            sticky_index: 0,
            line_count: 0,
        }
    }

    /// Lowers the batch size limit after the topic has rejected a batch of `bytes`.
    pub fn limit_batch_size(&mut self, bytes: usize) {
        self.batch_bytes_max = BATCH_BYTES_MAX.min(bytes / 2);
    }

    /// Builds the batches of one request from `lines`, which is in reverse order. Lines that do not fit remain in it.
    ///
    /// # Errors
    /// Fails if the first line lacks a required key or its partition does not exist. If a later line is invalid, the
    /// lines before it are returned first.
    pub fn drain(&mut self, lines: &mut Vec<Vec<u8>>, now_ms: i64) -> Result<Vec<ProducerBatch>, CliError> {
        let mut open: BTreeMap<i32, OpenBatch> = BTreeMap::new();
        while let Some(line) = lines.last() {
            if line.trim_ascii().is_empty() && (self.skips_empty || self.split_key_value(line).is_err()) {
                self.line_count += 1;
                lines.pop();
                continue;
            }
            let routed = self
                .parse_line(line)
                .and_then(|(key, value)| Ok((self.partition(key.as_deref())?, key, value)));
            let (partition, key, value) = match routed {
                // Send the lines before an invalid line first. The next call reports the error.
                Err(_) if !open.is_empty() => break,
                routed => routed?,
            };
            let key = key.as_deref();
            let size = key.map_or(0, <[u8]>::len) + value.len();
            let batch = open
                .entry(partition)
                .or_insert_with(|| OpenBatch::new(self.codec));
            if 0 < batch.builder.count() && self.batch_bytes_max < batch.builder.body_size() + size {
                if key.is_none() && self.fixed_partition.is_none() && open.len() < self.partitions.len() {
                    self.sticky_index += 1;
                    continue;
                }
                break;
            }
            self.line_count += 1;
            batch.append(self.line_count, now_ms, key, &value);
            lines.pop();
        }
        self.sticky_index += 1;
        Ok(open
            .into_iter()
            .map(|(partition, open)| self.close(partition, open))
            .collect())
    }

    fn close(&mut self, partition: i32, open: OpenBatch) -> ProducerBatch {
        let producer = self.producer.as_mut().map(|producer| {
            let next = producer.next_sequences.entry(partition).or_default();
            let base_sequence = *next;
            *next = increment_sequence(base_sequence, open.lines.len());
            ProducerState {
                id: producer.id,
                epoch: producer.epoch,
                base_sequence,
            }
        });
        open.close(partition, producer)
    }

    fn parse_line<'a>(&self, line: &'a [u8]) -> Result<EncodedRecord<'a>, CliError> {
        let (key, value) = self.split_key_value(line)?;
        self.encoders.encode(key, value).map_err(|reason| {
            CliError::Failed(format!(
                "line {}: {reason}; all earlier lines were sent, and no later line was",
                self.line_count + 1
            ))
        })
    }

    fn split_key_value<'a>(&self, line: &'a [u8]) -> Result<(Option<&'a [u8]>, &'a [u8]), CliError> {
        let Some(separator) = &self.separator else {
            return Ok((None, line));
        };
        let at = line
            .windows(separator.len().max(1))
            .position(|part| part == separator.as_slice());
        let at = at.ok_or_else(|| {
            CliError::Failed(format!(
                "line {} has no key separator; all earlier lines were sent, and no later line was",
                self.line_count + 1
            ))
        })?;
        Ok((Some(&line[..at]), &line[at + separator.len()..]))
    }

    fn partition(&self, key: Option<&[u8]>) -> Result<i32, CliError> {
        if let Some(only) = self.fixed_partition {
            return Ok(only);
        }
        let count = self.partitions.len();
        if count == 0 {
            return Err(CliError::Failed("the topic has no partitions".to_owned()));
        }
        let index = key.map_or(self.sticky_index % count, |key| partition_for_key(key, count));
        Ok(self.partitions[index])
    }
}

/// Sequence numbers wrap from 2³¹−1 to 0.
fn increment_sequence(base: i32, records: usize) -> i32 {
    let next = (i64::from(base) + records as i64) % (1 << 31);
    i32::try_from(next).expect("a value modulo 2³¹ must fit in an i32")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn test_accumulator(separator: Option<&str>, partitions: i32) -> Accumulator {
        Accumulator {
            partitions: (0..partitions).collect(),
            fixed_partition: None,
            separator: separator.map(|text| text.as_bytes().to_vec()),
            skips_empty: false,
            batch_bytes_max: BATCH_BYTES_MAX,
            codec: Codec::None,
            producer: Some(IdempotentProducer {
                id: 7,
                epoch: 1,
                next_sequences: BTreeMap::new(),
            }),
            encoders: Encoders::default(),
            sticky_index: 0,
            line_count: 0,
        }
    }

    fn lines(texts: &[&str]) -> Vec<Vec<u8>> {
        texts.iter().rev().map(|text| text.as_bytes().to_vec()).collect()
    }

    #[test]
    fn keyless_lines_stick_to_one_partition_per_drain() {
        let mut accumulator = test_accumulator(None, 3);
        let first = accumulator.drain(&mut lines(&["a", "b"]), 5).unwrap();
        let second = accumulator.drain(&mut lines(&["c"]), 5).unwrap();
        assert_eq!((first.len(), first[0].partition, first[0].lines.len()), (1, 0, 2));
        assert_eq!((second.len(), second[0].partition), (1, 1));
    }

    #[test]
    fn sequences_continue_from_the_previous_batch() {
        let mut accumulator = test_accumulator(None, 1);
        accumulator.drain(&mut lines(&["a", "b"]), 5).unwrap();
        let second = accumulator.drain(&mut lines(&["c"]), 5).unwrap();
        let header = Batch::parse(&second[0].batch).unwrap().header;
        assert_eq!(
            (header.producer_id, header.producer_epoch, header.base_sequence),
            (7, 1, 2)
        );
        assert_eq!(increment_sequence(i32::MAX, 1), 0);
        assert_eq!(increment_sequence(i32::MAX - 1, 3), 1);
    }

    #[test]
    fn a_key_is_split_off_and_decides_the_partition() {
        let mut accumulator = test_accumulator(Some(":"), 12);
        let ready = accumulator.drain(&mut lines(&["21:x:y", "21:z"]), 5).unwrap();
        assert_eq!((ready.len(), ready[0].lines.len()), (1, 2));
        let batch = Batch::parse(&ready[0].batch).unwrap();
        let body = batch.body(100).unwrap();
        let record = batch.records(&body).next().unwrap().unwrap();
        assert_eq!((record.key, record.value), (Some(&b"21"[..]), Some(&b"x:y"[..])));
    }

    #[test]
    fn line_without_a_key_fails_after_earlier_lines_are_sent() {
        let mut accumulator = test_accumulator(Some(":"), 1);
        let mut waiting = lines(&["a:b", "nothing", "c:d"]);
        let before = accumulator.drain(&mut waiting, 5).unwrap();
        assert_eq!((before.len(), before[0].lines.len()), (1, 1));
        let rejected = accumulator.drain(&mut waiting, 5).unwrap_err();
        assert_eq!(
            rejected.to_string(),
            "line 2 has no key separator; all earlier lines were sent, and no later line was"
        );
    }

    #[test]
    fn lines_that_do_not_fit_wait_for_the_next_request() {
        let long = "x".repeat(BATCH_BYTES_MAX / 2 + 1);
        let mut accumulator = test_accumulator(None, 2);
        let mut waiting = lines(&[&long, &long, &long]);
        let first = accumulator.drain(&mut waiting, 5).unwrap();
        assert_eq!((first.len(), waiting.len()), (2, 1));
        assert_eq!(accumulator.drain(&mut waiting, 5).unwrap().len(), 1);
    }
}
