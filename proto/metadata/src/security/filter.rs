//! Filters that select ACLs to describe or to delete.

use super::acl::{Acl, WILDCARD};
use super::types::{Operation, PatternType, Permission, ResourceType};

/// An ACL filter. A field of `None` matches anything.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[doc(alias = "AclBindingFilter")]
pub struct AclFilter {
    pub resource_type: Option<ResourceType>,
    pub pattern: PatternFilter,
    pub name: Option<String>,
    /// Compared literally: a filter for a user does not match `User:*` (R4.54).
    pub principal: Option<String>,
    /// Compared literally.
    pub host: Option<String>,
    pub operation: Option<Operation>,
    pub permission: Option<Permission>,
}

/// The way in which a filter's name is compared with ACL names.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum PatternFilter {
    /// The same name, with any pattern type.
    #[default]
    Any,
    /// Every ACL that applies to a resource of this name.
    Match,
    /// The same name, with this pattern type.
    Only(PatternType),
}

/// Kafka's code for `ANY`.
const ANY: i8 = 1;
/// Kafka's code for the pattern type `MATCH`.
const MATCH: i8 = 2;

impl AclFilter {
    /// Creates a filter from Kafka's codes that matches any name, principal and host. Returns `None` if a code is
    /// unknown.
    #[must_use]
    pub fn from_numbers(
        resource_type: i8,
        pattern_type: i8,
        operation: i8,
        permission: i8,
    ) -> Option<AclFilter> {
        fn parse_field<T>(number: i8, parse: fn(i8) -> Option<T>) -> Option<Option<T>> {
            match number {
                ANY => Some(None),
                number => parse(number).map(Some),
            }
        }
        Some(AclFilter {
            resource_type: parse_field(resource_type, ResourceType::from_number)?,
            pattern: match pattern_type {
                ANY => PatternFilter::Any,
                MATCH => PatternFilter::Match,
                number => PatternFilter::Only(PatternType::from_number(number)?),
            },
            operation: parse_field(operation, Operation::from_number)?,
            permission: parse_field(permission, Permission::from_number)?,
            ..AclFilter::default()
        })
    }

    /// Returns true if the filter matches the ACL.
    #[must_use]
    pub fn matches(&self, acl: &Acl) -> bool {
        fn field_matches<T: PartialEq>(expected: Option<T>, actual: T) -> bool {
            expected.is_none_or(|expected| expected == actual)
        }
        field_matches(self.resource_type, acl.resource_type)
            && field_matches(self.principal.as_deref(), acl.principal.as_str())
            && field_matches(self.host.as_deref(), acl.host.as_str())
            && field_matches(self.operation, acl.operation)
            && field_matches(self.permission, acl.permission)
            && self.matches_pattern(acl)
    }

    fn matches_pattern(&self, acl: &Acl) -> bool {
        if let PatternFilter::Only(expected) = self.pattern
            && expected != acl.pattern_type
        {
            return false;
        }
        let Some(name) = self.name.as_deref() else {
            return true;
        };
        match (self.pattern, acl.pattern_type) {
            (PatternFilter::Match, PatternType::Literal) => acl.name == name || acl.name == WILDCARD,
            (PatternFilter::Match, PatternType::Prefixed) => name.starts_with(&acl.name),
            _ => acl.name == name,
        }
    }
}
