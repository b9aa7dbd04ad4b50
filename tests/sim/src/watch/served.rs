//! Observes the records that clients get.

use bytes::Bytes;
use ids::PartitionId;
use wire::batch::Batches;

use super::batches::stored_batch;
use super::watcher::Watcher;
use crate::observation::Observation;
use crate::setup;

impl Watcher {
    /// Reports the records of a response. Its last batch may be cut short, unless it is the first.
    pub fn on_served(&self, partition: PartitionId, records: &Bytes) {
        let image = self.image();
        if records.is_empty() {
            return;
        }
        let Some(topic) = image.topics.get(&partition.topic) else {
            return;
        };
        let is_compacted = setup::is_compacted(&self.plan, &topic.name);
        let mut batches = Vec::new();
        let mut damage = None;
        for batch in Batches::new(records.clone()) {
            match batch.and_then(|batch| batch.check().map(|()| batch)) {
                Ok(batch) => batches.extend(stored_batch(&batch, is_compacted)),
                Err(error) => damage = Some(error.to_string()),
            }
        }
        if Batches::new(records.clone()).next().is_none() {
            damage.get_or_insert_with(|| "the first batch is cut short".to_owned());
        }
        self.ports.observe(Observation::Served {
            by: self.ports.incarnation,
            partition,
            batches,
            damage,
        });
    }
}
