//! The errors of the log: refusals (the request is invalid or stale) and faults (I/O failed).
//!
//! This module must not choose Kafka's error codes. The broker maps these types to codes in one place.

use std::io;
use std::path::{Path, PathBuf};

use crate::types::{CoordinatorEpoch, ProducerEpoch};
use ids::{Offset, ProducerId};

/// An I/O failure or data corruption.
#[derive(Debug, thiserror::Error)]
#[doc(alias = "KafkaStorageException")]
pub enum LogFault {
    /// The disk is full. Nothing was appended, and the next append tries again.
    #[error("no space left for {}", path.display())]
    DiskFull {
        /// The file that could not grow.
        path: PathBuf,
    },
    /// Another resource ran out, such as file descriptors, memory or the file size limit. Nothing is damaged, and a retry
    /// may succeed.
    #[error("cannot {operation} {}: {source}", path.display())]
    Exhausted {
        operation: &'static str,
        path: PathBuf,
        source: io::Error,
    },
    /// Any other I/O error.
    #[error("cannot {operation} {}: {source}", path.display())]
    Io {
        /// The attempted operation, such as `append to`.
        operation: &'static str,
        path: PathBuf,
        source: io::Error,
    },
    /// The data on disk differs from what was written.
    #[error("{} is damaged at byte {position}: {reason}", path.display())]
    Corrupt {
        path: PathBuf,
        /// Byte position of the damage.
        position: u64,
        reason: String,
    },
}

/// EMFILE, ENFILE and ENOBUFS, for which the standard library has no `ErrorKind`.
const EXHAUSTION_ERRNOS: [i32; 3] = [24, 23, 105];

/// EIO, ENODATA, EBADMSG, EILSEQ and EUCLEAN, with which devices and file systems report a bad block.
const BAD_BLOCK_ERRNOS: [i32; 5] = [5, 61, 74, 84, 117];

fn is_exhaustion(error: &io::Error) -> bool {
    use io::ErrorKind::{FileTooLarge, Interrupted, OutOfMemory, WouldBlock};
    let code = error.raw_os_error();
    matches!(
        error.kind(),
        FileTooLarge | Interrupted | OutOfMemory | WouldBlock
    ) || code.is_some_and(|code| EXHAUSTION_ERRNOS.contains(&code))
}

impl LogFault {
    /// Returns true if the log directory is no longer usable. Exhausted resources come back, and corruption affects one
    /// log. Any other error leaves the directory in an unknown state (L-55).
    pub fn is_log_dir_failure(&self) -> bool {
        matches!(self, LogFault::Io { .. })
    }

    /// Returns true if one file is corrupt, missing or unreadable, which says nothing about the other files.
    pub fn is_damage(&self) -> bool {
        match self {
            LogFault::Corrupt { .. } => true,
            LogFault::Io {
                operation, source, ..
            } => ["open", "read"].contains(operation) && LogFault::is_unreadable(source),
            LogFault::DiskFull { .. } | LogFault::Exhausted { .. } => false,
        }
    }

    pub(crate) fn is_unreadable(error: &io::Error) -> bool {
        matches!(
            error.kind(),
            io::ErrorKind::NotFound | io::ErrorKind::UnexpectedEof
        ) || error
            .raw_os_error()
            .is_some_and(|code| BAD_BLOCK_ERRNOS.contains(&code))
    }

    /// Returns the affected file or directory.
    pub fn path(&self) -> &Path {
        match self {
            LogFault::DiskFull { path }
            | LogFault::Exhausted { path, .. }
            | LogFault::Io { path, .. }
            | LogFault::Corrupt { path, .. } => path,
        }
    }

    /// Returns true if disk space, memory or file descriptors ran out. The caller may retry.
    pub fn is_retriable(&self) -> bool {
        matches!(self, LogFault::DiskFull { .. } | LogFault::Exhausted { .. })
    }

    /// Returns the error for a log whose earlier sync failed, so that later syncs prove nothing. The original failure
    /// has already been reported. The condition ends when the unsynced data is rewritten.
    pub(crate) fn needs_rewrite(dir: &Path) -> LogFault {
        LogFault::Exhausted {
            operation: "sync",
            path: dir.to_owned(),
            source: io::Error::other("an earlier sync failed, so the data on disk is in an unknown state"),
        }
    }

    pub(crate) fn io(operation: &'static str, path: &Path) -> impl FnOnce(io::Error) -> LogFault {
        move |source| {
            let path = path.to_owned();
            #[cfg(feature = "mutants")]
            if crate::mutants::full_disk_is_broken() {
                return LogFault::Io {
                    operation,
                    path,
                    source,
                };
            }
            match source.kind() {
                io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => LogFault::DiskFull { path },
                _ if is_exhaustion(&source) => LogFault::Exhausted {
                    operation,
                    path,
                    source,
                },
                _ => LogFault::Io {
                    operation,
                    path,
                    source,
                },
            }
        }
    }
}

/// The reason why a compaction pass ended early.
#[derive(Debug, thiserror::Error)]
pub enum CleaningError {
    /// The log or the cleaner cancelled the pass.
    #[error("compaction was cancelled")]
    Cancelled,
    /// The pass would have used the last free disk space.
    #[error("not enough disk space for a cleaned segment next to the old one")]
    DiskFull,
    /// A decompressed record would exceed the memory limit of the pass.
    #[error(
        "a record before offset {before} decompresses to {size_bytes} bytes, more than the {limit_bytes} that \
             log.cleaner.dedupe.buffer.size allows"
    )]
    RecordTooLarge {
        /// The end offset of the record's batch.
        before: Offset,
        /// The decompressed size.
        size_bytes: u64,
        limit_bytes: u64,
    },
    /// A client gave one offset to more records than fit in the offset map.
    #[error("offset {at} has more keys than fit in log.cleaner.dedupe.buffer.size")]
    TooManyKeys { at: Offset },
    /// An I/O failure, or a corrupt log.
    #[error(transparent)]
    Fault(#[from] LogFault),
}

/// The error of one record in a batch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordError {
    /// The index of the record in its batch, from 0.
    pub batch_index: i32,
    pub reason: InvalidRecord,
}

/// The reason why a record is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidRecord {
    /// The topic has schema validation. `part` is "key" or "value".
    #[error("the {part} does not have the ID of a schema that is registered for this topic")]
    UnregisteredSchema { part: &'static str },
    /// A compacted topic needs keys.
    #[error("a compacted topic does not accept a record without a key")]
    MissingKey,
    /// The timestamp is too far from the broker's clock.
    #[error("timestamp {actual} is outside the allowed range {oldest} to {newest}")]
    TimestampOutOfRange { actual: i64, oldest: i64, newest: i64 },
    /// A client set the timestamp type to LogAppendTime.
    #[error("only the broker may set the timestamp type LogAppendTime")]
    InvalidTimestampType,
}

impl InvalidRecord {
    /// Returns true if this record makes the batch fail with a timestamp error.
    pub fn is_timestamp_error(&self) -> bool {
        !matches!(self, InvalidRecord::MissingKey)
    }
}

/// The reason why a batch was not appended. The variants follow the rules of the produce path.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AppendRefusal {
    /// The payload has no complete batch.
    #[error("the request contains no complete record batch")]
    NoBatch,
    /// The payload has more than one complete batch.
    #[error("the request contains more than one record batch for a partition")]
    MultipleBatches,
    /// A batch of a format before version 2.
    #[error("record batch format (magic) {magic} is not supported")]
    UnsupportedMagic {
        /// 0 or 1.
        magic: i8,
    },
    /// The client set a base offset.
    #[error("the batch has base offset {actual}, but it must be 0")]
    BaseOffsetNotZero { actual: i64 },
    /// Larger than `max.message.bytes`.
    #[error("the batch has {size_bytes} bytes, but max.message.bytes is {limit_bytes}")]
    BatchTooLarge {
        /// As received.
        size_bytes: u64,
        limit_bytes: u64,
    },
    /// The header or the checksum is invalid.
    #[error("corrupt batch: {reason}")]
    Corrupt { reason: &'static str },
    /// The counts, deltas or records are inconsistent.
    #[error("malformed batch: {reason}")]
    Malformed { reason: &'static str },
    /// Only brokers write control batches.
    #[error("clients may not write control batches")]
    ControlBatch,
    /// The batch has a producer ID but no sequence number.
    #[error("the batch has producer ID {producer} but no sequence number")]
    MissingSequence { producer: ProducerId },
    /// The batch uses zstd, but the client's request version does not support it.
    #[error("zstd compression requires a newer Produce request version")]
    ZstdUnsupported,
    /// Codec number 5 to 7.
    #[error("unknown compression codec {id}")]
    UnknownCodec {
        /// Bits 0 to 2 of the attributes.
        id: u8,
    },
    /// The records cannot be decompressed, or exceed the decompressed size limit.
    #[error("records cannot be decompressed: {reason}")]
    DecompressionFailed { reason: String },
    /// Some records are invalid, so the whole batch is rejected.
    #[error("{} records are invalid", records.len())]
    InvalidRecords {
        /// The invalid records, in order.
        records: Vec<RecordError>,
    },
    /// Larger than `segment.bytes`.
    #[error("the batch has {size_bytes} bytes, but segment.bytes is {limit_bytes}")]
    RecordListTooLarge {
        /// Size as it would be stored.
        size_bytes: u64,
        /// `segment.bytes`.
        limit_bytes: u64,
    },
    /// A newer epoch of the producer has written to the log (T-3).
    #[error("epoch {actual} of producer {producer} is stale; the current epoch is {current}")]
    StaleProducerEpoch {
        producer: ProducerId,
        current: ProducerEpoch,
        actual: ProducerEpoch,
    },
    /// The producer's sequence numbers have a gap or go backwards (T-4).
    #[error("sequence number {actual} of producer {producer} is out of order; the last one was {current:?}")]
    OutOfOrderSequence {
        producer: ProducerId,
        /// The last sequence number, or `None` if nothing was written in this epoch.
        current: Option<i32>,
        /// The batch's first sequence number.
        actual: i32,
    },
    /// The batch has the sequences of a recent batch, but is not its retry (T-2).
    #[error(
        "producer {producer} has used sequence number {sequence} before, for other records or in an aborted transaction; bump its epoch, or continue with a new producer"
    )]
    SequenceReused {
        producer: ProducerId,
        /// The batch's first sequence number.
        sequence: i32,
    },
    /// The batch has the first sequence of the producer's last one, whose retry must come first.
    #[error("producer {producer} has used sequence number {sequence} for other records; retry those first")]
    RetryAwaited { producer: ProducerId, sequence: i32 },
    /// A batch outside a transaction while the producer has one open here (T-7).
    #[error("producer {producer} cannot write outside a transaction while it has one open")]
    TransactionOpen { producer: ProducerId },
    /// A marker arrived after verification, so the records would start a hanging transaction (T-20).
    #[error("the transaction of producer {producer} has already ended")]
    TransactionEnded { producer: ProducerId },
    /// The transaction was verified in another leader epoch, so markers since then are unknown.
    #[error("the transaction was verified in another leader epoch")]
    StaleGuard,
    /// A newer coordinator has written a marker for this producer (T-27).
    #[error("coordinator epoch {actual} is stale; the current epoch is {current}")]
    StaleCoordinatorEpoch {
        current: CoordinatorEpoch,
        actual: CoordinatorEpoch,
    },
    /// A fetched batch does not start at the log end offset.
    #[error("the batch starts at offset {actual}, but the log end offset is {log_end}")]
    NotAtLogEnd {
        log_end: Offset,
        /// The batch's base offset.
        actual: Offset,
    },
}

impl AppendRefusal {
    /// Returns true if the batch may be valid after records that this log lacks, such as those of a newer leader.
    #[must_use]
    pub fn may_be_outdated(&self) -> bool {
        matches!(
            self,
            Self::OutOfOrderSequence { .. } | Self::SequenceReused { .. } | Self::TransactionOpen { .. }
        )
    }
}

/// The error of an append.
#[derive(Debug, thiserror::Error)]
pub enum AppendError {
    /// The batch is invalid. Nothing was written.
    #[error(transparent)]
    Rejected(#[from] AppendRefusal),
    /// I/O failed. Nothing was appended.
    #[error(transparent)]
    Fault(#[from] LogFault),
}

/// The error of a read.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    /// The offset is in the log, but only the object store has it.
    #[error("offset {requested} was moved to tiered storage")]
    MovedToTieredStorage { requested: Offset },
    /// The offset is not in the log (L-44).
    #[error("offset {requested} is outside the log's range {log_start} to {log_end}")]
    OffsetOutOfRange {
        requested: Offset,
        log_start: Offset,
        log_end: Offset,
    },
    /// I/O failed.
    #[error(transparent)]
    Fault(#[from] LogFault),
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn resource_exhaustion_is_not_a_log_dir_failure() {
        let fault = |code| LogFault::io("open", Path::new("/logs"))(io::Error::from_raw_os_error(code));
        // ENOSPC, EDQUOT.
        for code in [28, 122] {
            assert!(matches!(fault(code), LogFault::DiskFull { .. }), "{code}");
        }
        // EINTR, EAGAIN, ENOMEM, ENFILE, EMFILE, ENOBUFS.
        for code in [4, 11, 12, 23, 24, 105] {
            assert!(matches!(fault(code), LogFault::Exhausted { .. }), "{code}");
            assert!(
                fault(code).is_retriable() && !fault(code).is_log_dir_failure(),
                "{code}"
            );
        }
        // EIO, EACCES, EROFS.
        for code in [5, 13, 30] {
            assert!(
                fault(code).is_log_dir_failure() && !fault(code).is_retriable(),
                "{code}"
            );
        }
    }
}
