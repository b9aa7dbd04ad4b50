//! Who has a vote, and changes of that: through a broker as Kafka's tools do it, or at the controllers themselves.

use std::time::Duration;

use ids::Uuid;
use millrace_proto::v1::admin_client::AdminClient;
use millrace_proto::v1::{ChangeVoterRequest, RefusalKind, VoterChange};
use wire::ErrorCode;
use wire::messages::add_raft_voter::Listener;
use wire::messages::describe_quorum::{Node, RequestPartitionData, RequestTopicData, ResponsePartitionData};
use wire::messages::{AddRaftVoterRequest, DescribeQuorumRequest, RemoveRaftVoterRequest};

use super::access::Access;
use super::again::Again;
use super::ask::CHANGE_TIMEOUT_MS;
use super::client::Client;
use super::controllers;
use super::refusal::refuse;
use crate::outcome::Failure;

const PATIENCE: Duration = Duration::from_secs(10);

/// Why the voters are as they were.
#[derive(Debug)]
pub enum Unchanged {
    /// It may be possible soon.
    NotYet(String),
    /// Asking again does not help.
    Refused(Failure),
}

impl<E: Into<Failure>> From<E> for Unchanged {
    fn from(failure: E) -> Self {
        Self::Refused(failure.into())
    }
}

/// What the active controller knows of the quorum, and where the voters are.
///
/// # Errors
/// When the broker does not answer or refuses.
pub async fn describe(client: &mut Client) -> Result<(ResponsePartitionData, Vec<Node>), Failure> {
    const WHAT: &str = "the quorum cannot be described";
    let topics = vec![RequestTopicData {
        topic_name: "__cluster_metadata".to_owned(),
        partitions: vec![RequestPartitionData::default()],
    }];
    let (_, answer) = client.ask(2, &DescribeQuorumRequest { topics }).await?;
    refuse(answer.error_code, answer.error_message.as_deref(), WHAT)?;
    let log = answer
        .topics
        .into_iter()
        .flat_map(|topic| topic.partitions)
        .next();
    let log = log.ok_or_else(|| Failure::Refused(format!("{WHAT}: the answer is empty")))?;
    refuse(log.error_code, log.error_message.as_deref(), WHAT)?;
    Ok((log, answer.nodes))
}

/// Asks until a change is made or refused.
///
/// # Errors
/// The refusal, or what was waited for when the time was over.
pub async fn insist(
    mut again: Again,
    mut ask: impl AsyncFnMut() -> Result<(), Unchanged>,
) -> Result<(), Failure> {
    loop {
        match ask().await {
            Ok(()) => return Ok(()),
            Err(Unchanged::Refused(failure)) => return Err(failure),
            Err(Unchanged::NotYet(why)) if again.is_over() => return Err(Failure::Refused(why)),
            Err(Unchanged::NotYet(why)) => again.after(async || why).await,
        }
    }
}

/// Asks the active one of these controllers, or of those that they know. Only with `validate_only` is a change refused that was
/// made already.
///
/// # Errors
/// [`Unchanged`].
pub async fn at_controllers(
    named: &Access,
    change: VoterChange,
    id: i32,
    validate_only: bool,
) -> Result<(), Unchanged> {
    let mut answers = controllers::statuses(named).await;
    controllers::ask_the_rest(named, &mut answers).await;
    let active = answers
        .iter()
        .find(|(_, answer)| answer.as_ref().is_ok_and(|reply| reply.active));
    let Some((address, _)) = active else {
        let silent = answers
            .iter()
            .filter_map(|(address, answer)| Some(format!("; {address}: {}", answer.as_ref().err()?)));
        return Err(Unchanged::NotYet(format!(
            "no controller is active{}",
            silent.collect::<String>()
        )));
    };
    let request = ChangeVoterRequest {
        principal: "a caller at the controller's own port".to_owned(),
        change: change.into(),
        controller: id,
        directory: None,
        validate_only,
    };
    let ask = async |channel| AdminClient::new(channel).change_voter(request).await;
    let reply = controllers::call(address, named.clone(), PATIENCE, ask).await;
    let Some(refusal) = reply
        .map_err(|why| Unchanged::NotYet(format!("{address}: {why}")))?
        .refusal
    else {
        return Ok(());
    };
    Err(match (refusal.kind(), change) {
        (RefusalKind::NotActive | RefusalKind::TimedOut, _)
        | (RefusalKind::UnsupportedVersion, VoterChange::Add) => Unchanged::NotYet(refusal.message),
        (RefusalKind::UnsupportedVersion, _) => has_no_vote(id),
        _ => Failure::Refused(refusal.message).into(),
    })
}

fn has_no_vote(id: i32) -> Unchanged {
    Failure::Refused(format!(
        "controller {id} has no vote; `millrace status` shows who has"
    ))
    .into()
}

/// Asks a broker.
///
/// # Errors
/// [`Unchanged`].
pub async fn through_broker(
    client: &mut Client,
    change: VoterChange,
    voter_id: i32,
) -> Result<(), Unchanged> {
    let (log, nodes) = describe(client).await?;
    let mut known = log.current_voters.iter().chain(&log.observers);
    let found = known.find(|one| one.replica_id == voter_id && one.replica_directory_id != Uuid::ZERO);
    let directory = found.map(|one| one.replica_directory_id);
    let (code, why) = if change == VoterChange::Add {
        let unknown = format!(
            "controller {voter_id} does not follow the quorum; start it with controller.quorum.bootstrap.servers"
        );
        // Where it listens it has said itself.
        let listeners = nodes.into_iter().take(1).flat_map(|node| node.listeners);
        let request = AddRaftVoterRequest {
            cluster_id: None,
            timeout_ms: CHANGE_TIMEOUT_MS,
            voter_id,
            voter_directory_id: directory.ok_or(Unchanged::NotYet(unknown))?,
            listeners: listeners
                .map(|one| Listener {
                    name: one.name,
                    ..Default::default()
                })
                .collect(),
            ..Default::default()
        };
        let (_, answer) = client.ask(1, &request).await?;
        (answer.error_code, answer.error_message)
    } else {
        let request = RemoveRaftVoterRequest {
            cluster_id: None,
            voter_id,
            voter_directory_id: directory.ok_or_else(|| has_no_vote(voter_id))?,
        };
        let (_, answer) = client.ask(0, &request).await?;
        (answer.error_code, answer.error_message)
    };
    match code {
        ErrorCode::REQUEST_TIMED_OUT => Err(Unchanged::NotYet(why.unwrap_or_else(|| code.to_string()))),
        _ => Ok(refuse(code, why.as_deref(), "the voters stay as they are")?),
    }
}
