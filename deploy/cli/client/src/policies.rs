//! Reads and changes policies.

use std::collections::BTreeMap;

use cli_io::error::{CliError, ClientError};
use metadata::topic_policy::Policy;
use wire::messages::{AlterPolicyRequest, DescribePoliciesRequest};

use super::client::Client;
use super::errors::check_write_error;
use super::{broker_report, private_apis};

/// The message for a cluster that reports no policies.
pub const NOT_REPORTED: &str = "policies need a Millrace broker, and Describe on the cluster";

/// A policy, compared with the existing topics.
#[derive(Clone, Debug)]
pub struct PolicyView {
    pub policy: Policy,
    /// The partitions of its topics.
    pub partitions: u64,
    /// The broken rules by topic.
    pub violations: BTreeMap<String, String>,
    /// The number of further topics that break it, and that the broker has not named.
    pub unlisted: u64,
}

/// Returns the policies by name, or `None` if the broker does not report them.
///
/// # Errors
/// The broker does not respond.
pub async fn describe(client: &mut Client) -> Result<Option<BTreeMap<String, PolicyView>>, CliError> {
    query(client, None).await
}

/// Compares the existing topics with a policy that need not exist.
///
/// # Errors
/// The broker does not respond, or does not report policies.
pub async fn evaluate(client: &mut Client, policy: &Policy) -> Result<PolicyView, CliError> {
    let views = query(client, Some(policy)).await?.unwrap_or_default();
    views
        .into_values()
        .next()
        .ok_or_else(|| CliError::Failed(NOT_REPORTED.to_owned()))
}

async fn query(
    client: &mut Client,
    proposed: Option<&Policy>,
) -> Result<Option<BTreeMap<String, PolicyView>>, CliError> {
    let request = DescribePoliciesRequest {
        proposed_policy: proposed.map(Policy::encode).unwrap_or_default(),
    };
    let response = match private_apis::call(client, &request, None).await {
        Ok(Some(response)) => response,
        Ok(None) | Err(ClientError::UnsupportedApi { .. }) => return Ok(None),
        Err(error) => return Err(error.into()),
    };
    let Some(report) = broker_report::decode(response.error_code, response.report) else {
        return Ok(None);
    };
    let mut views = BTreeMap::new();
    for reported in report.policies {
        let view = PolicyView {
            policy: Policy::decode(&reported.policy)
                .map_err(|error| CliError::Failed(format!("policy {}: {error}", reported.name)))?,
            partitions: reported.partitions,
            unlisted: reported
                .violation_count
                .saturating_sub(reported.violations.len() as u64),
            violations: reported
                .violations
                .into_iter()
                .map(|violation| (violation.topic, violation.rules))
                .collect(),
        };
        views.insert(reported.name, view);
    }
    Ok(Some(views))
}

/// Sets a policy, or else deletes it.
///
/// # Errors
/// The cluster rejects the change, or has no policies.
pub async fn alter(
    client: &mut Client,
    name: &str,
    policy: Option<&Policy>,
    validate_only: bool,
) -> Result<(), CliError> {
    let request = AlterPolicyRequest {
        name: name.to_owned(),
        policy: policy.map(Policy::encode).unwrap_or_default(),
        validate_only,
    };
    let response = private_apis::call(client, &request, None).await?;
    let result = response.ok_or_else(|| {
        CliError::Failed(format!(
            "{} has no policies; pass a Millrace broker of this release to --bootstrap",
            client.address()
        ))
    })?;
    check_write_error(
        result.error_code,
        result.error_message.as_deref(),
        &format!("policy {name}"),
    )
}
