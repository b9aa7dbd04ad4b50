//! Builds record batches, for Millrace's own clients, for rewritten batches and for tests.

use bytes::Bytes;

use super::header::{Attributes, BatchHeader, HEADER_SIZE, TimestampType};
use crate::codec::{self, Codec};
use crate::varint;

/// The batch header fields of an idempotent producer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ProducerState {
    pub id: i64,
    pub epoch: i16,
    /// The sequence of the batch's first record.
    pub base_sequence: i32,
}

/// A builder that collects records into a batch.
///
/// ```
/// use wire::batch::{Batch, BatchBuilder};
/// use wire::codec::Codec;
///
/// let mut builder = BatchBuilder::new(Codec::Zstd);
/// builder.append(1_700_000_000_000, Some(b"key"), Some(b"value"), &[]);
/// let batch = Batch::parse(&builder.build())?;
/// batch.check()?;
/// let body = batch.body(1 << 20)?;
/// assert_eq!(batch.records(&body).next().unwrap()?.value, Some(&b"value"[..]));
/// # Ok::<(), wire::batch::BatchError>(())
/// ```
#[derive(Debug, Clone)]
#[doc(alias = "MemoryRecordsBuilder")]
pub struct BatchBuilder {
    codec: Codec,
    level: Option<i32>,
    attributes: Attributes,
    base_offset: i64,
    leader_epoch: i32,
    producer: ProducerState,
    base_timestamp: Option<i64>,
    max_timestamp: i64,
    next_offset_delta: i32,
    count: i32,
    /// Room for the header, and then the uncompressed records.
    bytes: Vec<u8>,
}

impl BatchBuilder {
    /// Starts a batch as a client sends it: base offset 0, no leader epoch and no producer.
    pub fn new(codec: Codec) -> BatchBuilder {
        BatchBuilder {
            codec,
            level: None,
            attributes: Attributes::default().with_codec(codec),
            base_offset: 0,
            leader_epoch: -1,
            producer: ProducerState {
                id: -1,
                epoch: -1,
                base_sequence: -1,
            },
            base_timestamp: None,
            max_timestamp: -1,
            next_offset_delta: 0,
            count: 0,
            bytes: vec![0; HEADER_SIZE],
        }
    }

    /// Returns a batch at this offset that has no record, producer or leader epoch.
    pub fn empty_at(offset: i64) -> Bytes {
        let mut builder = BatchBuilder::new(Codec::None).base_offset(offset);
        builder.next_offset_delta = 1;
        builder.build()
    }

    /// Sets the compression level. Without it, the codec's default applies.
    #[must_use]
    pub fn level(mut self, level: i32) -> BatchBuilder {
        self.level = Some(level);
        self
    }

    /// Sets the base offset.
    #[must_use]
    pub fn base_offset(mut self, offset: i64) -> BatchBuilder {
        self.base_offset = offset;
        self
    }

    /// Sets the partition leader epoch.
    #[must_use]
    pub fn leader_epoch(mut self, epoch: i32) -> BatchBuilder {
        self.leader_epoch = epoch;
        self
    }

    /// Sets the idempotent producer.
    #[must_use]
    pub fn producer(mut self, producer: ProducerState) -> BatchBuilder {
        self.producer = producer;
        self
    }

    /// Marks the batch as transactional.
    #[must_use]
    pub fn transactional(mut self) -> BatchBuilder {
        self.attributes = self.attributes.transactional();
        self
    }

    /// Marks the batch as a control batch.
    #[must_use]
    pub fn control(mut self) -> BatchBuilder {
        self.attributes = self.attributes.control();
        self
    }

    /// Appends a record at the next offset. `timestamp` is in ms since 1970. A header value of `None` is null.
    pub fn append(
        &mut self,
        timestamp: i64,
        key: Option<&[u8]>,
        value: Option<&[u8]>,
        headers: &[(&[u8], Option<&[u8]>)],
    ) {
        self.append_at(self.next_offset_delta, timestamp, key, value, headers);
    }

    /// Appends a record at a given offset delta, as when a batch is rebuilt.
    pub fn append_at(
        &mut self,
        offset_delta: i32,
        timestamp: i64,
        key: Option<&[u8]>,
        value: Option<&[u8]>,
        headers: &[(&[u8], Option<&[u8]>)],
    ) {
        let base = *self.base_timestamp.get_or_insert(timestamp);
        let record = RecordFields {
            timestamp_delta: timestamp.wrapping_sub(base),
            offset_delta,
            key,
            value,
            headers,
        };
        let mut size = 0_usize;
        record.write(&mut |bytes| size = size.saturating_add(bytes.len()));
        varint::write_length(size, |byte| self.bytes.push(byte));
        record.write(&mut |bytes| self.bytes.extend_from_slice(bytes));
        self.max_timestamp = self.max_timestamp.max(timestamp);
        self.next_offset_delta = offset_delta.wrapping_add(1);
        self.count = self.count.saturating_add(1);
    }

    /// Allocates room for this many more bytes of uncompressed records.
    pub fn reserve(&mut self, size: usize) {
        self.bytes.reserve(size);
    }

    /// Returns the uncompressed size of the records so far.
    pub fn body_size(&self) -> usize {
        self.bytes[HEADER_SIZE..].len()
    }

    /// Returns the number of records so far.
    pub fn count(&self) -> usize {
        usize::try_from(self.count).unwrap_or(0)
    }

    /// Returns the encoded batch.
    pub fn build(self) -> Bytes {
        self.finish(None)
    }

    /// Returns the encoded batch, with `now` as the log append time of all its records (R-33).
    pub fn build_log_append_time(mut self, now: i64) -> Bytes {
        self.attributes = self.attributes.with_timestamp_type(TimestampType::LogAppendTime);
        self.finish(Some(now))
    }

    fn finish(self, append_time: Option<i64>) -> Bytes {
        let mut bytes = self.bytes;
        if self.codec != Codec::None {
            let compressed = codec::compress(self.codec, self.level, &bytes[HEADER_SIZE..]);
            bytes = [&bytes[..HEADER_SIZE], &compressed].concat();
        }
        let mut header = BatchHeader {
            base_offset: self.base_offset,
            length: 0,
            partition_leader_epoch: self.leader_epoch,
            crc: 0,
            attributes: self.attributes,
            last_offset_delta: self.next_offset_delta.wrapping_sub(1),
            base_timestamp: self.base_timestamp.unwrap_or(-1),
            max_timestamp: append_time.unwrap_or(self.max_timestamp),
            producer_id: self.producer.id,
            producer_epoch: self.producer.epoch,
            base_sequence: self.producer.base_sequence,
            record_count: self.count,
        };
        header.update_length_and_checksum(&bytes[HEADER_SIZE..]);
        bytes[..HEADER_SIZE].copy_from_slice(&header.to_bytes());
        bytes.into()
    }
}

/// What follows the length of a record.
struct RecordFields<'a> {
    timestamp_delta: i64,
    offset_delta: i32,
    key: Option<&'a [u8]>,
    value: Option<&'a [u8]>,
    headers: &'a [(&'a [u8], Option<&'a [u8]>)],
}

impl RecordFields<'_> {
    /// Passes the encoding to `put`, which may also only count it.
    fn write(&self, put: &mut impl FnMut(&[u8])) {
        let attributes = 0;
        put(&[attributes]);
        varint::write_i64(self.timestamp_delta, |byte| put(&[byte]));
        varint::write_i64(i64::from(self.offset_delta), |byte| put(&[byte]));
        write_nullable(self.key, put);
        write_nullable(self.value, put);
        varint::write_length(self.headers.len(), |byte| put(&[byte]));
        for (key, value) in self.headers {
            write_nullable(Some(key), put);
            write_nullable(*value, put);
        }
    }
}

fn write_nullable(value: Option<&[u8]>, put: &mut impl FnMut(&[u8])) {
    match value {
        Some(value) => {
            varint::write_length(value.len(), |byte| put(&[byte]));
            put(value);
        }
        None => varint::write_i64(-1, |byte| put(&[byte])),
    }
}
