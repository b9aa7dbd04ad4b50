//! DescribePolicies: reports the policies, with the existing topics that break them.

use broker_requests::context::RequestContext;
use broker_requests::private_apis;
use config::policy_checker::{PolicyChecker, validate};
use grpc::Message as _;
use grpc::v1::{BrokerReport, PolicyReport, PolicyViolation};
use metadata::security::{Operation, ResourceType};
use metadata::topic_policy::Policy;
use server::Authorize as _;
use wire::messages::{DescribePoliciesRequest, DescribePoliciesResponse};

/// The limit for the listed violations of all policies together.
const LISTED_BYTES_MAX: usize = 16 << 20;

/// Handles the request.
pub async fn handle(ctx: RequestContext, request: DescribePoliciesRequest) -> DescribePoliciesResponse {
    // Commands ask for the policies in case there are any, so a denial goes only to the audit log.
    if !ctx.authorize_cluster_quietly(Operation::Describe) {
        return private_apis::deny(&ctx, &request);
    }
    let report = BrokerReport {
        policies: task::run_blocking(move || describe(&ctx, &request.proposed_policy)).await,
        // In a tagged field, an empty report would look like none.
        release: grpc::RELEASE.to_owned(),
        ..Default::default()
    };
    DescribePoliciesResponse {
        report: report.encode_to_vec().into(),
        ..Default::default()
    }
}

/// Reports an encoded policy that the client proposes, or all stored ones if that is empty.
fn describe(ctx: &RequestContext, proposed: &[u8]) -> Vec<PolicyReport> {
    const PROPOSED: &str = "proposed";
    let mut listed_bytes = 0;
    if proposed.is_empty() {
        let stored = ctx.image.security.policies.iter();
        return stored
            .map(|(name, policy)| report(ctx, name, policy, &mut listed_bytes))
            .collect();
    }
    let policy = Policy::decode(proposed)
        .ok()
        .filter(|policy| validate(PROPOSED, policy).is_ok());
    Vec::from_iter(policy.map(|policy| report(ctx, PROPOSED, &policy, &mut listed_bytes)))
}

fn report(ctx: &RequestContext, name: &str, policy: &Policy, listed_bytes: &mut usize) -> PolicyReport {
    // Even a count would tell a client the names and configs of hidden topics, if it proposes one policy after another.
    let is_visible =
        |topic: &str| ctx.authorize_quietly(Operation::DescribeConfigs, ResourceType::Topic, topic);
    let sees_counts = ctx.authorize_cluster_quietly(Operation::Alter);
    let checker = PolicyChecker::new(policy);
    let mut report = PolicyReport {
        name: name.to_owned(),
        policy: policy.encode(),
        ..Default::default()
    };
    for topic in ctx.image.topics.values() {
        if !checker.covers(&topic.name) || !(sees_counts || is_visible(&topic.name)) {
            continue;
        }
        report.partitions += topic.partitions.len() as u64;
        let rules = checker.violations(&ctx.image, &ctx.node.config, topic).join("; ");
        if rules.is_empty() {
            continue;
        }
        report.violation_count += 1;
        if *listed_bytes < LISTED_BYTES_MAX && is_visible(&topic.name) {
            *listed_bytes += topic.name.len() + rules.len();
            report.violations.push(PolicyViolation {
                topic: topic.name.clone(),
                rules,
            });
        }
    }
    report
}
