//! Sets and deletes policies. [`PolicyEnforcer`] applies them to the other commands.

mod enforcer;

use config::policy_checker::validate;
use metadata::feature::RequiredLevel;
use metadata::record::Record;
use metadata::security::Operation;

pub use self::enforcer::PolicyEnforcer;
use crate::command::{AlterPolicy, Reply};
use crate::decision::{Decision, DecisionContext};
use crate::features::gate;
use crate::refusal::Refusal;

/// Every change of a topic is compared with every policy.
const POLICIES_MAX: usize = 1000;

/// Sets or deletes a policy, and changes no topic.
///
/// # Errors
/// The requester is not authorized, the feature level is too low, or the policy is invalid.
pub fn alter(context: &DecisionContext<'_>, command: &AlterPolicy) -> Result<Decision, Refusal> {
    context.authorize_cluster(Operation::Alter)?;
    gate::require_levels(context.image, &[RequiredLevel::FOR_POLICIES])?;
    let policies = &context.image.security.policies;
    let current = policies.get(&command.name);
    match (&command.policy, current) {
        (None, None) => {
            return Err(Refusal::ResourceNotFound(
                "there is no such policy; `millrace policy list` lists them".to_owned(),
            ));
        }
        (Some(_), None) if policies.len() >= POLICIES_MAX => {
            return Err(Refusal::InvalidRequest(format!(
                "a cluster can have {POLICIES_MAX} policies; merge some"
            )));
        }
        (Some(policy), _) => validate(&command.name, policy).map_err(Refusal::InvalidRequest)?,
        (None, Some(_)) => {}
    }
    let mut records = Vec::new();
    if !command.validate_only && command.policy.as_ref() != current {
        records.push(Record::PolicySet(command.name.clone(), command.policy.clone()));
    }
    Ok(Decision::with_records(records, Reply::Done))
}
