//! Turns broker error codes into messages with a next step.

use cli_io::error::{CliError, MAY_STILL_APPLY};
use wire::ErrorCode;
use wire::messages::MetadataResponse;

pub(crate) const SASL_HINT: &str = "the listener may require SASL authentication: use --command-config with a \
    file that sets security.protocol=SASL_SSL, sasl.mechanism and sasl.jaas.config";

/// Rejects the empty response of a SASL listener to a client that has not authenticated. Before version 13, only the
/// requested topics can carry the error.
pub(crate) fn check_authenticated(response: &MetadataResponse) -> Result<(), CliError> {
    if response.cluster_id.is_none() && response.brokers.is_empty() && response.topics.is_empty() {
        return Err(CliError::Failed(format!(
            "the broker sent no metadata; {SASL_HINT}"
        )));
    }
    Ok(())
}

/// Converts a broker error into a command failure, using the broker's message if there is one.
///
/// # Errors
/// `code` is an error.
pub fn check_error(code: ErrorCode, message: Option<&str>, what: &str) -> Result<(), CliError> {
    if !code.is_error() {
        return Ok(());
    }
    let (meaning, next_step) = error_hints(code);
    let reason = message.filter(|text| !text.is_empty()).unwrap_or(meaning);
    let parts: Vec<&str> = [reason, next_step]
        .into_iter()
        .filter(|text| !text.is_empty())
        .collect();
    let parts = if parts.is_empty() {
        String::new()
    } else {
        format!(": {}", parts.join("; "))
    };
    Err(CliError::Failed(format!("{what}: {code}{parts}")))
}

/// As [`check_error`], for a change. After a timeout, the message says that the change may still be applied.
///
/// # Errors
/// `code` is an error.
pub fn check_write_error(code: ErrorCode, message: Option<&str>, what: &str) -> Result<(), CliError> {
    // A coordinator returns COORDINATOR_NOT_AVAILABLE when replication of a write times out.
    let is_indeterminate = matches!(
        code,
        ErrorCode::REQUEST_TIMED_OUT | ErrorCode::COORDINATOR_NOT_AVAILABLE
    );
    match check_error(code, message, what) {
        Err(error) if is_indeterminate => Err(CliError::Failed(format!("{error}{MAY_STILL_APPLY}"))),
        result => result,
    }
}

/// Returns the entry of a response to a request about one item.
///
/// # Errors
/// The response is empty.
pub fn only_entry<T>(entries: impl IntoIterator<Item = T>, what: &str) -> Result<T, CliError> {
    let entry = entries.into_iter().next();
    entry.ok_or_else(|| CliError::Failed(format!("{what}: the broker returned an empty response")))
}

/// Combines the errors of a command that continues after a failed item.
///
/// # Errors
/// One line per failed item.
pub fn collect_errors(results: impl IntoIterator<Item = Result<(), CliError>>) -> Result<(), CliError> {
    let lines: Vec<String> = results
        .into_iter()
        .filter_map(|result| Some(result.err()?.to_string()))
        .collect();
    check_failures(&lines)
}

/// Succeeds if there are no failures to report.
///
/// # Errors
/// The given lines.
pub fn check_failures(lines: &[String]) -> Result<(), CliError> {
    if lines.is_empty() {
        Ok(())
    } else {
        Err(CliError::Failed(lines.join("\n")))
    }
}

/// Returns a default message and a next step for an error code. Either may be empty.
const fn error_hints(code: ErrorCode) -> (&'static str, &'static str) {
    match code {
        ErrorCode::UNKNOWN_TOPIC_OR_PARTITION => (
            "the topic or partition does not exist",
            "`millrace topic list` lists the topics",
        ),
        ErrorCode::REQUEST_TIMED_OUT => (
            "the request timed out",
            "`millrace status` shows whether controllers answer",
        ),
        ErrorCode::COORDINATOR_LOAD_IN_PROGRESS => (
            "the coordinator is still loading the group",
            "try again; if the error persists, `millrace status` shows whether enough brokers are in sync",
        ),
        ErrorCode::COORDINATOR_NOT_AVAILABLE => (
            "the group has no coordinator",
            "`millrace status` shows whether brokers are missing, or partitions of __consumer_offsets have no leader",
        ),
        ErrorCode::NOT_COORDINATOR => ("the group's coordinator is moving to another broker", "try again"),
        ErrorCode::GROUP_ID_NOT_FOUND => ("there is no such group", "`millrace group list` lists the groups"),
        ErrorCode::TRANSACTIONAL_ID_NOT_FOUND => (
            "there is no such transactional id",
            "`millrace transaction list` lists the transactional IDs",
        ),
        ErrorCode::NON_EMPTY_GROUP | ErrorCode::GROUP_SUBSCRIBED_TO_TOPIC => (
            "the group is in use",
            "stop its members first: `millrace group describe` shows them",
        ),
        ErrorCode::MESSAGE_TOO_LARGE => ("a batch is larger than the topic's max.message.bytes", ""),
        ErrorCode::TOPIC_AUTHORIZATION_FAILED
        | ErrorCode::GROUP_AUTHORIZATION_FAILED
        | ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED
        | ErrorCode::CLUSTER_AUTHORIZATION_FAILED => (
            "no ACL authorizes this principal",
            "an operator can run `millrace acl explain` to see which ACL is missing",
        ),
        ErrorCode::SECURITY_DISABLED => (
            "authorization is disabled, so every client can do everything",
            "ACLs apply only when the nodes are started with authorizer.class.name",
        ),
        ErrorCode::INVALID_REPLICATION_FACTOR => ("", "`millrace status` shows the brokers"),
        ErrorCode::INVALID_CONFIG => ("", "`millrace keys` lists the configuration keys"),
        ErrorCode::TOPIC_ALREADY_EXISTS => ("", "`millrace topic describe` shows it"),
        ErrorCode::NOT_ENOUGH_REPLICAS | ErrorCode::NOT_ENOUGH_REPLICAS_AFTER_APPEND => (
            "the ISR is smaller than min.insync.replicas",
            "`millrace status` shows which brokers are missing",
        ),
        _ => ("", ""),
    }
}
