//! The set of all ACLs, sorted so that the ACLs of a resource are adjacent.

use std::cmp::Ordering;
use std::ops::Bound;

use equivalent::{Comparable, Equivalent};
use imbl::OrdSet;
use imbl::ordset::DiffItem;

use super::acl::{Acl, WILDCARD};
use super::filter::{AclFilter, PatternFilter};
use super::types::{PatternType, ResourceType};

/// The ACLs of a cluster. Cloning is cheap.
#[derive(Clone, Debug, Default)]
#[doc(alias = "AclsImage")]
pub struct Acls(OrdSet<Acl>);

impl PartialEq for Acls {
    /// Compares only the structure that the two sets do not share.
    fn eq(&self, other: &Self) -> bool {
        self.0.diff(&other.0).next().is_none()
    }
}

impl Eq for Acls {}

impl Acls {
    /// Adds an ACL. Returns false if it already exists.
    pub fn insert(&mut self, acl: Acl) -> bool {
        self.0.insert(acl).is_none()
    }

    /// Removes an ACL. Returns false if it does not exist.
    pub fn remove(&mut self, acl: &Acl) -> bool {
        self.0.remove(acl).is_some()
    }

    /// Returns true if the ACL exists.
    #[must_use]
    pub fn contains(&self, acl: &Acl) -> bool {
        self.0.contains(acl)
    }

    /// Returns all ACLs in sort order.
    pub fn iter(&self) -> impl Iterator<Item = &Acl> {
        self.0.iter()
    }

    /// Returns the number of ACLs.
    #[must_use]
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Returns true if there are no ACLs.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the ACLs that are in exactly one of the two sets.
    pub fn difference<'a>(&'a self, other: &'a Acls) -> impl Iterator<Item = &'a Acl> {
        self.0.diff(&other.0).map(|item| match item {
            DiffItem::Add(acl) | DiffItem::Remove(acl) => acl,
        })
    }

    /// Returns the ACLs that match a resource by literal name, prefix or wildcard. `principal` restricts the result to
    /// that principal.
    pub(super) fn for_resource<'a, 'b: 'a>(
        &'b self,
        resource_type: ResourceType,
        name: &'a str,
        principal: Option<&'a str>,
    ) -> impl Iterator<Item = &'b Acl> + use<'a, 'b> {
        let patterns = [(PatternType::Literal, name), (PatternType::Literal, WILDCARD)];
        // For the name `*` itself, return its ACLs only once.
        let patterns = patterns.into_iter().take(if name == WILDCARD { 1 } else { 2 });
        let prefixes = MatchingPrefixes {
            acls: self,
            resource_type,
            name: Some(name),
        };
        let prefixes = prefixes.map(|prefix| (PatternType::Prefixed, prefix));
        patterns.chain(prefixes).flat_map(move |(pattern_type, name)| {
            self.with_pattern(resource_type, pattern_type, name, principal)
        })
    }

    /// Returns the ACLs with exactly this resource pattern.
    fn with_pattern<'a, 'b: 'a>(
        &'b self,
        resource_type: ResourceType,
        pattern_type: PatternType,
        name: &'a str,
        principal: Option<&'a str>,
    ) -> impl Iterator<Item = &'b Acl> + use<'a, 'b> {
        let start = LowerBound {
            resource_type,
            pattern_type,
            name,
            principal: principal.unwrap_or_default(),
        };
        self.range_from(start).take_while(move |acl| {
            acl.resource_type == resource_type
                && acl.pattern_type == pattern_type
                && acl.name == name
                && principal.is_none_or(|principal| acl.principal == principal)
        })
    }

    /// Returns the ACLs that match a filter, grouped by resource pattern. Only a filter without a name scans all ACLs.
    pub fn matching<'a, 'b: 'a>(&'b self, filter: &'a AclFilter) -> Box<dyn Iterator<Item = &'b Acl> + 'a> {
        let Some(name) = filter.name.as_deref() else {
            return Box::new(self.iter().filter(|acl| filter.matches(acl)));
        };
        let types = ResourceType::ALL.iter().copied();
        let types =
            types.filter(|candidate| filter.resource_type.is_none_or(|expected| expected == *candidate));
        match filter.pattern {
            PatternFilter::Match => Box::new(
                types
                    .flat_map(move |resource_type| self.for_resource(resource_type, name, None))
                    .filter(|acl| filter.matches(acl)),
            ),
            PatternFilter::Any | PatternFilter::Only(_) => Box::new(
                types
                    .flat_map(|resource_type| {
                        PatternType::ALL
                            .iter()
                            .map(move |pattern| (resource_type, *pattern))
                    })
                    .flat_map(move |(resource_type, pattern)| {
                        self.with_pattern(resource_type, pattern, name, None)
                    })
                    .filter(|acl| filter.matches(acl)),
            ),
        }
    }

    /// Returns the ACLs of a resource type.
    pub(super) fn for_resource_type(&self, resource_type: ResourceType) -> impl Iterator<Item = &Acl> {
        let first = LowerBound {
            resource_type,
            pattern_type: PatternType::Literal,
            name: "",
            principal: "",
        };
        self.range_from(first)
            .take_while(move |acl| acl.resource_type == resource_type)
    }

    fn range_from<'a>(&'a self, bound: LowerBound<'_>) -> impl Iterator<Item = &'a Acl> + use<'a> {
        self.0.range((Bound::Included(bound), Bound::Unbounded))
    }
}

/// A range bound at the first ACL of a principal for a resource pattern.
#[derive(Clone, Copy, Debug)]
struct LowerBound<'a> {
    resource_type: ResourceType,
    pattern_type: PatternType,
    name: &'a str,
    principal: &'a str,
}

impl Equivalent<Acl> for LowerBound<'_> {
    fn equivalent(&self, acl: &Acl) -> bool {
        self.compare(acl) == Ordering::Equal
    }
}

impl Comparable<Acl> for LowerBound<'_> {
    /// The bound sorts before every ACL with the same leading fields.
    fn compare(&self, acl: &Acl) -> Ordering {
        let bound = (self.resource_type, self.pattern_type, self.name, self.principal);
        let candidate = (
            acl.resource_type,
            acl.pattern_type,
            acl.name.as_str(),
            acl.principal.as_str(),
        );
        bound.cmp(&candidate).then(Ordering::Less)
    }
}

/// An iterator over the prefixes of a name that have prefixed ACLs, longest first. It seeks from one to the next, so it
/// does not scan the ACLs.
struct MatchingPrefixes<'a> {
    acls: &'a Acls,
    resource_type: ResourceType,
    /// The part of the name that is still to be searched.
    name: Option<&'a str>,
}

impl<'a> Iterator for MatchingPrefixes<'a> {
    type Item = &'a str;

    fn next(&mut self) -> Option<&'a str> {
        loop {
            let name = self.name?;
            let upper_bound = PrefixUpperBound(self.resource_type, name);
            let mut before = self
                .acls
                .0
                .range((Bound::Unbounded, Bound::Included(upper_bound)));
            let candidate = before.next_back().filter(|acl| {
                acl.resource_type == self.resource_type && acl.pattern_type == PatternType::Prefixed
            })?;
            let shared = name.bytes().zip(candidate.name.bytes());
            let shared = shared.take_while(|(left, right)| left == right).count();
            if shared == candidate.name.len() {
                // No ACL has an empty prefix, so the next match is shorter.
                self.name = shared
                    .checked_sub(1)
                    .map(|end| &name[..name.floor_char_boundary(end)]);
                return Some(&name[..shared]);
            }
            self.name = Some(&name[..name.floor_char_boundary(shared)]);
        }
    }
}

/// A range bound after all prefixed ACLs up to and including this name.
struct PrefixUpperBound<'a>(ResourceType, &'a str);

impl Equivalent<Acl> for PrefixUpperBound<'_> {
    fn equivalent(&self, acl: &Acl) -> bool {
        self.compare(acl) == Ordering::Equal
    }
}

impl Comparable<Acl> for PrefixUpperBound<'_> {
    fn compare(&self, acl: &Acl) -> Ordering {
        let candidate = (acl.resource_type, acl.pattern_type, acl.name.as_str());
        (self.0, PatternType::Prefixed, self.1)
            .cmp(&candidate)
            .then(Ordering::Greater)
    }
}
