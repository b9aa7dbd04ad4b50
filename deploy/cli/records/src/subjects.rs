//! Finds the subjects of a topic in all contexts, with requests that need only Describe on that topic.

use cli_client::schemas::{Registry, SchemaVersion, SubjectSummary, encode, subject_path};
use cli_io::error::CliError;
use schema_formats::framing::RecordPart;
use serde::Deserialize;

/// The name of the default context. The others start with it.
pub(crate) const DEFAULT_CONTEXT: &str = ".";

/// Returns the name that a topic's subject has within a context.
pub fn subject_name(topic: &str, part: RecordPart) -> String {
    format!("{topic}-{}", part.name())
}

/// Returns the subjects with which records of a topic could be encoded: that of the default context, or else those of the others.
///
/// # Errors
/// The registry denies access, or cannot say whether it has such a subject.
pub async fn for_encoding(
    registry: &mut Registry<'_>,
    topic: &str,
    part: RecordPart,
) -> Result<Vec<String>, CliError> {
    let name = subject_name(topic, part);
    // Unlike a list, this request fails if the broker's copy of the registry may be outdated.
    let latest = find_latest(registry, &name).await?;
    if latest.is_some_and(|latest| latest.subject == name) || alias(registry, &name).await?.is_some() {
        return Ok(vec![name]);
    }
    let listed = list(registry, &name).await?;
    // Readers look for an ID among the soft-deleted versions of the default context first.
    if listed.iter().any(|summary| summary.subject == name) {
        return Ok(Vec::new());
    }
    let live = listed
        .into_iter()
        .filter(|summary| !summary.deleted && split(&summary.subject).1 == name);
    Ok(live.map(|summary| summary.subject).collect())
}

/// Returns the latest version of a subject, which may be that of its alias.
pub(crate) async fn find_latest(
    registry: &mut Registry<'_>,
    subject: &str,
) -> Result<Option<SchemaVersion>, CliError> {
    let target = format!("{}/versions/latest", subject_path(subject));
    registry.find(&target).await
}

/// Lists the readable subjects of all contexts whose names have a prefix, also the soft-deleted ones.
pub(crate) async fn list(registry: &mut Registry<'_>, prefix: &str) -> Result<Vec<SubjectSummary>, CliError> {
    let prefix = encode(&format!(":*:{prefix}"));
    registry
        .get(&format!("/millrace/subjects?deleted=true&subjectPrefix={prefix}"))
        .await
}

/// Returns the subject for which this one is an alias.
pub(crate) async fn alias(registry: &mut Registry<'_>, subject: &str) -> Result<Option<String>, CliError> {
    #[derive(Deserialize)]
    struct Config {
        alias: Option<String>,
    }
    let target = format!("/config/{}?defaultToGlobal=true", encode(subject));
    let config: Config = registry.get(&target).await?;
    Ok(config.alias.filter(|alias| !alias.is_empty()).map(|alias| {
        let context = split(if alias.starts_with(":.") { &alias } else { subject }).0;
        qualify(context, split(&alias).1)
    }))
}

/// Returns the context and the name of a subject.
pub(crate) fn split(subject: &str) -> (&str, &str) {
    if subject.starts_with(":.") {
        subject[1..].split_once(':').unwrap_or((&subject[1..], ""))
    } else {
        (DEFAULT_CONTEXT, subject)
    }
}

/// Returns a subject as the registry's responses spell it.
pub(crate) fn qualify(context: &str, name: &str) -> String {
    if context == DEFAULT_CONTEXT {
        name.to_owned()
    } else {
        format!(":{context}:{name}")
    }
}
