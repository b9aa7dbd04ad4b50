//! Who a load is put on.

use ids::Uuid;
use wire::ApiVersion;

use super::link::Links;
use crate::address::Address;

/// Who is sent to and read from.
#[derive(Debug, Clone)]
pub struct Target {
    /// Makes the connections.
    pub links: Links,
    /// The topic's name.
    pub topic: String,
    /// The topic's id.
    pub topic_id: Uuid,
    /// The brokers and the partitions that each leads.
    pub leaders: Vec<Leader>,
    /// How Produce is spoken.
    pub produce: ApiVersion,
    /// How Fetch is spoken.
    pub fetch: ApiVersion,
    /// The idempotent producer, id and epoch.
    pub producer: Option<(i64, i16)>,
}

/// A broker and the partitions that it leads.
#[derive(Debug, Clone)]
pub struct Leader {
    /// Where it is.
    pub address: Address,
    /// What it leads.
    pub partitions: Vec<i32>,
}
