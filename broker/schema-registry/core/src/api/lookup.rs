//! Looks up a schema under a subject.

use metadata::security::Operation;

use super::candidate::Candidate;
use super::context::{Call, subject_not_found};
use super::request::Reply;
use super::search::{Tolerance, Wanted};
use super::view::view;
use crate::error::{ApiError, ErrorKind};
use crate::permissions;
use crate::scopes::Additions;
use crate::state::Entry;
use crate::subject::Subject;

/// Finds the version that has a schema. A subject without a context is searched in the default one, and then in the others.
pub fn look_up(call: &mut Call<'_>, name: &str) -> Result<Reply, ApiError> {
    let named = call.subject(name);
    let mut first_error = None;
    for subject in call.registry.namesakes(&named) {
        let mut versions = readable_versions(call, &subject);
        versions.retain(|entry| call.registry.stands_in_for(entry, &named));
        if versions.is_empty() {
            continue;
        }
        // The references of the schema may exist in only some of the contexts.
        match find(call, &subject, versions) {
            Ok(found) => return Ok(Reply::json(&view(call, found)?)),
            Err(error) if error.kind == ErrorKind::TooLarge => return Err(error),
            Err(error) => first_error = first_error.or(Some(error)),
        }
    }
    if let Some(error) = first_error {
        return Err(error);
    }
    call.authorized_subject(name, Operation::Describe)?;
    Err(subject_not_found(&named))
}

/// Returns the newest first.
fn readable_versions<'a>(call: &Call<'a>, subject: &Subject) -> Vec<Entry<'a>> {
    let mut versions = Vec::from_iter(call.registry.versions_of(subject).rev());
    versions
        .retain(|entry| call.includes(entry) && permissions::may_read(call.client, call.registry, entry.0));
    versions
}

/// A live version comes before a soft-deleted one.
fn find<'a>(
    call: &mut Call<'a>,
    subject: &Subject,
    mut versions: Vec<Entry<'a>>,
) -> Result<Entry<'a>, ApiError> {
    call.spend_on_body()?;
    let candidate = Candidate::read(call, subject, call.body()?)?;
    versions.sort_by_key(|entry| (entry.1.is_deleted, candidate.lacks_contract_of(entry)));
    let wanted = Wanted {
        tolerance: Tolerance::Reprinting,
        additions: &[[Additions::NONE; 2], call.registry.additions(subject)],
    };
    let found = candidate.find(call, &versions, wanted)?;
    found.ok_or_else(|| ErrorKind::SchemaNotFound.because("Schema not found"))
}
