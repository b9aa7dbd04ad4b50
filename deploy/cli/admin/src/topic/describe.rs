//! `millrace topic describe`: partitions, replicas, offsets, sizes and configurations.

use std::collections::BTreeMap;

use cli_client::client::Client;
use cli_client::describe::{self, PartitionView, TopicView};
use cli_client::reassignments::{Reassignment, Reassignments};
use cli_client::sizes::TierSizes;
use cli_io::error::{CliError, ClientError};
use cli_io::terminal::table::{format_bytes, format_ids, or_unknown, table};
use cli_io::terminal::{Style, eprint, print, print_json, print_lines};
use serde::Serialize;

use super::extents::{Extent, Extents};

#[derive(Debug, Serialize)]
struct TopicDescription<'a> {
    name: &'a str,
    id: &'a str,
    internal: bool,
    partitions: Vec<PartitionDescription<'a>>,
    /// The topic's configuration overrides. `None` if the broker does not report them.
    overrides: Option<Overrides>,
    /// The sizes of a tiered or diskless topic's partitions.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    tiers: Vec<TierSizes>,
}

#[derive(Debug, Serialize)]
struct PartitionDescription<'a> {
    #[serde(flatten)]
    state: &'a PartitionView,
    #[serde(flatten)]
    extent: Extent,
    #[serde(skip_serializing_if = "Option::is_none")]
    reassignment: Option<Reassignment>,
}

type Overrides = BTreeMap<String, String>;

/// Describes the given topics, or all topics if `names` is empty.
///
/// # Errors
/// Fails if the cluster is unreachable or rejects the request.
pub async fn run(client: &mut Client, names: &[String], style: Style) -> Result<(), CliError> {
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
    let moving = Reassignments::fetch(client).await.unwrap_or_default();
    let mut overrides = query_overrides(client, &names).await?;
    let extents = Extents::query(client.conn_config(), &topics, &mut eprint).await;
    let described: Vec<_> = topics
        .iter()
        .map(|topic| to_description(topic, overrides.remove(&topic.name), &extents, &moving))
        .collect();
    if style == Style::Json {
        print_json(&described);
        return Ok(());
    }
    if described.is_empty() {
        print("no topics");
    }
    print_lines(described.iter().flat_map(description_lines));
    Ok(())
}

/// Leaves out the topics whose configuration the broker does not report to this caller.
async fn query_overrides(
    client: &mut Client,
    names: &[String],
) -> Result<BTreeMap<String, Overrides>, CliError> {
    let results = match describe::each_topic_config(client, names, None).await {
        Err(ClientError::UnsupportedApi { .. }) => Vec::new(),
        results => results?,
    };
    if let Some(Err(error)) = results.iter().find(|result| result.is_err()) {
        eprint(&format!("warning: {error}"));
    }
    let overrides = results.into_iter().flatten().map(|(name, configs)| {
        let overridden = configs.into_iter().filter(|(_, config)| config.overridden);
        (
            name,
            overridden
                .map(|(key, config)| (key, config.value.unwrap_or_default()))
                .collect(),
        )
    });
    Ok(overrides.collect())
}

fn to_description<'a>(
    topic: &'a TopicView,
    overrides: Option<Overrides>,
    extents: &Extents,
    moving: &Reassignments,
) -> TopicDescription<'a> {
    let partitions = topic.partitions.iter().map(|state| PartitionDescription {
        state,
        extent: extents.get(&topic.name, state.partition),
        reassignment: moving.get(&topic.name, state.partition).cloned(),
    });
    let tiers = extents
        .sizes
        .tiers
        .get(&topic.name)
        .into_iter()
        .flat_map(BTreeMap::values);
    TopicDescription {
        name: &topic.name,
        id: &topic.id,
        internal: topic.internal,
        partitions: partitions.collect(),
        overrides,
        tiers: tiers.copied().collect(),
    }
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

fn description_lines(topic: &TopicDescription<'_>) -> Vec<String> {
    let configs = match &topic.overrides {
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
        .map(
            |PartitionDescription {
                 state: item,
                 extent,
                 reassignment,
             }| {
                let replicas = format_ids(&item.replicas);
                vec![
                    item.partition.to_string(),
                    item.leader.map_or_else(none, |leader| leader.to_string()),
                    item.leader_epoch.map_or_else(none, |epoch| epoch.to_string()),
                    match reassignment {
                        Some(moving) => format!("{replicas} -> {}", format_ids(&moving.target)),
                        None => replicas,
                    },
                    format_ids(&item.in_sync),
                    format_ids(&item.offline),
                    or_unknown(extent.log_start),
                    or_unknown(extent.log_end),
                    or_unknown(extent.bytes.map(format_bytes)),
                ]
            },
        )
        .collect();
    let heading = [
        "partition",
        "leader",
        "epoch",
        "replicas",
        "in sync",
        "offline",
        "start",
        "end",
        "size",
    ];
    let mut tables = table(&heading, &rows);
    if !topic.tiers.is_empty() {
        tables.extend(tier_lines(&topic.tiers));
    }
    lines.extend(tables.iter().map(|line| format!("  {line}")));
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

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
        let lines = description_lines(&to_description(
            &topic,
            overrides,
            &Extents::default(),
            &Reassignments::default(),
        ));
        assert_eq!(
            lines,
            [
                "orders  id x  segment.ms=5",
                "  partition  leader  epoch  replicas  in sync  offline  start    end      size",
                "  0          none    4      1,2       -        1,2      unknown  unknown  unknown",
            ]
        );
    }
}
