//! Unregisters a broker at an operator's request (R1.40). Partitions that still list the broker keep it as an offline
//! replica.

use ids::BrokerId;
use metadata::reassignment_keys::CORDONED_LOG_DIRS;
use metadata::record::{ConfigResource, Record};
use metadata::security::Operation;

use crate::command::Reply;
use crate::decision::{Decision, DecisionContext};
use crate::leaders::broker_changes;
use crate::refusal::Refusal;

/// Unregisters a broker, even if it is running.
///
/// # Errors
/// The requester is not authorized to alter the cluster, or the broker is not registered.
pub fn unregister(context: &DecisionContext<'_>, broker: BrokerId) -> Result<Decision, Refusal> {
    context.authorize_cluster(Operation::Alter)?;
    let current = context.image.brokers.get(&broker);
    let epoch = current.ok_or(Refusal::BrokerNotRegistered(broker))?.epoch;
    let mut records = broker_changes::remove_from_isrs(context.image, context.settings, broker);
    // Clear the cordon, so that the next broker with this ID accepts replicas.
    if context.image.is_cordoned_dynamically(broker) {
        records.push(Record::ConfigChanged {
            resource: ConfigResource::Broker(broker),
            key: CORDONED_LOG_DIRS.to_owned(),
            value: None,
        });
    }
    records.push(Record::BrokerUnregistered { broker, epoch });
    Ok(Decision::with_records(records, Reply::Done))
}
