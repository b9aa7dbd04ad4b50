//! Compares the batches of one partition at the source and in the mirror.
//!
//! Equal checksums settle a batch without decompression. Each cluster compacts on its own, so in a compacted topic a record
//! may be missing on one side, but only if a later record has its key.

use std::collections::{BTreeMap, HashMap};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::ops::Range;

use cli_io::error::CliError;
use cli_records::consume::record::record_timestamp;
use cli_records::range::batches::{BatchReader, ReadBatch};
use local_log::mirrored_header;
use wire::batch::{BatchError, BatchHeader};

const DECOMPRESSED_BYTES_MAX: usize = 1 << 30;

/// The ranges that a result lists.
const DIFFERENCES_MAX: usize = 10;

/// The checksums of one record.
#[derive(Clone, Copy)]
struct Digest {
    content: u64,
    /// `None` for a marker or an aborted record, which replace no other record.
    key: Option<u64>,
    is_tombstone: bool,
}

/// The state of the comparison of one partition.
#[derive(Default)]
pub(super) struct Comparison {
    is_compacted: bool,
    equal: u64,
    one_sided: u64,
    /// By key, the records on one side that nothing has replaced yet: the offset, and true if it is the mirror's.
    unexplained: HashMap<u64, (i64, bool)>,
    differences: Vec<Range<i64>>,
}

impl Comparison {
    /// Starts the comparison of one partition.
    pub fn new(is_compacted: bool) -> Self {
        Self {
            is_compacted,
            ..Self::default()
        }
    }

    /// Returns true if one side has records that no later record with the same key has replaced so far.
    pub fn has_unexplained_records(&self) -> bool {
        !self.unexplained.is_empty()
    }

    /// Reads the source's reader and the mirror's to their ends.
    pub async fn compare(&mut self, [source, local]: &mut [BatchReader<'_>; 2]) -> Result<(), CliError> {
        loop {
            tokio::try_join!(source.fill(), local.fill())?;
            let firsts = [&source.fetched, &local.fetched]
                .map(|batches| batches.front().map(|(batch, _)| batch.header.base_offset));
            let Some(offset) = firsts.into_iter().flatten().min() else {
                return Ok(());
            };
            let [theirs, ours] = [&mut source.fetched, &mut local.fetched]
                .map(|batches| batches.pop_front_if(|(batch, _)| batch.header.base_offset == offset));
            self.compare_batches(theirs.as_ref(), ours.as_ref())
                .map_err(|error| CliError::Failed(format!("offset {offset}: {error}")))?;
        }
    }

    fn compare_batches(
        &mut self,
        theirs: Option<&ReadBatch>,
        ours: Option<&ReadBatch>,
    ) -> Result<(), BatchError> {
        if let Some(((source, is_aborted), local)) = theirs.zip(ours)
            && (mirrored_header(source).crc, *is_aborted) == (local.0.header.crc, local.1)
            && self.unexplained.is_empty()
        {
            self.equal += user_records(&source.header);
            return Ok(());
        }
        let mut source = digests(theirs)?;
        let local = digests(ours)?;
        let is_marker = theirs
            .or(ours)
            .is_some_and(|(batch, _)| batch.header.attributes.is_control());
        let mut pairs: BTreeMap<_, _> = local
            .into_iter()
            .map(|(offset, record)| (offset, (source.remove(&offset), Some(record))))
            .collect();
        pairs.extend(
            source
                .into_iter()
                .map(|(offset, record)| (offset, (Some(record), None))),
        );
        for (offset, (source, local)) in pairs {
            let Some(record) = source.or(local) else { continue };
            if let Some(key) = record.key {
                self.unexplained.remove(&key);
            }
            match source.zip(local) {
                Some((source, local)) if source.content == local.content => {
                    self.equal += u64::from(!is_marker)
                }
                None if self.is_compacted => {
                    self.one_sided += 1;
                    if let Some(key) = record.key
                        && !record.is_tombstone
                    {
                        self.unexplained.insert(key, (offset, local.is_some()));
                    }
                }
                _ => self.add_difference(offset),
            }
        }
        Ok(())
    }

    fn add_difference(&mut self, offset: i64) {
        let has_room = self.differences.len() < DIFFERENCES_MAX;
        match self.differences.last_mut() {
            Some(last) if last.end == offset => last.end += 1,
            _ if has_room => self.differences.push(offset..offset + 1),
            _ => {}
        }
    }

    /// Returns the numbers of equal and of compacted records, and the differences. If the source is ahead, records that are
    /// not mirrored yet may have replaced those that only the mirror has.
    pub fn finish(mut self, is_source_ahead: bool) -> (u64, u64, Vec<Range<i64>>) {
        let unexplained = std::mem::take(&mut self.unexplained)
            .into_values()
            .filter(|(_, is_local)| !(*is_local && is_source_ahead));
        let mut offsets: Vec<i64> = unexplained.map(|(offset, _)| offset).collect();
        offsets.sort_unstable();
        self.one_sided -= offsets.len() as u64;
        offsets.into_iter().for_each(|offset| self.add_difference(offset));
        (self.equal, self.one_sided, self.differences)
    }
}

fn user_records(header: &BatchHeader) -> u64 {
    if header.attributes.is_control() {
        0
    } else {
        u64::try_from(header.record_count).unwrap_or(0)
    }
}

/// Returns the checksums of a batch's records by offset.
fn digests(read: Option<&ReadBatch>) -> Result<BTreeMap<i64, Digest>, BatchError> {
    let mut digests = BTreeMap::new();
    let Some((batch, is_aborted)) = read else {
        return Ok(digests);
    };
    let header = &batch.header;
    let body = batch.body(DECOMPRESSED_BYTES_MAX)?;
    for record in batch.records(&body) {
        let record = record?;
        let timestamp = record_timestamp(header, record.timestamp_delta);
        let headers: Vec<_> = record.headers.map(|header| (header.key, header.value)).collect();
        let digest = Digest {
            content: hash((timestamp, record.key, record.value, headers, is_aborted)),
            key: if *is_aborted || header.attributes.is_control() {
                None
            } else {
                record.key.map(hash)
            },
            is_tombstone: record.value.is_none(),
        };
        digests.insert(
            header.base_offset.wrapping_add(record.offset_delta.into()),
            digest,
        );
    }
    Ok(digests)
}

fn hash(value: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

#[cfg(test)]
mod tests {
    use wire::batch::{Batch, BatchBuilder};
    use wire::codec::Codec;

    use super::*;

    /// The key and the value of the record at an offset.
    type Record = (i64, &'static str, Option<&'static str>);

    fn differences(is_compacted: bool, source: &[Record], local: &[Record]) -> Vec<i64> {
        let batch_at = |records: &[Record], offset| {
            let (_, key, value) = records.iter().find(|record| record.0 == offset)?;
            let mut builder = BatchBuilder::new(Codec::None).base_offset(offset);
            builder.append(7, Some(key.as_bytes()), value.map(str::as_bytes), &[]);
            Some((Batch::parse(&builder.build()).unwrap(), false))
        };
        let mut comparison = Comparison::new(is_compacted);
        for offset in 0..4 {
            comparison
                .compare_batches(
                    batch_at(source, offset).as_ref(),
                    batch_at(local, offset).as_ref(),
                )
                .unwrap();
        }
        comparison.finish(false).2.into_iter().flatten().collect()
    }

    const ALL: [Record; 4] = [
        (0, "a", Some("1")),
        (1, "b", Some("1")),
        (2, "a", Some("2")),
        (3, "b", None),
    ];

    #[test]
    fn a_changed_value_is_a_difference() {
        assert_eq!(
            differences(true, &ALL, &[ALL[0], ALL[1], (2, "a", Some("3")), ALL[3]]),
            [2]
        );
    }

    #[test]
    fn only_compaction_explains_a_missing_record() {
        assert_eq!(differences(true, &ALL, &ALL[2..3]), [0; 0]);
        assert_eq!(differences(false, &ALL, &ALL[2..3]), [0, 1, 3]);
    }

    #[test]
    fn the_latest_value_of_a_key_must_be_on_both_sides() {
        assert_eq!(differences(true, &ALL, &[ALL[0], ALL[1], ALL[3]]), [2]);
    }

    #[test]
    fn a_tombstone_that_the_mirror_has_missed_is_found() {
        assert_eq!(differences(true, &ALL[2..3], &ALL[..3]), [1]);
    }
}
