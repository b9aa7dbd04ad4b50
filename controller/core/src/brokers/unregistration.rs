//! The end of a broker id, at an operator's word (R1.40). Partitions that still name it keep it as a replica that is offline.

use ids::BrokerId;
use metadata::reassignment_keys::CORDONED_LOG_DIRS;
use metadata::record::{ConfigResource, Record};
use metadata::security::Operation;

use crate::command::Reply;
use crate::decision::{Decision, DecisionContext};
use crate::leaders::broker_changes;
use crate::refusal::Refusal;

/// Forgets a broker, whether it runs or not.
///
/// # Errors
/// When whoever asks may not alter the cluster, or there is no such broker.
pub fn unregister(context: &DecisionContext<'_>, broker: BrokerId) -> Result<Decision, Refusal> {
    context.authorize_cluster(Operation::Alter)?;
    let current = context.image.brokers.get(&broker);
    let epoch = current.ok_or(Refusal::BrokerNotRegistered(broker))?.epoch;
    let mut records = broker_changes::remove_from_isrs(context.image, context.settings, broker);
    // Whoever gets the id next is there to take replicas.
    if context.image.is_cordoned_dynamically(broker) {
        records.push(Record::ConfigChanged {
            resource: ConfigResource::Broker(broker),
            key: CORDONED_LOG_DIRS.to_owned(),
            value: None,
        });
    }
    records.push(Record::BrokerUnregistered { broker, epoch });
    Ok(Decision {
        records,
        ..Decision::new(Reply::Done)
    })
}
