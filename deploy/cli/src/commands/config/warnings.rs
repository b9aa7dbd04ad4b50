//! What is kept and does not do here what it does in Apache Kafka.

use std::collections::BTreeSet;
use std::fmt;

use metadata::config::{Key, KeyState, Scope, catalogue};
use wire::ErrorCode;
use wire::messages::DescribeConfigsRequest;
use wire::messages::describe_configs::{DescribeConfigsResource, DescribeConfigsResult};

use super::suggest;
use super::target::{ConfigTarget, wire_resource};
use crate::cluster::client::Client;
use crate::cluster::retry::{RETRY_BACKOFF, Retry};

/// How often a topic is asked for again until its broker has heard of it.
const RETRIES_MAX: usize = 20;

/// What a key that was given does not do.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WarningKind {
    /// Anything.
    WithoutEffect,
    /// It is no key, and brokers keep it as Kafka's do.
    Unknown,
}

/// One warning; its display is the sentence.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConfigWarning {
    /// The key.
    pub key: String,
    /// What it does not do.
    pub kind: WarningKind,
    /// Which other one is perhaps meant, as the end of a sentence.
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

/// Which of the pairs that were given deserve one. The cluster is asked: what has no effect here has one in Apache Kafka,
/// and only this cluster describes its keys in our words. That it does not answer is no reason to fail, for the change is
/// made.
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

/// What the cluster says that it does not act on.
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
    let (resource_type, resource_name) = wire_resource(target);
    let keys = suspects.iter().map(|key| key.name.to_owned());
    let request = DescribeConfigsRequest {
        resources: vec![DescribeConfigsResource {
            resource_type,
            resource_name,
            configuration_keys: Some(keys.collect()),
        }],
        include_documentation: true,
        ..Default::default()
    };
    // A broker may not have heard yet of a topic that was just created.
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
