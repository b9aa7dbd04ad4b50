//! The arguments that select partitions.

use clap::Args;
use cli_client::options::parse_partition;
use cli_io::error::CliError;

use crate::reassignment::cluster_state::{ClusterState, PartitionKey, Placement};

/// A selection of partitions. An empty one selects all.
#[derive(Debug, Args)]
pub struct SelectionArgs {
    /// The partitions, such as orders-3.
    #[arg(value_name = "TOPIC-NUMBER", value_parser = parse_partition)]
    partitions: Vec<PartitionKey>,
    /// Select all partitions of this topic; may be repeated.
    #[arg(short, long, value_name = "NAME")]
    topic: Vec<String>,
}

impl SelectionArgs {
    /// Returns the selected partitions that meet the condition.
    ///
    /// # Errors
    /// Fails if a named topic or partition does not exist.
    pub fn resolve(
        &self,
        state: &ClusterState,
        condition: impl Fn(&Placement) -> bool,
    ) -> Result<Vec<PartitionKey>, CliError> {
        self.topic
            .iter()
            .try_for_each(|topic| state.require_topic(topic))?;
        self.partitions
            .iter()
            .try_for_each(|name| state.placement(name).map(drop))?;
        let is_all = self.partitions.is_empty() && self.topic.is_empty();
        Ok(state.select(|name, placement| {
            (is_all || self.topic.contains(&name.0) || self.partitions.contains(name)) && condition(placement)
        }))
    }
}
