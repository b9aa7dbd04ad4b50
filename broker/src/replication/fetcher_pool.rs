//! Routes the lanes' commands to the fetcher task of each leader.
//!
//! This module must not fetch.

use std::collections::HashMap;
use std::sync::Arc;

use broker_storage::fetcher_command::FetcherCommand;
use ids::{BrokerId, PartitionId};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

use super::fetcher;
use crate::node::Node;

/// Routes commands until the node stops.
pub async fn run(node: Arc<Node>, mut commands: UnboundedReceiver<FetcherCommand>) {
    let mut leaders: HashMap<BrokerId, UnboundedSender<FetcherCommand>> = HashMap::new();
    let mut followed: HashMap<PartitionId, BrokerId> = HashMap::new();
    while let Some(command) = commands.recv().await {
        let partition = command.partition();
        let next = match &command {
            FetcherCommand::Start { leader, .. } => Some(*leader),
            FetcherCommand::Stop(_) => None,
        };
        if let Some(before) = followed.remove(&partition)
            && Some(before) != next
            && let Some(task) = leaders.get(&before)
        {
            // The task lives as long as its sender.
            let _ = task.send(FetcherCommand::Stop(partition));
        }
        if let Some(leader) = next {
            followed.insert(partition, leader);
            let task = leaders.entry(leader).or_insert_with(|| {
                let (sender, commands) = unbounded_channel();
                task::spawn(fetcher::run(Arc::clone(&node), leader, commands));
                sender
            });
            let _ = task.send(command);
        }
    }
}
