//! A bounded set of connections that always has room for a new one, so that no client can keep another out of it.
//!
//! This module must not know what a connection is for.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use metadata::principal::Principal;
use parking_lot::Mutex;
use tokio::sync::watch;

/// The client that holds a slot, as far as the broker knows it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Holder {
    pub listener: Arc<str>,
    pub host: IpAddr,
    pub principal: Principal,
}

/// A pool that, when it is full, evicts the oldest connection of the holder that has the most.
#[derive(Debug)]
pub struct EvictingPool {
    capacity: usize,
    /// Oldest first. The value is true once the slot is evicted.
    slots: Mutex<Vec<(Holder, watch::Sender<bool>)>>,
}

/// A place in an [`EvictingPool`]. Drop it after the connection.
#[derive(Debug)]
pub struct Slot(watch::Receiver<bool>);

impl Slot {
    /// Waits until the connection has to close.
    pub async fn evicted(&mut self) {
        // An error means that the pool is gone, which ends its slots too.
        let _ = self.0.wait_for(|is_evicted| *is_evicted).await;
    }
}

impl EvictingPool {
    /// Creates an empty pool.
    pub fn new(capacity: usize) -> Self {
        Self {
            capacity,
            slots: Mutex::default(),
        }
    }

    /// Returns a slot for a new connection.
    pub fn acquire(&self, holder: Holder) -> Slot {
        let (sender, receiver) = watch::channel(false);
        self.slots.lock().push((holder, sender));
        self.evict_beyond(self.capacity);
        Slot(receiver)
    }

    /// Evicts one connection, and waits until it is closed. Returns false if the pool is empty.
    pub async fn close_one(&self) -> bool {
        let Some(evicted) = self.evict_beyond(0) else {
            return false;
        };
        evicted.closed().await;
        true
    }

    /// Evicts one connection if more than `count` are open.
    fn evict_beyond(&self, count: usize) -> Option<watch::Sender<bool>> {
        let mut slots = self.slots.lock();
        slots.retain(|(_, sender)| !sender.is_closed());
        if slots.len() <= count {
            return None;
        }
        let mut counts = BTreeMap::<&Holder, usize>::new();
        for (holder, _) in slots.iter() {
            *counts.entry(holder).or_default() += 1;
        }
        let index = (0..slots.len()).min_by_key(|index| Reverse(counts[&slots[*index].0]))?;
        let (_, sender) = slots.remove(index);
        sender.send_replace(true);
        Some(sender)
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;

    use super::*;

    fn holder(user: &str) -> Holder {
        Holder {
            listener: "PLAINTEXT".into(),
            host: [127, 0, 0, 1].into(),
            principal: Principal::user(user),
        }
    }

    fn is_evicted(mut slot: Slot) -> bool {
        slot.evicted().now_or_never().is_some()
    }

    #[test]
    fn a_full_pool_evicts_the_oldest_connection_of_its_largest_holder() {
        let pool = EvictingPool::new(3);

        let slots = ["ann", "shop", "shop", "bob"].map(|user| pool.acquire(holder(user)));

        assert_eq!(slots.map(is_evicted), [false, true, false, false]);
    }

    #[test]
    fn a_closed_connection_frees_its_slot() {
        let pool = EvictingPool::new(2);
        let first = pool.acquire(holder("ann"));
        drop(pool.acquire(holder("ann")));

        let _third = pool.acquire(holder("ann"));

        assert!(!is_evicted(first));
    }
}
