//! Fetches the stalled moves that the active controller reports, and formats stalls.

use std::collections::BTreeMap;

use cli_client::broker_report::{self, ReportScope};
use cli_client::client::Client;
use cli_client::controller_set::ControllerSet;
use cli_client::quorum_status;
use findings::snapshot::StallView;

use super::cluster_state::PartitionKey;

/// The maximum number of stalls in one report.
const LISTED_MAX: usize = 5;

/// Returns the controller's stalls by partition. There are none if the broker does not report them to this caller.
pub async fn fetch(client: &mut Client) -> BTreeMap<PartitionKey, StallView> {
    let report = broker_report::fetch(client, ReportScope::WithControllers).await;
    let quorum = report.map(|report| quorum_status::summarize(&ControllerSet::from_report(&report)));
    let stalls = quorum.into_iter().flat_map(|quorum| quorum.stalls);
    stalls
        .filter_map(|stall| Some(((stall.topic.clone()?, stall.partition?), stall)))
        .collect()
}

/// Returns the first few stalls, each with its next step.
pub fn lines(stalls: &[&StallView]) -> Vec<String> {
    let mut lines = Vec::new();
    for stall in stalls.iter().take(LISTED_MAX) {
        lines.push(stall.describe());
        lines.push(format!("  next: {}", stall.next));
    }
    if let rest @ 1.. = stalls.len().saturating_sub(LISTED_MAX) {
        lines.push(format!("and {rest} more stalled moves"));
    }
    lines
}
