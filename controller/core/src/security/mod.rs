//! Changes to ACLs, quotas and credentials (R4.30 to R4.52).
//!
//! All input is validated here, whatever its source. The `metadata` crate evaluates ACLs.

pub mod alter_client_quotas;
pub mod alter_user_scram_credentials;
pub mod create_acls;
pub mod delegation_tokens;
pub mod delete_acls;

use metadata::security::Operation;

use crate::decision::DecisionContext;
use crate::refusal::Refusal;

/// Checks that an authorizer is configured and that the requester may change ACLs (R4.50).
fn authorize_acl_change(context: &DecisionContext<'_>) -> Result<(), Refusal> {
    match context.authorizer() {
        Some(_) => context.authorize_cluster(Operation::Alter),
        None => Err(Refusal::SecurityDisabled),
    }
}
