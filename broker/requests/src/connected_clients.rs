//! The open connections of the client listeners, for `millrace clients`.
//!
//! This module must not take a lock for a request whose API and version the connection has already used.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use ids::Moment;
use parking_lot::Mutex;
use wire::{ApiKey, ApiVersion};

use crate::produce_window::ProduceWindow;

/// The length to which a client's own texts are truncated before the broker keeps them.
const TEXT_BYTES_MAX: usize = 255;

/// A client's library, from its ApiVersions request.
#[derive(Clone, Debug, Default)]
pub struct Software {
    pub name: String,
    pub version: String,
}

/// The details of one connection.
#[derive(Clone, Debug)]
pub struct ConnectedClient {
    pub host: IpAddr,
    pub listener: Arc<str>,
    pub connected_at: Moment,
    pub client_id: String,
    pub principal: String,
    pub software: Software,
    /// The APIs that the connection has used, each with the version of its latest request.
    pub apis: Vec<(ApiKey, ApiVersion)>,
    pub produce_window: Arc<ProduceWindow>,
}

/// All open connections that have sent a request.
#[derive(Debug, Default)]
pub struct ClientRegistry {
    connections: Mutex<BTreeMap<u64, Arc<ConnectedClient>>>,
    next_id: AtomicU64,
}

impl ClientRegistry {
    /// Returns the entry of a new connection.
    pub fn register(self: &Arc<Self>, host: IpAddr, listener: Arc<str>, now: Moment) -> Registration {
        Registration {
            registry: Arc::clone(self),
            id: self.next_id.fetch_add(1, Ordering::Relaxed),
            client: Arc::new(ConnectedClient {
                host,
                listener,
                connected_at: now,
                client_id: String::new(),
                principal: String::new(),
                software: Software::default(),
                apis: Vec::new(),
                produce_window: Arc::default(),
            }),
        }
    }

    /// Returns the connections, oldest first.
    pub fn list(&self) -> Vec<Arc<ConnectedClient>> {
        self.connections.lock().values().cloned().collect()
    }
}

/// The entry of one connection, which is removed when this is dropped.
#[derive(Debug)]
pub struct Registration {
    registry: Arc<ClientRegistry>,
    id: u64,
    client: Arc<ConnectedClient>,
}

impl Registration {
    /// Records a request. If its API or its version is new, `identify` updates the client's identity.
    pub fn record(&mut self, api: ApiKey, version: ApiVersion, identify: impl FnOnce(&mut ConnectedClient)) {
        if self.client.apis.contains(&(api, version)) {
            return;
        }
        let client = Arc::make_mut(&mut self.client);
        client.apis.retain(|(other, _)| *other != api);
        client.apis.push((api, version));
        identify(client);
        self.registry
            .connections
            .lock()
            .insert(self.id, Arc::clone(&self.client));
    }
}

impl Drop for Registration {
    fn drop(&mut self) {
        self.registry.connections.lock().remove(&self.id);
    }
}

/// Truncates a text that a client has chosen to the length that the broker keeps.
pub fn truncated(text: &str) -> &str {
    &text[..text.floor_char_boundary(TEXT_BYTES_MAX)]
}
