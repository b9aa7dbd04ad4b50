//! Finds the coordinator of a group or a transactional ID, and sends requests to it.

use std::fmt;
use std::time::Duration;

use cli_io::address::Address;
use cli_io::error::CliError;
use cli_io::terminal::escape_control;
use wire::messages::FindCoordinatorRequest;
use wire::messages::find_coordinator::Coordinator;
use wire::{ApiVersion, ErrorCode, Request};

use super::client::Client;
use super::errors::check_error;
use super::retry::{RETRY_BACKOFF, Retry};
use super::{Cluster, unavailable};

/// The time to wait for a coordinator, whose partition may be moving or whose topic may not exist yet.
pub const COORDINATOR_TIMEOUT: Duration = Duration::from_secs(30);

/// The topic in which group coordinators store their state.
pub const OFFSETS_TOPIC: &str = "__consumer_offsets";

/// The topic in which transaction coordinators store their state.
pub const TXN_STATE_TOPIC: &str = "__transaction_state";

const NO_OFFSETS_TOPIC_HINT: &str = "consumer groups need the topic __consumer_offsets, which is created once the number of live brokers \
 reaches offsets.topic.replication.factor (default 3); with fewer brokers, start them with a lower value";

const NO_TXN_TOPIC_HINT: &str = "transactions need the topic __transaction_state, which is created once the number of live brokers \
 reaches transaction.state.log.replication.factor (default 3); with fewer brokers, start them with a \
 lower value";

/// The key that selects a coordinator.
#[derive(Debug, Clone, Copy)]
pub enum CoordinatorKey<'a> {
    /// A group ID.
    Group(&'a str),
    /// A transactional id.
    Transaction(&'a str),
}

impl fmt::Display for CoordinatorKey<'_> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Self::Group(name) | Self::Transaction(name)) = self;
        out.write_str(&escape_control(name))
    }
}

/// A coordinator's response.
#[derive(Debug)]
pub struct CoordinatorResponse<R> {
    pub version: ApiVersion,
    pub response: R,
    pub coordinator: Address,
}

/// Returns true if the coordinator has moved or is not ready yet.
pub const fn is_unavailable(code: ErrorCode) -> bool {
    matches!(
        code,
        ErrorCode::NOT_COORDINATOR
            | ErrorCode::COORDINATOR_NOT_AVAILABLE
            | ErrorCode::COORDINATOR_LOAD_IN_PROGRESS
    )
}

/// Sends a request to a coordinator in the newest version up to `max_version`. If `code` shows that the coordinator has
/// moved or is loading, retries for 30 seconds and then returns that response.
///
/// # Errors
/// There is no coordinator for 30 seconds, or it does not respond.
pub async fn call<R: Request>(
    cluster: &mut Cluster,
    key: CoordinatorKey<'_>,
    max_version: i16,
    request: &R,
    code: impl Fn(ApiVersion, &R::Response) -> ErrorCode,
) -> Result<CoordinatorResponse<R::Response>, CliError> {
    let mut retry = Retry::every(RETRY_BACKOFF).with_timeout(COORDINATOR_TIMEOUT);
    loop {
        let mut client = connect(cluster, key, COORDINATOR_TIMEOUT).await?;
        let (version, response) = client.call(max_version, request).await?;
        let code = code(version, &response);
        if !is_unavailable(code) || retry.is_exhausted() {
            return Ok(CoordinatorResponse {
                version,
                response,
                coordinator: client.address().clone(),
            });
        }
        let reason = async || {
            let reason = diagnose(cluster, key, code).await;
            format!("the coordinator of {key} at {}: {reason}", client.address())
        };
        retry.backoff_with_reason(reason).await;
    }
}

/// Describes a coordinator error with its likely cause. A coordinator is available while it can write to its partition
/// of `__consumer_offsets` or `__transaction_state`.
pub async fn diagnose(cluster: &mut Cluster, key: CoordinatorKey<'_>, code: ErrorCode) -> String {
    let (name, state_topic, missing_topic_hint) = match key {
        CoordinatorKey::Group(name) => (name, OFFSETS_TOPIC, NO_OFFSETS_TOPIC_HINT),
        CoordinatorKey::Transaction(id) => (id, TXN_STATE_TOPIC, NO_TXN_TOPIC_HINT),
    };
    let metadata = cluster.metadata(&[state_topic]).await.ok();
    let topics = metadata.as_ref().map_or(&[][..], |metadata| &metadata.topics);
    let count = topics
        .iter()
        .find(|topic| topic.name.as_deref() == Some(state_topic))
        .map_or(0, |topic| topic.partitions.len());
    let reason = match i32::try_from(count) {
        _ if metadata.is_none() => None,
        Ok(count) if count > 0 => {
            unavailable::diagnose(cluster, state_topic, partition_for(name, count)).await
        }
        _ => Some(missing_topic_hint.to_owned()),
    };
    let reason = reason.unwrap_or_else(|| "`millrace status` shows whether brokers are missing".to_owned());
    format!("{code}: {reason}")
}

/// Returns the coordinator partition of a group or transactional ID. As in Kafka, it uses Java's string hash.
pub fn partition_for(name: &str, count: i32) -> i32 {
    let hash = name.encode_utf16().fold(0_i32, |hash, unit| {
        hash.wrapping_mul(31).wrapping_add(i32::from(unit))
    });
    hash.checked_abs().unwrap_or(0) % count
}

/// Connects to a coordinator.
///
/// # Errors
/// There is no coordinator within `timeout`, or the broker returns an error.
pub async fn connect(
    cluster: &mut Cluster,
    key: CoordinatorKey<'_>,
    timeout: Duration,
) -> Result<Client, CliError> {
    let (name, key_type) = match key {
        CoordinatorKey::Group(name) => (name, 0),
        CoordinatorKey::Transaction(id) => (id, 1),
    };
    let request = FindCoordinatorRequest {
        key: name.to_owned(),
        key_type,
        coordinator_keys: vec![name.to_owned()],
    };
    let mut retry = Retry::every(RETRY_BACKOFF).with_timeout(timeout);
    loop {
        let (version, response) = cluster.call_any(4, &request).await?;
        let found = match version.0 {
            4.. => response.coordinators.into_iter().next().unwrap_or_default(),
            _ => Coordinator {
                key: name.to_owned(),
                node_id: response.node_id,
                host: response.host,
                port: response.port,
                error_code: response.error_code,
                error_message: response.error_message,
            },
        };
        let timed_out = retry.is_exhausted();
        if found.error_code.is_retriable() && !timed_out {
            let reason = async || {
                let reason = diagnose(cluster, key, found.error_code).await;
                format!("no coordinator for {key} yet: {reason}")
            };
            retry.backoff_with_reason(reason).await;
            continue;
        }
        let what = format!("the coordinator of {key}");
        if matches!(key, CoordinatorKey::Transaction(_)) && is_unavailable(found.error_code) {
            let reason = diagnose(cluster, key, found.error_code).await;
            return Err(CliError::Failed(format!("{what}: {reason}")));
        }
        check_error(found.error_code, found.error_message.as_deref(), &what)?;
        let port = u16::try_from(found.port)
            .map_err(|_| CliError::Failed(format!("{what}: invalid port {}", found.port)))?;
        let address = Address {
            host: found.host,
            port,
        };
        match Client::connect(&cluster.conn_config().with_brokers(vec![address])).await {
            Ok(mut client) => {
                client.set_advertised_by(cluster.known_addresses());
                return Ok(client);
            }
            // The coordinator may have failed, with a replacement on the way.
            Err(error) if !timed_out => {
                retry
                    .backoff_with_reason(async || format!("{what}: {error}"))
                    .await
            }
            Err(error) => return Err(error.into()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// In Java, `"billing".hashCode()` is -109829509 and `"polygenelubricants".hashCode()` is `Integer.MIN_VALUE`.
    #[test]
    fn partition_for_matches_kafkas_hash() {
        assert_eq!(partition_for("billing", 50), 9);
        assert_eq!(partition_for("polygenelubricants", 50), 0);
        assert_eq!(partition_for("g", 50), 103 % 50);
    }
}
