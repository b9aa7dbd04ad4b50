//! The rule for whether other brokers can take over diskless partitions. Rolls, drains and moves all apply it.
//!
//! It uses the brokers' own reports. The controller learns of a failing object store later, and only from brokers that write.

use findings::snapshot::BrokerView;

/// Returns the reason why a broker cannot use the object store, if it has reported one.
pub fn store_problem(broker: &BrokerView) -> Option<String> {
    let mut problems = broker.tiering_problems.iter();
    let problem = problems.find(|problem| problem.partition.is_none())?;
    Some(format!(
        "broker {}: {}; {}",
        broker.id, problem.cause, problem.next
    ))
}

/// Returns an objection to moving these partitions, if every possible successor has a [`store_problem`].
pub fn objection(partitions: &str, store_problems: impl Iterator<Item = Option<String>>) -> Option<String> {
    let problems: Vec<String> = store_problems.collect::<Option<_>>()?;
    let first = problems.first()?;
    Some(format!(
        "no other broker can use the object store to take over {partitions} ({first})"
    ))
}
