//! Which rules somebody wants to see or to delete.

use super::acl::{Acl, WILDCARD};
use super::types::{Operation, PatternType, Permission, ResourceType};

/// A filter; `None` is any.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[doc(alias = "AclBindingFilter")]
pub struct AclFilter {
    /// What kind of resource.
    pub resource_type: Option<ResourceType>,
    /// How names are compared.
    pub pattern: PatternFilter,
    /// The name of the resource.
    pub name: Option<String>,
    /// Whom it is about; only the same text, never `User:*` for somebody (R4.54).
    pub principal: Option<String>,
    /// From where; only the same text.
    pub host: Option<String>,
    pub operation: Option<Operation>,
    /// Whether he may.
    pub permission: Option<Permission>,
}

/// How the name of a filter is compared with those of rules.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum PatternFilter {
    /// The same text, however the rule means it.
    #[default]
    Any,
    /// Every rule that holds for a resource of this name.
    Match,
    /// The same text, and the rule means it so.
    Only(PatternType),
}

/// Kafka's number for "any".
const ANY: i8 = 1;
/// Kafka's number for a name that rules are to hold for.
const MATCH: i8 = 2;

impl AclFilter {
    /// A filter by Kafka's numbers, for every name, principal and host; `None` where a number means nothing.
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

    /// Whether it lets a rule through.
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
