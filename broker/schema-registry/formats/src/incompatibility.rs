//! The reason why a reader's schema cannot read the data of a writer's schema.

use std::fmt;

use crate::limits::SchemaError;

/// The first difference that prevents reading.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Incompatibility {
    /// The names from the root to the field, each after a slash. It is empty for the root.
    pub path: String,
    pub reason: String,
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
        }
    }
}

pub(crate) fn incompatible(reason: impl Into<String>) -> Comparison {
    Err(Incompatibility::new(reason.into()))
}

/// Puts a name before the path of a failed comparison.
pub(crate) fn within(name: &str, comparison: Comparison) -> Comparison {
    comparison.map_err(|inner| Incompatibility {
        path: format!("/{name}{}", inner.path),
        reason: inner.reason,
    })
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
