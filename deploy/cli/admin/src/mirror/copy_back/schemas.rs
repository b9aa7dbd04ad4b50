//! Gives the source the schemas that are new since the promotion, and holds back the topics whose schemas it cannot get.

use std::collections::{BTreeMap, BTreeSet};

use cli_client::Cluster;
use cli_client::mirrors::MirrorView;
use cli_client::schema_versions::StoredVersion;
use cli_client::schemas::Registry;
use cli_io::error::CliError;
use metadata::schema_registry::{PROTECTED, SCHEMAS_TOPIC};
use schema_formats::framing::SchemaId;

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
    /// Why topics are left out.
    pub blockers: Vec<String>,
}

/// The two registries.
struct Comparison {
    ours: Catalog,
    theirs: Catalog,
    /// The local versions that contradict the source's, or reference one that does.
    conflicts: BTreeMap<(String, i32), String>,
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
            read_topic_catalog(local).await
        } else {
            read_catalog(local).await.map(Option::unwrap_or_default)
        };
        let ours = ours.map_err(|error| {
            CliError::Failed(format!(
                "nothing was written, because this cluster's schemas cannot be read: {error}; {SKIP}"
            ))
        })?;
        let mut plan = Self::default();
        if ours.versions.is_empty() {
            return Ok(plan);
        }
        let theirs = read_catalog(source).await.unwrap_or_else(|error| {
            route = Route::Closed(format!("the source's schemas cannot be read: {error}"));
            None
        });
        let comparison = Comparison::new(ours, theirs.unwrap_or_default());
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
        let imported = Registry(source.any()).import_versions(&self.imports).await;
        imported.map_err(|error| {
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
                if let Err(error) = Registry(source.any()).check_import(&imports).await {
                    return Route::Closed(format!("the source's registry rejects the import: {error}"));
                }
                self.imports = imports;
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
    fn new(ours: Catalog, theirs: Catalog) -> Self {
        let mut conflicts = BTreeMap::new();
        let mut referrers: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for version in &ours.versions {
            if let Some(reason) = contradiction(version, &theirs) {
                conflicts.insert(version.key(), reason);
            }
            for target in version.targets() {
                referrers.entry(target).or_default().push(version.key());
            }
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
        }
    }

    /// Returns the local versions that the source does not have as they are here.
    fn missing(&self) -> impl Iterator<Item = &StoredVersion> {
        self.ours.versions.iter().filter(|version| {
            let key = version.key();
            self.theirs.get(&key).is_none() || self.conflicts.contains_key(&key)
        })
    }

    /// Returns why a record with this version's ID would not mean the same at the source.
    fn obstacle<'a>(&'a self, version: &StoredVersion, route: &'a Route) -> Option<&'a String> {
        match (self.conflicts.get(&version.key()), route) {
            (Some(reason), _) => Some(reason),
            (None, Route::Closed(reason)) if self.theirs.holder_of_id(version).is_none() => Some(reason),
            (None, _) => None,
        }
    }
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
