//! What is decided by the rules, as Kafka's `StandardAuthorizer` does it (R4.53 to R4.57). One function decides, for those who
//! serve and for those who explain.

use core::net::IpAddr;

use super::acl::{Acl, WILDCARD};
use super::acls::Acls;
use super::hosts::host_matches;
use super::types::{Operation, PatternType, Permission, ResourceType};
use crate::principal::Principal;

/// Everybody, as a rule names him.
const WILDCARD_PRINCIPAL: &str = "User:*";

/// How a cluster decides, beside its rules.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[doc(alias = "StandardAuthorizer")]
pub struct Authorizer {
    /// `super.users`: they may do everything.
    pub super_users: Vec<Principal>,
    /// `allow.everyone.if.no.acl.found`: what no rule names is open to everybody.
    pub allow_if_no_acl_found: bool,
}

/// Who asks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(alias = "AuthorizableRequestContext")]
pub struct AuthContext<'a> {
    /// As whom he is known.
    pub principal: &'a Principal,
    /// From where.
    pub host: IpAddr,
}

/// What was decided, and why.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AuthorizationResult<'a> {
    /// He is one of `super.users`.
    SuperUser,
    /// A rule forbids it; none that allows it counts.
    DeniedBy(&'a Acl),
    /// A rule allows it.
    AllowedBy(&'a Acl),
    /// No rule names the resource, and what none names is open.
    NoAclFound,
    /// No rule allows it.
    DefaultDeny,
}

impl AuthorizationResult<'_> {
    /// Whether he may.
    #[must_use]
    pub fn is_allowed(self) -> bool {
        matches!(
            self,
            AuthorizationResult::SuperUser
                | AuthorizationResult::AllowedBy(_)
                | AuthorizationResult::NoAclFound
        )
    }
}

impl Authorizer {
    /// Whether somebody is one of `super.users`.
    #[must_use]
    pub fn is_super_user(&self, principal: &Principal) -> bool {
        self.super_users.contains(principal)
    }

    /// Decides whether somebody may do something to a resource.
    #[must_use]
    pub fn authorize<'a>(
        &self,
        acls: &'a Acls,
        context: AuthContext<'_>,
        operation: Operation,
        resource_type: ResourceType,
        name: &str,
    ) -> AuthorizationResult<'a> {
        if self.is_super_user(context.principal) {
            return AuthorizationResult::SuperUser;
        }
        let principal_name = context.principal.to_string();
        let mut allowed = None;
        for principal in [principal_name.as_str(), WILDCARD_PRINCIPAL] {
            let matching = acls.for_resource(resource_type, name, Some(principal));
            for acl in matching.filter(|acl| host_matches(&acl.host, context.host)) {
                match acl.permission {
                    Permission::Deny if operation_matches(acl.operation, operation) => {
                        return AuthorizationResult::DeniedBy(acl);
                    }
                    Permission::Allow
                        if operation_matches(acl.operation, operation)
                            || acl.operation.implies(operation) =>
                    {
                        allowed.get_or_insert(acl);
                    }
                    _ => {}
                }
            }
        }
        match allowed {
            Some(acl) => AuthorizationResult::AllowedBy(acl),
            // Any rule about the resource ends this, also another user's.
            None if self.allow_if_no_acl_found
                && acls.for_resource(resource_type, name, None).next().is_none() =>
            {
                AuthorizationResult::NoAclFound
            }
            None => AuthorizationResult::DefaultDeny,
        }
    }

    /// Whether there can be a resource of a type to which somebody may do something (R4.57): an idempotent producer need not say
    /// where he will write.
    #[must_use]
    pub fn authorize_by_resource_type(
        &self,
        acls: &Acls,
        context: AuthContext<'_>,
        operation: Operation,
        resource_type: ResourceType,
    ) -> bool {
        if self.is_super_user(context.principal) {
            return true;
        }
        let principal_name = context.principal.to_string();
        let applies = |acl: &&Acl| {
            (acl.principal == principal_name || acl.principal == WILDCARD_PRINCIPAL)
                && operation_matches(acl.operation, operation)
                && host_matches(&acl.host, context.host)
        };
        let (mut denied, mut allowed): (Vec<&Acl>, Vec<&Acl>) = (Vec::new(), Vec::new());
        for acl in acls.for_resource_type(resource_type).filter(applies) {
            match acl.permission {
                Permission::Deny => denied.push(acl),
                Permission::Allow => allowed.push(acl),
            }
        }
        let is_wildcard = |acl: &&Acl| acl.pattern_type == PatternType::Literal && acl.name == WILDCARD;
        if denied.iter().any(is_wildcard) {
            return false;
        }
        let is_dominated = |acl: &Acl| {
            denied.iter().any(|denied| match denied.pattern_type {
                PatternType::Prefixed => acl.name.starts_with(&denied.name),
                PatternType::Literal => acl.pattern_type == PatternType::Literal && acl.name == denied.name,
            })
        };
        let any_allowed = allowed.iter().any(|acl| is_wildcard(acl) || !is_dominated(acl));
        any_allowed || (self.allow_if_no_acl_found && acls.for_resource_type(resource_type).next().is_none())
    }
}

fn operation_matches(granted: Operation, requested: Operation) -> bool {
    granted == Operation::All || granted == requested
}
