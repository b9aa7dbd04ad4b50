//! `millrace topic describe`: partitions, replicas and configurations.

use std::collections::BTreeMap;

use cli_client::Cluster;
use cli_client::describe::{self, TopicView};
use cli_client::sizes::{self, TierSizes};
use cli_io::error::{CliError, ClientError};
use cli_io::terminal::table::{format_bytes, format_ids, table};
use cli_io::terminal::{Style, eprint, print, print_json};
use metadata::diskless::DISKLESS_ENABLE;
use metadata::remote::REMOTE_STORAGE_ENABLE;
use metadata::tiering::is_enabled;
use serde::Serialize;

#[derive(Debug, Serialize)]
struct TopicDescription<'a> {
    #[serde(flatten)]
    topic: &'a TopicView,
    /// The topic's configuration overrides. `None` if the broker does not support DescribeConfigs.
    overrides: Option<BTreeMap<String, String>>,
    /// The sizes of a tiered or diskless topic's partitions.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    tiers: Vec<TierSizes>,
}

/// Describes the given topics, or all topics if `names` is empty.
///
/// # Errors
/// Fails if the cluster is unreachable or rejects the request.
pub async fn run(cluster: &mut Cluster, names: &[String], style: Style) -> Result<(), CliError> {
    let client = cluster.any();
    let names = if names.is_empty() {
        describe::describe_all_topics(client)
            .await?
            .into_iter()
            .map(|topic| topic.name)
            .collect()
    } else {
        names.to_vec()
    };
    let topics = if names.is_empty() {
        Vec::new()
    } else {
        describe::describe_topics(client, &names).await?
    };
    let configs = match describe::topic_configs(client, &names, None).await {
        Ok(configs) => Some(configs),
        Err(CliError::Client(ClientError::UnsupportedApi { .. })) => None,
        Err(error) => return Err(error),
    };
    let overrides = |name: &str| {
        let overridden = configs
            .as_ref()?
            .get(name)?
            .iter()
            .filter(|(_, config)| config.overridden);
        Some(
            overridden
                .map(|(key, config)| (key.clone(), config.value.clone().unwrap_or_default()))
                .collect(),
        )
    };
    let mut described: Vec<_> = topics
        .iter()
        .map(|topic| TopicDescription {
            topic,
            overrides: overrides(&topic.name),
            tiers: Vec::new(),
        })
        .collect();
    add_tiers(cluster, &mut described).await?;
    if style == Style::Json {
        print_json(&described);
        return Ok(());
    }
    if described.is_empty() {
        print("no topics");
    }
    described
        .iter()
        .flat_map(description_lines)
        .for_each(|line| print(&line));
    Ok(())
}

async fn add_tiers(cluster: &mut Cluster, described: &mut [TopicDescription<'_>]) -> Result<(), CliError> {
    let is_tiered = |description: &&TopicDescription<'_>| {
        description.overrides.as_ref().is_some_and(|overrides| {
            is_enabled(overrides, REMOTE_STORAGE_ENABLE) || is_enabled(overrides, DISKLESS_ENABLE)
        })
    };
    let tiered: Vec<_> = described
        .iter()
        .filter(is_tiered)
        .map(|description| description.topic)
        .collect();
    if tiered.is_empty() {
        return Ok(());
    }
    cluster.metadata(&[]).await?;
    let mut sizes = sizes::query(cluster, &tiered, None, None).await;
    if sizes.tiers.is_empty() {
        eprint(
            "no broker reported the sizes of the tiers; that needs the Describe permission on the cluster",
        );
    }
    for description in described {
        description.tiers = sizes
            .tiers
            .remove(&description.topic.name)
            .unwrap_or_default()
            .into_values()
            .collect();
    }
    Ok(())
}

fn tier_lines(tiers: &[TierSizes]) -> Vec<String> {
    let row = |sizes: &TierSizes| {
        vec![
            sizes.partition.to_string(),
            format_bytes(sizes.local_bytes),
            format_bytes(sizes.remote_bytes),
            format_bytes(sizes.uncopied_bytes),
            sizes.local_start_offset.to_string(),
            sizes.remote_end_offset.to_string(),
        ]
    };
    let heading = [
        "partition",
        "local",
        "remote",
        "not copied",
        "local start",
        "remote end",
    ];
    table(&heading, &tiers.iter().map(row).collect::<Vec<_>>())
}

fn description_lines(described: &TopicDescription<'_>) -> Vec<String> {
    let topic = described.topic;
    let configs = match &described.overrides {
        None => "configuration unavailable".to_owned(),
        Some(overridden) if overridden.is_empty() => "no configuration overrides".to_owned(),
        Some(overridden) => overridden
            .iter()
            .map(|(key, value)| format!("{key}={value}"))
            .collect::<Vec<_>>()
            .join(", "),
    };
    let mut lines = vec![format!("{}  id {}  {configs}", topic.name, topic.id)];
    let none = || "none".to_owned();
    let rows: Vec<Vec<String>> = topic
        .partitions
        .iter()
        .map(|item| {
            vec![
                item.partition.to_string(),
                item.leader.map_or_else(none, |leader| leader.to_string()),
                item.leader_epoch.map_or_else(none, |epoch| epoch.to_string()),
                format_ids(&item.replicas),
                format_ids(&item.in_sync),
                format_ids(&item.offline),
            ]
        })
        .collect();
    let heading = ["partition", "leader", "epoch", "replicas", "in sync", "offline"];
    let mut tables = table(&heading, &rows);
    if !described.tiers.is_empty() {
        tables.extend(tier_lines(&described.tiers));
    }
    lines.extend(tables.iter().map(|line| format!("  {line}")));
    lines
}

#[cfg(test)]
mod tests {
    use super::*;
    use cli_client::describe::PartitionView;

    #[test]
    fn description_has_a_header_and_one_row_per_partition() {
        let partition = PartitionView {
            partition: 0,
            leader: None,
            leader_epoch: Some(4),
            replicas: vec![1, 2],
            in_sync: vec![],
            offline: vec![1, 2],
            eligible_leaders: None,
            last_known_leaders: None,
        };
        let topic = TopicView {
            name: "orders".to_owned(),
            id: "x".to_owned(),
            internal: false,
            partitions: vec![partition],
        };
        let overrides = Some(BTreeMap::from([("segment.ms".to_owned(), "5".to_owned())]));
        let lines = description_lines(&TopicDescription {
            tiers: Vec::new(),
            topic: &topic,
            overrides,
        });
        assert_eq!(
            lines,
            [
                "orders  id x  segment.ms=5",
                "  partition  leader  epoch  replicas  in sync  offline",
                "  0          none    4      1,2       -        1,2",
            ]
        );
    }
}
