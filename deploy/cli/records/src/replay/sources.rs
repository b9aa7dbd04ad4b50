//! Checks the source that a dead letter names against the state of its share group.
//!
//! Every client that may write to the dead-letter topic can set the headers, and `replay` acts with the operator's permissions.

use std::collections::BTreeMap;

use cli_client::describe::{GROUP_RESOURCE, configs_request};
use cli_client::errors::{check_error, only_entry};
use cli_client::groups::PartitionSet;
use cli_client::{Cluster, share_groups};
use cli_io::error::CliError;

use super::args::ReplayArgs;
use crate::range::lookup::RecordAddress;

const DEAD_LETTER_TOPIC_KEY: &str = "errors.deadletterqueue.topic.name";

/// The partitions from which each share group can have dead letters, or the reason why it can have none.
#[derive(Default)]
pub struct GroupSources(BTreeMap<String, Result<PartitionSet, String>>);

impl GroupSources {
    /// Returns the reason why a dead letter of this group may not come from `source`, if there is one.
    ///
    /// # Errors
    /// A broker does not respond.
    pub async fn doubt(
        &mut self,
        cluster: &mut Cluster,
        args: &ReplayArgs,
        group: Option<&str>,
        source: &RecordAddress,
    ) -> Result<Option<String>, CliError> {
        let Some(group) = group else {
            return Ok(Some("its headers name no group".to_owned()));
        };
        if !self.0.contains_key(group) {
            let partitions = match query_sources(cluster, args, group).await {
                Err(error) if error.is_transient() => return Err(error),
                // The error may quote the header, which must not reach a terminal as it is.
                result => result.map_err(|error| error.to_string().replace(char::is_control, "?")),
            };
            self.0.insert(group.to_owned(), partitions);
        }
        let RecordAddress { topic, partition, .. } = source;
        Ok(match self.0[group].as_ref().map(|sources| sources.get(topic)) {
            Ok(Some(partitions)) if partitions.contains(partition) => None,
            Ok(_) => Some(format!(
                "share group {group:?} has no offset in {topic}-{partition}"
            )),
            Err(reason) => Some(reason.clone()),
        })
    }
}

async fn query_sources(
    cluster: &mut Cluster,
    args: &ReplayArgs,
    group: &str,
) -> Result<PartitionSet, CliError> {
    // Without --group, the letter's author chooses the group, and could choose any that reads the topic.
    if args.group.is_none() {
        check_dead_letter_topic(cluster, group, &args.topic).await?;
    }
    let mut sources = PartitionSet::new();
    for stored in share_groups::offsets(cluster, group).await? {
        // A subscription alone adds a partition without a start offset, and needs no permission to read it.
        if stored.start_offset.is_some() {
            sources.entry(stored.topic).or_default().insert(stored.partition);
        }
    }
    Ok(sources)
}

async fn check_dead_letter_topic(cluster: &mut Cluster, group: &str, topic: &str) -> Result<(), CliError> {
    let keys = [DEAD_LETTER_TOPIC_KEY.to_owned()];
    let request = configs_request(GROUP_RESOURCE, [group.to_owned()], Some(&keys));
    let (_, response) = cluster.call_any(4, &request).await?;
    let what = format!("the configuration of group {group:?}");
    let result = only_entry(&response.results, &what)?;
    check_error(result.error_code, result.error_message.as_deref(), &what)?;
    let mut values = result.configs.iter().filter_map(|config| config.value.as_deref());
    if values.any(|value| value.trim() == topic) {
        return Ok(());
    }
    Err(CliError::Failed(format!(
        "{what} does not have {DEAD_LETTER_TOPIC_KEY}={topic}, and --group does not name that group"
    )))
}
