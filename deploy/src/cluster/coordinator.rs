//! Which broker keeps a group or a transactional id, a connection to it, and questions to it.

use std::fmt;
use std::time::Duration;

use wire::messages::FindCoordinatorRequest;
use wire::messages::find_coordinator::Coordinator;
use wire::{ApiVersion, ErrorCode, Request};

use super::again::{Again, PAUSE};
use super::client::Client;
use super::refusal::refuse;
use super::{Cluster, shortage};
use crate::address::Address;
use crate::outcome::Failure;
use crate::terminal::printable;

/// How long a coordinator is waited for: its partition may be moving, or its topic being made.
pub const LIMIT: Duration = Duration::from_secs(30);

/// Where the coordinators of groups keep what they know.
pub const OFFSETS: &str = "__consumer_offsets";

/// Where those of transactions do.
pub const TRANSACTIONS: &str = "__transaction_state";

const NO_OFFSETS: &str = "groups need the topic __consumer_offsets, which is made once as many brokers live as \
    offsets.topic.replication.factor says (3 unless set); with fewer brokers, start them with a smaller one";

const NO_TRANSACTIONS: &str = "transactions need the topic __transaction_state, which is made once as many brokers \
    live as transaction.state.log.replication.factor says (3 unless set); with fewer brokers, start them with a smaller one";

/// What a coordinator keeps.
#[derive(Debug, Clone, Copy)]
pub enum Key<'a> {
    /// A group, by its name.
    Group(&'a str),
    /// A transactional id.
    Transaction(&'a str),
}

impl fmt::Display for Key<'_> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Self::Group(name) | Self::Transaction(name)) = self;
        out.write_str(&printable(name))
    }
}

/// What a coordinator answered.
#[derive(Debug)]
pub struct Answered<R> {
    /// In this version.
    pub version: ApiVersion,
    /// Whatever it is.
    pub answer: R,
    /// Where it is.
    pub coordinator: Address,
}

/// Whether the coordinator is another one now, or not ready yet.
pub const fn is_moving(code: ErrorCode) -> bool {
    matches!(
        code,
        ErrorCode::NOT_COORDINATOR
            | ErrorCode::COORDINATOR_NOT_AVAILABLE
            | ErrorCode::COORDINATOR_LOAD_IN_PROGRESS
    )
}

/// Asks a coordinator, in the newest version up to `newest`. One that says by the `code` of its answer that it
/// has moved, or still reads its log, is asked again for half a minute; then that is the answer.
///
/// # Errors
/// When there is none for half a minute, or it does not answer.
pub async fn ask<R: Request>(
    cluster: &mut Cluster,
    key: Key<'_>,
    newest: i16,
    question: &R,
    code: impl Fn(ApiVersion, &R::Response) -> ErrorCode,
) -> Result<Answered<R::Response>, Failure> {
    let mut again = Again::every(PAUSE).within(LIMIT);
    loop {
        let mut client = of(cluster, key, LIMIT).await?;
        let (version, answer) = client.ask(newest, question).await?;
        let code = code(version, &answer);
        if !is_moving(code) || again.is_over() {
            return Ok(Answered {
                version,
                answer,
                coordinator: client.address().clone(),
            });
        }
        let why = async || {
            let why = trouble(cluster, key, code).await;
            format!("the coordinator of {key} at {}: {why}", client.address())
        };
        again.after(why).await;
    }
}

/// An error of a coordinator with what is probably behind it: a coordinator serves as long as it can write to its
/// partition of `__consumer_offsets` or `__transaction_state`.
pub async fn trouble(cluster: &mut Cluster, key: Key<'_>, code: ErrorCode) -> String {
    let (name, kept_in, not_made) = match key {
        Key::Group(name) => (name, OFFSETS, NO_OFFSETS),
        Key::Transaction(id) => (id, TRANSACTIONS, NO_TRANSACTIONS),
    };
    let known = cluster.metadata(&[kept_in]).await.ok();
    let topics = known.as_ref().map_or(&[][..], |known| &known.topics);
    let count = topics
        .iter()
        .find(|topic| topic.name.as_deref() == Some(kept_in))
        .map_or(0, |topic| topic.partitions.len());
    let why = match i32::try_from(count) {
        _ if known.is_none() => None,
        Ok(count) if 0 < count => shortage::of(cluster, kept_in, partition_of(name, count)).await,
        _ => Some(not_made.to_owned()),
    };
    let why = why.unwrap_or_else(|| "`millrace status` shows whether brokers are missing".to_owned());
    format!("{code}: {why}")
}

/// Which of so many partitions knows a group or a transactional id, as in Kafka: by Java's hash of its name.
pub fn partition_of(name: &str, count: i32) -> i32 {
    let hash = name.encode_utf16().fold(0_i32, |hash, unit| {
        hash.wrapping_mul(31).wrapping_add(i32::from(unit))
    });
    hash.checked_abs().unwrap_or(0) % count
}

/// A connection to a coordinator.
///
/// # Errors
/// When there is none for so long, or the broker refuses.
pub async fn of(cluster: &mut Cluster, key: Key<'_>, limit: Duration) -> Result<Client, Failure> {
    let (name, key_type) = match key {
        Key::Group(name) => (name, 0),
        Key::Transaction(id) => (id, 1),
    };
    let question = FindCoordinatorRequest {
        key: name.to_owned(),
        key_type,
        coordinator_keys: vec![name.to_owned()],
    };
    let mut again = Again::every(PAUSE).within(limit);
    loop {
        let (version, answer) = cluster.ask_any(4, &question).await?;
        let found = match version.0 {
            4.. => answer.coordinators.into_iter().next().unwrap_or_default(),
            _ => Coordinator {
                key: name.to_owned(),
                node_id: answer.node_id,
                host: answer.host,
                port: answer.port,
                error_code: answer.error_code,
                error_message: answer.error_message,
            },
        };
        let late = again.is_over();
        if found.error_code.is_retriable() && !late {
            let why = async || {
                let why = trouble(cluster, key, found.error_code).await;
                format!("no coordinator of {key} yet: {why}")
            };
            again.after(why).await;
            continue;
        }
        let what = format!("the coordinator of {key}");
        if matches!(key, Key::Transaction(_)) && is_moving(found.error_code) {
            let why = trouble(cluster, key, found.error_code).await;
            return Err(Failure::Refused(format!("{what}: {why}")));
        }
        refuse(found.error_code, found.error_message.as_deref(), &what)?;
        let port = u16::try_from(found.port)
            .map_err(|_| Failure::Refused(format!("{what}: port {}", found.port)))?;
        let address = Address {
            host: found.host,
            port,
        };
        match Client::connect(&cluster.access().to(vec![address])).await {
            Ok(client) => return Ok(client),
            // It may have died and be about to be replaced.
            Err(error) if !late => again.after(async || format!("{what}: {error}")).await,
            Err(error) => return Err(error.into()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// As Java says: `"billing".hashCode()` is -109829509, `"polygenelubricants".hashCode()` the smallest number there is.
    #[test]
    fn a_group_lies_where_kafka_looks_for_it() {
        assert_eq!(partition_of("billing", 50), 9);
        assert_eq!(partition_of("polygenelubricants", 50), 0);
        assert_eq!(partition_of("g", 50), 103 % 50);
    }
}
