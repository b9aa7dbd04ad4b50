//! A constant for each key, which `build.rs` generates from the tables: `log.dirs` is [`keys::LOG_DIRS`]. A read with a
//! misspelled name, of the wrong scope or as the wrong type does not compile.

use std::fmt;
use std::marker::PhantomData;

use crate::catalogue::{Key, Scope, catalogue};
use crate::decimal::Decimal;
use crate::error::{ConfigError, ConfigErrorKind};
use crate::value::{FromValue, Value};

include!(concat!(env!("OUT_DIR"), "/keys.rs"));

/// A key of the catalogue whose values have the type `T`. It displays as its name.
#[derive(Clone)]
pub struct TypedKey<const SCOPE: usize, T> {
    pub name: &'static str,
    value_type: PhantomData<T>,
}

/// A key of brokers or controllers.
pub type NodeKey<T> = TypedKey<{ Scope::Node as usize }, T>;
/// A key of topics.
pub type TopicKey<T> = TypedKey<{ Scope::Topic as usize }, T>;
/// A key of groups.
pub type GroupKey<T> = TypedKey<{ Scope::Group as usize }, T>;
pub(crate) type TextKey = NodeKey<Option<String>>;

impl<const SCOPE: usize, T: FromValue> TypedKey<SCOPE, T> {
    const fn new(name: &'static str) -> Self {
        let value_type = PhantomData;
        Self { name, value_type }
    }

    /// Parses a stored override. Its range was checked when it was set.
    pub fn parse(self, text: &str) -> Option<T> {
        self.definition().value_type.parse(text).map(T::from_value)
    }

    pub(crate) fn definition(self) -> &'static Key {
        &catalogue().0[SCOPE][self.name]
    }

    pub(crate) fn value_or_default(self, provided: Option<Value>) -> T {
        T::from_value(provided.unwrap_or_else(|| self.definition().default_value()))
    }

    pub(crate) fn wrong_type(self, value: &str, allowed: impl Into<String>) -> ConfigError {
        ConfigError::new(self.name, Some(value), ConfigErrorKind::WrongType, allowed)
    }

    pub(crate) fn out_of_range(self, value: &str, allowed: impl Into<String>) -> ConfigError {
        ConfigError::new(self.name, Some(value), ConfigErrorKind::OutOfRange, allowed)
    }

    pub(crate) fn conflict(self, value: &str, allowed: impl Into<String>) -> ConfigError {
        ConfigError::conflict(self.name, value, allowed)
    }

    pub(crate) fn missing(self, allowed: impl Into<String>) -> ConfigError {
        ConfigError::missing(self.name, allowed)
    }
}

impl<const SCOPE: usize, T: Clone> Copy for TypedKey<SCOPE, T> {}

impl<const SCOPE: usize, T> fmt::Display for TypedKey<SCOPE, T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name)
    }
}
