//! `millrace acl explain`: reports whether a principal may perform an operation, and why. Uses the same authorizer code
//! as the brokers.

use std::net::{IpAddr, Ipv4Addr};

use clap::Args;
use cli_client::{Cluster, acls};
use cli_io::error::CliError;
use cli_io::terminal::{Style, eprint, print, print_json};
use metadata::principal::Principal;
use metadata::security::{
    Acl, AclFilter, Acls, AuthContext, AuthorizationResult, Operation, PatternFilter, Permission, WILDCARD,
};
use serde::Serialize;

use super::args::{self, operation_name, unsupported_operation};
use super::authorizer_config::{self, AuthorizerConfig};
use super::format::{self, AclView};
use super::pattern::{ResourceArgs, ResourcePattern};

/// The principal of an ACL that applies to all users.
const WILDCARD_PRINCIPAL: &str = "User:*";

/// Arguments of `acl explain`.
#[derive(Debug, Args)]
pub struct ExplainAclArgs {
    /// The principal: User:alice, or User:CN=orders for a certificate.
    #[arg(value_parser = args::parse_principal)]
    pub principal: Principal,
    /// The operation: read, write, create, delete, alter, describe and others.
    #[arg(value_parser = args::parse_operation)]
    pub operation: Operation,
    /// The resource to check.
    #[command(flatten)]
    pub on: ResourceArgs,
    /// The client's IP address; needed only if a matching ACL is restricted to certain addresses.
    #[arg(long, value_name = "ADDRESS")]
    pub from: Option<IpAddr>,
}

impl ExplainAclArgs {
    /// Checks that the arguments name one principal, operation and resource.
    ///
    /// # Errors
    /// Returns a usage error (exit code 2) otherwise.
    pub fn validate(&self) -> Result<AuthorizationQuery, CliError> {
        let invalid = |line: String| Err(CliError::usage(line));
        let patterns = self.on.patterns();
        let [resource] = patterns.as_slice() else {
            return invalid(
                "specify exactly one resource: --topic, --group, --transactional-id or --cluster".to_owned(),
            );
        };
        if !resource.is_single() {
            return invalid(format!(
                "{resource}: specify a single resource, not a wildcard pattern"
            ));
        }
        if let Some(line) = resource
            .validation_error()
            .or_else(|| unsupported_operation(self.operation, resource))
        {
            return invalid(line);
        }
        if self.operation == Operation::All {
            return invalid("all: specify a single operation".to_owned());
        }
        if self.principal.name == WILDCARD {
            return invalid(format!("{}: specify a single user", self.principal));
        }
        Ok(AuthorizationQuery {
            principal: self.principal.clone(),
            operation: self.operation,
            resource: resource.clone(),
            host: self.from,
        })
    }
}

/// A validated authorization query.
#[derive(Debug)]
pub struct AuthorizationQuery {
    principal: Principal,
    operation: Operation,
    resource: ResourcePattern,
    host: Option<IpAddr>,
}

/// The result of a query.
#[derive(Debug, PartialEq, Eq, Serialize)]
pub struct AuthorizationView {
    pub allowed: bool,
    because: String,
    /// The deciding ACL, if any.
    rule: Option<AclView>,
    /// The command that would turn a denial into an approval.
    pub command: Option<String>,
    /// Settings that could not be read and might change the result.
    pub unseen: Option<String>,
}

impl AuthorizationView {
    /// Returns the decision and its reason.
    pub fn sentence(&self, query: &AuthorizationQuery) -> String {
        let principal = &query.principal;
        let operation = operation_name(query.operation);
        let resource = &query.resource;
        let (yes, may) = if self.allowed {
            ("yes", "may")
        } else {
            ("no", "may not")
        };
        format!(
            "{yes}: {principal} {may} {operation} {resource}: {}",
            self.because
        )
    }
}

/// Evaluates the query and prints the result.
///
/// # Errors
/// Returns [`CliError::Negative`] if access is denied. Also fails if the cluster is unreachable or rejects the request.
pub async fn run(cluster: &mut Cluster, query: &AuthorizationQuery, style: Style) -> Result<(), CliError> {
    let view = explain(cluster, query).await?;
    match style {
        Style::Json => print_json(&view),
        Style::Text => {
            print(&view.sentence(query));
            if let Some(command) = &view.command {
                print(&format!("  {command}"));
            }
            if let Some(unseen) = &view.unseen {
                eprint(unseen);
            }
        }
    }
    if view.allowed {
        Ok(())
    } else {
        Err(CliError::Negative)
    }
}

/// Evaluates the query.
///
/// # Errors
/// Fails if the cluster is unreachable or rejects the request.
pub async fn explain(
    cluster: &mut Cluster,
    query: &AuthorizationQuery,
) -> Result<AuthorizationView, CliError> {
    Ok(match fetch_acls(cluster, query).await? {
        None => AuthorizationView {
            allowed: true,
            because: "the cluster has no authorizer, so all operations are allowed".to_owned(),
            rule: None,
            command: None,
            unseen: None,
        },
        Some(acls) => evaluate(query, &acls, authorizer_config::fetch(cluster).await)?,
    })
}

/// Returns every ACL that matches the resource, or `None` if the cluster has no authorizer.
async fn fetch_acls(cluster: &mut Cluster, query: &AuthorizationQuery) -> Result<Option<Acls>, CliError> {
    let filter = AclFilter {
        resource_type: Some(query.resource.resource_type),
        pattern: PatternFilter::Match,
        name: Some(query.resource.name.clone()),
        ..AclFilter::default()
    };
    let found = acls::describe_if_enabled(cluster.any(), &filter).await?;
    Ok(found.map(|found| {
        let mut acls = Acls::default();
        for acl in found.acls {
            acls.insert(acl);
        }
        acls
    }))
}

fn evaluate(
    query: &AuthorizationQuery,
    acls: &Acls,
    config: AuthorizerConfig,
) -> Result<AuthorizationView, CliError> {
    let context = AuthContext {
        principal: &query.principal,
        host: query.client_address(acls)?,
    };
    let resource = &query.resource;
    let result = config.authorizer.authorize(
        acls,
        context,
        query.operation,
        resource.resource_type,
        &resource.name,
    );
    let describe = |acl: &Acl| format!("matched by the ACL \"{}\"", format::summaries([acl]).concat());
    let (because, deciding_acl, command) = match result {
        AuthorizationResult::SuperUser => ("the principal is listed in super.users".to_owned(), None, None),
        AuthorizationResult::AllowedBy(acl) => (describe(acl), Some(acl), None),
        AuthorizationResult::NoAclFound => (
            "the resource has no ACL, and allow.everyone.if.no.acl.found is true".to_owned(),
            None,
            None,
        ),
        AuthorizationResult::DeniedBy(acl) => (
            format!(
                "{}; to remove this ACL for every principal it covers, run:",
                describe(acl)
            ),
            Some(acl),
            Some(format!("millrace acl delete {}", format::cli_args(acl))),
        ),
        AuthorizationResult::DefaultDeny => (
            "no ACL allows the operation; to add one, run:".to_owned(),
            None,
            Some(format!(
                "millrace acl create {}",
                format::cli_args(&query.missing_acl())
            )),
        ),
    };
    let allowed = result.is_allowed();
    Ok(AuthorizationView {
        allowed,
        because,
        rule: deciding_acl.map(format::view),
        command: command.as_deref().map(cli_client::advice::complete_command),
        // Unknown settings cannot turn an approval into a denial.
        unseen: if allowed { None } else { config.unknown_reason },
    })
}

impl AuthorizationQuery {
    /// Returns the client address to evaluate. Any address will do if no applicable ACL is restricted by address.
    fn client_address(&self, acls: &Acls) -> Result<IpAddr, CliError> {
        if let Some(from) = self.host {
            return Ok(from);
        }
        let own = self.principal.to_string();
        let applies = |acl: &&Acl| {
            let is_for_principal = acl.principal == own || acl.principal == WILDCARD_PRINCIPAL;
            let is_for_operation = [self.operation, Operation::All].contains(&acl.operation);
            is_for_principal
                && (is_for_operation || acl.operation.implies(self.operation))
                && acl.host != WILDCARD
        };
        match acls.iter().find(applies) {
            None => Ok(IpAddr::V4(Ipv4Addr::LOCALHOST)),
            Some(acl) => Err(CliError::usage(format!(
                "the result depends on the client address because of the ACL \"{}\"; specify --from ADDRESS",
                format::summaries([acl]).concat()
            ))),
        }
    }

    /// Returns the ACL that would allow the operation.
    fn missing_acl(&self) -> Acl {
        Acl {
            resource_type: self.resource.resource_type,
            pattern_type: self.resource.pattern_type,
            name: self.resource.name.clone(),
            principal: self.principal.to_string(),
            host: WILDCARD.to_owned(),
            operation: self.operation,
            permission: Permission::Allow,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use metadata::security::{Authorizer, PatternType, ResourceType};

    fn test_query(from: Option<&str>) -> AuthorizationQuery {
        AuthorizationQuery {
            principal: Principal::user("alice"),
            operation: Operation::Read,
            resource: ResourcePattern {
                resource_type: ResourceType::Topic,
                pattern_type: PatternType::Literal,
                name: "orders".to_owned(),
            },
            host: from.map(|from| from.parse().unwrap()),
        }
    }

    fn acls(entries: &[Acl]) -> Acls {
        let mut acls = Acls::default();
        for acl in entries {
            acls.insert(acl.clone());
        }
        acls
    }

    fn policy(super_users: &[&str], is_open: bool, unseen: Option<&str>) -> AuthorizerConfig {
        AuthorizerConfig {
            authorizer: Authorizer {
                super_users: super_users.iter().map(|user| user.parse().unwrap()).collect(),
                allow_if_no_acl_found: is_open,
            },
            unknown_reason: unseen.map(str::to_owned),
        }
    }

    #[test]
    fn denial_suggests_the_command_that_adds_the_acl() {
        let view = evaluate(
            &test_query(None),
            &Acls::default(),
            policy(&[], false, Some("hidden")),
        )
        .unwrap();
        assert!(!view.allowed);
        assert_eq!(
            view.command.as_deref(),
            Some("millrace acl create --allow User:alice --to read --topic orders")
        );
        assert_eq!(view.unseen.as_deref(), Some("hidden"), "he may be a super user");

        let added = acls(&[test_query(None).missing_acl()]);
        let view = evaluate(&test_query(None), &added, policy(&[], false, Some("hidden"))).unwrap();
        assert!(view.allowed && view.unseen.is_none(), "{view:?}");
        assert!(
            view.because.contains("allow User:alice read on topic orders"),
            "{view:?}"
        );
    }

    #[test]
    fn super_users_and_allow_everyone_apply_without_acls() {
        let nothing = Acls::default();
        for (config, part) in [
            (policy(&["User:alice"], false, None), "super.users"),
            (policy(&[], true, None), "allow.everyone.if.no.acl.found"),
        ] {
            let view = evaluate(&test_query(None), &nothing, config).unwrap();
            assert!(view.allowed && view.because.contains(part), "{view:?}");
        }
    }

    #[test]
    fn host_specific_acl_requires_the_from_flag() {
        let denied = Acl {
            principal: WILDCARD_PRINCIPAL.to_owned(),
            host: "10.0.0.0/8".to_owned(),
            permission: Permission::Deny,
            ..test_query(None).missing_acl()
        };
        let entries = acls(&[test_query(None).missing_acl(), denied]);
        let open = || policy(&[], false, None);
        let rejected = evaluate(&test_query(None), &entries, open()).unwrap_err();
        assert!(
            rejected.exit_code() == 2 && rejected.to_string().contains("--from ADDRESS"),
            "{rejected}"
        );
        assert!(
            evaluate(&test_query(Some("11.0.0.1")), &entries, open())
                .unwrap()
                .allowed
        );
        let view = evaluate(&test_query(Some("10.0.0.1")), &entries, open()).unwrap();
        assert_eq!(
            view.command.as_deref(),
            Some("millrace acl delete --deny 'User:*' --to read --topic orders --from 10.0.0.0/8")
        );
    }
}
