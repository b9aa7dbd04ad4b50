//! Counts and logs authorization failures of forwarded requests, on the controller that decided them.
//!
//! This module must not decide.

use audit::Client;
use controller_core::command::Reply;
use controller_core::refusal::Refusal;
use controller_core::requester::Requester;
use metadata::security::{CLUSTER_NAME, Operation, ResourceType};

use super::context::{AUDIT_SERVICE, ServiceContext};

/// Records every authorization failure in a command's result.
pub(super) fn record_denials(
    context: &ServiceContext,
    requester: &Requester,
    result: &Result<Reply, Refusal>,
) {
    let refusals = match result {
        Ok(reply) => refusals(reply),
        Err(refusal) => vec![refusal],
    };
    let client = Client {
        principal: &requester.principal,
        host: requester.host,
        client_id: &requester.client_id,
        service: AUDIT_SERVICE,
    };
    for denial in refusals.into_iter().filter_map(denied) {
        server::record_denial(&context.denials, &context.audit, client, denial);
    }
}

/// Returns the per-item errors in a reply.
fn refusals(reply: &Reply) -> Vec<&Refusal> {
    match reply {
        Reply::TopicsCreated(all) => all.iter().filter_map(|one| one.result.as_ref().err()).collect(),
        Reply::TopicsDeleted(all) => all.iter().filter_map(|one| one.refusal.as_ref()).collect(),
        Reply::PartitionsCreated(all) => all.iter().filter_map(|one| one.refusal.as_ref()).collect(),
        Reply::LeadersElected(all) => all.iter().filter_map(|one| one.refusal.as_ref()).collect(),
        Reply::ConfigsAltered(all) => all.iter().flatten().collect(),
        Reply::Throttled { reply, .. } => refusals(reply),
        _ => Vec::new(),
    }
}

fn denied(refusal: &Refusal) -> Option<(Operation, ResourceType, &str)> {
    match refusal {
        Refusal::ClusterAuthorizationFailed(operation) => {
            Some((*operation, ResourceType::Cluster, CLUSTER_NAME))
        }
        Refusal::TopicAuthorizationFailed { operation, name } => {
            Some((*operation, ResourceType::Topic, name.as_str()))
        }
        Refusal::GroupAuthorizationFailed { operation, name } => {
            Some((*operation, ResourceType::Group, name.as_str()))
        }
        Refusal::TokenAuthorizationFailed(owner) => {
            Some((Operation::CreateTokens, ResourceType::User, owner))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use controller_core::command::DeleteTopicResult;

    use super::*;

    #[test]
    fn denials_are_found_in_partially_failed_replies() {
        let deletion = |refusal| DeleteTopicResult {
            name: Some("orders".to_owned()),
            topic: None,
            refusal,
        };
        let denial = Refusal::TopicAuthorizationFailed {
            operation: Operation::Delete,
            name: "orders".to_owned(),
        };
        let reply = Reply::TopicsDeleted(vec![
            deletion(None),
            deletion(Some(denial)),
            deletion(Some(Refusal::TopicDeletionDisabled)),
        ]);
        let reply = Reply::Throttled {
            throttle_ms: 5,
            reply: Box::new(reply),
        };
        let found: Vec<_> = refusals(&reply).into_iter().filter_map(denied).collect();
        assert_eq!(found, [(Operation::Delete, ResourceType::Topic, "orders")]);
    }
}
