//! Reads a cluster's schemas: from its brokers' registry, or from the topic of a registry that runs beside them.

use bytes::Bytes;
use cli_client::offsets::bounds;
use cli_client::schema_versions::StoredVersion;
use cli_client::schemas::{self, parse_body};
use cli_client::{Cluster, describe};
use cli_io::error::CliError;
use cli_records::consume::record::ConsumerRecord;
use cli_records::range::records::RecordReader;
use metadata::schema_registry::SCHEMAS_TOPIC;
use metadata::security::{Operation, ResourceType};
use schema_formats::framing::{Framed, RecordPart, SchemaId};
use schema_registry::api::{self, Request, Server};
use schema_registry::{Permissions, Registry};
use serde::Deserialize;
use serde::de::IgnoredAny;

use super::catalog::Catalog;

/// The reader of a topic has seen all of its records already.
struct TopicReader;

impl Permissions for TopicReader {
    fn allows(&self, _: Operation, _: ResourceType, _: &str) -> bool {
        true
    }

    fn record_denial(&self, _: Operation, _: ResourceType, _: &str) {}
}

/// Returns the versions that the principal may read, or `None` if it sees neither a registry nor `_schemas`.
pub async fn read_catalog(cluster: &mut Cluster) -> Result<Option<Catalog>, CliError> {
    let mut registry = schemas::Registry(cluster.any());
    if registry.is_enabled().await? {
        return Ok(Some(Catalog::new(registry.all_versions().await?)));
    }
    if !has_schemas_topic(cluster).await? {
        return Ok(None);
    }
    read_topic_catalog(cluster, i64::MAX).await.map(Some)
}

/// Returns all versions in `_schemas` below an offset.
pub async fn read_topic_catalog(cluster: &mut Cluster, end: i64) -> Result<Catalog, CliError> {
    #[derive(Deserialize)]
    struct Page {
        lines: Vec<String>,
    }
    #[derive(Deserialize)]
    struct Line<K, V> {
        key: K,
        value: V,
    }
    #[derive(Deserialize)]
    struct Key {
        keytype: String,
    }
    let registry = read_topic(cluster, end).await?;
    let mut versions = Vec::new();
    let mut highest_ids = Vec::new();
    let mut offset = 0;
    loop {
        let request = Request {
            method: "GET".to_owned(),
            target: format!("/millrace/records?offset={offset}"),
            body: Bytes::new(),
        };
        let reply = api::handle(&registry, &TopicReader, Server::default(), &request);
        let reply = reply.map_err(|error| CliError::Failed(error.message))?;
        let Page { lines } = parse_body(reply.body.as_bytes())?;
        if lines.is_empty() {
            let mut catalog = Catalog::new(versions);
            catalog.highest_ids = highest_ids;
            return Ok(catalog);
        }
        offset += lines.len();
        for line in lines {
            match &*parse_body::<Line<Key, IgnoredAny>>(line.as_bytes())?.key.keytype {
                "SCHEMA" => {
                    versions.push(parse_body::<Line<IgnoredAny, StoredVersion>>(line.as_bytes())?.value)
                }
                "NOOP" => highest_ids.push(parse_body(line.as_bytes())?),
                _ => {}
            }
        }
    }
}

/// Returns the state that this registry would have with a cluster's `_schemas` below an offset.
pub async fn read_topic(cluster: &mut Cluster, end: i64) -> Result<Registry, CliError> {
    let mut topic = cluster.topic(SCHEMAS_TOPIC).await?;
    if topic.leaders.len() != 1 {
        return Err(CliError::Failed(format!(
            "{SCHEMAS_TOPIC} has {} partitions, and a schema registry needs exactly one",
            topic.leaders.len()
        )));
    }
    let offsets = bounds(cluster, &topic, 0).await?;
    let mut records = RecordReader::new(
        cluster,
        &mut topic,
        0,
        offsets.start..offsets.readable_end.min(end),
    );
    let mut registry = Registry::default();
    while let Some(record) = records.next().await? {
        let key = record.key.unwrap_or_default();
        registry.apply(record.offset, &key, record.value.as_deref());
    }
    Ok(registry)
}

/// Returns true if the principal sees `_schemas`.
pub async fn has_schemas_topic(cluster: &mut Cluster) -> Result<bool, CliError> {
    let topics = describe::describe_all_topics(cluster.any()).await?;
    Ok(topics.iter().any(|topic| topic.name == SCHEMAS_TOPIC))
}

/// Returns the IDs with which a record's key and value start, or that its headers have.
pub fn schema_ids(record: &ConsumerRecord) -> impl Iterator<Item = SchemaId> {
    [RecordPart::Key, RecordPart::Value]
        .into_iter()
        .filter_map(|part| {
            let payload = part.select(&record.key, &record.value).as_ref()?;
            let headers = record
                .headers
                .iter()
                .map(|(name, value)| (&name[..], value.as_deref()));
            Some(Framed::find(part, payload, headers)?.id)
        })
}
