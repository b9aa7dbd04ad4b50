//! Reports the policies, with the existing topics that break them.

use broker_data_path::request::context::RequestContext;
use config::policy_checker::{PolicyChecker, validate};
use grpc::v1::{PolicyReport, PolicyViolation};
use metadata::security::{Operation, ResourceType};
use metadata::topic_policy::Policy;
use server::Authorize as _;

/// The limit for the listed violations of all policies together.
const LISTED_BYTES_MAX: usize = 16 << 20;

/// Reports an encoded policy that the client proposes, or all stored ones if that is empty.
pub fn describe(ctx: &RequestContext, proposed: &[u8]) -> Vec<PolicyReport> {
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
