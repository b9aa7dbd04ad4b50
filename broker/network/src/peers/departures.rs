//! Ends the connections to a broker's process that is gone. A lost host closes no connection, so a request to it would
//! otherwise wait for its timeout, even after the broker has returned.
//!
//! This module must not decide which processes are gone.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;

use super::address::BrokerAddress;

/// The processes of one cluster to which connections were opened.
#[derive(Debug, Default)]
pub struct Departures {
    grace: Duration,
    watched: Mutex<BTreeMap<BrokerAddress, Arc<Departure>>>,
}

/// The signal that all connections to one process share.
#[derive(Debug)]
pub(super) struct Departure {
    grace: Duration,
    is_gone: AtomicBool,
    notify: Notify,
}

impl Departures {
    /// Gives a request in flight this much more time, for an owner that only suspects that a process is gone.
    pub fn with_grace(grace: Duration) -> Departures {
        Departures {
            grace,
            watched: Mutex::default(),
        }
    }

    /// Ends the connections that exist to these addresses. Later connections are not affected.
    pub fn disconnect(&self, is_gone: impl Fn(&BrokerAddress) -> bool) {
        let mut watched = self.watched.lock();
        for (_, departure) in watched.extract_if(.., |address, _| is_gone(address)) {
            departure.is_gone.store(true, Ordering::Release);
            departure.notify.notify_waiters();
        }
    }

    /// Returns the signal for a new connection.
    pub(super) fn watch(&self, address: &BrokerAddress) -> Arc<Departure> {
        let mut watched = self.watched.lock();
        let departure = watched.entry(address.clone()).or_insert_with(|| {
            Arc::new(Departure {
                grace: self.grace,
                is_gone: AtomicBool::new(false),
                notify: Notify::new(),
            })
        });
        Arc::clone(departure)
    }
}

impl Departure {
    pub(super) fn is_gone(&self) -> bool {
        self.is_gone.load(Ordering::Acquire)
    }

    /// Waits until the process is gone, and returns the error for a request to it.
    pub(super) async fn wait(&self) -> io::Error {
        // Created before the check, so that it misses no notification.
        let notified = self.notify.notified();
        if !self.is_gone() {
            notified.await;
        }
        if !self.grace.is_zero() {
            task::sleep(self.grace).await;
        }
        io::Error::new(
            io::ErrorKind::ConnectionAborted,
            "the broker was fenced or replaced before it responded",
        )
    }
}
