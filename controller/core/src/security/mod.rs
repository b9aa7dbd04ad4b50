//! Who may do what, and how much: rules, quotas and credentials, as operators change them (R4.30 to R4.52).
//!
//! Everything is checked here, whichever way it came. What a rule means is not said here but in the `metadata` package.

pub mod alter_client_quotas;
pub mod alter_user_scram_credentials;
pub mod create_acls;
pub mod delete_acls;

use metadata::security::Operation;

use crate::decision::DecisionContext;
use crate::refusal::Refusal;

/// Rules are changed where there is somebody who decides by them, and by those who may (R4.50).
fn authorize_acl_change(context: &DecisionContext<'_>) -> Result<(), Refusal> {
    match context.settings.authorizer {
        Some(_) => context.authorize_cluster(Operation::Alter),
        None => Err(Refusal::SecurityDisabled),
    }
}
