//! Adds to an explanation why a broker cannot write its audit log.

use cli_client::describe::BrokerView;
use metadata_history::explain::{Explanation, Health};

use super::group::finding;

const REMEDY: &str = "remove the cause; the events wait in memory until audit.log.queue.bytes is used up";

/// Adds the problems of the given brokers. They keep serving clients, so any other remedy takes precedence.
pub fn add_problems<'a>(explanation: &mut Explanation, brokers: impl IntoIterator<Item = &'a BrokerView>) {
    for broker in brokers {
        let Some(problem) = &broker.audit_problem else {
            continue;
        };
        let text = format!("broker {}: {problem}", broker.id);
        explanation.causes.push(finding(text));
        explanation.health = explanation.health.max(Health::Degraded);
        explanation.next_step.get_or_insert_with(|| REMEDY.to_owned());
    }
}
