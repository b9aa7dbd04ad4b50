//! Follows the metadata log, so that a change reaches the pages as soon as it is committed.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use cli_admin::status::from_image::topic_view;
use cli_client::controllers::poll_status;
use cli_client::metadata_history::{HistoryDepth, MetadataHistory};
use cli_client::quorum::Quorum;
use cli_io::address::Address;
use cli_io::error::CliError;
use futures::future::join_all;
use host::{Clock as _, OsClock};
use metadata_history::history::Step;
use tokio::time::{sleep, timeout};

use super::failovers::Failovers;
use super::state::{ClusterState, MetadataState, Monitor};

const RECONNECT_BACKOFF: Duration = Duration::from_millis(250);
const RECONNECT_BACKOFF_MAX: Duration = Duration::from_secs(2);
/// The resolution of the phases of a controller failover.
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// The time for the followed controller to send what another has committed.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(1);
/// The number of such timeouts without a reply from any controller, after which the metadata counts as out of date.
const SILENT_TIMEOUTS_MAX: u32 = 4;

/// The follower's view of the controllers' status replies.
#[derive(Debug, Default)]
struct QuorumProgress {
    committed_end: Cell<i64>,
    has_replied: Cell<bool>,
}

/// Runs forever.
pub async fn run(monitor: &Monitor) {
    let progress = QuorumProgress::default();
    tokio::join!(follow(monitor, &progress), poll_controllers(monitor, &progress));
}

async fn follow(monitor: &Monitor, progress: &QuorumProgress) {
    let mut stream = None;
    let mut backoff = RECONNECT_BACKOFF;
    loop {
        let error = match connect(monitor, &mut stream).await {
            Ok(history) => {
                backoff = RECONNECT_BACKOFF;
                progress.committed_end.set(0);
                apply_steps(monitor, history, progress).await
            }
            Err(error) => error,
        };
        if monitor
            .state
            .lock()
            .metadata
            .error
            .replace(error.to_string())
            .is_none()
        {
            monitor.status_changed.notify_one();
        }
        sleep(backoff).await;
        backoff = (backoff * 2).min(RECONNECT_BACKOFF_MAX);
    }
}

/// A stream of steps, and the cluster ID and founding ID of its quorum.
type Stream = (MetadataHistory, (String, Option<String>));

/// Resumes the stream, or starts again if the quorum has another history, as after a restore.
async fn connect<'a>(
    monitor: &Monitor,
    stream: &'a mut Option<Stream>,
) -> Result<&'a mut MetadataHistory, CliError> {
    let quorum = match Quorum::discover(&monitor.brokers(), monitor.all_controllers()).await {
        Err(_) if !monitor.all_controllers().is_empty() => Quorum::discover(&monitor.brokers(), Vec::new())
            .await
            .map_err(|_| CliError::Failed("no controller responds".to_owned()))?,
        quorum => quorum?,
    };
    monitor.state.lock().controller_addresses = voter_addresses(&quorum);
    let (_, best) = &quorum.members[0];
    let identity = (best.cluster_id.clone(), best.founding.clone());
    let is_rolled_back =
        |history: &MetadataHistory| best.active && best.committed_end < history.image.next_offset.0;
    stream.take_if(|(history, known)| {
        *known != identity || !history.is_disconnected || is_rolled_back(history)
    });
    let (history, _) = match stream {
        Some(resumed) => {
            resumed.0.resume(&quorum).await?;
            resumed
        }
        None => stream.insert((load(monitor, &quorum).await?, identity)),
    };
    let mut state = monitor.state.lock();
    state.metadata.error = None;
    state.set_topics_from(&history.image);
    // The active controller may fail before the first poll.
    state.failovers.record_controller(best, OsClock::new().wall().0);
    Ok(history)
}

/// Replays the retained history. The pages see only the result.
async fn load(monitor: &Monitor, quorum: &Quorum) -> Result<MetadataHistory, CliError> {
    let mut history = MetadataHistory::open(quorum, HistoryDepth::Full).await?;
    let mut metadata = MetadataState::default();
    let mut failovers = Failovers::default();
    while let Some(step) = history.next_step().await? {
        failovers.record_step(&step);
        metadata.apply(step);
        tokio::task::yield_now().await;
    }
    history.until = None;
    let mut state = monitor.state.lock();
    state.metadata.value = Some(metadata);
    state.failovers = failovers;
    Ok(history)
}

fn voter_addresses(quorum: &Quorum) -> Vec<Address> {
    let is_member = |id: i32| quorum.members.iter().any(|(_, reply)| reply.id == id);
    let silent = quorum.members[0]
        .1
        .voters
        .iter()
        .filter(|voter| !is_member(voter.id));
    let members = quorum.members.iter().map(|(address, _)| address.clone());
    let all: BTreeSet<Address> = members
        .chain(silent.filter_map(|voter| voter.address.parse().ok()))
        .collect();
    all.into_iter().collect()
}

/// Returns when the stream has failed, or has fallen behind because its controller is paused or cut off.
async fn apply_steps(
    monitor: &Monitor,
    history: &mut MetadataHistory,
    progress: &QuorumProgress,
) -> CliError {
    let mut silent_timeouts = 0;
    loop {
        let committed_end = progress.committed_end.get();
        match timeout(CATCH_UP_TIMEOUT, history.next_step()).await {
            Ok(Ok(step)) => step.into_iter().for_each(|step| apply(monitor, step)),
            Ok(Err(error)) => return error,
            Err(_) => {
                silent_timeouts = if progress.has_replied.take() {
                    0
                } else {
                    silent_timeouts + 1
                };
                if history.image.next_offset.0 < committed_end || silent_timeouts == SILENT_TIMEOUTS_MAX {
                    history.is_disconnected = true;
                    return CliError::Failed("the controller has stopped sending the metadata".to_owned());
                }
            }
        }
    }
}

fn apply(monitor: &Monitor, step: Step) {
    let mut state = monitor.state.lock();
    let delta = &step.delta;
    if !delta.brokers.is_empty() || delta.restarts.is_some() {
        monitor.status_changed.notify_one();
    }
    if delta.security.is_some() {
        state.security.version += 1;
        monitor.security_changed.notify_one();
    }
    update_topics(&mut state, &step);
    state.failovers.record_step(&step);
    if let Some(metadata) = &mut state.metadata.value {
        metadata.apply(step);
    }
}

fn update_topics(state: &mut ClusterState, Step { after, delta, .. }: &Step) {
    // A broker's state decides which replicas are offline, in all topics.
    let topics = match &mut state.topics.value {
        Some(topics) if delta.brokers.is_empty() => topics,
        _ => return state.set_topics_from(after),
    };
    for deleted in delta.topics_deleted.values() {
        topics.remove(&deleted.name);
    }
    let changed: BTreeSet<_> = delta.partitions.keys().map(|id| id.topic).collect();
    for topic in changed.iter().filter_map(|id| after.topics.get(id)) {
        topics.insert(topic.name.clone(), Arc::new(topic_view(after, topic)));
    }
}

/// Polls the status of each controller over one connection.
async fn poll_controllers(monitor: &Monitor, progress: &QuorumProgress) {
    let clock = OsClock::new();
    let on_status = |reply: grpc::v1::StatusReply| {
        progress.has_replied.set(true);
        if reply.active {
            progress.committed_end.set(reply.committed_end);
            add_new_voters(monitor, &reply);
        }
        if monitor
            .state
            .lock()
            .failovers
            .record_controller(&reply, clock.wall().0)
        {
            monitor.status_changed.notify_one();
        }
    };
    loop {
        let addresses = monitor.state.lock().controller_addresses.clone();
        let poll = |address: &Address| {
            poll_status(
                address.clone(),
                monitor.conn_config.clone(),
                POLL_INTERVAL,
                on_status,
            )
        };
        let changed = async {
            while monitor.state.lock().controller_addresses == addresses {
                sleep(POLL_INTERVAL).await;
            }
        };
        tokio::select! {
            _ = join_all(addresses.iter().map(poll)), if !addresses.is_empty() => {}
            () = changed => {}
        }
    }
}

fn add_new_voters(monitor: &Monitor, active: &grpc::v1::StatusReply) {
    let known = &mut monitor.state.lock().controller_addresses;
    if known.len() < active.voters.len() {
        let voters = active
            .voters
            .iter()
            .filter_map(|voter| voter.address.parse().ok());
        *known = super::state::merge_addresses(known, &Vec::from_iter(voters));
    }
}
