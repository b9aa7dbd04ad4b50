//! Formats ACLs as table rows, sentences, JSON and command lines. ACLs that differ only in their operation are grouped.

use std::collections::{BTreeMap, BTreeSet};

use cli_io::terminal::shell_quote;
use cli_io::terminal::table::table;
use metadata::security::{Acl, Operation, Permission, WILDCARD};
use serde::Serialize;

use super::args::format_operations;
use super::pattern::ResourcePattern;

/// An ACL with Kafka's names for its values.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct AclView {
    resource_type: &'static str,
    pattern_type: &'static str,
    name: String,
    principal: String,
    host: String,
    operation: &'static str,
    permission: &'static str,
}

/// Converts ACLs for JSON output.
pub fn views<'a>(acls: impl IntoIterator<Item = &'a Acl>) -> Vec<AclView> {
    acls.into_iter().map(view).collect()
}

/// Converts one ACL for JSON output.
pub fn view(acl: &Acl) -> AclView {
    AclView {
        resource_type: acl.resource_type.name(),
        pattern_type: acl.pattern_type.name(),
        name: acl.name.clone(),
        principal: acl.principal.clone(),
        host: acl.host.clone(),
        operation: acl.operation.name(),
        permission: acl.permission.name(),
    }
}

/// The fields shared by ACLs that differ only in their operation.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct AclGroupKey {
    pub resource: ResourcePattern,
    pub principal: String,
    pub permission: Permission,
    pub host: String,
}

/// Groups ACLs that differ only in their operation.
pub fn group_operations<'a>(
    acls: impl IntoIterator<Item = &'a Acl>,
) -> BTreeMap<AclGroupKey, BTreeSet<Operation>> {
    let mut all: BTreeMap<AclGroupKey, BTreeSet<Operation>> = BTreeMap::new();
    for acl in acls {
        let key = AclGroupKey {
            resource: ResourcePattern::from_acl(acl),
            principal: acl.principal.clone(),
            permission: acl.permission,
            host: acl.host.clone(),
        };
        all.entry(key).or_default().insert(acl.operation);
    }
    all
}

/// The columns of [`rows`].
pub const HEADING: [&str; 4] = ["resource", "principal", "rule", "from"];

/// Formats ACLs as a table.
pub fn table_lines<'a>(acls: impl IntoIterator<Item = &'a Acl>) -> Vec<String> {
    table(&HEADING, &rows(acls))
}

/// Formats ACLs as table rows.
pub fn rows<'a>(acls: impl IntoIterator<Item = &'a Acl>) -> Vec<Vec<String>> {
    let row = |(key, operations): (AclGroupKey, BTreeSet<Operation>)| {
        let grant = format!(
            "{} {}",
            permission_name(key.permission),
            format_operation_set(&operations)
        );
        vec![key.resource.to_string(), key.principal, grant, key.host]
    };
    group_operations(acls).into_iter().map(row).collect()
}

/// Formats ACLs as sentences: `allow User:alice read,write on topic orders`.
pub fn summaries<'a>(acls: impl IntoIterator<Item = &'a Acl>) -> Vec<String> {
    let summary = |(key, operations): (AclGroupKey, BTreeSet<Operation>)| {
        let from = if key.host == WILDCARD {
            String::new()
        } else {
            format!(" from {}", key.host)
        };
        let verb = permission_name(key.permission);
        let what = format_operation_set(&operations);
        format!("{verb} {} {what} on {}{from}", key.principal, key.resource)
    };
    group_operations(acls).into_iter().map(summary).collect()
}

/// Returns the arguments that name this ACL in `millrace acl create` and `delete`.
pub fn cli_args(acl: &Acl) -> String {
    let from = if acl.host == WILDCARD {
        String::new()
    } else {
        format!(" --from {}", shell_quote(&acl.host))
    };
    format!(
        "--{} {} --to {} {}{from}",
        permission_name(acl.permission),
        shell_quote(&acl.principal),
        format_operations(&[acl.operation]),
        ResourcePattern::from_acl(acl).cli_args()
    )
}

/// Returns `allow` or `deny`.
pub const fn permission_name(permission: Permission) -> &'static str {
    match permission {
        Permission::Allow => "allow",
        Permission::Deny => "deny",
    }
}

fn format_operation_set(operations: &BTreeSet<Operation>) -> String {
    format_operations(&operations.iter().copied().collect::<Vec<_>>())
}
