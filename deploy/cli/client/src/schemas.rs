//! The schema registry's REST API, over the connection to a broker.

use std::collections::BTreeSet;

use bytes::Bytes;
use cli_io::error::CliError;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use schema_formats::{Budget, Import, ParsedSchema, SchemaType};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use wire::messages::{CallSchemaRegistryRequest, CallSchemaRegistryResponse};

use super::client::Client;
use super::private_apis;

/// A schema, as requests and responses have it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Schema {
    #[serde(rename = "schemaType", default)]
    pub schema_type: SchemaType,
    #[serde(default)]
    pub references: Vec<Reference>,
    #[serde(rename = "schema")]
    pub text: String,
}

/// A schema that another imports under a name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reference {
    pub name: String,
    pub subject: String,
    pub version: i32,
}

impl Reference {
    /// The version that stands for the latest one in a request.
    pub const LATEST: i32 = -1;
}

/// One version of a subject.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct SchemaVersion {
    pub subject: String,
    pub version: i32,
    pub id: i32,
    #[serde(default)]
    pub deleted: bool,
    #[serde(flatten)]
    pub schema: Schema,
}

/// A subject and its latest version.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct SubjectSummary {
    pub subject: String,
    #[serde(rename = "type")]
    pub schema_type: SchemaType,
    pub version: i32,
    pub id: i32,
    /// The number of versions.
    pub versions: usize,
    pub deleted: bool,
    pub compatibility: String,
    pub has_own_compatibility: bool,
}

/// One of several changes that succeed or fail together.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct SchemaChange {
    pub method: &'static str,
    pub target: String,
    pub body: String,
}

/// The outcome of a [`SchemaChange`].
#[derive(Debug, Deserialize)]
pub struct ChangeResult {
    pub body: String,
    /// False if the registry was already as requested.
    pub changes: bool,
}

#[derive(Deserialize)]
struct ErrorBody {
    message: String,
}

/// A schema with all that it references, each after its own references.
#[derive(Debug)]
pub struct ResolvedSchema {
    pub schema: Schema,
    /// The name and the text of each.
    pub imports: Vec<(String, String)>,
}

/// Sends requests to the registry of a connected broker.
#[derive(Debug)]
pub struct Registry<'a>(pub &'a mut Client);

/// Percent-encodes a segment of a path, or a parameter.
pub fn encode(text: &str) -> String {
    utf8_percent_encode(text, NON_ALPHANUMERIC).to_string()
}

/// Returns the path of a subject.
pub fn subject_path(subject: &str) -> String {
    format!("/subjects/{}", encode(subject))
}

/// Returns the name of a referenced subject, which by default is in the context of the one that references it.
pub fn referenced_subject(referrer: &str, referenced: &str) -> String {
    match referrer.strip_prefix(":.").and_then(|rest| rest.split_once(':')) {
        Some((context, _)) if !referenced.starts_with(":.") => format!(":.{context}:{referenced}"),
        _ => referenced.to_owned(),
    }
}

/// Parses the body of a response.
///
/// # Errors
/// It is not what the request calls for.
pub fn parse_body<T: DeserializeOwned>(body: &[u8]) -> Result<T, CliError> {
    serde_json::from_slice(body).map_err(|error| {
        CliError::Failed(format!(
            "the schema registry sent an unexpected response: {error}"
        ))
    })
}

impl Registry<'_> {
    async fn exchange(
        &mut self,
        method: &str,
        target: &str,
        body: Bytes,
    ) -> Result<CallSchemaRegistryResponse, CliError> {
        let request = CallSchemaRegistryRequest {
            method: method.to_owned(),
            target: target.to_owned(),
            body,
        };
        let cause = || {
            "the schema registry has not answered yet; it needs a leader and enough in-sync replicas for _schemas".to_owned()
        };
        let response = private_apis::call(self.0, &request, Some(&cause)).await?;
        Ok(response.unwrap_or_default())
    }

    /// Returns true if the broker has a registry.
    ///
    /// # Errors
    /// The broker does not respond.
    pub async fn is_enabled(&mut self) -> Result<bool, CliError> {
        // Apache Kafka before 3.9 lacks the version that the fallback needs.
        if self
            .0
            .usable_version(wire::ApiKey::DescribeQuorum, 2)
            .is_none_or(|version| version.0 < 2)
        {
            return Ok(false);
        }
        Ok(self.exchange("GET", "/", Bytes::new()).await?.status != 0)
    }

    /// Sends a request with a body.
    ///
    /// # Errors
    /// The registry rejects it, or the broker has none.
    pub async fn send<T: DeserializeOwned>(
        &mut self,
        method: &str,
        target: &str,
        body: &impl Serialize,
    ) -> Result<T, CliError> {
        let body = serde_json::to_vec(body).expect("all maps have strings as keys");
        parse_response(&self.exchange(method, target, body.into()).await?)
    }

    /// Sends a GET request.
    ///
    /// # Errors
    /// As for [`Self::send`].
    pub async fn get<T: DeserializeOwned>(&mut self, target: &str) -> Result<T, CliError> {
        parse_response(&self.exchange("GET", target, Bytes::new()).await?)
    }

    /// Like [`Self::get`], with `None` for what does not exist.
    ///
    /// # Errors
    /// As for [`Self::send`].
    pub async fn find<T: DeserializeOwned>(&mut self, target: &str) -> Result<Option<T>, CliError> {
        let response = self.exchange("GET", target, Bytes::new()).await?;
        (response.status != 404)
            .then(|| parse_response(&response))
            .transpose()
    }

    /// Sends a POST request without a body. Returns `None` if the registry is of a release without that path.
    ///
    /// # Errors
    /// As for [`Self::send`].
    pub async fn post_if_served<T: DeserializeOwned>(&mut self, target: &str) -> Result<Option<T>, CliError> {
        let response = self.exchange("POST", target, Bytes::new()).await?;
        if response.status == 404 {
            return Ok(None);
        }
        parse_response(&response).map(Some)
    }

    /// Like [`Self::find`], with `None` also for what the client may not read.
    ///
    /// # Errors
    /// As for [`Self::send`].
    pub async fn find_readable<T: DeserializeOwned>(&mut self, target: &str) -> Result<Option<T>, CliError> {
        let response = self.exchange("GET", target, Bytes::new()).await?;
        if matches!(response.status, 403 | 404) {
            return Ok(None);
        }
        parse_response(&response).map(Some)
    }

    /// Lists the subjects that the client may read.
    ///
    /// # Errors
    /// As for [`Self::send`].
    pub async fn subjects(&mut self, includes_deleted: bool) -> Result<Vec<SubjectSummary>, CliError> {
        self.get(&format!("/millrace/subjects?deleted={includes_deleted}"))
            .await
    }

    /// Returns the latest live version, or one by its number even if it is soft-deleted. It is never that of a namesake.
    ///
    /// # Errors
    /// As for [`Self::send`].
    pub async fn version(&mut self, subject: &str, number: Option<i32>) -> Result<SchemaVersion, CliError> {
        let version = number.map_or_else(|| "latest".to_owned(), |number| number.to_string());
        let query = format!("deleted={}&otherContexts=false", number.is_some());
        self.get(&format!("{}/versions/{version}?{query}", subject_path(subject)))
            .await
    }

    /// Lists the numbers of a subject's versions, oldest first.
    ///
    /// # Errors
    /// As for [`Self::send`].
    pub async fn version_numbers(
        &mut self,
        subject: &str,
        includes_deleted: bool,
    ) -> Result<Vec<i32>, CliError> {
        self.get(&format!(
            "{}/versions?deleted={includes_deleted}",
            subject_path(subject)
        ))
        .await
    }

    /// Makes all changes or none. A dry run only reports their outcome.
    ///
    /// # Errors
    /// As for [`Self::send`].
    pub async fn change(
        &mut self,
        changes: &[SchemaChange],
        is_dry_run: bool,
    ) -> Result<Vec<ChangeResult>, CliError> {
        self.send("POST", &format!("/millrace/batch?dryRun={is_dry_run}"), &changes)
            .await
    }

    /// Fetches what a schema of this subject references.
    ///
    /// # Errors
    /// As for [`Self::send`].
    pub async fn resolve(&mut self, subject: &str, schema: Schema) -> Result<ResolvedSchema, CliError> {
        let mut imports = Vec::new();
        self.add_imports(subject, &schema, &mut BTreeSet::new(), &mut imports)
            .await?;
        Ok(ResolvedSchema { schema, imports })
    }

    async fn add_imports(
        &mut self,
        subject: &str,
        schema: &Schema,
        visited: &mut BTreeSet<String>,
        imports: &mut Vec<(String, String)>,
    ) -> Result<(), CliError> {
        for reference in &schema.references {
            if visited.insert(reference.name.clone()) {
                let imported = self
                    .version(
                        &referenced_subject(subject, &reference.subject),
                        Some(reference.version),
                    )
                    .await?;
                Box::pin(self.add_imports(&imported.subject, &imported.schema, visited, imports)).await?;
                imports.push((reference.name.clone(), imported.schema.text));
            }
        }
        Ok(())
    }
}

impl ResolvedSchema {
    /// Parses the schema.
    ///
    /// # Errors
    /// The reason why it is invalid.
    pub fn parse(&self) -> Result<ParsedSchema, String> {
        let imports: Vec<Import<'_>> = self
            .imports
            .iter()
            .map(|(name, text)| Import { name, text })
            .collect();
        ParsedSchema::parse(
            self.schema.schema_type,
            &self.schema.text,
            &imports,
            &mut Budget::default(),
        )
        .map_err(|error| error.to_string())
    }
}

fn parse_response<T: DeserializeOwned>(response: &CallSchemaRegistryResponse) -> Result<T, CliError> {
    match response.status {
        0 => Err(CliError::NoSchemaRegistry),
        200 => parse_body(&response.body),
        _ => Err(CliError::Failed(parse_body::<ErrorBody>(&response.body)?.message)),
    }
}
