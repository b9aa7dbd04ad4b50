//! Selects partitions with `--topic orders` or `--topic orders:0,1`.

use std::collections::{BTreeMap, BTreeSet};
use std::str::FromStr;

use cli_client::{Cluster, TopicLeaders};
use cli_io::error::CliError;
use cli_io::parse::CommaList;

/// Partitions of one topic.
#[derive(Debug, Clone)]
pub struct TopicSelector {
    pub topic: String,
    /// `None` means all partitions.
    pub partitions: Option<Vec<i32>>,
}

impl FromStr for TopicSelector {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (topic, numbers) = text.split_once(':').unzip();
        let numbers = numbers.map(str::parse::<CommaList<i32>>).transpose();
        let numbers =
            numbers.map_err(|_| "expected TOPIC or TOPIC:PARTITIONS, such as orders:0,1".to_owned())?;
        Ok(Self {
            topic: topic.unwrap_or(text).trim().to_owned(),
            partitions: numbers.map(|list| list.0),
        })
    }
}

/// Returns the selected topics, sorted by name, each with its deduplicated partitions.
///
/// # Errors
/// Fails if a topic or partition does not exist.
pub async fn resolve(
    cluster: &mut Cluster,
    selectors: &[TopicSelector],
) -> Result<Vec<(TopicLeaders, Vec<i32>)>, CliError> {
    let mut found: BTreeMap<&str, (TopicLeaders, BTreeSet<i32>)> = BTreeMap::new();
    for selector in selectors {
        let topic = cluster.topic(&selector.topic).await?;
        let selected = selector
            .partitions
            .clone()
            .unwrap_or_else(|| topic.leaders.keys().copied().collect());
        selected
            .iter()
            .try_for_each(|partition| topic.check_partition(*partition))?;
        found
            .entry(&selector.topic)
            .or_insert((topic, BTreeSet::new()))
            .1
            .extend(selected);
    }
    Ok(found
        .into_values()
        .map(|(topic, selected)| (topic, Vec::from_iter(selected)))
        .collect())
}
