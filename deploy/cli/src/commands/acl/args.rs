//! Rules as people say them: who, what, on which resources, from where.
//!
//! Must not: ask a cluster.

use std::collections::BTreeSet;
use std::net::IpAddr;

use clap::Args;
use metadata::principal::Principal;
use metadata::security::{Acl, AclFilter, Operation, PatternFilter, Permission, ResourceType, WILDCARD};

use super::pattern::{ResourceArgs, ResourcePattern};
use crate::error::CliError;

/// Everybody that logs in, and whoever does not.
const USER_TYPE: &str = "User";

/// One or more rules.
#[derive(Debug, Clone, Default, Args)]
pub struct AclArgs {
    /// Who may: User:alice, User:CN=orders for a certificate, 'User:*' for everybody. May be repeated.
    #[arg(long, value_name = "PRINCIPAL", value_parser = parse_principal, conflicts_with = "deny")]
    pub allow: Vec<Principal>,
    /// Who may not, whatever other rules allow.
    #[arg(long, value_name = "PRINCIPAL", value_parser = parse_principal)]
    pub deny: Vec<Principal>,
    /// What: read, write, create, delete, alter, describe, describe-configs, alter-configs and others, or all.
    #[arg(long, value_name = "OPERATION,…", value_delimiter = ',', value_parser = parse_operation,
        conflicts_with_all = ["producer", "consumer"])]
    pub to: Vec<Operation>,
    /// What a producer needs: to write, describe and create its topics, and its transactional ids where it has some.
    #[arg(long, conflicts_with = "deny")]
    pub producer: bool,
    /// What a consumer needs: to read and describe its topics, and to read its groups.
    #[arg(long, conflicts_with = "deny")]
    pub consumer: bool,
    /// On which resources.
    #[command(flatten)]
    pub on: ResourceArgs,
    /// Only from this address, or from a range such as 10.0.0.0/8; from everywhere unless given. May be repeated.
    #[arg(long, value_name = "ADDRESS")]
    pub from: Vec<String>,
}

impl AclArgs {
    /// Every rule that is named, one for each operation.
    ///
    /// # Errors
    /// With exit code 2, where something is missing or does not fit together.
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
        match errors.is_empty() {
            true => Ok(all),
            false => Err(CliError::Usage(errors.into_iter().collect())),
        }
    }

    /// Whatever says at least this, one filter for each combination.
    ///
    /// # Errors
    /// With exit code 2, where nothing is said of whom or what the rules are about.
    pub fn to_filters(&self) -> Result<Vec<AclFilter>, CliError> {
        if self.producer || self.consumer {
            let line = "--all removes ACLs regardless of their operations; omit --producer and --consumer";
            return Err(CliError::Usage(vec![line.to_owned()]));
        }
        let patterns = self.on.patterns();
        let principals = self.principals();
        if patterns.is_empty() && principals.is_empty() {
            let line = "--all requires a principal (--allow, --deny) or a resource (such as --topic); it cannot \
             remove every ACL";
            return Err(CliError::Usage(vec![line.to_owned()]));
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

    /// Why rules like these would never hold, or for something else than is meant.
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
        } else {
            expect(
                !on.patterns().is_empty(),
                "missing resource: use --topic, --group, --transactional-id or --cluster",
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
        match self.from.is_empty() {
            true => vec![WILDCARD],
            false => self.from.iter().map(String::as_str).collect(),
        }
    }

    /// What is to be allowed or denied on such a resource; for clients what `kafka-acls` gives them.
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

/// Each filter once for each of these; as it is where there are none.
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

/// Only this rule.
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

/// Why an operation means nothing for a kind of resource.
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

/// An operation, as it is written here: `describe-configs`.
pub fn operation_name(operation: Operation) -> String {
    operation.name().to_lowercase().replace('_', "-")
}

/// Several, as `--to` takes them.
pub fn format_operations(operations: &[Operation]) -> String {
    let words: Vec<String> = operations.iter().map(|item| operation_name(*item)).collect();
    words.join(",")
}

/// Reads an operation, also as Kafka's tools write it: `DescribeConfigs`, `DESCRIBE_CONFIGS`.
///
/// # Errors
/// With all that there are.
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

/// Reads who somebody is.
///
/// # Errors
/// With how it is written.
pub fn parse_principal(text: &str) -> Result<Principal, String> {
    text.parse()
        .map_err(|()| format!("{text:?} is not a valid principal; did you mean {USER_TYPE}:{text}?"))
}

/// Why nobody is ever called so.
fn principal_error(principal: &Principal) -> Option<String> {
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

/// Why nobody ever comes from there.
fn host_error(text: &str) -> Option<String> {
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
    use crate::args::{Cli, Command};
    use crate::commands::acl::AclCommand;
    use clap::Parser as _;

    /// The rules of a command line without the words in front.
    fn parse_args(line: &str) -> AclArgs {
        let words = ["millrace", "acl", "add"].into_iter().chain(line.split(' '));
        match Cli::try_parse_from(words).unwrap().command {
            Command::Acl {
                command: AclCommand::Add { rules: acl_args, .. },
            } => acl_args,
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

    /// As `kafka-acls --producer` and `--consumer` do it.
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

    /// `kafka-acls` asks before it does so; here it cannot be said.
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
