//! Routes the lanes' commands to the fetcher task of each leader.
//!
//! This module must not fetch.

use std::collections::BTreeMap;
use std::sync::Arc;

use broker_partitions::fetcher_command::FetcherCommand;
use broker_remote_log::{RemoteStorage, Storage};
use broker_state::Node;
use ids::{BrokerId, PartitionId};
use task::RunQueue;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

use super::fetcher;

/// Starts the task that routes commands until the node stops. The fetchers run in `run_queue`, if there is one.
pub fn start(
    storage: &Storage,
    commands: UnboundedReceiver<FetcherCommand>,
    run_queue: Option<Arc<RunQueue>>,
    start_repair: impl Fn(PartitionId) + Send + 'static,
) {
    task::detach(run(
        Arc::clone(&storage.node),
        storage.remote.clone(),
        commands,
        run_queue,
        start_repair,
    ));
}

async fn run(
    node: Arc<Node>,
    remote: Option<Arc<RemoteStorage>>,
    mut commands: UnboundedReceiver<FetcherCommand>,
    run_queue: Option<Arc<RunQueue>>,
    start_repair: impl Fn(PartitionId),
) {
    let mut leaders: BTreeMap<BrokerId, UnboundedSender<FetcherCommand>> = BTreeMap::new();
    let mut followed: BTreeMap<PartitionId, BrokerId> = BTreeMap::new();
    while let Some(command) = commands.recv().await {
        let partition = command.partition();
        let next = match &command {
            FetcherCommand::Start { leader, .. } => Some(*leader),
            FetcherCommand::Stop(_) => None,
            FetcherCommand::Repair(_) => {
                start_repair(partition);
                continue;
            }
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
                let fetcher = fetcher::run(Arc::clone(&node), remote.clone(), leader, commands);
                task::detach_in(run_queue.as_ref(), fetcher);
                sender
            });
            let _ = task.send(command);
        }
    }
}
