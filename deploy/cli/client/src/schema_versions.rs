//! All versions of a registry with their metadata and rules, to compare or copy them.

use std::collections::BTreeMap;

use cli_io::error::CliError;
use schema_formats::SchemaType;
use schema_formats::json::Json;
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};

use super::schemas::{Reference, Registry, referenced_subject};

const VERSIONS_PER_PAGE: usize = 1000;
/// An import ends with the version that reaches this size. An existing topic may take no larger batch than 1 MB.
const IMPORT_BYTES: usize = 512 << 10;

/// Everything that makes up the identity of a schema.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SchemaContent {
    #[serde(default)]
    pub schema_type: SchemaType,
    #[serde(default)]
    pub references: Vec<Reference>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub metadata: Option<Json>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rule_set: Option<Json>,
    #[serde(rename = "schema")]
    pub text: String,
}

/// A version, as the list of schemas and the value of its record have it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct StoredVersion {
    pub subject: String,
    pub version: i32,
    pub id: i32,
    pub guid: String,
    #[serde(default)]
    pub deleted: bool,
    #[serde(flatten)]
    pub content: SchemaContent,
}

#[derive(Serialize)]
struct ImportedRecord<'a> {
    key: serde_json::Value,
    value: &'a StoredVersion,
}

impl StoredVersion {
    /// Returns the subject and the version.
    pub fn key(&self) -> (String, i32) {
        (self.subject.clone(), self.version)
    }

    /// Returns the keys of the versions that it references.
    pub fn targets(&self) -> impl Iterator<Item = (String, i32)> {
        let references = self.content.references.iter();
        references.map(|reference| {
            (
                qualified_subject(&self.subject, &reference.subject),
                reference.version,
            )
        })
    }
}

/// Like [`referenced_subject`], and spelled as the registry lists it: without `:.:` for the default context.
pub fn qualified_subject(referrer: &str, referenced: &str) -> String {
    let subject = referenced_subject(referrer, referenced);
    match subject.strip_prefix(":.:") {
        Some(name) if !name.starts_with(":.") => name.to_owned(),
        _ => subject,
    }
}

impl Registry<'_> {
    /// Returns the versions that the client may read, with the soft-deleted ones. No alias is followed.
    ///
    /// # Errors
    /// As for [`Self::send`], or a version is removed meanwhile.
    pub async fn all_versions(&mut self) -> Result<Vec<StoredVersion>, CliError> {
        let mut versions = BTreeMap::new();
        let mut offset = 0;
        let mut limit = VERSIONS_PER_PAGE;
        loop {
            let target = format!("/schemas?deleted=true&offset={offset}&limit={limit}");
            let page: Vec<StoredVersion> = match self.get(&target).await {
                // The registry rejects a page with too many bytes.
                Err(CliError::Failed(_)) if limit > 10 => {
                    limit /= 10;
                    continue;
                }
                result => result?,
            };
            // Pages overlap by one version, which shows that none has moved to the previous page.
            if offset > 0
                && page
                    .first()
                    .is_none_or(|first| !versions.contains_key(&first.key()))
            {
                return Err(CliError::Failed(
                    "the schema registry has changed meanwhile; run the command again".to_owned(),
                ));
            }
            let is_last = page.len() < limit;
            versions.extend(page.into_iter().map(|version| (version.key(), version)));
            if is_last {
                return Ok(versions.into_values().collect());
            }
            offset += limit - 1;
        }
    }

    /// Checks that [`Self::import_versions`] would succeed.
    ///
    /// # Errors
    /// As for [`Self::send`].
    pub async fn check_import(&mut self, versions: &[StoredVersion]) -> Result<(), CliError> {
        self.send_versions("/millrace/records?dryRun=true", versions)
            .await
    }

    /// Adds the versions that the registry lacks, with their IDs.
    ///
    /// # Errors
    /// As for [`Self::send`]. Some may be added then.
    pub async fn import_versions(&mut self, versions: &[StoredVersion]) -> Result<(), CliError> {
        self.send_versions("/millrace/records?dryRun=false", versions)
            .await
    }

    async fn send_versions(&mut self, target: &str, versions: &[StoredVersion]) -> Result<(), CliError> {
        let mut records = Vec::new();
        let mut size = 0;
        for (position, value) in versions.iter().enumerate() {
            let key = serde_json::json!({ "keytype": "SCHEMA", "subject": value.subject, "version": value.version, "magic": 1 });
            let record = ImportedRecord { key, value };
            size += serde_json::to_vec(&record).map_or(0, |bytes| bytes.len());
            records.push(record);
            if size >= IMPORT_BYTES || position + 1 == versions.len() {
                self.send::<IgnoredAny>("POST", target, &records).await?;
                records.clear();
                size = 0;
            }
        }
        Ok(())
    }
}
