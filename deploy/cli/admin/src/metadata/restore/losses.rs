//! What the brokers have seen and the metadata to continue from lacks. This module only compares and formats.

use std::collections::{BTreeMap, BTreeSet};

use cli_io::terminal::escape_control;
use cli_io::terminal::table::{format_ids, pluralize, table};
use config::is_secret;
use controller_core::rollback::admission::{followed_lost_history, has_diverged};
use controller_core::rollback::adoption::{may_have_unlisted_topics, newest_lost_image};
use ids::{BrokerId, PartitionIndex, TopicId};
use metadata::image::Image;
use metadata::inventory::Inventory;
use metadata::record::ConfigResource;
use metadata_history::history::{Change, Path, Step};
use serde::Serialize;

/// The maximum number of changes in the text output.
const LISTED_CHANGES_MAX: usize = 50;

/// The differences between the brokers and the metadata.
#[derive(Debug, Serialize)]
pub struct Losses {
    /// The brokers that have reported.
    pub reported: Vec<i32>,
    /// The brokers that must restart to rejoin.
    pub diverged: Vec<i32>,
    /// The brokers that the metadata or the operator names, and that have not reported.
    pub missing: Vec<i32>,
    /// Neither the metadata, a running broker nor the operator lists the brokers that have data, so `missing` proves nothing.
    pub are_brokers_unknown: bool,
    /// The brokers that cannot read all of their logs, and may have topics that are not listed.
    pub unreadable: Vec<i32>,
    /// The topics with partitions that brokers have and the metadata lacks.
    pub topics: Vec<UnknownTopic>,
    /// The other lost changes. `None` if no broker still has the newer metadata.
    pub changes: Option<Vec<String>>,
}

/// A topic with partitions that only the brokers know.
#[derive(Debug, Serialize)]
pub struct UnknownTopic {
    pub name: String,
    #[serde(serialize_with = "serialize_id")]
    pub id: TopicId,
    pub partitions: usize,
    pub brokers: Vec<i32>,
    /// The brokers have set all of its logs aside.
    pub is_set_aside: bool,
    /// A running broker still knows the topic's configuration.
    pub has_config: bool,
}

fn serialize_id<S: serde::Serializer>(id: &TopicId, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_str(id)
}

/// Returns the brokers that should report: the `named` ones, and those that this image or a broker's newer one assigns
/// anything to.
pub fn expected_brokers(
    image: &Image,
    inventories: &[Inventory],
    named: &BTreeSet<BrokerId>,
) -> BTreeSet<BrokerId> {
    let lost = newest_lost_image(image, inventories)
        .into_iter()
        .flat_map(Image::partitions);
    let replicas = lost.flat_map(|(_, state)| state.replicas.iter().copied());
    image
        .brokers
        .keys()
        .chain(named)
        .copied()
        .chain(replicas)
        .collect()
}

/// Returns false for empty controllers, also after brokers without data have registered with them.
fn lists_brokers(image: &Image, diverged: &[BrokerId]) -> bool {
    if diverged.is_empty() {
        !image.brokers.is_empty()
    } else {
        diverged.iter().any(|id| image.brokers.contains_key(id))
    }
}

impl Losses {
    /// Compares the inventories with the metadata. `adopted` is that metadata with the configurations that will be adopted.
    pub fn new(
        image: &Image,
        adopted: &Image,
        inventories: &[Inventory],
        named: &BTreeSet<BrokerId>,
    ) -> Losses {
        let reported: Vec<i32> = inventories.iter().map(|inventory| inventory.broker.0).collect();
        let diverged: Vec<BrokerId> = inventories
            .iter()
            .filter(|inventory| has_diverged(image, &inventory.lineage))
            .map(|inventory| inventory.broker)
            .collect();
        let expected = expected_brokers(image, inventories, named)
            .into_iter()
            .map(|id| id.0);
        let unreadable = inventories
            .iter()
            .filter(|inventory| may_have_unlisted_topics(image, inventory));
        let lost = newest_lost_image(image, inventories);
        let is_nothing_lost = !inventories
            .iter()
            .any(|inventory| followed_lost_history(image, &inventory.lineage));
        Losses {
            diverged: diverged.iter().map(|id| id.0).collect(),
            missing: expected.filter(|id| !reported.contains(id)).collect(),
            are_brokers_unknown: !lists_brokers(image, &diverged) && lost.is_none() && named.is_empty(),
            unreadable: unreadable.map(|inventory| inventory.broker.0).collect(),
            topics: unknown_topics(image, inventories, lost),
            changes: lost
                .map(|lost| lost_changes(adopted, lost))
                .or(is_nothing_lost.then(Vec::new)),
            reported,
        }
    }

    /// Returns the lines of the text output. `will_adopt` tells whether the command's options select a topic.
    pub fn lines(&self, will_adopt: impl Fn(&UnknownTopic) -> bool) -> Vec<String> {
        let mut lines = Vec::new();
        if self.are_brokers_unknown {
            let reported = if self.reported.is_empty() {
                "none".to_owned()
            } else {
                format_ids(&self.reported)
            };
            lines.push(format!(
                "The metadata does not list the brokers that have data, so this command cannot wait for one that is down. \
                 Brokers that have reported: {reported}. Start every broker that has its data, and name them all with \
                 --expect-brokers."
            ));
        }
        if !self.missing.is_empty() {
            lines.push(format!(
                "These brokers have not reported, so their topics are not listed: {}.",
                format_ids(&self.missing)
            ));
        }
        if !self.unreadable.is_empty() {
            lines.push(format!(
                "These brokers cannot read a log or a log directory, so some of their topics may not be listed: {}.",
                format_ids(&self.unreadable)
            ));
        }
        if !self.topics.is_empty() {
            let row = |topic: &UnknownTopic| {
                let counts = [topic.partitions.to_string(), format_ids(&topic.brokers)];
                [
                    &[escape_control(&topic.name)],
                    &counts[..],
                    &[topic.plan(will_adopt(topic))],
                ]
                .concat()
            };
            lines.push("The brokers have partitions that the metadata lacks:".to_owned());
            let rows: Vec<_> = self.topics.iter().map(row).collect();
            lines.extend(table(&["TOPIC", "PARTITIONS", "BROKERS", "PLAN"], &rows));
        }
        match self.changes.as_deref() {
            None => lines.push(
                "No running broker has the newer metadata, so the lost changes to configurations, ACLs, quotas and users \
                 cannot be listed."
                    .to_owned(),
            ),
            Some([]) if self.reported.is_empty() || !self.diverged.is_empty() => {}
            Some([]) => lines.push("No broker has seen metadata that the controllers lack.".to_owned()),
            Some(changes) => {
                lines.push("These later changes are not in the metadata (users and other secrets are not compared):".to_owned());
                lines.extend(changes.iter().take(LISTED_CHANGES_MAX).map(|change| format!("  {}", escape_control(change))));
                let rest = changes.len().saturating_sub(LISTED_CHANGES_MAX);
                lines.extend((rest > 0).then(|| format!("  and {}; --json lists all", pluralize(rest, "more change"))));
            }
        }
        lines
    }
}

impl UnknownTopic {
    fn plan(&self, is_adopted: bool) -> String {
        match (is_adopted, self.is_set_aside) {
            (true, _) if self.has_config => "adopt".to_owned(),
            (true, _) => "adopt; its configuration is lost, so nothing will expire and the cluster's min.insync.replicas applies".to_owned(),
            (false, true) => "leave set aside; --adopt-set-aside adopts it".to_owned(),
            (false, false) => "set aside".to_owned(),
        }
    }
}

fn unknown_topics(image: &Image, inventories: &[Inventory], lost: Option<&Image>) -> Vec<UnknownTopic> {
    type TopicLogs = (BTreeSet<PartitionIndex>, BTreeSet<i32>, bool);
    let mut found: BTreeMap<(&str, TopicId), TopicLogs> = BTreeMap::new();
    for inventory in inventories {
        let is_ahead = followed_lost_history(image, &inventory.lineage);
        let unknown = inventory
            .logs
            .found
            .iter()
            .filter(|log| image.partition(log.partition).is_none())
            .filter(|log| !image.rollback.deleted_topics.contains(&log.partition.topic));
        // A broker that follows this history deletes or sets aside such a log by itself.
        for stored in unknown.filter(|log| log.is_stray || is_ahead) {
            let (partitions, brokers, is_served) = found
                .entry((&stored.topic_name, stored.partition.topic))
                .or_default();
            partitions.insert(stored.partition.index);
            brokers.insert(inventory.broker.0);
            *is_served |= !stored.is_stray;
        }
    }
    let topics = found
        .into_iter()
        .map(|((name, id), (partitions, brokers, is_served))| UnknownTopic {
            name: name.to_owned(),
            id,
            partitions: partitions.len(),
            brokers: brokers.into_iter().collect(),
            is_set_aside: !is_served,
            has_config: [Some(image), lost]
                .into_iter()
                .flatten()
                .any(|image| image.topics.contains_key(&id)),
        });
    topics.collect()
}

/// Returns the changes from `image` to the newer one. Partition states and new topics are left out, because the recovery
/// deals with them.
fn lost_changes(image: &Image, lost: &Image) -> Vec<String> {
    let mut before = image.clone();
    before.security.scram = Default::default();
    before.security.tokens.clear();
    for (resource, values) in &image.configs {
        let visible = values.iter().filter(|(key, _)| !is_secret(resource, key));
        let visible = visible.map(|(key, value)| (key.clone(), value.clone()));
        before
            .configs
            .insert(resource.clone(), std::sync::Arc::new(visible.collect()));
    }
    before.brokers.clear();
    before.losses.clone_from(&lost.losses);
    before.next_producer_id = lost.next_producer_id;
    let mut after = lost.clone();
    for name in lost
        .topic_names
        .keys()
        .filter(|name| !image.topic_names.contains_key(*name))
    {
        let resource = ConfigResource::Topic(name.clone());
        before.configs.remove(&resource);
        after.configs.remove(&resource);
    }
    let is_listed = |change: &Change| {
        let path = change.path.to_string();
        let segments: Vec<&str> = path.split('/').skip(1).collect();
        match segments[..] {
            ["topics", _, "partitions", ..] => false,
            ["topics", _, "id"] => change.before.is_some(),
            _ => true,
        }
    };
    let changes = Step::from_gap(&before, after).changes(&Path::default());
    changes
        .into_iter()
        .filter(is_listed)
        .map(|change| change.to_string())
        .collect()
}
