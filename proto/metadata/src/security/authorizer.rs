//! Authorization by ACLs, equivalent to Kafka's `StandardAuthorizer` (R4.53 to R4.57). Request handling and `explain`
//! use the same function.

use core::net::IpAddr;

use super::acl::{Acl, WILDCARD};
use super::acls::Acls;
use super::hosts::host_matches;
use super::types::{Operation, PatternType, Permission, ResourceType};
use crate::principal::Principal;

/// The ACL principal that matches everyone.
const WILDCARD_PRINCIPAL: &str = "User:*";

/// The authorization settings that apply in addition to the ACLs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[doc(alias = "StandardAuthorizer")]
pub struct Authorizer {
    /// `super.users`: principals that may do everything.
    pub super_users: Vec<Principal>,
    /// `allow.everyone.if.no.acl.found`: a resource without ACLs is open to everyone.
    pub allow_if_no_acl_found: bool,
}

/// The principal and address of a caller.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(alias = "AuthorizableRequestContext")]
pub struct AuthContext<'a> {
    pub principal: &'a Principal,
    pub host: IpAddr,
}

/// An authorization decision and its reason.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AuthorizationResult<'a> {
    /// The principal is in `super.users`.
    SuperUser,
    /// An ACL denies the operation, which overrides any ACL that allows it.
    DeniedBy(&'a Acl),
    /// An ACL allows the operation.
    AllowedBy(&'a Acl),
    /// The resource has no ACL, and `allow.everyone.if.no.acl.found` is set.
    NoAclFound,
    /// No ACL allows the operation.
    DefaultDeny,
}

impl AuthorizationResult<'_> {
    /// Returns true if the operation is allowed.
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
    /// Returns true if the principal is in `super.users`.
    #[must_use]
    pub fn is_super_user(&self, principal: &Principal) -> bool {
        self.super_users.contains(principal)
    }

    /// Decides whether a caller may perform an operation on a resource.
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
            // Any ACL on the resource disables this, even one for another principal.
            None if self.allow_if_no_acl_found
                && acls.for_resource(resource_type, name, None).next().is_none() =>
            {
                AuthorizationResult::NoAclFound
            }
            None => AuthorizationResult::DefaultDeny,
        }
    }

    /// Returns true if the caller may perform the operation on at least one possible resource of a type (R4.57). An
    /// idempotent producer needs this, because it does not name its topics in advance.
    #[must_use]
    pub fn authorize_by_resource_type(
        &self,
        acls: &Acls,
        context: AuthContext<'_>,
        operation: Operation,
        resource_type: ResourceType,
    ) -> bool {
        // Only wildcard ACLs match the empty name, so it stands for every resource without ACLs of its own.
        if self
            .authorize(acls, context, operation, resource_type, "")
            .is_allowed()
        {
            return true;
        }
        let principal_name = context.principal.to_string();
        let applies = |acl: &&Acl| {
            (acl.principal == principal_name || acl.principal == WILDCARD_PRINCIPAL)
                && operation_matches(acl.operation, operation)
                && host_matches(&acl.host, context.host)
        };
        let mut denied: Vec<&Acl> = Vec::new();
        let mut allowed: Vec<&Acl> = Vec::new();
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
        allowed.iter().any(|acl| !is_dominated(acl))
    }
}

fn operation_matches(granted: Operation, requested: Operation) -> bool {
    granted == Operation::All || granted == requested
}
