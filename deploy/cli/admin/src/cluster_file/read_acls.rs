//! Parses the ACL entries of a cluster file.

use metadata::security::{Acl, Permission, ResourceType, WILDCARD};

use super::fields::{Fields, comma_list};
use super::yaml::{Mistake, Node};
use crate::acl::args::{
    host_error, parse_operation, parse_principal, principal_error, unsupported_operation,
};
use crate::acl::pattern::{ResourcePattern, type_name};

const KEYS: [&str; 11] = [
    "allow",
    "deny",
    "operations",
    "topic",
    "group",
    "transactional-id",
    "cluster",
    "delegation-token",
    "user",
    "literal",
    "from",
];
/// The maximum number of ACLs that the lists of one entry may multiply to.
const ACLS_PER_ENTRY_MAX: usize = 100_000;

/// Expands one entry into its ACLs. One that can never match causes only a warning, because an exported cluster may
/// have it.
pub fn read_acls(entry: &Node, warnings: &mut Vec<Mistake>) -> Result<Vec<Acl>, Mistake> {
    let fields = Fields::read(entry, &KEYS)?;
    let (permission, principals) = match (fields.get("allow"), fields.get("deny")) {
        (Some(principals), None) => (Permission::Allow, principals),
        (None, Some(principals)) => (Permission::Deny, principals),
        _ => {
            return Err(entry
                .mistake("an ACL needs either allow or deny, followed by a principal such as User:alice"));
        }
    };
    let principals = principals
        .items()
        .iter()
        .map(|node| node.parse(parse_principal))
        .collect::<Result<Vec<_>, _>>()?;
    let operations = comma_list(fields.require("operations")?, parse_operation)?;
    let hosts = fields
        .get("from")
        .map(|node| comma_list(node, |host| Ok(host.to_owned())));
    let hosts = hosts.transpose()?.unwrap_or_else(|| vec![WILDCARD.to_owned()]);
    let patterns = read_patterns(&fields)?;
    let count = [principals.len(), operations.len(), hosts.len(), patterns.len()]
        .into_iter()
        .fold(1, usize::saturating_mul);
    if !(1..=ACLS_PER_ENTRY_MAX).contains(&count) {
        return Err(entry.mistake(format!(
            "an entry needs a principal and a topic, group, transactional-id or `cluster: true`, and may combine them into at most {ACLS_PER_ENTRY_MAX} ACLs"
        )));
    }
    let mut problems: Vec<String> = principals.iter().filter_map(principal_error).collect();
    problems.extend(hosts.iter().filter_map(|host| host_error(host)));
    problems.extend(patterns.iter().filter_map(ResourcePattern::validation_error));
    let mut acls = Vec::new();
    for (pattern, &operation) in patterns
        .iter()
        .flat_map(|it| operations.iter().map(move |operation| (it, operation)))
    {
        problems.extend(unsupported_operation(operation, pattern));
        let clients = principals
            .iter()
            .flat_map(|it| hosts.iter().map(move |host| (it, host)));
        acls.extend(clients.map(|(principal, host)| Acl {
            resource_type: pattern.resource_type,
            pattern_type: pattern.pattern_type,
            name: pattern.name.clone(),
            principal: principal.to_string(),
            host: host.clone(),
            operation,
            permission,
        }));
    }
    warnings.extend(problems.into_iter().map(|problem| entry.mistake(problem)));
    Ok(acls)
}

fn read_patterns(fields: &Fields) -> Result<Vec<ResourcePattern>, Mistake> {
    let is_literal = fields.flag("literal")?;
    let mut patterns: Vec<_> = fields
        .flag("cluster")?
        .then(ResourcePattern::cluster)
        .into_iter()
        .collect();
    for &resource_type in ResourceType::ALL
        .iter()
        .filter(|it| **it != ResourceType::Cluster)
    {
        for name in fields
            .get(&type_name(resource_type))
            .into_iter()
            .flat_map(Node::items)
        {
            patterns.push(ResourcePattern::parse(resource_type, &name.text()?, is_literal));
        }
    }
    Ok(patterns)
}
