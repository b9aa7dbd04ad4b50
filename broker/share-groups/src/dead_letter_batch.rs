//! Builds the records of a dead-letter topic in Kafka's format (H-14).

use broker_network::peers::produce::ProduceBatch;
use groups_core::GroupId;
use ids::Offset;
use local_log::{BatchList, FirstBatch, ListLimits, ListedBatch, TopicPartition};
use share_groups_core::{DeadLetterCause, DeadLetters};
use wire::batch::{Batch, BatchBuilder, Header, Record};
use wire::codec::Codec;

/// The size of the copied keys, values and headers after which a batch takes no more records.
const COPIED_BYTES_MAX: usize = 512 << 10;
/// The memory that a copied header needs besides its name and value.
const HEADER_BYTES: usize = 48;
/// A record's headers are not copied if they need more memory than this.
const HEADERS_BYTES_MAX: usize = 8 << 20;
/// Stored batches already passed a size limit on append. This limit only bounds the time spent on corrupt data.
const DECODED_BYTES_MAX: usize = 1 << 30;
const ONE_BATCH: ListLimits = ListLimits {
    offsets_max: 1,
    bytes_max: 0,
    first: FirstBatch::Always,
};

/// One record for the dead-letter topic.
pub struct Letter {
    /// Covers one offset.
    pub source: DeadLetters,
    /// False if compaction has removed the offset. A member can reject such an offset along with its neighbours.
    pub is_sent: bool,
    pub key: Option<Vec<u8>>,
    pub value: Option<Vec<u8>>,
    pub headers: Vec<(Vec<u8>, Option<Vec<u8>>)>,
}

impl Letter {
    fn offset(&self) -> Offset {
        self.source.offsets.start
    }

    /// Copies the contents of a record, and returns their size.
    fn copy_from(&mut self, record: &Record<'_>) -> usize {
        self.key = record.key.map(Vec::from);
        self.value = record.value.map(Vec::from);
        let header_bytes =
            |header: Header<'_>| HEADER_BYTES + header.key.len() + header.value.map_or(0, <[u8]>::len);
        if record.headers.map(header_bytes).sum::<usize>() <= HEADERS_BYTES_MAX {
            let copy = |header: Header<'_>| (header.key.into(), header.value.map(Vec::from));
            self.headers = record.headers.map(copy).collect();
        }
        self.payload_bytes() + self.headers_bytes() + self.headers.len() * HEADER_BYTES
    }

    /// Removes the larger of the headers and the key with the value. Returns false if both are gone.
    pub fn shrink(&mut self) -> bool {
        let has_payload = self.key.is_some() || self.value.is_some();
        if has_payload && self.headers_bytes() <= self.payload_bytes() {
            // A key without its value would look like the copy of a tombstone.
            self.key = None;
            self.value = None;
            return true;
        }
        !std::mem::take(&mut self.headers).is_empty()
    }

    fn payload_bytes(&self) -> usize {
        self.key.iter().chain(&self.value).map(Vec::len).sum()
    }

    fn headers_bytes(&self) -> usize {
        let parts = self
            .headers
            .iter()
            .flat_map(|(name, value)| value.iter().chain([name]));
        parts.map(Vec::len).sum()
    }
}

fn split(due: &[DeadLetters]) -> Vec<Letter> {
    let letters = due.iter().flat_map(|letters| {
        (letters.offsets.start.0..letters.offsets.end.0).map(|offset| Letter {
            source: DeadLetters {
                offsets: Offset(offset)..Offset(offset + 1),
                ..letters.clone()
            },
            is_sent: true,
            key: None,
            value: None,
            headers: Vec::new(),
        })
    });
    letters.collect()
}

/// Returns the first letters of these offsets, as many as fit into one batch. `list_from` returns `None` for a record that
/// is deleted or corrupt, whose letter then has no key and value.
///
/// # Errors
/// The first record cannot be read.
pub fn read_letters(
    list_from: impl Fn(Offset, ListLimits) -> Result<Option<BatchList>, String>,
    due: &[DeadLetters],
    copies_records: bool,
) -> Result<Vec<Letter>, String> {
    let mut letters = split(due);
    let mut bytes_left = COPIED_BYTES_MAX;
    let mut done = 0;
    while done < letters.len() && bytes_left > 0 {
        let rest = &mut letters[done..];
        let list = match list_from(rest[0].offset(), ONE_BATCH) {
            Ok(Some(list)) => list,
            Ok(None) => {
                done += 1;
                continue;
            }
            // The download of a later record can evict an earlier one, so they may never be in the cache together.
            Err(_) if done > 0 => break,
            Err(error) => return Err(error),
        };
        let covered = rest.partition_point(|letter| letter.offset() < list.end).max(1);
        let covered = &mut rest[..covered];
        let has_all_offsets = list.batches.first().is_some_and(|batch| {
            batch.offsets().start <= covered[0].offset()
                && batch.header.last_offset_delta < batch.header.record_count
        });
        if copies_records || !has_all_offsets {
            done += fill(covered, &list, copies_records, &mut bytes_left)?;
        } else {
            done += covered.len();
        }
    }
    letters.truncate(done);
    Ok(letters)
}

/// Looks the letters up in the batch of a list, until `bytes_left` are copied. Returns how many are done.
fn fill(
    letters: &mut [Letter],
    list: &BatchList,
    copies_records: bool,
    bytes_left: &mut usize,
) -> Result<usize, String> {
    let Some(slice) = list.slice(ListedBatch::has_user_records) else {
        letters.iter_mut().for_each(|letter| letter.is_sent = false);
        return Ok(letters.len());
    };
    let bytes = slice.read().map_err(|error| error.to_string())?;
    let batch = Batch::parse(&bytes.into())
        .ok()
        .filter(|batch| batch.check().is_ok());
    let Some(Ok(mut records)) = batch.as_ref().map(|batch| batch.stream(DECODED_BYTES_MAX)) else {
        return Ok(letters.len());
    };
    letters.iter_mut().for_each(|letter| letter.is_sent = false);
    let mut undecoded_from = slice.base_offset;
    while let Some(record) = records.next_record() {
        let Ok(record) = record else {
            // Nothing shows that compaction has removed the remaining offsets.
            let decoded = letters.partition_point(|letter| letter.offset() < undecoded_from);
            letters[decoded..]
                .iter_mut()
                .for_each(|letter| letter.is_sent = true);
            break;
        };
        let offset = Offset(slice.base_offset.0 + i64::from(record.offset_delta));
        undecoded_from = offset.next();
        let Ok(index) = letters.binary_search_by_key(&offset, Letter::offset) else {
            continue;
        };
        letters[index].is_sent = true;
        if copies_records {
            *bytes_left = bytes_left.saturating_sub(letters[index].copy_from(&record));
        }
        if *bytes_left == 0 {
            return Ok(index + 1);
        }
    }
    Ok(letters.len())
}

/// Encodes the letters of one share partition.
pub fn encode(
    destination: TopicPartition,
    (group, source): (&GroupId, &TopicPartition),
    letters: &[Letter],
    wall_ms: i64,
) -> ProduceBatch {
    let mut builder = BatchBuilder::new(Codec::None);
    let partition = source.partition.to_string();
    for letter in letters.iter().filter(|letter| letter.is_sent) {
        let offset = letter.source.offsets.start.0.to_string();
        let count = letter.source.delivery_count.to_string();
        // Applications match these texts, so they are the ones that Kafka writes.
        let message = match letter.source.cause {
            DeadLetterCause::Rejected => "Offset rejected by client.",
            DeadLetterCause::DeliveryCountExceeded => "Offset delivery count exceeded the threshold.",
        };
        let headers = [
            ("__dlq.errors.topic", source.topic.as_str()),
            ("__dlq.errors.partition", &partition),
            ("__dlq.errors.offset", &offset),
            ("__dlq.errors.group", group.as_str()),
            ("__dlq.errors.delivery.count", &count),
            ("__dlq.errors.message", message),
        ];
        let added = headers.map(|(name, value)| (name.as_bytes(), Some(value.as_bytes())));
        // The added headers come last, so they count if the record is itself a dead letter.
        let own = letter
            .headers
            .iter()
            .map(|(name, value)| (name.as_slice(), value.as_deref()));
        let headers: Vec<_> = own.chain(added).collect();
        builder.append(wall_ms, letter.key.as_deref(), letter.value.as_deref(), &headers);
    }
    ProduceBatch {
        destination,
        batch: builder.build(),
    }
}

#[cfg(test)]
mod tests {
    use std::ops::Range;

    use bytes::Bytes;
    use local_log::BatchBuffer;
    use wire::batch::update_checksum;

    use super::*;

    /// Has records at the offsets 0, 2 and 3, as after compaction.
    fn compacted_batch() -> Vec<u8> {
        let mut builder = BatchBuilder::new(Codec::None);
        for offset in [0, 2, 3] {
            builder.append_at(offset, 0, None, Some(b"job"), &[]);
        }
        builder.build().to_vec()
    }

    fn rejected(offsets: Range<i64>) -> DeadLetters {
        DeadLetters {
            offsets: Offset(offsets.start)..Offset(offsets.end),
            delivery_count: 1,
            cause: DeadLetterCause::Rejected,
        }
    }

    fn letters_of(batch: Bytes, offsets: Range<i64>) -> Vec<Letter> {
        let log = BatchBuffer(batch);
        let end = Offset(offsets.end);
        let list_from = |offset, limits| Ok(Some(log.list_batches(offset..end, limits)));
        read_letters(list_from, &[rejected(offsets)], true).unwrap()
    }

    /// Returns the offset of each letter that is sent, and whether it has a value.
    fn sent_letters(batch: Vec<u8>) -> Vec<(i64, bool)> {
        let letters = letters_of(batch.into(), 0..4);
        let sent = letters.iter().filter(|letter| letter.is_sent);
        sent.map(|letter| (letter.offset().0, letter.value.is_some()))
            .collect()
    }

    #[test]
    fn the_first_letters_do_not_wait_for_the_download_of_later_records() {
        let log = BatchBuffer(compacted_batch().into());
        let list_from = |offset, limits| match offset {
            Offset(0..4) => Ok(Some(log.list_batches(offset..Offset(4), limits))),
            _ => Err("waiting".to_owned()),
        };

        let letters = read_letters(list_from, &[rejected(2..9)], true).unwrap();

        let offsets: Vec<_> = letters.iter().map(Letter::offset).collect();
        assert_eq!(offsets, [Offset(2), Offset(3)]);
        assert!(read_letters(list_from, &[rejected(4..9)], true).is_err());
    }

    #[test]
    fn a_copy_has_the_headers_of_its_record_before_the_added_ones() {
        let own: [(&[u8], Option<&[u8]>); 3] =
            [(b"trace", Some(b"1")), (b"trace", None), (b"\xff", Some(b""))];
        let mut builder = BatchBuilder::new(Codec::None);
        builder.append(0, None, Some(b"job"), &own);
        let letters = letters_of(builder.build(), 0..1);
        let partition = TopicPartition::parse("jobs-0").unwrap();

        let encoded = encode(partition.clone(), (&"g".into(), &partition), &letters, 0);

        let batch = Batch::parse(&encoded.batch).unwrap();
        let body = batch.body(usize::MAX).unwrap();
        let record = batch.records(&body).next().unwrap().unwrap();
        let headers: Vec<_> = record.headers.map(|header| (header.key, header.value)).collect();
        assert_eq!(headers[..3], own);
        assert_eq!(headers[3], (&b"__dlq.errors.topic"[..], Some(&b"jobs"[..])));
    }

    #[test]
    fn a_letter_that_is_too_large_loses_its_larger_part_first() {
        for (value_bytes, keeps_value) in [(10, true), (1000, false)] {
            let mut letter = split(&[rejected(0..1)]).remove(0);
            letter.value = Some(vec![0; value_bytes]);
            letter.headers = vec![(vec![0; 100], None)];

            assert!(letter.shrink());

            assert_eq!(
                (letter.value.is_some(), letter.headers.is_empty()),
                (keeps_value, keeps_value)
            );
            assert!(letter.shrink() && !letter.shrink());
        }
    }

    #[test]
    fn a_record_with_too_many_headers_is_copied_without_them() {
        let headers = vec![(&b""[..], None); HEADERS_BYTES_MAX / HEADER_BYTES + 1];
        let mut builder = BatchBuilder::new(Codec::None);
        builder.append(0, None, Some(b"job"), &headers);

        let letters = letters_of(builder.build(), 0..1);

        assert!(letters[0].headers.is_empty() && letters[0].value.is_some());
    }

    #[test]
    fn a_compacted_offset_gets_no_letter() {
        assert_eq!(sent_letters(compacted_batch()), [(0, true), (2, true), (3, true)]);
    }

    #[test]
    fn a_record_that_cannot_be_decoded_gets_a_letter_without_its_value() {
        let mut batch = compacted_batch();
        // The last record now announces headers that it does not have.
        *batch.last_mut().unwrap() = 10;
        update_checksum(&mut batch);

        assert_eq!(sent_letters(batch), [(0, true), (2, true), (3, false)]);
    }
}
