//! Connection counts and limits, in total and per IP address.
//!
//! This module must not know what a connection is for.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::Notify;

/// The number of open connections, in total and per IP address.
#[derive(Debug, Default)]
#[doc(alias = "ConnectionQuotas")]
pub struct ConnectionCounts {
    by_address: Mutex<(usize, HashMap<IpAddr, usize>)>,
    /// Notified when the last connection closes.
    all_closed: Notify,
}

/// The maximum numbers of connections.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ConnectionLimits {
    /// `max.connections`.
    pub total: usize,
    /// `max.connections.per.ip`.
    pub per_ip: usize,
}

impl ConnectionCounts {
    /// Returns the number of open connections.
    pub fn count(&self) -> usize {
        self.by_address.lock().0
    }

    /// Waits until all connections are closed.
    pub async fn wait_all_closed(&self) {
        while 0 < self.count() {
            self.all_closed.notified().await;
        }
    }

    /// Returns true if one more connection from `address` is within the limits.
    pub fn has_capacity(&self, address: IpAddr, limits: ConnectionLimits) -> bool {
        let (total, by_address) = &*self.by_address.lock();
        let from_ip = by_address.get(&address).copied().unwrap_or(0);
        *total < limits.total && from_ip < limits.per_ip
    }

    /// Acquires a connection slot, or returns `None` at a limit.
    pub fn try_acquire(
        self: &Arc<Self>,
        address: IpAddr,
        limits: ConnectionLimits,
    ) -> Option<ConnectionPermit> {
        let mut counts = self.by_address.lock();
        let (total, by_address) = &mut *counts;
        let from_ip = by_address.get(&address).copied().unwrap_or(0);
        if limits.total <= *total || limits.per_ip <= from_ip {
            return None;
        }
        *total += 1;
        by_address.insert(address, from_ip + 1);
        Some(ConnectionPermit {
            counts: Arc::clone(self),
            address,
        })
    }
}

/// A connection slot, released on drop.
pub struct ConnectionPermit {
    counts: Arc<ConnectionCounts>,
    address: IpAddr,
}

impl Drop for ConnectionPermit {
    fn drop(&mut self) {
        let mut counts = self.counts.by_address.lock();
        let (total, by_address) = &mut *counts;
        *total -= 1;
        if *total == 0 {
            // `notify_one` stores a permit for a waiter that is just starting to wait.
            self.counts.all_closed.notify_one();
        }
        if let Some(from_ip) = by_address.get_mut(&self.address) {
            *from_ip -= 1;
            if *from_ip == 0 {
                by_address.remove(&self.address);
            }
        }
    }
}
