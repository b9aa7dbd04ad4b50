//! What can go wrong: refusals (the caller is wrong or late) and faults (the machine failed).
//!
//! Must not: choose Kafka's error codes; the broker does that in one place, from these types.

use std::io;
use std::path::{Path, PathBuf};

use crate::types::{CoordinatorEpoch, ProducerEpoch};
use ids::{Offset, ProducerId};

/// The machine failed.
#[derive(Debug, thiserror::Error)]
#[doc(alias = "KafkaStorageException")]
pub enum LogFault {
    /// No space left. Nothing was appended; the next append tries again.
    #[error("no space left for {}", path.display())]
    DiskFull {
        /// The file that could not grow.
        path: PathBuf,
    },
    /// The machine ran out of something else: descriptors, memory. Nothing is broken, and the next attempt may succeed.
    #[error("cannot {operation} {}: {source}", path.display())]
    Exhausted {
        /// What was tried.
        operation: &'static str,
        /// On what.
        path: PathBuf,
        /// What the operating system said.
        source: io::Error,
    },
    /// Any other error of the disk.
    #[error("cannot {operation} {}: {source}", path.display())]
    Io {
        /// What was tried, such as `append to`.
        operation: &'static str,
        /// On what.
        path: PathBuf,
        /// What the operating system said.
        source: io::Error,
    },
    /// Bytes on the disk are not what was written there.
    #[error("{} is damaged at byte {position}: {reason}", path.display())]
    Corrupt {
        /// The file.
        path: PathBuf,
        /// Byte position of the damage.
        position: u64,
        /// What is wrong with it.
        reason: String,
    },
}

/// No descriptor left for the process, for the machine, and no buffer: the standard library has no names for them.
const EXHAUSTION_ERRNOS: [i32; 3] = [24, 23, 105];

fn is_exhaustion(error: &io::Error) -> bool {
    use io::ErrorKind::{Interrupted, OutOfMemory, WouldBlock};
    let code = error.raw_os_error();
    matches!(error.kind(), Interrupted | OutOfMemory | WouldBlock)
        || code.is_some_and(|code| EXHAUSTION_ERRNOS.contains(&code))
}

impl LogFault {
    /// Whether the log directory cannot be used any more. What ran out comes back, and damaged bytes concern one log; of any
    /// other error nobody knows what it leaves (L-55).
    pub fn is_log_dir_failure(&self) -> bool {
        matches!(self, LogFault::Io { .. })
    }

    /// The file or directory that it is about.
    pub fn path(&self) -> &Path {
        match self {
            LogFault::DiskFull { path }
            | LogFault::Exhausted { path, .. }
            | LogFault::Io { path, .. }
            | LogFault::Corrupt { path, .. } => path,
        }
    }

    /// Whether something ran out, room included: whoever was refused may ask again.
    pub fn is_retriable(&self) -> bool {
        matches!(self, LogFault::DiskFull { .. } | LogFault::Exhausted { .. })
    }

    /// A sync of this log failed before, and no later one can vouch for what is there. That it did was told then; this is
    /// over when the log is saved again.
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

/// Why a cleaning ended before it was done.
#[derive(Debug, thiserror::Error)]
pub enum CleaningError {
    /// Its log, or whoever cleans, does not want it any more.
    #[error("compaction was cancelled")]
    Cancelled,
    /// It would have taken the last room of the disk.
    #[error("not enough disk space for a cleaned segment next to the old one")]
    DiskFull,
    /// A compressed record would take more memory than a cleaning has.
    #[error(
        "a record before offset {before} decompresses to {size_bytes} bytes, more than the {limit_bytes} that \
             log.cleaner.dedupe.buffer.size allows"
    )]
    RecordTooLarge {
        /// The end of its batch.
        before: Offset,
        /// Decompressed.
        size_bytes: u64,
        /// What a cleaning may take.
        limit_bytes: u64,
    },
    /// A client gave one offset to more records than a cleaning has room for.
    #[error("offset {at} has more keys than fit in log.cleaner.dedupe.buffer.size")]
    TooManyKeys {
        /// That offset.
        at: Offset,
    },
    /// The machine failed, or the log is damaged.
    #[error(transparent)]
    Fault(#[from] LogFault),
}

/// Why one record of a batch was refused.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordError {
    /// Place of the record within its batch, from 0.
    pub batch_index: i32,
    pub reason: InvalidRecord,
}

/// What is wrong with a record.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidRecord {
    /// A compacted topic needs keys.
    #[error("a compacted topic does not accept a record without a key")]
    MissingKey,
    /// Too far from the broker's clock.
    #[error("timestamp {actual} is outside the allowed range {oldest} to {newest}")]
    TimestampOutOfRange {
        /// The record's time.
        actual: i64,
        /// Oldest accepted.
        oldest: i64,
        /// Newest accepted.
        newest: i64,
    },
    /// A client claims that the broker set the time.
    #[error("only the broker may set the timestamp type LogAppendTime")]
    InvalidTimestampType,
}

impl InvalidRecord {
    /// Whether the batch's error is the one about timestamps.
    pub fn is_timestamp_error(&self) -> bool {
        !matches!(self, InvalidRecord::MissingKey)
    }
}

/// Why a batch was not appended. The names of the variants follow the rules of the produce path.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AppendRefusal {
    /// The payload holds no whole batch.
    #[error("the request contains no complete record batch")]
    NoBatch,
    /// The payload holds more than one whole batch.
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
    BaseOffsetNotZero {
        /// What it set.
        actual: i64,
    },
    /// Larger than `max.message.bytes`.
    #[error("the batch has {size_bytes} bytes, but max.message.bytes is {limit_bytes}")]
    BatchTooLarge {
        /// As received.
        size_bytes: u64,
        /// The limit.
        limit_bytes: u64,
    },
    /// Header or checksum wrong.
    #[error("corrupt batch: {reason}")]
    Corrupt {
        /// What is wrong.
        reason: &'static str,
    },
    /// Counts, deltas or records do not agree with each other.
    #[error("malformed batch: {reason}")]
    Malformed {
        /// What is wrong.
        reason: &'static str,
    },
    /// Only brokers write control batches.
    #[error("clients may not write control batches")]
    ControlBatch,
    /// A producer id without a sequence.
    #[error("the batch has producer ID {producer} but no sequence number")]
    MissingSequence {
        /// The id.
        producer: ProducerId,
    },
    /// zstd from a client too old to read it back.
    #[error("zstd compression requires a newer Produce request version")]
    ZstdUnsupported,
    /// Codec number 5 to 7.
    #[error("unknown compression codec {id}")]
    UnknownCodec {
        /// Bits 0 to 2 of the attributes.
        id: u8,
    },
    /// The compressed part cannot be decompressed, or only to more than the limit.
    #[error("records cannot be decompressed: {reason}")]
    DecompressionFailed {
        /// What the codec said.
        reason: String,
    },
    /// Some records of the batch are refused, and with them the whole batch.
    #[error("{} records are invalid", records.len())]
    InvalidRecords {
        /// Every refused record, in order.
        records: Vec<RecordError>,
    },
    /// Larger than a segment may be.
    #[error("the batch has {size_bytes} bytes, but segment.bytes is {limit_bytes}")]
    RecordListTooLarge {
        /// Size as it would be stored.
        size_bytes: u64,
        /// `segment.bytes`.
        limit_bytes: u64,
    },
    /// A newer incarnation of the producer has written (T-3).
    #[error("epoch {actual} of producer {producer} is stale; the current epoch is {current}")]
    StaleProducerEpoch {
        /// The id.
        producer: ProducerId,
        /// The newest known.
        current: ProducerEpoch,
        /// The batch's.
        actual: ProducerEpoch,
    },
    /// A gap or a step back in a producer's sequence (T-4).
    #[error("sequence number {actual} of producer {producer} is out of order; the last one was {current:?}")]
    OutOfOrderSequence {
        /// The id.
        producer: ProducerId,
        /// Last sequence known; `None` if nothing was written in this epoch.
        current: Option<i32>,
        /// First sequence of the batch.
        actual: i32,
    },
    /// A batch outside a transaction while the producer has one open here (T-7).
    #[error("producer {producer} cannot write outside a transaction while it has one open")]
    TransactionOpen {
        /// The id.
        producer: ProducerId,
    },
    /// A marker has come since the coordinator was asked: the records would begin a transaction that nobody ends (T-20).
    #[error("the transaction of producer {producer} has already ended")]
    TransactionEnded {
        /// The id.
        producer: ProducerId,
    },
    /// The coordinator was asked under another leadership, which cannot tell what markers came since.
    #[error("the transaction was verified in another leader epoch")]
    StaleGuard,
    /// A newer coordinator has written a marker for this producer (T-27).
    #[error("coordinator epoch {actual} is stale; the current epoch is {current}")]
    StaleCoordinatorEpoch {
        /// The newest known.
        current: CoordinatorEpoch,
        /// The marker's.
        actual: CoordinatorEpoch,
    },
    /// A fetched batch does not continue this log.
    #[error("the batch starts at offset {actual}, but the log end offset is {log_end}")]
    NotAtLogEnd {
        /// Where this log ends.
        log_end: Offset,
        /// The batch's base offset.
        actual: Offset,
    },
}

/// An append failed.
#[derive(Debug, thiserror::Error)]
pub enum AppendError {
    /// The batch is at fault. Nothing was written.
    #[error(transparent)]
    Rejected(#[from] AppendRefusal),
    /// The machine is at fault. Nothing was appended.
    #[error(transparent)]
    Fault(#[from] LogFault),
}

/// Why nothing was read.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    /// The offset is not in the log (L-44).
    #[error("offset {requested} is outside the log's range {log_start} to {log_end}")]
    OffsetOutOfRange {
        /// What was asked for.
        requested: Offset,
        /// First offset that can be read.
        log_start: Offset,
        /// Offset behind the last record.
        log_end: Offset,
    },
    /// The machine is at fault.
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
