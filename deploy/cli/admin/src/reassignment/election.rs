//! Elects preferred leaders.

use std::collections::BTreeMap;

use cli_client::client::Client;
use cli_client::describe::CHANGE_TIMEOUT_MS;
use cli_client::errors::check_write_error;
use cli_io::error::CliError;
use wire::ErrorCode;
use wire::messages::ElectLeadersRequest;
use wire::messages::elect_leaders::TopicPartitions;

use super::cluster_state::{ClusterState, PartitionKey};

/// Stays below the number of records that one request may write.
const PARTITIONS_PER_REQUEST: usize = 1_000;

/// Elects the preferred leaders of these partitions. Returns a message for each election that failed.
///
/// # Errors
/// Fails if the broker does not respond or rejects the whole request.
pub async fn elect_preferred(
    client: &mut Client,
    partitions: &[PartitionKey],
) -> Result<BTreeMap<PartitionKey, String>, CliError> {
    let mut failures = BTreeMap::new();
    for chunk in partitions.chunks(PARTITIONS_PER_REQUEST) {
        let topics = chunk
            .chunk_by(|one, next| one.0 == next.0)
            .map(|names| TopicPartitions {
                topic: names[0].0.clone(),
                partitions: names.iter().map(|(_, index)| *index).collect(),
            });
        let request = ElectLeadersRequest {
            topic_partitions: Some(topics.collect()),
            timeout_ms: CHANGE_TIMEOUT_MS,
            ..Default::default()
        };
        let (_, response) = client.call(2, &request).await?;
        check_write_error(response.error_code, None, "cannot elect the preferred leaders")?;
        for topic in response.replica_election_results {
            for item in topic.partition_result {
                if item.error_code.is_error() && item.error_code != ErrorCode::ELECTION_NOT_NEEDED {
                    let reason = item.error_message.unwrap_or_else(|| item.error_code.to_string());
                    failures.insert((topic.topic.clone(), item.partition_id), reason);
                }
            }
        }
    }
    Ok(failures)
}

/// Returns a message for each of these partitions whose preferred replica is not in the ISR.
pub fn predict_failures(state: &ClusterState, partitions: &[PartitionKey]) -> BTreeMap<PartitionKey, String> {
    let failure = |name: &PartitionKey| {
        let placement = &state.partitions[name];
        let preferred = placement
            .target
            .first()
            .filter(|broker| !placement.isr.contains(broker))?;
        Some((name.clone(), format!("broker {preferred} is not in the ISR")))
    };
    partitions.iter().filter_map(failure).collect()
}
