//! Adds the work that makes no progress to an explanation.

use cli_client::describe::BrokerView;
use cli_client::quorum_status::QuorumView;
use cli_client::stalls::StallView;
use metadata_history::explain::{Explanation, Health};

use super::group::finding;
use super::tiering::Subject;

const LISTED_MAX: usize = 5;
const STALLED: &str = ", and work is stalled";

/// Adds the stalls that concern the subject.
pub fn add_findings(
    explanation: &mut Explanation,
    quorum: &QuorumView,
    probed: &[BrokerView],
    subject: &Subject,
) {
    let of_brokers = probed.iter().flat_map(|broker| &broker.stalls);
    let stalls = quorum.stalls.iter().chain(of_brokers);
    for stall in stalls.filter(|stall| concerns(stall, subject)).take(LISTED_MAX) {
        // Clients that fail are more urgent.
        if explanation.health <= Health::Degraded && !explanation.state.text.ends_with(STALLED) {
            let state = explanation.state.text.replacen(" is healthy; ", " has ", 1);
            explanation.state.text = format!("{state}{STALLED}");
            explanation.health = Health::Degraded;
            explanation.next_step = Some(stall.next.clone());
        }
        explanation.causes.push(finding(stall.describe()));
    }
}

fn concerns(stall: &StallView, subject: &Subject) -> bool {
    match subject {
        Subject::Cluster => true,
        Subject::Broker(id) => stall.brokers.contains(id),
        Subject::Topic(name, only) => {
            stall.topic.as_ref() == Some(name) && (only.is_none() || *only == stall.partition)
        }
    }
}
