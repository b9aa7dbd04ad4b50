//! Fetches the current metadata for a backup, with requests that every release serves.
//!
//! A deposed leader may still report that it is active. As in Raft's read index protocol, the source therefore counts
//! only once a majority has acknowledged it after this command began. The backup then has every change that was
//! acknowledged before.

use std::time::Duration;

use cli_client::connection_config::ConnectionConfig;
use cli_client::controllers;
use cli_client::options::ControllerArgs;
use cli_client::quorum::Quorum;
use cli_client::retry::{RETRY_BACKOFF, Retry};
use cli_io::address::Address;
use cli_io::error::CliError;
use grpc::backup::Backup;
use grpc::v1::follow_event::Event;
use grpc::v1::metadata_client::MetadataClient;
use grpc::v1::{FollowEvent, FollowRequest, StatusReply, StatusRequest, VoterStatus};
use host::{Clock as _, OsClock};
use ids::{MetadataOffset, Term};
use metadata::snapshot::SnapshotHeader;
use tonic::Streaming;

/// The maximum wait for one response or one chunk.
const IDLE_TIMEOUT: Duration = Duration::from_secs(15);
/// A chunk has 256 KiB and one more record, which is at most half this size.
const MESSAGE_BYTES_MAX: usize = 8 * 1024 * 1024;

/// Returns a backup of the current metadata, and the controllers that responded. Retries through an election.
///
/// # Errors
/// Fails if no controller responds, or none is active within `timeout`.
pub async fn fetch_backup(cluster: &ControllerArgs, timeout: Duration) -> Result<(Backup, Quorum), CliError> {
    let clock = OsClock::new();
    let began = clock.now();
    let mut quorum = cluster.quorum().await?;
    let mut retry = Retry::every(RETRY_BACKOFF).with_timeout(timeout);
    loop {
        let reason = match fetch_from_active(&quorum, clock.now().since(began)).await {
            Ok(backup) => return Ok((backup, quorum)),
            Err(reason) => reason,
        };
        if retry.is_exhausted() {
            return Err(CliError::Failed(format!(
                "no backup was taken: {reason}; run `millrace status` to check the controllers"
            )));
        }
        retry.backoff_with_reason(async || reason).await;
        quorum = cluster.quorum().await?;
    }
}

async fn fetch_from_active(quorum: &Quorum, elapsed: Duration) -> Result<Backup, String> {
    let active = quorum.members.iter().filter(|(_, reply)| reply.active);
    let (address, _) = (active.max_by_key(|(_, reply)| reply.term))
        .ok_or("no controller is active, so the metadata may be out of date")?;
    let fetched = async {
        let status = confirm_leadership(address, &quorum.conn_config, elapsed).await?;
        let backup = fetch_snapshot(address, &quorum.conn_config, &status.cluster_id).await?;
        if status.committed_end <= backup.position.next_offset.0 {
            Ok(backup)
        } else {
            Err("the controller restarted, and has not caught up".to_owned())
        }
    };
    fetched
        .await
        .map_err(|reason: String| format!("{address}: {reason}"))
}

/// Returns the controller's status once a majority has acknowledged it since this command began, `elapsed` ago.
async fn confirm_leadership(
    address: &Address,
    config: &ConnectionConfig,
    elapsed: Duration,
) -> Result<StatusReply, String> {
    let clock = OsClock::new();
    let called = clock.now();
    // The next heartbeats confirm a healthy leader.
    let mut retry = Retry::every(RETRY_BACKOFF).max_retries(10);
    loop {
        let elapsed = elapsed + clock.now().since(called);
        let send = async |channel| MetadataClient::new(channel).status(StatusRequest {}).await;
        let status = controllers::call(address, config.clone(), IDLE_TIMEOUT, send).await?;
        if is_confirmed(&status, elapsed) {
            return Ok(status);
        }
        if !status.active || retry.is_exhausted() {
            return Err("a majority of the voters does not confirm this controller as the leader".to_owned());
        }
        retry.backoff().await;
    }
}

fn is_confirmed(status: &StatusReply, within: Duration) -> bool {
    let within_ms = i64::try_from(within.as_millis()).unwrap_or(i64::MAX);
    let confirms = |voter: &&VoterStatus| {
        voter.id == status.id || voter.last_fetch_ms.is_some_and(|ago| ago < within_ms)
    };
    status.active && status.voters.len() < 2 * status.voters.iter().filter(confirms).count()
}

async fn fetch_snapshot(
    address: &Address,
    config: &ConnectionConfig,
    cluster_id: &str,
) -> Result<Backup, String> {
    // No log has this position, and a follower of another lineage is sent a snapshot.
    let request = FollowRequest {
        cluster_id: cluster_id.to_owned(),
        next_offset: 1,
        last_term: u64::MAX,
        ..FollowRequest::default()
    };
    let send = async |channel| {
        let mut client = MetadataClient::new(channel).max_decoding_message_size(MESSAGE_BYTES_MAX);
        client.follow(request).await
    };
    let mut events = controllers::call(address, config.clone(), IDLE_TIMEOUT, send).await?;
    let mut founding_id = String::new();
    let mut records = Vec::new();
    let created_ms = OsClock::new().wall().0;
    let position = loop {
        match next_event(&mut events).await? {
            Some(Event::Hello(hello)) => founding_id = hello.founding.unwrap_or_default(),
            Some(Event::Snapshot(chunk)) => {
                records.extend(chunk.records);
                if chunk.last {
                    break SnapshotHeader {
                        next_offset: MetadataOffset(chunk.next_offset),
                        last_term: Term(chunk.last_term),
                    };
                }
            }
            Some(Event::Batch(_) | Event::Progress(_)) => {
                return Err("the controller sent no snapshot".to_owned());
            }
            None => {}
        }
    };
    Ok(Backup {
        cluster_id: cluster_id.to_owned(),
        founding_id,
        release: env!("CARGO_PKG_VERSION").to_owned(),
        created_ms,
        position,
        records,
    })
}

async fn next_event(events: &mut Streaming<FollowEvent>) -> Result<Option<Event>, String> {
    match tokio::time::timeout(IDLE_TIMEOUT, events.message()).await {
        Ok(Ok(Some(message))) => Ok(message.event),
        Ok(Ok(None)) => Err("the controller closed the stream".to_owned()),
        Ok(Err(status)) => Err(status.message().to_owned()),
        Err(_) => Err("the controller stopped responding".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the status of leader 0, whose followers last responded this long ago.
    fn leader(followers: &[Option<i64>]) -> StatusReply {
        let voter = |(id, last_fetch_ms): (i32, &Option<i64>)| VoterStatus {
            id,
            last_fetch_ms: *last_fetch_ms,
            ..VoterStatus::default()
        };
        StatusReply {
            active: true,
            voters: (0..)
                .zip([&Some(0)].into_iter().chain(followers))
                .map(voter)
                .collect(),
            ..StatusReply::default()
        }
    }

    #[test]
    fn a_leader_counts_only_if_a_majority_responded_since_the_command_began() {
        let elapsed = Duration::from_millis(100);

        assert!(is_confirmed(&leader(&[]), elapsed));
        assert!(is_confirmed(&leader(&[Some(40), None]), elapsed));
        assert!(!is_confirmed(&leader(&[Some(150), Some(9_000)]), elapsed));
        assert!(!is_confirmed(&leader(&[Some(40), None, None]), elapsed));
    }
}
