//! The limits on the size and depth of a schema, and on the work that one request may cause.

/// The largest schema. Confluent's registry stores about 1 MB.
pub const SCHEMA_BYTES_MAX: usize = 2 << 20;
/// The deepest path through named types that is followed.
const DEPTH_MAX: usize = 200;
/// A step is one comparison of two types, or eight parsed bytes.
const STEPS_MAX: usize = 4_000_000;
const PARSED_BYTES_PER_STEP: usize = 8;

/// The reason why a schema cannot be used.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SchemaError {
    #[error("{0}")]
    Invalid(String),
    #[error("the schema has {0} bytes, and the limit is {SCHEMA_BYTES_MAX}; split it with references")]
    TooLarge(usize),
    #[error(
        "checking the schema takes more than {STEPS_MAX} steps, or follows more than {DEPTH_MAX} nested types; simplify it, \
         delete old versions, or choose a level that is not transitive"
    )]
    TooComplex,
}

/// The work that is left for one request. It counts steps instead of time, so every broker gives the same verdict.
#[derive(Debug, Default)]
pub struct Budget {
    steps: usize,
    /// A comparison goes on after its first difference.
    pub(crate) lists_differences: bool,
}

impl Budget {
    /// Counts work.
    ///
    /// # Errors
    /// The budget is used up. It stays so, which ends a search that ignores the errors of its branches.
    pub fn spend(&mut self, steps: usize) -> Result<(), SchemaError> {
        self.steps = self.steps.saturating_add(steps);
        if self.steps > STEPS_MAX {
            return Err(SchemaError::TooComplex);
        }
        Ok(())
    }

    /// Counts one step of a recursion.
    pub(crate) fn descend(&mut self, depth: usize) -> Result<(), SchemaError> {
        self.spend(if depth < DEPTH_MAX { 1 } else { usize::MAX })
    }

    pub(crate) fn spend_on_parsing(&mut self, text: &str) -> Result<(), SchemaError> {
        if text.len() > SCHEMA_BYTES_MAX {
            return Err(SchemaError::TooLarge(text.len()));
        }
        self.spend(text.len() / PARSED_BYTES_PER_STEP)
    }
}

/// Returns the error for an invalid schema.
pub(crate) fn invalid<T>(reason: impl Into<String>) -> Result<T, SchemaError> {
    Err(SchemaError::Invalid(reason.into()))
}
