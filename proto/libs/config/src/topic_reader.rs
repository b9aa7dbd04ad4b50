//! Reads the effective value of a topic key as the type that the catalogue gives it.

use std::time::Duration;

use crate::catalogue::{Scope, catalogue};
use crate::describe::{ConfigLayers, topic_value};
use crate::value::Value;

pub(crate) struct TopicConfigReader<'a> {
    pub(crate) layers: &'a ConfigLayers<'a>,
}

impl TopicConfigReader<'_> {
    pub(crate) fn value(&self, name: &str) -> Value {
        let key = catalogue().find(Scope::Topic, name);
        let key = key.unwrap_or_else(|| panic!("the key is not in the catalogue: {name}"));
        topic_value(key, self.layers)
    }

    pub(crate) fn integer(&self, name: &str) -> i64 {
        self.value(name)
            .integer()
            .unwrap_or_else(|| panic!("the key has no integer value: {name}"))
    }

    pub(crate) fn non_negative(&self, name: &str) -> u32 {
        u32::try_from(self.integer(name))
            .unwrap_or_else(|_| panic!("the catalogue rejects negative values of {name}"))
    }

    pub(crate) fn millis(&self, name: &str) -> Duration {
        Duration::from_millis(u64::try_from(self.integer(name)).unwrap_or(0))
    }

    /// Reads a limit, where a negative value or `i64::MAX` means unlimited.
    pub(crate) fn limit(&self, name: &str) -> Option<u64> {
        let number = self.integer(name);
        if number == i64::MAX {
            return None;
        }
        u64::try_from(number).ok()
    }

    pub(crate) fn ppm(&self, name: &str) -> u32 {
        let Value::Double(ratio) = self.value(name) else {
            panic!("the key has no decimal value: {name}")
        };
        u32::try_from(ratio.scaled(6)).unwrap_or(u32::MAX)
    }

    pub(crate) fn boolean(&self, name: &str) -> bool {
        self.value(name) == Value::Boolean(true)
    }

    pub(crate) fn text(&self, name: &str) -> String {
        self.value(name).text().unwrap_or_default()
    }
}
