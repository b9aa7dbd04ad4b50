//! The highest schema IDs that have been given out.

use std::collections::BTreeMap;
use std::sync::Arc;

use imbl::OrdMap;

use crate::subject::GLOBAL_CONTEXT;

/// The highest ID of each context. That of the global context applies to all, also to those that are not known yet.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HighestIds(OrdMap<Arc<str>, i32>);

impl HighestIds {
    /// Parses the result of [`Self::render`].
    pub fn parse(text: &[u8]) -> Option<HighestIds> {
        let ids: BTreeMap<String, i32> = serde_json::from_slice(text).ok()?;
        Some(HighestIds(ids.into_iter().collect()))
    }

    /// Returns a JSON object.
    pub fn render(&self) -> String {
        let ids = BTreeMap::from_iter(self.iter().map(|(context, id)| (&**context, id)));
        serde_json::to_string(&ids).expect("the keys are strings")
    }

    /// Raises each ID to that of `other`.
    pub fn raise_to(&mut self, other: &HighestIds) {
        for (context, id) in other.iter() {
            self.raise(context, id);
        }
    }

    /// Returns true if none of the IDs of `other` can be given out again.
    pub(crate) fn covers(&self, other: &HighestIds) -> bool {
        other.iter().all(|(context, id)| id <= self.of(context))
    }

    /// Returns the ID above which those of a context's new schemas are.
    pub(crate) fn of(&self, context: &str) -> i32 {
        self.own(context).max(self.own(GLOBAL_CONTEXT)).unwrap_or(0)
    }

    /// Returns the entry of a context.
    pub(crate) fn own(&self, context: &str) -> Option<i32> {
        self.0.get(context).copied()
    }

    pub(crate) fn raise(&mut self, context: &Arc<str>, id: i32) {
        if self.own(context) < Some(id) {
            self.0.insert(Arc::clone(context), id.max(0));
        }
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&Arc<str>, i32)> {
        self.0.iter().map(|(context, id)| (context, *id))
    }
}
