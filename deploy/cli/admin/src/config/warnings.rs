//! Warns about keys that are stored but do not have the effect that they have in Apache Kafka.

use std::collections::BTreeSet;
use std::fmt;

use cli_client::client::Client;
use cli_client::retry::{RETRY_BACKOFF, Retry};
use config::{Key, KeyState, Scope, catalogue};
use wire::ErrorCode;
use wire::messages::describe_configs::DescribeConfigsResult;

use super::suggest;
use super::target::{ConfigTarget, describe_request};

/// The number of retries until the broker has seen a newly created topic.
const RETRIES_MAX: usize = 20;

/// The reason for a warning.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WarningKind {
    /// The key is known but has no effect.
    WithoutEffect,
    /// The key is unknown. Brokers store it anyway, as Kafka's do.
    Unknown,
}

/// One warning. `Display` gives the message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConfigWarning {
    pub key: String,
    pub kind: WarningKind,
    /// The suggested key, as a suffix of the message.
    suggestion: String,
}

impl fmt::Display for ConfigWarning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let key = &self.key;
        match self.kind {
            WarningKind::WithoutEffect => {
                write!(f, "warning: {key} is stored, but has no effect in this cluster")
            }
            WarningKind::Unknown => write!(
                f,
                "warning: {key} is not a Kafka or Millrace configuration key; it is stored, but has no effect{}",
                self.suggestion
            ),
        }
    }
}

/// Returns warnings for the given settings. Checks with the cluster, because a key without effect in Millrace may have
/// one in Apache Kafka, and only Millrace returns Millrace's key documentation. A failed query is not an error, because
/// the change is already applied.
pub async fn collect(
    client: &mut Client,
    target: &ConfigTarget,
    provided: &[(String, String)],
) -> Vec<ConfigWarning> {
    let scope = suggest::scope(target);
    let unknown = provided.iter().filter(|(key, _)| {
        let is_listener_key = key.starts_with("listener.name.");
        scope == Scope::Node && !is_listener_key && catalogue().find(scope, key).is_none()
    });
    let mut found: Vec<ConfigWarning> = unknown
        .map(|(key, _)| ConfigWarning {
            key: key.clone(),
            kind: WarningKind::Unknown,
            suggestion: suggest::suggestion(target, key).unwrap_or_default(),
        })
        .collect();
    found.extend(no_effect_warnings(client, target, provided).await);
    found
}

/// Returns the keys that this cluster documents as having no effect.
async fn no_effect_warnings(
    client: &mut Client,
    target: &ConfigTarget,
    provided: &[(String, String)],
) -> Vec<ConfigWarning> {
    let scope = suggest::scope(target);
    let known = provided
        .iter()
        .filter_map(|(key, _)| catalogue().find(scope, key));
    let suspects: Vec<&Key> = known.filter(|key| key.state == KeyState::Ignored).collect();
    if suspects.is_empty() {
        return Vec::new();
    }
    let keys = suspects.iter().map(|key| key.name.to_owned());
    let mut request = describe_request(target, Some(keys.collect()));
    request.include_documentation = true;
    // The broker may not have seen a newly created topic yet.
    let is_unknown_topic =
        |result: &DescribeConfigsResult| result.error_code == ErrorCode::UNKNOWN_TOPIC_OR_PARTITION;
    let response = Retry::every(RETRY_BACKOFF).max_retries(RETRIES_MAX).poll_while(
        async || client.call(4, &request).await,
        |response| matches!(response, Ok((_, reported)) if reported.results.iter().any(is_unknown_topic)),
    );
    let Ok((_, response)) = response.await else {
        return Vec::new();
    };
    let reported: BTreeSet<(String, Option<String>)> = response
        .results
        .into_iter()
        .flat_map(|result| result.configs)
        .map(|item| (item.name, item.documentation))
        .collect();
    let is_ours = |key: &Key| reported.contains(&(key.name.to_owned(), Some(key.documentation().to_owned())));
    suspects
        .into_iter()
        .filter(|key| is_ours(key))
        .map(|key| ConfigWarning {
            key: key.name.to_owned(),
            kind: WarningKind::WithoutEffect,
            suggestion: String::new(),
        })
        .collect()
}
