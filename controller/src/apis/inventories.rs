//! Collects the inventories of the brokers while an operator waits for them. Controllers never call brokers, so each
//! broker learns of a collection from its next heartbeat response or offer.

use std::collections::BTreeMap;
use std::time::Duration;

use grpc::v1;
use tokio::sync::{Mutex, watch};

/// The time in which every running broker sends an offer or a heartbeat, including brokers that the metadata lacks.
const COLLECTION_TIME_MIN: Duration = Duration::from_millis(2_500);

/// The collection in progress, if any.
#[derive(Default)]
pub struct Inventories {
    current: watch::Sender<Option<Collection>>,
    /// Serializes collections.
    turn: Mutex<()>,
}

struct Collection {
    cluster_id: String,
    received: BTreeMap<i32, v1::Inventory>,
}

/// Ends a collection, even if the operator's call is cancelled.
struct CollectionGuard<'a>(&'a Inventories);

impl Drop for CollectionGuard<'_> {
    fn drop(&mut self) {
        self.0.current.send_replace(None);
    }
}

impl Inventories {
    /// Returns true if a collection waits for this broker.
    pub fn wants(&self, broker: i32) -> bool {
        self.current
            .borrow()
            .as_ref()
            .is_some_and(|collection| !collection.received.contains_key(&broker))
    }

    /// Stores the inventory in an offer. Returns true if the broker should send one.
    pub fn offer(&self, offer: v1::OfferRequest) -> bool {
        let mut is_wanted = false;
        self.current.send_if_modified(|current| {
            let Some(collection) = current
                .as_mut()
                .filter(|collection| collection.cluster_id == offer.cluster_id)
            else {
                return false;
            };
            let broker = offer.broker;
            let inventory = offer
                .inventory
                .map(|inventory| (broker, v1::Inventory { broker, ..inventory }));
            collection.received.extend(inventory);
            is_wanted = !collection.received.contains_key(&broker);
            !is_wanted
        });
        is_wanted
    }

    /// Returns the inventories of a cluster's brokers, once the expected ones have arrived or the timeout has expired.
    pub async fn collect(
        &self,
        cluster_id: String,
        expected: &[i32],
        timeout: Duration,
    ) -> Vec<v1::Inventory> {
        let _turn = self.turn.lock().await;
        let _guard = CollectionGuard(self);
        let received = BTreeMap::new();
        self.current
            .send_replace(Some(Collection { cluster_id, received }));
        let mut current = self.current.subscribe();
        let is_complete = |collection: &Collection| {
            expected
                .iter()
                .all(|broker| collection.received.contains_key(broker))
        };
        let complete = async {
            drop(
                current
                    .wait_for(|collection| collection.as_ref().is_some_and(is_complete))
                    .await,
            )
        };
        // The caller sees which brokers are missing after a timeout.
        let _ = tokio::join!(
            tokio::time::sleep(COLLECTION_TIME_MIN),
            tokio::time::timeout(timeout, complete)
        );
        let collection = self.current.send_replace(None);
        collection
            .map(|collection| collection.received.into_values().collect())
            .unwrap_or_default()
    }
}
