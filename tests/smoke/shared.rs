//! Shares a cluster between the tests that run at the same time.

use std::sync::{Arc, Weak};

use parking_lot::Mutex;

/// A cluster that runs as long as a test uses it.
///
/// A static is never dropped, so the tests own the cluster: the last one stops the nodes, checks their logs and removes their
/// directories. Tests start in the order of their paths, so those of one module overlap. One that comes later gets a new cluster.
pub struct Shared<T> {
    running: Mutex<Weak<T>>,
    start: fn() -> T,
}

impl<T> Shared<T> {
    /// Describes a cluster without starting it.
    pub const fn new(start: fn() -> T) -> Self {
        Self {
            running: Mutex::new(Weak::new()),
            start,
        }
    }

    /// Returns the running cluster, or starts one.
    pub fn get(&self) -> Arc<T> {
        let mut running = self.running.lock();
        if let Some(cluster) = running.upgrade() {
            return cluster;
        }
        let cluster = Arc::new((self.start)());
        *running = Arc::downgrade(&cluster);
        cluster
    }
}
