//! Decodes the records that a member has acquired, and builds their acknowledgements.

use cli_io::error::CliError;
use wire::batch::Batches;
use wire::messages::share_fetch::{AcknowledgementBatch, PartitionData};

use crate::consume::record::{self, ConsumerRecord, FetchedBatch, RecordMemory};

const GAP: i8 = 0;
const ACCEPT: i8 = 1;
const RELEASE: i8 = 2;

/// Returns the acquired records in offset order. The batches may hold others too.
pub fn decode(topic: &str, data: &PartitionData) -> Result<Vec<ConsumerRecord>, CliError> {
    let partition = data.partition_index;
    let corrupt = |error| CliError::Failed(format!("{topic}-{partition}: a batch is corrupt: {error}"));
    let is_acquired = |record: &ConsumerRecord| {
        data.acquired_records
            .iter()
            .any(|acquired| (acquired.first_offset..=acquired.last_offset).contains(&record.offset))
    };
    let mut acquired = Vec::new();
    for batch in Batches::new(data.records.bytes().cloned().unwrap_or_default()) {
        let fetched = FetchedBatch {
            batch: batch.map_err(corrupt)?,
            is_aborted: false,
        };
        let mut position = fetched.batch.header.base_offset;
        while position <= fetched.batch.header.last_offset() {
            let mut records = Vec::new();
            position = record::decode_records(
                topic,
                partition,
                &fetched,
                position,
                RecordMemory::Shared,
                &mut records,
            )
            .map_err(corrupt)?;
            acquired.extend(records.into_iter().filter(is_acquired));
        }
    }
    Ok(acquired)
}

/// Accepts the first `printed` records, releases the others, and reports the acquired offsets that have no record.
pub fn acknowledgements(
    data: &PartitionData,
    records: &[ConsumerRecord],
    printed: usize,
) -> Vec<AcknowledgementBatch> {
    let mut batches: Vec<AcknowledgementBatch> = Vec::new();
    let mut add = |first_offset: i64, last_offset: i64, kind: i8| match batches.last_mut() {
        _ if last_offset < first_offset => {}
        Some(last) if last.last_offset + 1 == first_offset && last.acknowledge_types == [kind] => {
            last.last_offset = last_offset
        }
        _ => batches.push(AcknowledgementBatch {
            first_offset,
            last_offset,
            acknowledge_types: vec![kind],
        }),
    };
    let mut records = records.iter().enumerate().peekable();
    for range in &data.acquired_records {
        let mut next = range.first_offset;
        while let Some((index, record)) = records.next_if(|(_, record)| record.offset <= range.last_offset) {
            add(next, record.offset - 1, GAP);
            add(
                record.offset,
                record.offset,
                if index < printed { ACCEPT } else { RELEASE },
            );
            next = record.offset + 1;
        }
        add(next, range.last_offset, GAP);
    }
    batches
}

#[cfg(test)]
mod tests {
    use wire::batch::BatchBuilder;
    use wire::codec::Codec;
    use wire::messages::share_fetch::AcquiredRecords;

    use super::*;

    #[test]
    fn only_printed_records_are_accepted() {
        let mut batch = BatchBuilder::new(Codec::None);
        [0, 1, 2, 5, 6]
            .into_iter()
            .for_each(|delta| batch.append_at(delta, 0, None, Some(b"job"), &[]));
        let data = PartitionData {
            records: batch.build().into(),
            acquired_records: vec![AcquiredRecords {
                first_offset: 1,
                last_offset: 5,
                delivery_count: 1,
            }],
            ..Default::default()
        };

        let batches = acknowledgements(&data, &decode("jobs", &data).unwrap(), 2);

        let batches: Vec<_> = batches
            .iter()
            .map(|batch| (batch.first_offset, batch.last_offset, batch.acknowledge_types[0]))
            .collect();
        assert_eq!(batches, [(1, 2, ACCEPT), (3, 4, GAP), (5, 5, RELEASE)]);
    }
}
