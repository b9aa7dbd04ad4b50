//! Connection counts and limits: in total, per listener and per IP address.
//!
//! This module must not know what a connection is for.

use std::collections::HashMap;
use std::hash::Hash;
use std::net::IpAddr;
use std::sync::Arc;

use broker_network::sockets::evicting_pool::EvictingPool;
use parking_lot::Mutex;
use tokio::sync::Notify;

/// Each holds a file descriptor for its handshake and first request, or for up to one quota window.
const PENDING_CONNECTIONS_MAX: usize = 256;
/// Enough for a few commands and consoles, and for the fetchers of the brokers that have no secret.
const RESERVED_CONNECTIONS_MAX: usize = 128;

/// The connections beyond a limit, except those of brokers that have shown their secret.
#[derive(Debug)]
pub struct ExcessConnections {
    /// Those that have yet to show a reason to be served, or wait to be closed.
    pub pending: EvictingPool,
    /// Those that are served.
    pub reserved: EvictingPool,
}

impl Default for ExcessConnections {
    fn default() -> Self {
        Self {
            pending: EvictingPool::new(PENDING_CONNECTIONS_MAX),
            reserved: EvictingPool::new(RESERVED_CONNECTIONS_MAX),
        }
    }
}

impl ExcessConnections {
    /// Closes a connection to free its file descriptor. Returns false if there is none.
    pub async fn close_one(&self) -> bool {
        self.pending.close_one().await || self.reserved.close_one().await
    }
}

/// The number of open connections.
#[derive(Debug, Default)]
#[doc(alias = "ConnectionQuotas")]
pub struct ConnectionCounts {
    counts: Mutex<Counts>,
    /// Notified when the last connection closes.
    all_closed: Notify,
}

#[derive(Debug, Default)]
struct Counts {
    total: usize,
    by_listener: HashMap<Arc<str>, usize>,
    by_address: HashMap<IpAddr, usize>,
}

/// The maximum numbers of connections.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ConnectionLimits {
    /// `max.connections`.
    pub total: usize,
    /// `listener.name.NAME.max.connections`.
    pub per_listener: usize,
    /// `max.connections.per.ip`.
    pub per_ip: usize,
}

impl ConnectionLimits {
    /// Returns the limits for brokers and operators. That of an address stays, because it can be meant to keep a host out.
    #[must_use]
    pub fn only_per_ip(self) -> Self {
        Self {
            total: usize::MAX,
            per_listener: usize::MAX,
            ..self
        }
    }
}

/// One of the [`ConnectionLimits`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Limit {
    Total,
    Listener,
    Address,
}

impl Counts {
    fn check(&self, listener: &str, address: IpAddr, limits: ConnectionLimits) -> Result<(), Limit> {
        if limits.total <= self.total {
            Err(Limit::Total)
        } else if limits.per_listener <= self.by_listener.get(listener).copied().unwrap_or(0) {
            Err(Limit::Listener)
        } else if limits.per_ip <= self.by_address.get(&address).copied().unwrap_or(0) {
            Err(Limit::Address)
        } else {
            Ok(())
        }
    }
}

impl ConnectionCounts {
    /// Returns the number of open connections.
    pub fn count(&self) -> usize {
        self.counts.lock().total
    }

    /// Waits until all connections are closed.
    pub async fn wait_all_closed(&self) {
        while self.count() > 0 {
            self.all_closed.notified().await;
        }
    }

    /// Checks that one more connection from `address` to `listener` is within the limits.
    ///
    /// # Errors
    /// The limit that has been reached.
    pub fn check(&self, listener: &str, address: IpAddr, limits: ConnectionLimits) -> Result<(), Limit> {
        self.counts.lock().check(listener, address, limits)
    }

    /// Acquires a connection slot.
    ///
    /// # Errors
    /// The limit that has been reached.
    pub fn try_acquire(
        self: &Arc<Self>,
        listener: &Arc<str>,
        address: IpAddr,
        limits: ConnectionLimits,
    ) -> Result<ConnectionPermit, Limit> {
        let mut counts = self.counts.lock();
        counts.check(listener, address, limits)?;
        counts.total += 1;
        *counts.by_listener.entry(Arc::clone(listener)).or_default() += 1;
        *counts.by_address.entry(address).or_default() += 1;
        Ok(ConnectionPermit {
            counts: Arc::clone(self),
            listener: Arc::clone(listener),
            address,
        })
    }
}

/// A connection slot, released on drop.
pub struct ConnectionPermit {
    counts: Arc<ConnectionCounts>,
    listener: Arc<str>,
    address: IpAddr,
}

impl Drop for ConnectionPermit {
    fn drop(&mut self) {
        let mut counts = self.counts.counts.lock();
        counts.total -= 1;
        if counts.total == 0 {
            // `notify_one` stores a permit for a waiter that is just starting to wait.
            self.counts.all_closed.notify_one();
        }
        decrement(&mut counts.by_listener, &self.listener);
        decrement(&mut counts.by_address, &self.address);
    }
}

fn decrement<K: Hash + Eq>(counts: &mut HashMap<K, usize>, key: &K) {
    if let Some(count) = counts.get_mut(key) {
        *count -= 1;
        if *count == 0 {
            counts.remove(key);
        }
    }
}
