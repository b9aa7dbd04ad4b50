//! Gives the source the schemas that are new since the promotion, and holds back the topics whose schemas it cannot get.

use std::collections::{BTreeMap, BTreeSet};

use cli_client::Cluster;
use cli_client::mirrors::MirrorView;
use cli_client::schema_versions::StoredVersion;
use cli_client::schemas::Registry;
use cli_io::error::CliError;
use metadata::schema_registry::{PROTECTED, SCHEMAS_TOPIC};
use schema_formats::framing::SchemaId;
use schema_formats::json::Json;
use serde::de::IgnoredAny;

use super::partition::PartitionCopy;
use crate::mirror::effective_configs::describe_topics;
use crate::mirror::schemas::{Catalog, read_catalog, read_topic_catalog};
use crate::mirror::source::at_source;

const SKIP: &str = "--skip-schemas copies the records without their schemas";

/// How new versions get to the source.
pub(super) enum Route {
    /// The source's brokers have a registry, which imports them.
    Registry,
    /// Another registry reads the source's `_schemas`, which is copied like any topic.
    Topic,
    /// They do not, for this reason.
    Closed(String),
}

/// What happens to the schemas.
#[derive(Default)]
pub(super) struct SchemaCopy {
    /// The versions for the source's registry.
    pub imports: Vec<StoredVersion>,
    /// Copied records may have the ID of a schema that this cluster has removed, so the source must not give that out.
    highest_ids: Vec<Json>,
    /// Why topics are left out.
    pub blockers: Vec<String>,
}

/// The two registries.
struct Comparison {
    ours: Catalog,
    theirs: Catalog,
    /// The local versions that contradict the source's, or reference one that does.
    conflicts: BTreeMap<(String, i32), String>,
    /// The local versions from before the promotion that the source has removed since. They do not return.
    removed: BTreeMap<(String, i32), String>,
}

impl Route {
    /// Finds the route of a mirror.
    pub async fn find(source: &mut Cluster, view: &MirrorView) -> Result<Self, CliError> {
        if !has_schemas(view) {
            return Ok(Self::Closed(format!(
                "this mirror does not have {SCHEMAS_TOPIC}; first copy back the one that has it, or use `millrace schema export` \
                 here and `millrace schema import` at the source"
            )));
        }
        if Registry(source.any()).is_enabled().await? {
            return Ok(Self::Registry);
        }
        let described = describe_topics(source, &[SCHEMAS_TOPIC.to_owned()]).await?;
        let mut configs = described.into_values().flatten().flatten();
        if configs.any(|config| config.key == PROTECTED && config.value == "true") {
            return Ok(Self::Closed(format!(
                "only the source's registry may write to its {SCHEMAS_TOPIC}; set schema.registry.listener there"
            )));
        }
        Ok(Self::Topic)
    }
}

impl SchemaCopy {
    /// Compares the registries, and removes the partitions that must not be copied. `_schemas` then comes first.
    pub async fn plan(
        (local, source): (&mut Cluster, &mut Cluster),
        view: &MirrorView,
        mut route: Route,
        partitions: &mut Vec<PartitionCopy>,
    ) -> Result<Self, CliError> {
        let ours = if has_schemas(view) {
            read_topic_catalog(local, i64::MAX).await
        } else {
            read_catalog(local).await.map(Option::unwrap_or_default)
        };
        let ours = ours.map_err(|error| {
            CliError::Failed(format!(
                "nothing was written, because this cluster's schemas cannot be read: {error}; {SKIP}"
            ))
        })?;
        let mut plan = Self::default();
        if ours.versions.is_empty() && ours.highest_ids.is_empty() {
            return Ok(plan);
        }
        let theirs = read_catalog(source).await.unwrap_or_else(|error| {
            route = Route::Closed(format!("the source's schemas cannot be read: {error}"));
            None
        });
        let mut schemas_partition = view
            .partitions
            .iter()
            .filter(|partition| partition.topic == SCHEMAS_TOPIC);
        let promoted = match schemas_partition.find_map(|partition| partition.promoted_at) {
            Some(offset) if !matches!(route, Route::Closed(_)) => read_topic_catalog(local, offset).await?,
            _ => Catalog::default(),
        };
        let comparison = Comparison::new(ours, theirs.unwrap_or_default(), &promoted);
        let route = plan.check_route(source, route, &comparison).await;
        if let Route::Closed(reason) = &route {
            let mut has_changes = has_schemas(view) && comparison.missing().next().is_some();
            for copy in partitions.extract_if(.., |copy| copy.topic == SCHEMAS_TOPIC) {
                has_changes |= copy.has_remaining(view);
            }
            if has_changes {
                plan.blockers
                    .push(format!("the changes to schemas are left out: {reason}"));
            }
        } else if let Some(((subject, version), reason)) = comparison.conflicts.first_key_value() {
            plan.blockers.push(format!(
                "the source's registry cannot take version {version} of subject {subject}{}: {reason}",
                match comparison.conflicts.len() - 1 {
                    0 => String::new(),
                    others => format!(" and {others} more"),
                }
            ));
        }
        plan.hold_back(local, &comparison, &route, partitions).await?;
        partitions.sort_by_key(|copy| copy.topic != SCHEMAS_TOPIC);
        Ok(plan)
    }

    /// Adds the versions to the source's registry.
    pub async fn execute(&self, source: &mut Cluster) -> Result<(), CliError> {
        let mut registry = Registry(source.any());
        let imported = async {
            send_highest_ids(&mut registry, "dryRun=false", &self.highest_ids).await?;
            registry.import_versions(&self.imports).await
        };
        imported.await.map_err(|error| {
            at_source(format!(
                "{error}; no record was written, and the command can be run again"
            ))
        })
    }

    /// Returns the route, closed if it would not work.
    async fn check_route(&mut self, source: &mut Cluster, route: Route, comparison: &Comparison) -> Route {
        match route {
            Route::Registry => {
                let imports = Vec::from_iter(
                    comparison
                        .missing()
                        .filter(|version| !comparison.conflicts.contains_key(&version.key()))
                        .cloned(),
                );
                let mut registry = Registry(source.any());
                let checked = async {
                    send_highest_ids(&mut registry, "dryRun=true", &comparison.ours.highest_ids).await?;
                    registry.check_import(&imports).await
                };
                if let Err(error) = checked.await {
                    return Route::Closed(format!("the source's registry rejects the import: {error}"));
                }
                self.imports = imports;
                self.highest_ids = comparison.ours.highest_ids.clone();
                Route::Registry
            }
            // The topic is copied as a whole, and its records would replace the source's.
            Route::Topic => match comparison.conflicts.values().next() {
                Some(reason) => Route::Closed(format!("the registries contradict each other: {reason}")),
                None => Route::Topic,
            },
            Route::Closed(reason) => Route::Closed(reason),
        }
    }

    /// Removes each topic that has a record whose ID the source would lack or mistake.
    async fn hold_back(
        &mut self,
        local: &mut Cluster,
        comparison: &Comparison,
        route: &Route,
        partitions: &mut Vec<PartitionCopy>,
    ) -> Result<(), CliError> {
        let versions = &comparison.ours.versions;
        if versions
            .iter()
            .all(|version| comparison.obstacle(version, route).is_none())
        {
            return Ok(());
        }
        let mut held = BTreeSet::new();
        for copy in partitions.iter() {
            if held.contains(&copy.topic) {
                continue;
            }
            let is_known = |id| comparison.ours.with_id(id).next().is_some();
            let ids = copy.schema_ids(local, is_known).await?;
            let mut used = ids
                .into_iter()
                .flat_map(|id: SchemaId| comparison.ours.meanings(&copy.topic, id));
            if let Some((version, reason)) =
                used.find_map(|version| Some((version, comparison.obstacle(version, route)?)))
            {
                self.blockers.push(format!(
                    "topic {} is left out, because its records need version {} of subject {} in the source's registry: {reason}; {SKIP}",
                    copy.topic, version.version, version.subject
                ));
                held.insert(copy.topic.clone());
            }
        }
        partitions.retain(|copy| !held.contains(&copy.topic));
        Ok(())
    }
}

impl Comparison {
    /// `promoted` has the versions at the time of the promotion.
    fn new(ours: Catalog, theirs: Catalog, promoted: &Catalog) -> Self {
        let mut conflicts = BTreeMap::new();
        let mut removed = BTreeMap::new();
        let mut referrers: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for version in &ours.versions {
            if let Some(reason) = contradiction(version, &theirs) {
                conflicts.insert(version.key(), reason);
            } else if theirs.get(&version.key()).is_none()
                && promoted
                    .get(&version.key())
                    .is_some_and(|earlier| earlier.id == version.id)
            {
                let reason = format!(
                    "the source has removed version {} of subject {}",
                    version.version, version.subject
                );
                removed.insert(version.key(), reason);
            }
            for target in version.targets() {
                referrers.entry(target).or_default().push(version.key());
            }
        }
        for (key, reason) in &removed {
            let new_referrers = referrers
                .get(key)
                .into_iter()
                .flatten()
                .filter(|referrer| !removed.contains_key(*referrer));
            conflicts.extend(new_referrers.map(|referrer| (referrer.clone(), reason.clone())));
        }
        let mut pending = Vec::from_iter(conflicts.keys().cloned());
        while let Some(key) = pending.pop() {
            for referrer in referrers.remove(&key).unwrap_or_default() {
                let reason = conflicts[&key].clone();
                conflicts.entry(referrer.clone()).or_insert(reason);
                pending.push(referrer);
            }
        }
        Self {
            ours,
            theirs,
            conflicts,
            removed,
        }
    }

    /// Returns the local versions that the source does not have as they are here.
    fn missing(&self) -> impl Iterator<Item = &StoredVersion> {
        self.ours.versions.iter().filter(|version| {
            let key = version.key();
            let is_new = self.theirs.get(&key).is_none() && !self.removed.contains_key(&key);
            is_new || self.conflicts.contains_key(&key)
        })
    }

    /// Returns why a record with this version's ID would not mean the same at the source.
    fn obstacle<'a>(&'a self, version: &StoredVersion, route: &'a Route) -> Option<&'a String> {
        match (self.conflicts.get(&version.key()), route) {
            (Some(reason), _) => Some(reason),
            (None, _) if self.theirs.holder_of_id(version).is_some() => None,
            (None, Route::Closed(reason)) => Some(reason),
            (None, _) => self.removed.get(&version.key()),
        }
    }
}

async fn send_highest_ids(
    registry: &mut Registry<'_>,
    query: &str,
    records: &[Json],
) -> Result<(), CliError> {
    if !records.is_empty() {
        registry
            .send::<IgnoredAny>("POST", &format!("/millrace/records?{query}"), &records)
            .await?;
    }
    Ok(())
}

fn contradiction(version: &StoredVersion, theirs: &Catalog) -> Option<String> {
    if let Some(rival) = theirs.rival_for_id(version) {
        return Some(format!(
            "the ID {} is a schema of {} at the source, and another one of {} here",
            version.id, rival.subject, version.subject
        ));
    }
    let rival = theirs.rival_for_number(version)?;
    Some(format!(
        "version {} of subject {} has the ID {} at the source, and {} here",
        version.version, version.subject, rival.id, version.id
    ))
}

fn has_schemas(view: &MirrorView) -> bool {
    view.partitions
        .iter()
        .any(|partition| partition.topic == SCHEMAS_TOPIC)
}
