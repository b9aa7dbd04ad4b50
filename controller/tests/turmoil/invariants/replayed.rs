//! Replays the committed log with the production code, to compute the state that every node must show.

use std::collections::BTreeMap;

use bytes::Bytes;
use ids::Term;
use metadata::batch::MetadataBatch;
use metadata::image::Image;
use metadata::record::Record;
use metadata::replay::ReplayOutcome;
use metadata::snapshot::snapshot_records;

use crate::history::{History, Observation};

/// Returns a checksum of an entry's payload.
pub fn checksum(batch: Option<&Bytes>) -> u32 {
    batch.map_or(0, |bytes| crc32c::crc32c(bytes))
}

/// Returns a checksum of an image.
pub fn digest(image: &Image) -> u32 {
    let position = [image.next_offset.0.to_be_bytes(), image.last_term.0.to_be_bytes()].concat();
    snapshot_records(image).fold(crc32c::crc32c(&position), |accumulated, record| {
        crc32c::crc32c_append(accumulated, &record.encode())
    })
}

/// The result of replaying the applied entries.
#[derive(Debug, Default)]
pub struct Replayed {
    /// Checksum of the image at each end of a batch.
    pub digests: BTreeMap<i64, u32>,
    /// The number of allocations of each producer ID block, keyed by its end.
    pub blocks: BTreeMap<i64, usize>,
    /// Batches that every replay skips.
    pub skipped: usize,
}

impl Replayed {
    /// Replays the entries that any node applied, in position order.
    pub fn from_history(history: &History) -> Result<Replayed, String> {
        let mut log = BTreeMap::new();
        for observation in history.iter() {
            if let Observation::Applied {
                position,
                term,
                batch,
                ..
            } = observation
            {
                log.insert(*position, (*term, batch.clone()));
            }
        }
        let mut image = Image::default();
        let mut replayed = Replayed::default();
        for (position, (term, batch)) in log {
            if let Some(bytes) = batch {
                let batch =
                    MetadataBatch::decode(&bytes).map_err(|error| format!("at {position}: {error}"))?;
                replayed.apply(&mut image, &batch, Term(term))?;
            }
        }
        Ok(replayed)
    }

    fn apply(&mut self, image: &mut Image, batch: &MetadataBatch, term: Term) -> Result<(), String> {
        let replay_outcome = image.apply(batch, term).map_err(|error| error.to_string())?;
        if replay_outcome != ReplayOutcome::Applied {
            self.skipped += 1;
            return Ok(());
        }
        self.digests.insert(image.next_offset.0, digest(image));
        for record in &batch.records {
            if let Record::ProducerIdsAllocated { next, .. } = record {
                *self.blocks.entry(next.0).or_default() += 1;
            }
        }
        Ok(())
    }
}

/// Returns a batch that allocates the next producer ID block, for fake histories.
#[cfg(test)]
pub fn block(image: &mut Image) -> Bytes {
    use ids::{BrokerEpoch, BrokerId, ProducerId};
    let batch = MetadataBatch {
        decided_in_term: Term(1),
        base_offset: image.next_offset,
        provenance: Default::default(),
        records: vec![Record::ProducerIdsAllocated {
            broker: BrokerId(1),
            broker_epoch: BrokerEpoch(0),
            next: ProducerId(image.next_producer_id.0 + 1000),
        }],
    };
    image.apply(&batch, Term(1)).expect("it follows");
    batch.encode()
}

/// Returns the observation of a batch being applied.
#[cfg(test)]
pub fn applied(position: u64, batch: Bytes) -> Observation {
    Observation::Applied {
        node: 0,
        incarnation: 0,
        position,
        term: 1,
        batch: Some(batch),
        durable_on: 2,
        needed: 2,
    }
}
