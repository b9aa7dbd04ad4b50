//! Creates ACLs (R4.51).

use metadata::feature::RequiredLevel;
use metadata::record::Record;
use metadata::security::{Acl, CLUSTER_NAME, HostKind, Operation, PatternType, Permission, ResourceType};

use super::authorize_acl_change;
use crate::command::{CreateAcls, RawAcl, Reply};
use crate::decision::{Decision, DecisionContext};
use crate::features::gate;
use crate::refusal::Refusal;

/// Kafka's codes for `ANY` and `MATCH`, which are valid only in filters.
const FILTER_ONLY_CODES: [i8; 2] = [1, 2];
/// Creates ACLs. An ACL that already exists is skipped without an error.
///
/// # Errors
/// The requester is not authorized, or an ACL has a code that is valid only in filters. Errors for single ACLs are in
/// the reply.
pub fn create(context: &DecisionContext<'_>, command: &CreateAcls) -> Result<Decision, Refusal> {
    authorize_acl_change(context)?;
    if command.acls.iter().any(is_filter) {
        let reason = "an ACL needs a specific resource type, operation and permission; \"any\" is valid only in filters";
        return Err(Refusal::InvalidRequest(reason.to_owned()));
    }
    let mut acls = context.image.security.acls.clone();
    let mut records = Vec::new();
    let mut refusals = Vec::new();
    for raw in &command.acls {
        refusals.push(match validate_acl(context, raw) {
            Ok(acl) => {
                if acls.insert(acl.clone()) {
                    records.push(Record::AclAdded(acl));
                }
                None
            }
            Err(refusal) => Some(refusal),
        });
    }
    Ok(Decision::with_records(records, Reply::AclsCreated(refusals)))
}

fn is_filter(raw: &RawAcl) -> bool {
    let any = FILTER_ONLY_CODES[0];
    [raw.resource_type, raw.operation, raw.permission].contains(&any)
        || FILTER_ONLY_CODES.contains(&raw.pattern_type)
}

fn validate_acl(context: &DecisionContext<'_>, raw: &RawAcl) -> Result<Acl, Refusal> {
    fn require_known<T>(found: Option<T>, what: &str, number: i8) -> Result<T, Refusal> {
        found.ok_or_else(|| Refusal::InvalidRequest(format!("unknown {what} {number}")))
    }
    let invalid = |reason: String| Err(Refusal::InvalidRequest(reason));
    let acl = Acl {
        resource_type: require_known(
            ResourceType::from_number(raw.resource_type),
            "resource type",
            raw.resource_type,
        )?,
        pattern_type: require_known(
            PatternType::from_number(raw.pattern_type),
            "pattern type",
            raw.pattern_type,
        )?,
        operation: require_known(Operation::from_number(raw.operation), "operation", raw.operation)?,
        permission: require_known(
            Permission::from_number(raw.permission),
            "permission",
            raw.permission,
        )?,
        name: raw.name.clone(),
        principal: raw.principal.clone(),
        host: raw.host.clone(),
    };
    if acl.name.is_empty() {
        return invalid("the resource name is empty; use * for all resources of a type".to_owned());
    }
    if acl.resource_type == ResourceType::Cluster && acl.name != CLUSTER_NAME {
        return invalid(format!("the name of the cluster resource must be {CLUSTER_NAME}"));
    }
    if !acl.principal.contains(':') {
        return invalid(format!(
            "invalid principal {:?}: expected TYPE:NAME, such as User:alice",
            acl.principal
        ));
    }
    match HostKind::classify(&acl.host) {
        HostKind::Malformed => invalid(format!(
            "invalid host {:?}: expected *, an IP address, or a CIDR range such as 10.0.0.0/8",
            acl.host
        )),
        HostKind::Range => gate::require_levels(context.image, RequiredLevel::FOR_CIDR_ACLS).map(|()| acl),
        HostKind::Plain => Ok(acl),
    }
}
