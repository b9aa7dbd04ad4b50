//! ACLs as command-line arguments: principals, operations, resources and hosts.
//!
//! This module must not query a cluster.

use std::collections::BTreeSet;
use std::net::IpAddr;

use clap::Args;
use cli_io::error::CliError;
use metadata::principal::Principal;
use metadata::security::{Acl, AclFilter, Operation, PatternFilter, Permission, ResourceType, WILDCARD};

use super::pattern::{ResourceArgs, ResourcePattern};

/// The principal type of every client, authenticated or not.
const USER_TYPE: &str = "User";

/// Arguments that describe one or more ACLs.
#[derive(Debug, Clone, Default, Args)]
pub struct AclArgs {
    /// Principal to allow: User:alice, User:CN=orders for a certificate, or 'User:*' for all. May be repeated.
    #[arg(long, value_name = "PRINCIPAL", value_parser = parse_principal, conflicts_with = "deny")]
    pub allow: Vec<Principal>,
    /// Principal to deny, even if other ACLs allow it.
    #[arg(long, value_name = "PRINCIPAL", value_parser = parse_principal)]
    pub deny: Vec<Principal>,
    /// Operations: read, write, create, delete, alter, describe, describe-configs, alter-configs and others, or all.
    #[arg(long, value_name = "OPERATION,…", value_delimiter = ',', value_parser = parse_operation,
        conflicts_with_all = ["producer", "consumer"])]
    pub to: Vec<Operation>,
    /// Allow what a producer needs: write, describe and create on its topics, and write and describe on any
    /// transactional ids.
    #[arg(long, conflicts_with = "deny")]
    pub producer: bool,
    /// Allow what a consumer needs: read and describe on its topics, and read on its groups.
    #[arg(long, conflicts_with = "deny")]
    pub consumer: bool,
    /// The resources that the ACLs apply to.
    #[command(flatten)]
    pub on: ResourceArgs,
    /// Apply only to clients from this IP address or range, such as 10.0.0.0/8; by default, to all addresses. May be
    /// repeated.
    #[arg(long, value_name = "ADDRESS")]
    pub from: Vec<String>,
}

impl AclArgs {
    /// Expands the arguments into ACLs, one per operation.
    ///
    /// # Errors
    /// Returns a usage error (exit code 2) if arguments are missing or conflict.
    pub fn to_acls(&self) -> Result<BTreeSet<Acl>, CliError> {
        let missing = self.missing_args();
        if !missing.is_empty() {
            return Err(CliError::Usage(missing));
        }
        let mut all = BTreeSet::new();
        let mut errors = BTreeSet::new();
        for pattern in self.on.patterns() {
            for operation in self.operations(pattern.resource_type) {
                errors.extend(unsupported_operation(operation, &pattern));
                for (principal, permission) in self.principals() {
                    for host in self.hosts() {
                        all.insert(Acl {
                            resource_type: pattern.resource_type,
                            pattern_type: pattern.pattern_type,
                            name: pattern.name.clone(),
                            principal: principal.to_string(),
                            host: host.to_owned(),
                            operation,
                            permission,
                        });
                    }
                }
            }
        }
        if errors.is_empty() {
            Ok(all)
        } else {
            Err(CliError::Usage(errors.into_iter().collect()))
        }
    }

    /// Returns filters that match every ACL with at least these attributes, one filter per combination.
    ///
    /// # Errors
    /// Returns a usage error (exit code 2) if neither a principal nor a resource is given.
    pub fn to_filters(&self) -> Result<Vec<AclFilter>, CliError> {
        if self.producer || self.consumer {
            let line = "--all removes ACLs regardless of their operations; omit --producer and --consumer";
            return Err(CliError::usage(line));
        }
        let patterns = self.on.patterns();
        let principals = self.principals();
        if patterns.is_empty() && principals.is_empty() {
            let line = "--all requires a principal (--allow, --deny) or a resource (such as --topic); it cannot \
             remove every ACL";
            return Err(CliError::usage(line));
        }
        let mut filters = vec![AclFilter::default()];
        filters = expand_filters(&filters, &patterns, restrict_to_resource);
        filters = expand_filters(&filters, &principals, |filter, (principal, permission)| {
            filter.principal = Some(principal.to_string());
            filter.permission = Some(*permission);
        });
        filters = expand_filters(&filters, &self.to, |filter, operation| {
            filter.operation = Some(*operation);
        });
        filters = expand_filters(&filters, &self.from, |filter, host| {
            filter.host = Some(host.clone());
        });
        Ok(filters)
    }

    /// Returns the reasons why these ACLs would never match, or would match something unintended.
    pub fn validation_errors(&self) -> Vec<String> {
        let patterns = self.on.patterns();
        let patterns = patterns.iter().filter_map(ResourcePattern::validation_error);
        let principals = self.allow.iter().chain(&self.deny).filter_map(principal_error);
        let hosts = self.from.iter().filter_map(|host| host_error(host));
        patterns.chain(principals).chain(hosts).collect()
    }

    fn missing_args(&self) -> Vec<String> {
        let mut lines = Vec::new();
        let mut expect = |is_present: bool, line: &str| {
            if !is_present {
                lines.push(line.to_owned());
            }
        };
        let is_shorthand = self.producer || self.consumer;
        expect(
            !self.principals().is_empty(),
            "missing principal: use --allow User:NAME or --deny User:NAME",
        );
        expect(
            !self.to.is_empty() || is_shorthand,
            "missing operations: use --to (such as --to read,write), --producer or --consumer",
        );
        let on = &self.on;
        if is_shorthand {
            expect(!on.topics.is_empty(), "--producer and --consumer need a --topic");
            let is_valid = self.consumer != on.groups.is_empty();
            expect(
                is_valid,
                "--consumer needs a --group, and --producer does not take one",
            );
            let is_valid = self.producer || on.transactional_ids.is_empty();
            expect(is_valid, "--transactional-id requires --producer");
            expect(
                !on.cluster,
                "--cluster cannot be combined with --producer or --consumer",
            );
            expect(
                on.users.is_empty() && on.tokens.is_empty(),
                "--user and --delegation-token cannot be combined with --producer or --consumer",
            );
        } else {
            expect(
                !on.patterns().is_empty(),
                "missing resource: use --topic, --group, --transactional-id, --user, --delegation-token or --cluster",
            );
        }
        lines
    }

    fn principals(&self) -> Vec<(&Principal, Permission)> {
        let allowed = self.allow.iter().map(|item| (item, Permission::Allow));
        let denied = self.deny.iter().map(|item| (item, Permission::Deny));
        allowed.chain(denied).collect()
    }

    fn hosts(&self) -> Vec<&str> {
        if self.from.is_empty() {
            vec![WILDCARD]
        } else {
            self.from.iter().map(String::as_str).collect()
        }
    }

    /// Returns the operations for a resource type. `--producer` and `--consumer` expand as in `kafka-acls`.
    fn operations(&self, on: ResourceType) -> Vec<Operation> {
        use Operation::{Create, Describe, Read, Write};
        let mut all = self.to.clone();
        if self.producer {
            all.extend(match on {
                ResourceType::Topic => &[Write, Describe, Create][..],
                ResourceType::TransactionalId => &[Write, Describe],
                _ => &[],
            });
        }
        if self.consumer {
            all.extend(match on {
                ResourceType::Topic => &[Read, Describe][..],
                ResourceType::Group => &[Read],
                _ => &[],
            });
        }
        all
    }
}

/// Returns the cross product of `filters` and `over`, or `filters` unchanged if `over` is empty.
fn expand_filters<T>(
    filters: &[AclFilter],
    over: &[T],
    narrow: impl Fn(&mut AclFilter, &T),
) -> Vec<AclFilter> {
    if over.is_empty() {
        return filters.to_vec();
    }
    let narrowed = |filter: &AclFilter| -> Vec<AclFilter> {
        let entry = |item: &T| {
            let mut filter = filter.clone();
            narrow(&mut filter, item);
            filter
        };
        over.iter().map(entry).collect()
    };
    filters.iter().flat_map(narrowed).collect()
}

fn restrict_to_resource(filter: &mut AclFilter, pattern: &ResourcePattern) {
    filter.resource_type = Some(pattern.resource_type);
    filter.pattern = PatternFilter::Only(pattern.pattern_type);
    filter.name = Some(pattern.name.clone());
}

/// Returns a filter that matches only this ACL.
pub fn exact_filter(acl: &Acl) -> AclFilter {
    AclFilter {
        resource_type: Some(acl.resource_type),
        pattern: PatternFilter::Only(acl.pattern_type),
        name: Some(acl.name.clone()),
        principal: Some(acl.principal.clone()),
        host: Some(acl.host.clone()),
        operation: Some(acl.operation),
        permission: Some(acl.permission),
    }
}

/// Returns an error message if the operation does not apply to the resource type.
pub fn unsupported_operation(operation: Operation, on: &ResourcePattern) -> Option<String> {
    let supported = on.resource_type.operations();
    let is_supported = operation == Operation::All || supported.contains(&operation);
    (!is_supported).then(|| {
        format!(
            "operation {} does not apply to {on}; valid operations: {}",
            operation_name(operation),
            format_operations(supported)
        )
    })
}

/// Returns the command-line spelling of an operation, such as `describe-configs`.
pub fn operation_name(operation: Operation) -> String {
    operation.name().to_lowercase().replace('_', "-")
}

/// Formats operations as a list for `--to`.
pub fn format_operations(operations: &[Operation]) -> String {
    let words: Vec<String> = operations.iter().map(|item| operation_name(*item)).collect();
    words.join(",")
}

/// Parses an operation. Also accepts the spellings of Kafka's tools: `DescribeConfigs`, `DESCRIBE_CONFIGS`.
///
/// # Errors
/// Returns a message that lists the valid operations.
pub fn parse_operation(text: &str) -> Result<Operation, String> {
    let normalize = |text: &str| -> String {
        let plain = text.chars().filter(|ch| !"-_ ".contains(*ch));
        plain.flat_map(char::to_lowercase).collect()
    };
    let found = Operation::ALL
        .iter()
        .find(|item| normalize(item.name()) == normalize(text));
    found.copied().ok_or_else(|| {
        format!(
            "unknown operation {text:?}; expected one of {}",
            format_operations(Operation::ALL)
        )
    })
}

/// Parses a principal.
///
/// # Errors
/// Returns a message that shows the expected form.
pub fn parse_principal(text: &str) -> Result<Principal, String> {
    text.parse()
        .map_err(|()| format!("{text:?} is not a valid principal; did you mean {USER_TYPE}:{text}?"))
}

/// Returns an error message if no client could have this principal.
pub fn principal_error(principal: &Principal) -> Option<String> {
    if principal.kind != USER_TYPE {
        return Some(format!(
            "{principal}: the only principal type is {USER_TYPE}; use {USER_TYPE}:{}",
            principal.name
        ));
    }
    let is_pattern = principal.name != WILDCARD && principal.name.ends_with(WILDCARD);
    is_pattern.then(|| {
        format!("{principal}: ACLs match users only by their full name; use {USER_TYPE}:* for all users")
    })
}

/// Returns an error message if no client could have this address.
pub fn host_error(text: &str) -> Option<String> {
    let is_range = || {
        let (base, bits) = text.split_once('/')?;
        let width = match base.parse().ok()? {
            IpAddr::V4(_) => 32,
            IpAddr::V6(_) => 128,
        };
        bits.parse::<u8>().ok().filter(|bits| *bits <= width)
    };
    let is_known = text == WILDCARD || text.parse::<IpAddr>().is_ok() || is_range().is_some();
    (!is_known).then(|| {
        format!(
            "--from {text}: expected an IP address or range, such as 10.1.2.3 or 10.0.0.0/8; host names \
             are not supported"
        )
    })
}

#[cfg(test)]
mod tests {
    use super::super::format;
    use super::*;
    use crate::acl::AclCommand;
    use clap::{FromArgMatches as _, Subcommand as _};

    /// Parses the arguments that follow `millrace acl create`.
    fn parse_args(line: &str) -> AclArgs {
        let words = ["acl", "add"].into_iter().chain(line.split(' '));
        let matches = AclCommand::augment_subcommands(clap::Command::new("acl"))
            .try_get_matches_from(words)
            .unwrap();
        match AclCommand::from_arg_matches(&matches).unwrap() {
            AclCommand::Add(args) => args.rules,
            other => panic!("{other:?} adds nothing"),
        }
    }

    fn summarize(line: &str) -> Vec<String> {
        format::summaries(&parse_args(line).to_acls().unwrap())
    }

    #[test]
    fn one_acl_is_created_per_operation_and_resource() {
        let line = "--allow User:alice --allow User:CN=b,O=Shop --to read,Describe --topic orders --topic o* --from 10.0.0.0/8";
        assert_eq!(parse_args(line).to_acls().unwrap().len(), 8);
        assert_eq!(
            summarize("--deny User:* --to ALTER_CONFIGS,all --cluster"),
            ["deny User:* all,alter-configs on cluster"]
        );
    }

    /// Matches `kafka-acls --producer` and `--consumer`.
    #[test]
    fn producer_and_consumer_shorthands_expand_like_kafka_acls() {
        assert_eq!(
            summarize("--allow User:a --producer --topic t --transactional-id x*"),
            [
                "allow User:a write,create,describe on topic t",
                "allow User:a write,describe on transactional id x*"
            ]
        );
        assert_eq!(
            summarize("--allow User:a --consumer --topic t --group g"),
            [
                "allow User:a read,describe on topic t",
                "allow User:a read on group g"
            ]
        );
    }

    #[test]
    fn missing_or_conflicting_arguments_are_reported() {
        for (line, part) in [
            ("--to read --topic t", "missing principal"),
            ("--allow User:a --topic t", "missing operations"),
            ("--allow User:a --to read", "missing resource"),
            (
                "--allow User:a --consumer --topic t",
                "--consumer needs a --group",
            ),
            (
                "--allow User:a --producer --topic t --group g",
                "--producer does not take one",
            ),
            (
                "--allow User:a --to write --topic t --group g",
                "operation write does not apply to group g",
            ),
        ] {
            let rejected = parse_args(line).to_acls().unwrap_err();
            assert!(
                rejected.exit_code() == 2 && rejected.to_string().contains(part),
                "{line}: {rejected}"
            );
        }
    }

    #[test]
    fn acls_that_can_never_match_are_rejected() {
        let errors = |line: &str| parse_args(line).validation_errors().join("\n");
        assert_eq!(
            errors("--allow User:a --to read --topic t --from ::1 --from 10.1.2.3 --from fe80::/10"),
            ""
        );
        for (line, part) in [
            ("--allow user:a --to read --topic t", "use User:a"),
            ("--allow User:a* --to read --topic t", "only by their full name"),
            (
                "--allow User:a --to read --topic t --from shop.example",
                "host names are not supported",
            ),
            (
                "--allow User:a --to read --topic t --from 10.0.0.0/33",
                "host names are not supported",
            ),
            ("--allow User:a --to read --topic a*b", "invalid topic name"),
        ] {
            assert!(errors(line).contains(part), "{line}: {}", errors(line));
        }
    }

    /// `kafka-acls` asks for confirmation before it removes every ACL; this command cannot express that at all.
    #[test]
    fn remove_all_requires_a_principal_or_resource() {
        assert!(AclArgs::default().to_filters().is_err());
        let filters = parse_args("--allow User:a --to read,write --from *")
            .to_filters()
            .unwrap();
        assert_eq!(filters.len(), 2);
        assert!(
            filters
                .iter()
                .all(|filter| filter.principal.as_deref() == Some("User:a") && filter.name.is_none())
        );
    }

    #[test]
    fn cli_args_round_trip() {
        for line in [
            "--allow User:alice --to read --topic orders",
            "--deny User:a --to describe-configs --cluster --from 10.0.0.0/8",
            "--allow User:a --to two-phase-commit --transactional-id x",
        ] {
            let acls = parse_args(line).to_acls().unwrap();
            let displayed: Vec<String> = acls.iter().map(format::cli_args).collect();
            assert_eq!(displayed, [line]);
        }
    }
}
