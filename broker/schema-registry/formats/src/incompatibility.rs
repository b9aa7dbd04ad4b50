//! The reason why a reader's schema cannot read the data of a writer's schema.

use std::fmt;

use crate::limits::{Budget, SchemaError};

/// The first difference that prevents reading.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Incompatibility {
    /// The names from the root to the field, each after a slash. It is empty for the root.
    pub path: String,
    pub reason: String,
    /// Further differences, if the comparison lists them. They have none of their own.
    pub(crate) others: Vec<Incompatibility>,
}

/// How properties of JSON objects are compared.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum CompatibilityPolicy {
    /// The reader must accept everything that the writer allows.
    #[default]
    Strict,
    /// An optional property may be added or removed, on the assumption that writers send only the properties that they declare.
    Lenient,
}

/// The result of comparing two types.
pub(crate) type Comparison = Result<(), Incompatibility>;

impl Incompatibility {
    pub(crate) fn new(reason: String) -> Self {
        Self {
            path: String::new(),
            reason,
            others: Vec::new(),
        }
    }

    /// Returns this difference and the further ones.
    pub(crate) fn into_list(mut self) -> Vec<Self> {
        let mut list = std::mem::take(&mut self.others);
        list.insert(0, self);
        list
    }
}

pub(crate) fn incompatible(reason: impl Into<String>) -> Comparison {
    Err(Incompatibility::new(reason.into()))
}

/// Puts a name before the path of a failed comparison.
pub(crate) fn within(name: &str, comparison: Comparison) -> Comparison {
    comparison.map_err(|mut inner| {
        for other in &mut inner.others {
            other.path = format!("/{name}{}", other.path);
        }
        inner.path = format!("/{name}{}", inner.path);
        inner
    })
}

/// The most differences that a comparison lists.
pub const LISTED_MAX: usize = 20;

/// Collects the differences in the parts of one type.
pub(crate) struct Differences {
    count_max: usize,
    found: Vec<Incompatibility>,
}

impl Differences {
    /// Starts without differences. Only a comparison that lists them keeps more than one.
    pub fn new(budget: &Budget) -> Self {
        Self {
            count_max: if budget.lists_differences { LISTED_MAX } else { 1 },
            found: Vec::new(),
        }
    }

    /// Adds the result for one part. Returns an error once there is no need to compare more.
    pub fn add(&mut self, comparison: Comparison) -> Comparison {
        if let Err(difference) = comparison {
            self.found.extend(difference.into_list());
        }
        if self.found.len() < self.count_max {
            Ok(())
        } else {
            self.finish()
        }
    }

    /// Returns the result for the whole type.
    pub fn finish(&mut self) -> Comparison {
        let mut found = std::mem::take(&mut self.found).into_iter().take(self.count_max);
        let Some(mut first) = found.next() else {
            return Ok(());
        };
        first.others = found.collect();
        Err(first)
    }
}

/// Ends a comparison whose budget is used up. Its caller then reports the budget instead of this reason.
impl From<SchemaError> for Incompatibility {
    fn from(error: SchemaError) -> Self {
        Self::new(error.to_string())
    }
}

impl fmt::Display for Incompatibility {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let path = if self.path.is_empty() { "/" } else { &self.path };
        write!(out, "at {path}, {}", self.reason)
    }
}
