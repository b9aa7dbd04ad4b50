//! The findings for the applications that keep failing at this broker.

use broker_metrics::client_failures::{ApplicationFailure, Attempt, Cause, Occurrences, Resource};
use broker_state::Node;
use findings::{Application, Code, Finding};
use metadata::security::ResourceType;
use text::shell::{shell_option, shell_quote};
use wire::{ApiKey, ErrorCode};

use super::advice;

/// Returns one finding for each way in which an application fails. It names a resource only if `is_visible` accepts it.
pub fn findings(node: &Node, is_visible: impl Fn(&Resource) -> bool) -> Vec<Finding> {
    let listeners = node.metrics.client_failures.listeners();
    let failures = listeners
        .iter()
        .flat_map(|listener| listener.failing_applications());
    let finding = |(mut failure, occurrences): (ApplicationFailure, Occurrences)| {
        failure.resource = failure.resource.filter(&is_visible);
        let duration = node.now().since(occurrences.first_at);
        let since_ms = node
            .clock
            .wall()
            .0
            .saturating_sub(duration.as_millis().try_into().unwrap_or(i64::MAX));
        describe(&failure, &occurrences)
            .broker(node.id.0)
            .since_ms(since_ms)
    };
    failures.map(finding).collect()
}

fn describe(failure: &ApplicationFailure, occurrences: &Occurrences) -> Finding {
    let client_id = failure.application.client_id();
    let principal = failure.application.principal();
    let attempt = failure.attempt.name();
    // Clients choose these names, and quoting keeps them from looking like a command.
    let who = format!(
        "the application {} ({})",
        shell_quote(client_id),
        shell_quote(principal)
    );
    let (error, mut finding) = match failure.cause {
        Cause::RemovedVersion => {
            let summary = format!(
                "every {attempt} request of {who} fails, because the client is too old: {}",
                occurrences.detail
            );
            let step = "upgrade its Kafka library to one for Kafka 2.1 or later, or raise the version that it is set to";
            (
                ErrorCode::UNSUPPORTED_VERSION,
                Finding::new(Code::ClientTooOld, summary).step(step),
            )
        }
        Cause::ClusterError(code) | Cause::OtherError(code) => {
            let target = failure
                .resource
                .as_ref()
                .map(|resource| format!(" for the {} {}", noun(resource.kind), shell_quote(&resource.name)));
            let summary = format!(
                "{attempt} requests of {who}{} keep failing with {code}",
                target.unwrap_or_default()
            );
            (
                code,
                Finding::new(Code::ApplicationFailing, summary).step(step(failure, code)),
            )
        }
        _ => {
            let finding = Finding::new(
                Code::ApplicationFailing,
                format!("{who} keeps failing to authenticate"),
            )
            .cause(occurrences.detail.replace('`', "'"))
            .step(
                "compare its mechanism and credentials with the listener's settings and `millrace user list`",
            );
            (ErrorCode::SASL_AUTHENTICATION_FAILED, finding)
        }
    };
    finding.subject.application = Some(Application {
        client_id: client_id.to_owned(),
        principal: principal.to_owned(),
        host: occurrences.host.to_string(),
        attempt: attempt.to_owned(),
        error: error.to_string(),
        is_retriable: error.is_retriable(),
    });
    match failure.resource.clone() {
        Some(Resource {
            kind: ResourceType::Topic,
            name,
        }) => finding = finding.topic(&name),
        Some(Resource {
            kind: ResourceType::Group,
            name,
        }) => finding.subject.group = Some(name),
        Some(Resource { name, .. }) => finding.subject.transactional_id = Some(name),
        None => {}
    }
    finding.cause(format!("its last attempt came from {}", occurrences.host))
}

fn step(failure: &ApplicationFailure, code: ErrorCode) -> String {
    let is_denied = [
        ErrorCode::TOPIC_AUTHORIZATION_FAILED,
        ErrorCode::GROUP_AUTHORIZATION_FAILED,
        ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
    ]
    .contains(&code);
    let (Some(resource), Attempt::Api(api), true) = (&failure.resource, failure.attempt, is_denied) else {
        return advice::for_error(code).to_owned();
    };
    let operation = match api {
        ApiKey::Metadata | ApiKey::ListOffsets | ApiKey::FindCoordinator | ApiKey::OffsetFetch => "describe",
        ApiKey::Produce | ApiKey::AddPartitionsToTxn => "write",
        ApiKey::Fetch
        | ApiKey::ShareFetch
        | ApiKey::JoinGroup
        | ApiKey::OffsetCommit
        | ApiKey::TxnOffsetCommit => "read",
        _ if resource.kind == ResourceType::TransactionalId => "write",
        _ => return advice::for_error(code).to_owned(),
    };
    let option = match resource.kind {
        ResourceType::Topic => "topic",
        ResourceType::Group => "group",
        _ => "transactional-id",
    };
    format!(
        "`millrace acl explain {} {operation} --literal {}` names the ACL that denies it or is missing",
        shell_quote(failure.application.principal()),
        shell_option(option, &resource.name)
    )
}

const fn noun(kind: ResourceType) -> &'static str {
    match kind {
        ResourceType::Topic => "topic",
        ResourceType::Group => "group",
        _ => "transactional ID",
    }
}
