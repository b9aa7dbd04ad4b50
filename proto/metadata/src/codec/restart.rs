//! The stored form of restart leases and maintenance mode.

use bytes::Bytes;
use ids::{BrokerEpoch, BrokerId, ControllerId};
use prost::Message;

use super::encoded::RecordType;
use crate::record::Record;
use crate::restart::{ClusterNode, RestartLease};

#[derive(Clone, PartialEq, Message)]
pub(super) struct RestartLeaseSet {
    #[prost(int32, tag = "1")]
    node: i32,
    #[prost(bool, tag = "2")]
    is_controller: bool,
    #[prost(bool, tag = "3")]
    is_held: bool,
    #[prost(string, optional, tag = "4")]
    tool: Option<String>,
    #[prost(int64, optional, tag = "5")]
    broker_epoch: Option<i64>,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct MaintenanceSet {
    #[prost(int32, tag = "1")]
    broker: i32,
    #[prost(bool, tag = "2")]
    is_on: bool,
}

pub(super) fn encode_lease(node: ClusterNode, lease: Option<&RestartLease>) -> (RecordType, Bytes) {
    let stored = RestartLeaseSet {
        node: node.role_and_id().1,
        is_controller: node.broker().is_none(),
        is_held: lease.is_some(),
        tool: lease.and_then(|lease| lease.tool.clone()),
        broker_epoch: lease.and_then(|lease| Some(lease.broker_epoch?.0)),
    };
    (RecordType::RestartLeaseSet, stored.encode_to_vec().into())
}

pub(super) fn decode_lease(stored: RestartLeaseSet) -> Record {
    Record::RestartLeaseSet {
        node: if stored.is_controller {
            ClusterNode::Controller(ControllerId(stored.node))
        } else {
            ClusterNode::Broker(BrokerId(stored.node))
        },
        lease: stored.is_held.then_some(RestartLease {
            tool: stored.tool,
            broker_epoch: stored.broker_epoch.map(BrokerEpoch),
        }),
    }
}

pub(super) fn encode_maintenance(broker: BrokerId, is_on: bool) -> (RecordType, Bytes) {
    let stored = MaintenanceSet {
        broker: broker.0,
        is_on,
    };
    (RecordType::MaintenanceSet, stored.encode_to_vec().into())
}

pub(super) fn decode_maintenance(stored: &MaintenanceSet) -> Record {
    Record::MaintenanceSet {
        broker: BrokerId(stored.broker),
        is_on: stored.is_on,
    }
}
