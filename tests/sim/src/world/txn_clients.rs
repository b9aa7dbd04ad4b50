//! Transactional clients, and their convergence checks.

use std::time::Duration;

use ids::{BrokerId, PartitionId};
use metadata::image::Image;

use super::{NodeSlot, World};
use crate::client::{CommittedReader, TxnClient, TxnProducer};
use crate::message::LEDGER;
use crate::observation::Observation;

/// After healing, every response this much later than a commit reflects it.
const VISIBLE_WITHIN: Duration = Duration::from_millis(200);

impl World {
    pub(super) fn populate_txn_clients(&mut self, brokers: &[BrokerId]) {
        let Some(transactions) = &self.plan.transactions else {
            return;
        };
        let seed = self.plan.order_seed();
        for (id, txn_config) in (300..).zip(&transactions.producers) {
            let writer = TxnProducer::new(id, brokers.to_vec(), *txn_config, seed);
            self.txn_clients
                .insert(id, NodeSlot::running(TxnClient::Writer(Box::new(writer))));
        }
        let writers: Vec<u32> = self.txn_clients.keys().copied().collect();
        let reader = CommittedReader::new(400, brokers.to_vec(), writers.clone(), seed);
        self.txn_clients
            .insert(400, NodeSlot::running(TxnClient::Reader(Box::new(reader))));
        // A reader that starts after the faults sees what recovery and compaction have left.
        let reader = CommittedReader::new(401, brokers.to_vec(), writers, seed);
        let mut late = NodeSlot::running(TxnClient::Reader(Box::new(reader)));
        late.paused_until = self.plan.safety;
        self.txn_clients.insert(401, late);
    }

    /// Describes a writer that has not stopped, a transaction that blocks readers, or a reader that has not reached the
    /// end.
    pub(super) fn lagging_txn_client(&self, image: &Image) -> Option<String> {
        let ledger = image.topic_by_name(LEDGER)?;
        for (id, client) in self
            .txn_clients
            .iter()
            .filter_map(|(id, slot)| Some((id, slot.process.as_ref()?)))
        {
            let reader = match client {
                TxnClient::Writer(writer) if writer.is_settled() => continue,
                TxnClient::Writer(_) => return Some(format!("client {id} is in a transaction")),
                TxnClient::Reader(reader) => reader,
            };
            for (index, state) in &ledger.partitions {
                let partition = PartitionId {
                    topic: ledger.id,
                    index: *index,
                };
                let process = self.brokers.get(&state.leader?.0)?.process.as_ref()?;
                let (_, _, log) = process.partitions().find(|(id, ..)| *id == partition)?;
                let next = reader.position(partition);
                let bounds = log.bounds();
                if next.0 < bounds.log_end.0 {
                    return Some(format!(
                        "client {id} has read {LEDGER}-{index} up to {next} of {bounds:?}"
                    ));
                }
            }
            if !reader.has_offsets_since(self.appended_at + VISIBLE_WITHIN) {
                return Some(format!("client {id} gets no stable offsets"));
            }
        }
        None
    }

    /// Reports to the checkers that the readers have read everything.
    pub(super) fn finish_txn_clients(&mut self) {
        let readers = self
            .txn_clients
            .iter()
            .filter(|(_, slot)| matches!(slot.process, Some(TxnClient::Reader(_))));
        for reader in readers.map(|(id, _)| *id).collect::<Vec<_>>() {
            self.observe(&Observation::ReadToEnd { reader });
        }
    }
}
