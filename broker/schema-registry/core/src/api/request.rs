//! A request and its reply, apart from how they travel.

use bytes::Bytes;
use serde::Serialize;

use crate::record::Record;

/// An HTTP request without its headers.
#[derive(Clone, Debug, Default)]
pub struct Request {
    pub method: String,
    /// The path and the query, percent-encoded.
    pub target: String,
    pub body: Bytes,
}

/// What a response may depend on, besides the registry.
#[derive(Clone, Copy, Debug, Default)]
pub struct Server<'a> {
    pub cluster_id: &'a str,
    pub wall_time_ms: i64,
}

/// The outcome of a request that succeeds.
#[derive(Debug)]
pub struct Reply {
    /// Empty for a response without content.
    pub body: String,
    /// These must be committed, as one batch, before the response is sent.
    pub records: Vec<Record>,
}

impl Reply {
    pub(super) fn text(body: String) -> Reply {
        Reply {
            body,
            records: Vec::new(),
        }
    }

    pub(super) fn json(value: &impl Serialize) -> Reply {
        Reply::text(serde_json::to_string(value).expect("all maps have strings as keys"))
    }

    pub(super) fn after(self, records: Vec<Record>) -> Reply {
        Reply { records, ..self }
    }
}
