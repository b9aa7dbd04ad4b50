//! New rules (R4.51).

use metadata::access::{Acl, CLUSTER_NAME, HostKind, Operation, PatternType, Permission, ResourceType};
use metadata::feature::RequiredLevel;
use metadata::record::Record;

use super::expect_rules_may_change;
use crate::command::{CreateAcls, GivenAcl, Reply};
use crate::decision::{Decision, View};
use crate::features::gate;
use crate::refusal::Refusal;

/// Kafka's numbers for "any", and for a name that rules are to hold for: words of filters.
const WORDS_OF_FILTERS: [i8; 2] = [1, 2];
/// Adds rules. One that is there already is not added again, and that is no mistake.
///
/// # Errors
/// When whoever asks may not, or one of the rules is about anything. Refusals of single rules are in the reply.
pub fn create(view: &View<'_>, command: &CreateAcls) -> Result<Decision, Refusal> {
    expect_rules_may_change(view)?;
    if command.acls.iter().any(is_a_filter) {
        let why =
            "a rule names one type of resource, one operation and one permission: \"any\" is for filters";
        return Err(Refusal::InvalidRequest(why.to_owned()));
    }
    let mut held = view.image.security.acls.clone();
    let mut records = Vec::new();
    let mut refusals = Vec::new();
    for given in &command.acls {
        refusals.push(match read(view, given) {
            Ok(acl) => {
                if held.insert(acl.clone()) {
                    records.push(Record::AclAdded(acl));
                }
                None
            }
            Err(refusal) => Some(refusal),
        });
    }
    Ok(Decision {
        records,
        ..Decision::of(Reply::AclsCreated(refusals))
    })
}

fn is_a_filter(given: &GivenAcl) -> bool {
    let any = WORDS_OF_FILTERS[0];
    [given.resource_type, given.operation, given.permission].contains(&any)
        || WORDS_OF_FILTERS.contains(&given.pattern_type)
}

fn read(view: &View<'_>, given: &GivenAcl) -> Result<Acl, Refusal> {
    fn word<T>(found: Option<T>, what: &str, number: i8) -> Result<T, Refusal> {
        found.ok_or_else(|| Refusal::InvalidRequest(format!("there is no {what} {number}")))
    }
    let invalid = |why: String| Err(Refusal::InvalidRequest(why));
    let acl = Acl {
        resource_type: word(
            ResourceType::numbered(given.resource_type),
            "type of resource",
            given.resource_type,
        )?,
        pattern_type: word(
            PatternType::numbered(given.pattern_type),
            "type of pattern",
            given.pattern_type,
        )?,
        operation: word(Operation::numbered(given.operation), "operation", given.operation)?,
        permission: word(
            Permission::numbered(given.permission),
            "permission",
            given.permission,
        )?,
        name: given.name.clone(),
        principal: given.principal.clone(),
        host: given.host.clone(),
    };
    if acl.name.is_empty() {
        return invalid("the resource has no name; * names all of a type".to_owned());
    }
    if acl.resource_type == ResourceType::Cluster && acl.name != CLUSTER_NAME {
        return invalid(format!("a cluster has no other name than {CLUSTER_NAME}"));
    }
    if !acl.principal.contains(':') {
        return invalid(format!("{:?} is no principal as User:alice is", acl.principal));
    }
    match HostKind::classify(&acl.host) {
        HostKind::Malformed => invalid(format!(
            "{:?} is no host: give *, an address, or a range as 10.0.0.0/8",
            acl.host
        )),
        HostKind::Range => gate::expect(view.image, RequiredLevel::FOR_CIDR_ACLS).map(|()| acl),
        HostKind::Plain => Ok(acl),
    }
}
