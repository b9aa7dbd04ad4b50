//! Who a load is put on.

use ids::Uuid;
use wire::ApiVersion;

use super::connection::Connector;
use crate::address::Address;

/// Who is sent to and read from.
#[derive(Debug, Clone)]
pub struct LoadTarget {
    /// Makes the connections.
    pub connector: Connector,
    /// The topic's name.
    pub topic: String,
    /// The topic's id.
    pub topic_id: Uuid,
    /// The brokers and the partitions that each leads.
    pub leaders: Vec<LeaderPartitions>,
    /// How Produce is spoken.
    pub produce_version: ApiVersion,
    /// How Fetch is spoken.
    pub fetch_version: ApiVersion,
    /// The idempotent producer, id and epoch.
    pub producer: Option<(i64, i16)>,
}

/// A broker and the partitions that it leads.
#[derive(Debug, Clone)]
pub struct LeaderPartitions {
    /// Where it is.
    pub address: Address,
    /// What it leads.
    pub partitions: Vec<i32>,
}
