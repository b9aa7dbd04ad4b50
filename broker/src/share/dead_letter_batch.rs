//! Builds the records of a dead-letter topic in Kafka's format, and the Produce request for them (H-14).

use std::ops::RangeInclusive;

use broker_core::group::GroupId;
use broker_core::share::{DeadLetterCause, DeadLetters};
use bytes::Bytes;
use ids::Offset;
use partition_log::{BatchList, FirstBatch, ListLimits, ListedBatch, TopicPartition};
use wire::batch::{Batch, BatchBuilder};
use wire::codec::Codec;
use wire::messages::produce::{PartitionProduceData, ProduceRequest, ProduceResponse, TopicProduceData};
use wire::{ApiKey, ErrorCode};

use crate::peers::PeerRequest;

/// The size of the copied keys and values after which a batch takes no more records.
const COPIED_BYTES_MAX: usize = 512 << 10;
/// Stored batches already passed a size limit on append. This limit only bounds the time spent on corrupt data.
const DECODED_BYTES_MAX: usize = 1 << 30;
const REPLICATION_TIMEOUT_MS: i32 = 5_000;
const ONE_BATCH: ListLimits = ListLimits {
    offsets_max: 1,
    bytes_max: 0,
    first: FirstBatch::Always,
};

/// One record for the dead-letter topic.
pub struct Letter {
    /// Covers one offset.
    pub source: DeadLetters,
    pub key: Option<Vec<u8>>,
    pub value: Option<Vec<u8>>,
}

/// Returns one letter without key and value for each offset.
pub fn split(due: &[DeadLetters]) -> Vec<Letter> {
    let letters = due.iter().flat_map(|letters| {
        (letters.offsets.start.0..letters.offsets.end.0).map(|offset| Letter {
            source: DeadLetters {
                offsets: Offset(offset)..Offset(offset + 1),
                ..letters.clone()
            },
            key: None,
            value: None,
        })
    });
    letters.collect()
}

/// Copies keys and values from the log, and drops the letters that do not fit into one batch. A record that the log no
/// longer has, or that cannot be decoded, gets a letter without them.
///
/// # Errors
/// The log cannot be read.
pub fn copy_records(
    list_from: impl Fn(Offset, ListLimits) -> Result<BatchList, String>,
    letters: &mut Vec<Letter>,
) -> Result<(), String> {
    let (mut done, mut copied_bytes) = (0, 0);
    while done < letters.len() && copied_bytes < COPIED_BYTES_MAX {
        let (batch, mut end) = read_batch(&list_from(letters[done].source.offsets.start, ONE_BATCH)?)?;
        if let Some(batch) = &batch
            && let Ok(mut records) = batch.stream(DECODED_BYTES_MAX)
        {
            while let Some(Ok(record)) = records.next_record() {
                let offset = Offset(batch.header.base_offset + i64::from(record.offset_delta));
                if COPIED_BYTES_MAX <= copied_bytes {
                    end = offset;
                    break;
                }
                if let Ok(index) = letters.binary_search_by_key(&offset, |letter| letter.source.offsets.start)
                {
                    copied_bytes += record
                        .key
                        .iter()
                        .chain(&record.value)
                        .map(|bytes| bytes.len())
                        .sum::<usize>();
                    (letters[index].key, letters[index].value) =
                        (record.key.map(Vec::from), record.value.map(Vec::from));
                }
            }
        }
        done = letters
            .partition_point(|letter| letter.source.offsets.start < end)
            .max(done + 1);
    }
    letters.truncate(done);
    Ok(())
}

/// Returns the batch of a list, and the offset after it.
fn read_batch(list: &BatchList) -> Result<(Option<Batch>, Offset), String> {
    let bytes = list
        .slice(ListedBatch::has_user_records)
        .map(|slice| slice.read())
        .transpose();
    let batch = bytes
        .map_err(|error| error.to_string())?
        .and_then(|bytes| Batch::parse(&bytes.into()).ok());
    Ok((batch.filter(|batch| batch.check().is_ok()), list.end))
}

/// A call that appends a batch to a partition of a dead-letter topic.
pub struct DeadLetterBatch {
    destination: TopicPartition,
    batch: Bytes,
}

impl DeadLetterBatch {
    /// Encodes the letters of one share partition.
    pub fn new(
        destination: TopicPartition,
        (group, source): (&GroupId, &TopicPartition),
        letters: &[Letter],
        wall_ms: i64,
    ) -> Self {
        let mut builder = BatchBuilder::new(Codec::None);
        let partition = source.partition.to_string();
        for letter in letters {
            let (offset, count) = (
                letter.source.offsets.start.0.to_string(),
                letter.source.delivery_count.to_string(),
            );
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
            let headers = headers.map(|(name, value)| (name.as_bytes(), Some(value.as_bytes())));
            builder.append(wall_ms, letter.key.as_deref(), letter.value.as_deref(), &headers);
        }
        Self {
            destination,
            batch: builder.build(),
        }
    }
}

impl PeerRequest for DeadLetterBatch {
    type Request = ProduceRequest;
    type Output = ErrorCode;
    const API: ApiKey = ApiKey::Produce;
    const VERSIONS: RangeInclusive<i16> = 9..=12;

    /// A request may name a partition only once.
    fn can_join(&self, _: &Self) -> bool {
        false
    }

    fn build_request(all: &[Self]) -> ProduceRequest {
        let topics = all.iter().map(|call| TopicProduceData {
            name: call.destination.topic.clone(),
            partition_data: vec![PartitionProduceData {
                index: call.destination.partition,
                records: call.batch.clone().into(),
            }],
            ..Default::default()
        });
        ProduceRequest {
            transactional_id: None,
            acks: -1,
            timeout_ms: REPLICATION_TIMEOUT_MS,
            topic_data: topics.collect(),
        }
    }

    fn parse_response(_: &[Self], response: ProduceResponse) -> Vec<ErrorCode> {
        let partitions = response
            .responses
            .iter()
            .flat_map(|topic| &topic.partition_responses);
        partitions.map(|partition| partition.error_code).collect()
    }
}
