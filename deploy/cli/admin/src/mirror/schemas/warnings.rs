//! Warns before a mirror copies records whose schemas this cluster would lack or mistake.

use std::collections::BTreeSet;
use std::time::Duration;

use cli_client::connection_config::ConnectionConfig;
use cli_client::fan_out::BrokerFanOut;
use cli_client::offsets::bounds;
use cli_client::options::BootstrapArgs;
use cli_client::schema_versions::StoredVersion;
use cli_client::schemas::Registry;
use cli_client::timeout::timeout;
use cli_client::{Cluster, describe, mirrors};
use cli_io::error::CliError;
use cli_io::terminal::eprint;
use cli_io::terminal::list::join;
use cli_records::range::records::RecordReader;
use metadata::mirror::{MirrorSettings, MirrorState};
use metadata::schema_registry::SCHEMAS_TOPIC;

use super::catalog::{Catalog, topic_of};
use super::read::{has_schemas_topic, read_catalog, read_topic, schema_ids};
use crate::mirror::args::{SourceArgs, connect};
use crate::mirror::differences::summarize;
use crate::mirror::source::at_source;

/// The lines about what the registry cannot use.
const UNUSABLE_LINES_MAX: usize = 20;
/// Only the brokers must reach the source, so a command that has made its change does not wait long for it.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
const CHECK_TIMEOUT: Duration = Duration::from_secs(15);

const KEEP_REGISTRY: &str = "keep the clients of these topics on the source's registry";

/// Returns what this registry could not use in a copy of the source's `_schemas`.
pub async fn unusable(source: &mut Cluster) -> Vec<String> {
    let mut lines = match read_topic(source, i64::MAX).await {
        Ok(registry) => schema_registry::api::unusable(&registry),
        Err(error) => {
            return vec![format!(
                "could not check that this cluster's registry can use the source's {SCHEMAS_TOPIC}: {error}"
            )];
        }
    };
    if lines.len() > UNUSABLE_LINES_MAX {
        let others = lines.split_off(UNUSABLE_LINES_MAX).len();
        lines.push(format!(
            "{SCHEMAS_TOPIC} has {others} more that this cluster's registry cannot use"
        ));
    }
    lines
}

/// Returns the warnings for a mirror with these settings. `config` is that of the connection to its source.
pub async fn warnings(
    (local, source): (&mut BrokerFanOut, &mut Cluster),
    settings: &MirrorSettings,
    config: &ConnectionConfig,
) -> Vec<String> {
    let address = join(&config.brokers, ",");
    let compared = compare((local, source), settings, &address).await;
    compared.unwrap_or_else(|error| vec![unchecked(&error)])
}

/// Prints the warnings for a mirror that is created or altered. `address` applies if the user has named no source.
pub async fn warn(bootstrap: &BootstrapArgs, source: &SourceArgs, settings: &MirrorSettings, address: &str) {
    let (Ok(mut local), Ok(config)) = (connect(bootstrap).await, source.conn_config(address)) else {
        return;
    };
    let lines = match timeout(CONNECT_TIMEOUT, Cluster::connect(&config)).await {
        Ok(Ok(mut source)) => {
            let checked = timeout(
                CHECK_TIMEOUT,
                warnings((&mut local, &mut source), settings, &config),
            );
            checked
                .await
                .unwrap_or_else(|_| vec![unchecked(&"it takes too long; run `millrace mirror plan`")])
        }
        // Without a registry here, no ID can be mistaken.
        _ if Registry(local.cluster.any()).is_enabled().await.unwrap_or(false) => {
            vec![unchecked(
                &"this command cannot connect to the source; run `millrace mirror plan`",
            )]
        }
        _ => Vec::new(),
    };
    for line in lines {
        eprint(&format!("warning: {line}"));
    }
}

fn unchecked(reason: &dyn std::fmt::Display) -> String {
    format!("could not check that the schemas of the topics follow: {reason}")
}

async fn compare(
    (local, source): (&mut BrokerFanOut, &mut Cluster),
    settings: &MirrorSettings,
    address: &str,
) -> Result<Vec<String>, CliError> {
    let selection = settings.selection().map_err(CliError::Failed)?;
    let all = describe::describe_all_topics(source.any())
        .await
        .map_err(at_source)?;
    let mut topics = BTreeSet::from_iter(all.into_iter().map(|topic| topic.name));
    let shows_topic = topics.contains(SCHEMAS_TOPIC);
    topics.retain(|name| selection.has_topic(name) && name != SCHEMAS_TOPIC);
    let has_topic = has_schemas_topic(&mut local.cluster).await?;
    let will_follow = shows_topic && !has_topic && selection.has_topic(SCHEMAS_TOPIC);
    if topics.is_empty() || will_follow || (has_topic && is_mirrored(local, source).await?) {
        return Ok(Vec::new());
    }
    let ours = read_catalog(&mut local.cluster).await?.unwrap_or_default();
    let theirs = match read_catalog(source).await {
        Ok(theirs) => theirs.unwrap_or_default(),
        Err(error) => {
            return Ok(vec![format!(
                "the source's schemas do not follow, and this principal cannot read them: {error}; mirror {SCHEMAS_TOPIC} to a \
                 cluster without schemas, or {KEEP_REGISTRY}"
            )]);
        }
    };
    if theirs.versions.is_empty() && !shows_topic {
        return foreign_ids(source, &topics, &ours).await.map_err(at_source);
    }
    let remedy = if !has_topic && ours.versions.is_empty() {
        format!(
            "before the first change of the registry here, run `millrace mirror create schemas --source {address} --topic \
             {SCHEMAS_TOPIC}` with any --source-config"
        )
    } else if theirs.versions.iter().any(|version| {
        ours.rival_for_id(version)
            .or(ours.rival_for_number(version))
            .is_some()
    }) {
        format!(
            "the two registries cannot be merged, so {KEEP_REGISTRY}, or mirror to a cluster without schemas"
        )
    } else if Registry(source.any()).is_enabled().await? {
        "copy them with `millrace schema export` at the source and `millrace schema import` here, again after each new version"
            .to_owned()
    } else {
        format!(
            "register them here with their IDs between `millrace schema mode --set IMPORT --force` and `--reset`, or {KEEP_REGISTRY}"
        )
    };
    Ok(vec![format!(
        "{}; {remedy}",
        describe_gap(&topics, &ours, &theirs)
    )])
}

/// Returns true if this cluster's `_schemas` follows that of the source.
async fn is_mirrored(local: &mut BrokerFanOut, source: &mut Cluster) -> Result<bool, CliError> {
    let cluster_id = source.metadata(&[]).await?.cluster_id.unwrap_or_default();
    Ok(mirrors::describe(local, None).await?.iter().any(|view| {
        view.mirror.state != MirrorState::Promoted
            && view.source_cluster_id == cluster_id
            && view
                .partitions
                .iter()
                .any(|partition| partition.topic == SCHEMAS_TOPIC)
    }))
}

fn describe_gap(topics: &BTreeSet<String>, ours: &Catalog, theirs: &Catalog) -> String {
    let selected_topic = |version: &StoredVersion| topics.get(topic_of(&version.subject)?);
    let mut used = Vec::from_iter(
        theirs
            .versions
            .iter()
            .filter(|version| selected_topic(version).is_some()),
    );
    let names = BTreeSet::from_iter(used.iter().filter_map(|version| selected_topic(version)).cloned());
    let owners = if names.is_empty() {
        // A subject can be named after its record, and any topic can then use it.
        used = theirs.versions.iter().collect();
        "the source has a schema registry, whose".to_owned()
    } else {
        format!("{}: their", summarize(&Vec::from_iter(names)))
    };
    let clash = used
        .iter()
        .find_map(|version| Some((version, ours.rival_for_id(version)?)));
    if let Some((version, rival)) = clash {
        format!(
            "{owners} schemas do not follow, and consumers would decode records with wrong ones: the ID {} is a schema of {} at \
             the source, and another one of {} here",
            version.id, version.subject, rival.subject
        )
    } else if !used.is_empty() && used.iter().all(|version| ours.holder_of_id(version).is_some()) {
        format!("{owners} schemas have the same IDs here, but new versions do not follow")
    } else {
        format!(
            "{owners} schemas do not follow, so consumers here cannot decode the records that have their IDs"
        )
    }
}

/// The source's registry may keep its schemas elsewhere, or hide them. Only the records then show that there is one.
async fn foreign_ids(
    source: &mut Cluster,
    topics: &BTreeSet<String>,
    ours: &Catalog,
) -> Result<Vec<String>, CliError> {
    if ours.versions.is_empty() {
        return Ok(Vec::new());
    }
    let mut framed = Vec::new();
    for name in topics {
        if starts_with_id(source, name).await? {
            framed.push(name.clone());
        }
    }
    Ok(Vec::from_iter((!framed.is_empty()).then(|| {
        format!(
            "{}: their records seem to have schema IDs, but this principal finds no schemas at the source, and the IDs may mean \
             others in this cluster's registry; {KEEP_REGISTRY}",
            summarize(&framed)
        )
    })))
}

/// Looks at the oldest record of the first partition that has one.
async fn starts_with_id(source: &mut Cluster, name: &str) -> Result<bool, CliError> {
    let mut topic = source.topic(name).await?;
    for index in Vec::from_iter(topic.leaders.keys().copied()) {
        let offsets = bounds(source, &topic, index).await?;
        let first = offsets.start..offsets.readable_end.min(offsets.start.saturating_add(1));
        if let Some(record) = RecordReader::new(source, &mut topic, index, first).next().await? {
            return Ok(schema_ids(&record).next().is_some());
        }
    }
    Ok(false)
}
