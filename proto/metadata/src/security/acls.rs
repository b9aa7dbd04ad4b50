//! All rules, in an order in which those about a resource stand together.

use std::cmp::Ordering;
use std::ops::Bound;

use equivalent::{Comparable, Equivalent};
use imbl::OrdSet;
use imbl::ordset::DiffItem;

use super::acl::{Acl, WILDCARD};
use super::filter::{AclFilter, PatternFilter};
use super::types::{PatternType, ResourceType};

/// The rules of a cluster. A copy costs next to nothing.
#[derive(Clone, Debug, Default)]
#[doc(alias = "AclsImage")]
pub struct Acls(OrdSet<Acl>);

impl PartialEq for Acls {
    /// Looks only at what the two do not share.
    fn eq(&self, other: &Self) -> bool {
        self.0.diff(&other.0).next().is_none()
    }
}

impl Eq for Acls {}

impl Acls {
    /// Adds a rule; false where it is there already.
    pub fn insert(&mut self, acl: Acl) -> bool {
        self.0.insert(acl).is_none()
    }

    /// Takes a rule out; false where there is none.
    pub fn remove(&mut self, acl: &Acl) -> bool {
        self.0.remove(acl).is_some()
    }

    /// Whether this rule is there.
    #[must_use]
    pub fn contains(&self, acl: &Acl) -> bool {
        self.0.contains(acl)
    }

    /// All rules, in their order.
    pub fn iter(&self) -> impl Iterator<Item = &Acl> {
        self.0.iter()
    }

    /// How many there are.
    #[must_use]
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Whether there is none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The rules that `other` has and this has not, and the other way round.
    pub fn difference<'a>(&'a self, other: &'a Acls) -> impl Iterator<Item = &'a Acl> {
        self.0.diff(&other.0).map(|item| match item {
            DiffItem::Add(acl) | DiffItem::Remove(acl) => acl,
        })
    }

    /// Every rule that can be about a resource: by its name, by a beginning of it, or about all. `principal` takes only those about
    /// him.
    pub(super) fn for_resource<'a, 'b: 'a>(
        &'b self,
        resource_type: ResourceType,
        name: &'a str,
        principal: Option<&'a str>,
    ) -> impl Iterator<Item = &'b Acl> + use<'a, 'b> {
        let patterns = [(PatternType::Literal, name), (PatternType::Literal, WILDCARD)];
        // Whoever asks about `*` itself is told once.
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

    /// Every rule with exactly this pattern.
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

    /// Every rule that a filter lets through; those with one pattern come one after the other. All rules are looked through only
    /// where the filter has no name.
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

    /// Every rule about resources of a type.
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

/// Where in the order the rules of a principal about a pattern begin.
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
    /// A place stands before every rule that begins there.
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

/// The beginnings of a name that rules name, the longest first. Found from one to the next, so that it does not matter how many
/// rules there are.
struct MatchingPrefixes<'a> {
    acls: &'a Acls,
    resource_type: ResourceType,
    /// What is left to be looked at.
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
                // No rule begins with nothing, so the next one is shorter.
                self.name = shared
                    .checked_sub(1)
                    .map(|end| &name[..name.floor_char_boundary(end)]);
                return Some(&name[..shared]);
            }
            self.name = Some(&name[..name.floor_char_boundary(shared)]);
        }
    }
}

/// Behind every rule about names that begin so, up to exactly this name.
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
