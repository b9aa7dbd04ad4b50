//! Which partitions are meant: `--topic orders`, `--topic orders:0,1`.

use std::collections::{BTreeMap, BTreeSet};
use std::str::FromStr;

use crate::cluster::{Cluster, Topic};
use crate::outcome::Failure;
use crate::typed::List;

/// Partitions of one topic.
#[derive(Debug, Clone)]
pub struct Scope {
    /// Its name.
    pub topic: String,
    /// Which; all where none are named.
    pub partitions: Option<Vec<i32>>,
}

impl FromStr for Scope {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (topic, numbers) = text.split_once(':').unzip();
        let numbers = numbers.map(str::parse::<List<i32>>).transpose();
        let numbers =
            numbers.map_err(|_| "a topic, or some of its partitions as in orders:0,1".to_owned())?;
        Ok(Self {
            topic: topic.unwrap_or(text).trim().to_owned(),
            partitions: numbers.map(|list| list.0),
        })
    }
}

/// The topics by name, each with the partitions that are meant, once.
///
/// # Errors
/// When one does not exist.
pub async fn resolve(cluster: &mut Cluster, scopes: &[Scope]) -> Result<Vec<(Topic, Vec<i32>)>, Failure> {
    let mut found: BTreeMap<&str, (Topic, BTreeSet<i32>)> = BTreeMap::new();
    for scope in scopes {
        let topic = cluster.topic(&scope.topic).await?;
        let meant = scope
            .partitions
            .clone()
            .unwrap_or_else(|| topic.leaders.keys().copied().collect());
        meant
            .iter()
            .try_for_each(|partition| topic.expect_partition(*partition))?;
        found
            .entry(&scope.topic)
            .or_insert((topic, BTreeSet::new()))
            .1
            .extend(meant);
    }
    Ok(found
        .into_values()
        .map(|(topic, meant)| (topic, Vec::from_iter(meant)))
        .collect())
}
