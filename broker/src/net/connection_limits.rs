//! How many connections there are and may be, in all and by address.
//!
//! Must not: know what a connection is for.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::Notify;

/// How many connections there are, in all and by address.
#[derive(Debug, Default)]
#[doc(alias = "ConnectionQuotas")]
pub struct ConnectionCounts {
    by_address: Mutex<(usize, HashMap<IpAddr, usize>)>,
    /// Told when the last connection has ended.
    all_closed: Notify,
}

/// How many connections there may be.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ConnectionLimits {
    /// `max.connections`.
    pub total: usize,
    /// `max.connections.per.ip`.
    pub per_ip: usize,
}

impl ConnectionCounts {
    /// Connections that are open.
    pub fn count(&self) -> usize {
        self.by_address.lock().0
    }

    /// Waits until there is none.
    pub async fn wait_all_closed(&self) {
        while 0 < self.count() {
            self.all_closed.notified().await;
        }
    }

    /// Whether one more may come now.
    pub fn has_capacity(&self, address: IpAddr, limits: ConnectionLimits) -> bool {
        let (total, by_address) = &*self.by_address.lock();
        let from_ip = by_address.get(&address).copied().unwrap_or(0);
        *total < limits.total && from_ip < limits.per_ip
    }

    /// A place for one more connection; nothing where there may be no more.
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

/// A place among the connections, given back when dropped.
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
            // Kept for whoever begins to wait just now.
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
