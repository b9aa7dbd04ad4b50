//! Parses the ACL entries of a cluster file.

use std::collections::BTreeSet;

use metadata::principal::Principal;
use metadata::security::{Acl, Operation, Permission, ResourceType, WILDCARD};

use super::fields::{Fields, comma_list};
use super::yaml::{Mistake, Node, Value};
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

/// The memory that the ACLs of one file may take, which is enough for about 500,000.
const ACL_BYTES_MAX: usize = 128 << 20;
/// The memory of an ACL without its texts.
const BYTES_PER_ACL: usize = 230;

/// An entry whose lists are not multiplied yet.
struct AclEntry<'a> {
    node: &'a Node,
    permission: Permission,
    principals: Vec<String>,
    operations: Vec<Operation>,
    hosts: Vec<String>,
    patterns: Vec<ResourcePattern>,
    problems: Vec<String>,
}

/// Expands the entries of a file into their ACLs, unless it has a mistake. One that can never match causes only a warning,
/// because an exported cluster may have it.
pub fn read_acls(nodes: &[Node], mistakes: &mut Vec<Mistake>, warnings: &mut Vec<Mistake>) -> BTreeSet<Acl> {
    let mut entries = Vec::new();
    let mut size_bytes: usize = 0;
    for node in nodes {
        match read_entry(node) {
            Ok(entry) => {
                size_bytes = size_bytes.saturating_add(entry.expanded_bytes());
                entries.push(entry);
            }
            Err(mistake) => mistakes.push(mistake),
        }
        if size_bytes > ACL_BYTES_MAX {
            mistakes.push(node.mistake(
                "the entries up to this one expand to more than 128 MiB, which is about 500,000 ACLs; use prefixes such as `orders.*`",
            ));
            break;
        }
    }
    if !mistakes.is_empty() {
        return BTreeSet::new();
    }
    entries
        .into_iter()
        .flat_map(|entry| entry.expand(warnings))
        .collect()
}

fn read_entry(entry: &Node) -> Result<AclEntry<'_>, Mistake> {
    let fields = Fields::read(entry, &KEYS)?;
    let (permission, principals) = match (fields.get("allow"), fields.get("deny")) {
        (Some(principals), None) => (Permission::Allow, principals),
        (None, Some(principals)) => (Permission::Deny, principals),
        _ => {
            return Err(entry
                .mistake("an ACL needs either allow or deny, followed by a principal such as User:alice"));
        }
    };
    let mut problems = Vec::new();
    let principals = read_names(principals, split_principals, &mut problems)?
        .iter()
        .map(|name| read_principal(name).map_err(|reason| principals.mistake(reason)))
        .collect::<Result<Vec<_>, _>>()?;
    let operations = comma_list(fields.require("operations")?, parse_operation)?;
    let hosts = match fields.get("from") {
        Some(node) => read_hosts(node, &mut problems)?,
        None => vec![WILDCARD.to_owned()],
    };
    let patterns = read_patterns(&fields, &mut problems)?;
    let count = [principals.len(), operations.len(), hosts.len(), patterns.len()]
        .into_iter()
        .fold(1, usize::saturating_mul);
    if !(1..=ACLS_PER_ENTRY_MAX).contains(&count) {
        return Err(entry.mistake(format!(
            "an entry needs a principal and a topic, group, transactional-id or `cluster: true`, and may combine them into at most {ACLS_PER_ENTRY_MAX} ACLs"
        )));
    }
    problems.extend(principals.iter().filter_map(principal_error));
    for principal in principals
        .iter()
        .filter(|principal| principal.name.starts_with(' '))
    {
        problems.push(format!(
            "the name of {:?} starts with a space; remove it",
            principal.to_string()
        ));
    }
    problems.extend(hosts.iter().filter_map(|host| host_error(host)));
    problems.extend(patterns.iter().filter_map(ResourcePattern::validation_error));
    Ok(AclEntry {
        node: entry,
        permission,
        principals: principals.iter().map(ToString::to_string).collect(),
        operations,
        hosts,
        patterns,
        problems,
    })
}

impl AclEntry<'_> {
    fn expanded_bytes(&self) -> usize {
        let count = self.principals.len() * self.operations.len() * self.hosts.len() * self.patterns.len();
        let total = |texts: &[String]| texts.iter().map(String::len).sum::<usize>() * (count / texts.len());
        let names: usize = self.patterns.iter().map(|pattern| pattern.name.len()).sum();
        count * BYTES_PER_ACL
            + total(&self.principals)
            + total(&self.hosts)
            + names * (count / self.patterns.len())
    }

    fn expand(mut self, warnings: &mut Vec<Mistake>) -> Vec<Acl> {
        let mut acls = Vec::new();
        for pattern in &self.patterns {
            for &operation in &self.operations {
                self.problems.extend(unsupported_operation(operation, pattern));
                for principal in &self.principals {
                    acls.extend(self.hosts.iter().map(|host| Acl {
                        resource_type: pattern.resource_type,
                        pattern_type: pattern.pattern_type,
                        name: pattern.name.clone(),
                        principal: principal.clone(),
                        host: host.clone(),
                        operation,
                        permission: self.permission,
                    }));
                }
            }
        }
        warnings.extend(
            self.problems
                .into_iter()
                .map(|problem| self.node.mistake(problem)),
        );
        acls
    }
}

/// Reads a list, whose entries are taken as they are, or a single text, which `split` may divide at its commas.
fn read_names(
    node: &Node,
    split: fn(&str) -> Vec<&str>,
    problems: &mut Vec<String>,
) -> Result<Vec<String>, Mistake> {
    let Value::Text(text) = &*node.value else {
        return node.items().iter().map(Node::text).collect();
    };
    let names = if text.contains([',', ';']) {
        split(text)
    } else {
        vec![text.as_str()]
    };
    // The name of a certificate, such as CN=a,OU=b, always has commas.
    for name in names
        .iter()
        .filter(|name| name.contains(',') && !name.contains('='))
    {
        problems.push(format!(
            "{name:?} is read as one name; write several as [a, b], or put this one in brackets and quotes"
        ));
    }
    Ok(names.into_iter().map(str::to_owned).collect())
}

/// Commas separate addresses even within one entry of a list.
fn read_hosts(node: &Node, problems: &mut Vec<String>) -> Result<Vec<String>, Mistake> {
    let is_address = |host: &String| host != WILDCARD && host_error(host).is_none();
    match comma_list(node, |host| Ok(host.to_owned())) {
        Ok(hosts) if hosts.iter().all(is_address) => Ok(hosts),
        _ => read_names(node, split_at_commas, problems),
    }
}

fn read_principal(text: &str) -> Result<Principal, String> {
    if text.contains('=') && !text.contains(':') {
        return Err(format!(
            "{text:?} is only a part of a certificate's name; write ['User:CN=a,OU=b'] with quotes"
        ));
    }
    parse_principal(text)
}

fn split_at_commas(text: &str) -> Vec<&str> {
    text.split(',')
        .map(str::trim)
        .filter(|part| !part.is_empty())
        .collect()
}

/// Splits only at the commas and semicolons that another principal follows.
fn split_principals(text: &str) -> Vec<&str> {
    let mut principals = Vec::new();
    let mut start = 0;
    for (at, _) in text.match_indices([',', ';']) {
        if text[at + 1..].trim_start().starts_with("User:") {
            principals.push(text[start..at].trim());
            start = at + 1;
        }
    }
    principals.push(text[start..].trim_start());
    principals
}

fn read_patterns(fields: &Fields, problems: &mut Vec<String>) -> Result<Vec<ResourcePattern>, Mistake> {
    let is_literal = fields.flag("literal")?;
    let mut patterns: Vec<_> = fields
        .flag("cluster")?
        .then(ResourcePattern::cluster)
        .into_iter()
        .collect();
    for &resource_type in ResourceType::ALL
        .iter()
        .filter(|resource_type| **resource_type != ResourceType::Cluster)
    {
        let Some(node) = fields.get(&type_name(resource_type)) else {
            continue;
        };
        // Only topics cannot have a comma in their name.
        let names = match resource_type {
            ResourceType::Topic => read_names(node, split_at_commas, problems)?,
            _ => read_names(node, |text| vec![text], problems)?,
        };
        patterns.extend(
            names
                .iter()
                .map(|name| ResourcePattern::parse(resource_type, name, is_literal)),
        );
    }
    Ok(patterns)
}
