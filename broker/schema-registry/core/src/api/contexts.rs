//! Lists and deletes contexts.

use super::context::Call;
use super::request::Reply;
use crate::error::{ApiError, ErrorKind};
use crate::permissions;
use crate::record::{Key, Record};
use crate::subject::Subject;

/// Lists the contexts in which the client may read something.
pub fn list(call: &mut Call<'_>) -> Result<Reply, ApiError> {
    let is_visible = |context| {
        let scope = Subject::of_context(context);
        call.sees(&scope)
            || call
                .registry
                .versions_in(&scope)
                .any(|(key, _)| call.sees(&key.subject))
    };
    let named = call
        .registry
        .named_contexts()
        .filter(|context| is_visible(context));
    call.page(["."].into_iter().chain(named.map(|context| &**context)))
}

/// Removes an empty context from the list. Its settings and its highest ID stay.
pub fn delete(call: &mut Call<'_>, name: &str) -> Result<Reply, ApiError> {
    permissions::authorize_cluster(call.client)?;
    let scope = Subject::of_context_named(name);
    call.check_writable(&scope)?;
    if let Some((key, _)) = call.registry.versions_in(&scope).next() {
        return Err(ErrorKind::ContextNotEmpty.because(format!(
            "the context still has {key}; delete its subjects permanently first"
        )));
    }
    let context = scope.context;
    let mut records = Vec::new();
    if call.registry.contexts.contains(&context) {
        records.push(Record::highest_id(
            &context,
            call.registry.highest_ids.of(&context),
        ));
        records.extend(call.registry.tombstones(&Key::Context(context)));
    }
    Ok(Reply::text(String::new()).after(records))
}
