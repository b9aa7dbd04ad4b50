//! Finds the stored version that has the schema of a request.

use std::cell::LazyCell;
use std::collections::BTreeSet;

use schema_formats::json::Json;
use schema_formats::{Normalization, SchemaType};

use super::candidate::Candidate;
use super::context::Call;
use crate::contract;
use crate::error::ApiError;
use crate::printed::PrintedDigests;
use crate::schema::StoredSchema;
use crate::scopes::Additions;
use crate::state::Entry;
use crate::subject::Subject;

/// What counts as the schema of a request.
#[derive(Clone, Copy)]
pub struct Wanted<'a> {
    pub tolerance: Tolerance,
    /// A version must have the metadata and the rules of the request with one of these. Without any, it may have all others.
    pub additions: &'a [[Additions<'a>; 2]],
}

/// How much the text of a version may differ from that of the request.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Tolerance {
    /// In its layout, and in what normalization changes if that is on. Anything else is a new version.
    Layout,
    /// Also in what a client changes when it prints a schema again. A lookup has no other way to succeed.
    Reprinting,
}

impl Candidate {
    /// Makes the checks of a new schema, unless the subject has its text. Other registries have stored schemas that fail them.
    pub fn check_new(&self, call: &mut Call<'_>, subject: &Subject) -> Result<(), ApiError> {
        let mut checked = self.parsed.check_new(call.budget);
        if checked.is_ok() && self.normalization == Normalization::On {
            checked = self.parsed.check_defaults(call.budget);
        }
        if checked.is_err() {
            let versions = Vec::from_iter(call.registry.live_versions(subject));
            let wanted = Wanted {
                tolerance: Tolerance::Layout,
                additions: &[],
            };
            if self.find(call, &versions, wanted)?.is_some() {
                return Ok(());
            }
        }
        Ok(checked?)
    }

    /// Returns true if a version has metadata or rules where the request has none. A serializer that gets its ID would write
    /// records without applying them, so one without them is preferred.
    pub fn lacks_contract_of(&self, (_, version): &Entry<'_>) -> bool {
        let stored = &version.schema.content;
        let lacks = |wanted: &Option<Json>, stored: &Option<Json>| {
            wanted.is_none() && !contract::is_empty(stored.as_ref())
        };
        lacks(&self.content.metadata, &stored.metadata) || lacks(&self.content.rule_set, &stored.rule_set)
    }

    /// Returns the first of these versions that has this schema. A closer text comes first.
    pub fn find<'a>(
        &self,
        call: &mut Call<'_>,
        versions: &[Entry<'a>],
        wanted: Wanted<'_>,
    ) -> Result<Option<Entry<'a>>, ApiError> {
        let schema_type = self.content.schema_type;
        let references = BTreeSet::from_iter(&self.content.references);
        let (similar, others): (Vec<Entry<'a>>, Vec<Entry<'a>>) = versions
            .iter()
            .filter(|(_, version)| version.schema.content.schema_type == schema_type)
            .partition(|(_, version)| BTreeSet::from_iter(&version.schema.content.references) == references);
        for entry in &similar {
            if self.has_text_of(&entry.1.schema) && self.has_contract_of(call, entry, wanted)? {
                return Ok(Some(*entry));
            }
        }
        let own = LazyCell::new(|| PrintedDigests::new(schema_type, &self.parsed));
        let client_normalizes = call.flag("normalize");
        let has_indexes = |stored: &PrintedDigests| {
            let counts_entries = !client_normalizes && stored.plain_messages == own.plain_messages;
            let skips_entries =
                self.normalization == Normalization::On && stored.plain_messages == own.normalized_messages;
            counts_entries || skips_entries || self.is_descriptor()
        };
        let is_equal = |stored: &PrintedDigests| match self.normalization {
            Normalization::Off => stored.plain == own.plain,
            Normalization::On => stored.normalized == own.normalized && has_indexes(stored),
        };
        let is_reprinted = |stored: &PrintedDigests| {
            // A descriptor does not tell whether its source had `map<>`, and its clients count the entry either way.
            if self.is_descriptor() {
                return stored.normalized == own.normalized;
            }
            stored.reprinted == own.reprinted && has_indexes(stored)
        };
        let mut found = self.find_printed(call, &similar, wanted, is_equal)?;
        // A generated Avro class has its schema with the referenced types inlined.
        if found.is_none() && schema_type == SchemaType::Avro && references.is_empty() {
            found = self.find_printed(call, &others, wanted, is_reprinted)?;
        }
        if found.is_none() && wanted.tolerance == Tolerance::Reprinting {
            found = self.find_printed(call, &similar, wanted, is_reprinted)?;
        }
        Ok(found)
    }

    fn has_text_of(&self, stored: &StoredSchema) -> bool {
        let text = &stored.content.text;
        *text == self.content.text
            || (self.normalization == Normalization::Off && *text == self.submitted_text)
    }

    /// A stored schema that cannot be parsed equals no valid one.
    fn find_printed<'a>(
        &self,
        call: &mut Call<'_>,
        versions: &[Entry<'a>],
        wanted: Wanted<'_>,
        has_text: impl Fn(&PrintedDigests) -> bool,
    ) -> Result<Option<Entry<'a>>, ApiError> {
        for entry @ (key, version) in versions {
            let schema = &version.schema;
            if self.has_text_of(schema) {
                // It has failed for its metadata or rules.
                continue;
            }
            if schema.printed.get().is_none()
                && let Ok(parsed) = call.parse(&schema.content, &key.subject.context)
            {
                schema
                    .printed
                    .get_or_init(|| PrintedDigests::new(schema.content.schema_type, &parsed));
            }
            call.budget.spend(1)?;
            if schema.printed.get().is_some_and(&has_text) && self.has_contract_of(call, entry, wanted)? {
                return Ok(Some(*entry));
            }
        }
        Ok(None)
    }

    /// A request without metadata or rules matches any.
    fn has_contract_of(
        &self,
        call: &mut Call<'_>,
        (key, version): &Entry<'_>,
        wanted: Wanted<'_>,
    ) -> Result<bool, ApiError> {
        let own = &self.content;
        let stored = &version.schema.content;
        let has_number = |number: &str| match contract::version(stored.metadata.as_ref()) {
            Some(stored_number) => stored_number == number,
            None => key.version.to_string() == number,
        };
        for [to_metadata, to_rules] in wanted.additions {
            if agrees(
                call,
                own.metadata.as_ref(),
                stored.metadata.as_ref(),
                *to_metadata,
            )? && agrees(call, own.rule_set.as_ref(), stored.rule_set.as_ref(), *to_rules)?
            {
                return Ok(contract::version(own.metadata.as_ref()).is_none_or(has_number));
            }
        }
        Ok(wanted.additions.is_empty())
    }
}

fn agrees(
    call: &mut Call<'_>,
    own: Option<&Json>,
    stored: Option<&Json>,
    additions: Additions<'_>,
) -> Result<bool, ApiError> {
    if own.is_none() && additions.parts().next().is_none() {
        return Ok(true);
    }
    for part in additions.parts().chain(own).chain(stored) {
        // Sorting and merging take several times as long as parsing.
        call.budget.spend(part.to_string().len() / 2)?;
    }
    let expected = additions.apply(own.or(stored));
    Ok(contract::is_equivalent(expected.as_ref(), stored))
}
