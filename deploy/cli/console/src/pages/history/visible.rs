//! Lists the changes between two images that a user may see. A failover changes thousands of partitions, so the delta
//! is cut down before it is turned into text.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use askama::Template;
use cli_io::terminal::table::pluralize;
use ids::{PartitionId, TopicId};
use metadata::delta::Delta;
use metadata::image::{Image, Topic};
use metadata::security::Acls;
use metadata_history::history::{self, Change, Path};

use crate::access::Access;
use crate::ui::markup::{self, Markup};

/// The start of a list of changes.
#[derive(Debug)]
pub struct ChangeList {
    pub changes: Vec<Change>,
    pub is_truncated: bool,
    /// The number of visible partitions that existed before and have changed, including those left out.
    partitions: usize,
}

#[derive(Template)]
#[template(path = "history.html", block = "changes")]
struct ChangesView<'a> {
    list: &'a ChangeList,
}

/// The part of the metadata that a page shows.
#[derive(Debug)]
pub struct Scope<'a> {
    pub access: &'a Access,
    pub prefix: &'a Path,
    /// The maximum number of partitions, and of topics of each kind.
    pub limit: usize,
}

impl Scope<'_> {
    /// Returns the visible changes of a delta.
    pub fn changes(&self, before: &Image, after: &Image, delta: &Delta) -> ChangeList {
        let partitions = self.partitions(after, delta);
        let is_wanted = |(_, topic): &(&TopicId, &Arc<Topic>)| self.topic_path(&topic.name).is_some();
        let topics = |all: &BTreeMap<_, _>| {
            all.iter()
                .filter(is_wanted)
                .map(|(id, topic)| (*id, topic.clone()))
                .collect::<Vec<_>>()
        };
        let created = topics(&delta.topics_created);
        let deleted = topics(&delta.topics_deleted);
        let is_truncated = self.limit < partitions.len().max(created.len()).max(deleted.len());
        let reduced = Delta {
            partitions: partitions
                .iter()
                .take(self.limit)
                .map(|id| (*id, delta.partitions[id].clone()))
                .collect(),
            topics_created: created.into_iter().take(self.limit).collect(),
            topics_deleted: deleted
                .into_iter()
                .take(self.limit)
                .map(|(id, topic)| (id, self.first_partitions(&topic)))
                .collect(),
            brokers: delta.brokers.clone(),
            configs: delta.configs.clone(),
            features: delta.features.clone(),
            security: delta.security.clone(),
            restarts: delta.restarts.clone(),
            mirrors: delta.mirrors.clone(),
            losses: delta.losses.clone(),
            balancer_moves: delta.balancer_moves.clone(),
            // The timeline omits remote logs and producer IDs.
            next_producer_id: None,
            ..Delta::between(&Image::default(), &Image::default())
        };
        let mut changes = history::changes(
            &without_common_acls(before, after),
            &without_common_acls(after, before),
            &reduced,
            self.prefix,
        );
        changes.retain(|change| self.access.sees_path(&change.path));
        let lines_max = 8 * self.limit;
        ChangeList {
            is_truncated: is_truncated || changes.len() > lines_max,
            changes: changes.into_iter().take(lines_max).collect(),
            partitions: partitions
                .iter()
                .filter(|id| delta.partitions[id].before.is_some())
                .count(),
        }
    }

    fn topic_path(&self, name: &str) -> Option<Path> {
        Some(Path::default().join("topics").join(name))
            .filter(|path| path.overlaps(self.prefix) && self.access.sees_topic(name))
    }

    fn partitions(&self, after: &Image, delta: &Delta) -> Vec<PartitionId> {
        let ids: Vec<PartitionId> = delta.partitions.keys().copied().collect();
        let of_topic = |run: &[PartitionId]| {
            let path = self
                .topic_path(&after.topics.get(&run[0].topic)?.name)?
                .join("partitions");
            let is_wanted =
                |id: &PartitionId| path.starts_with(self.prefix) || path.join(id.index).overlaps(self.prefix);
            Some(Vec::from_iter(run.iter().copied().filter(is_wanted)))
        };
        ids.chunk_by(|one, next| one.topic == next.topic)
            .filter_map(of_topic)
            .flatten()
            .collect()
    }

    fn first_partitions(&self, topic: &Topic) -> Arc<Topic> {
        let partitions = topic
            .partitions
            .iter()
            .take(self.limit)
            .map(|(index, state)| (*index, state.clone()));
        Arc::new(Topic {
            partitions: partitions.collect(),
            ..topic.clone()
        })
    }
}

/// Comparing two images as text would otherwise format every ACL twice.
fn without_common_acls(image: &Image, other: &Image) -> Image {
    let mut reduced = image.clone();
    let mut acls = Acls::default();
    for acl in image.security.acls.difference(&other.security.acls) {
        if image.security.acls.contains(acl) {
            acls.insert(acl.clone());
        }
    }
    reduced.security.acls = acls;
    reduced
}

impl ChangeList {
    /// Renders the changes.
    pub fn render(&self) -> Markup {
        Markup::of(&ChangesView { list: self })
    }

    /// Sums the changes up in a few words.
    pub fn summary(&self) -> String {
        // All settings of a mirror appear and disappear with it.
        let sets_mirror_state = self
            .changes
            .iter()
            .any(|change| mirror_key(change) == Some("state"));
        let notable = self
            .changes
            .iter()
            .filter(|change| !sets_mirror_state || mirror_key(change).is_none_or(|key| key == "state"));
        let mut parts: Vec<String> = notable.filter_map(describe).collect();
        parts.extend(
            (self.partitions > 0).then(|| format!("{} changed", pluralize(self.partitions, "partition"))),
        );
        let mut seen = BTreeSet::new();
        let is_implied = |part: &str, seen: &BTreeSet<String>| {
            part.strip_prefix("partitions added to ")
                .is_some_and(|name| seen.contains(&format!("topic {name} created")))
        };
        parts.retain(|part| !is_implied(part, &seen) && seen.insert(part.clone()));
        if parts.len() > 3 {
            parts.splice(2..parts.len() - 1, ["…".to_owned()]);
        }
        parts.join(", ")
    }
}

fn mirror_key(change: &Change) -> Option<&str> {
    let mut names = change.path.names();
    if names.next()? == "mirrors" {
        names.nth(1)
    } else {
        None
    }
}

fn describe(change: &Change) -> Option<String> {
    let verb = if change.after.is_some() { "set" } else { "removed" };
    Some(match Vec::from_iter(change.path.names())[..] {
        ["topics", name, "id"] if change.after.is_some() => format!("topic {name} created"),
        ["topics", name, "id"] => format!("topic {name} deleted"),
        ["topics", name, "partitions", _, "leader"] if change.before.is_none() => {
            format!("partitions added to {name}")
        }
        ["topics", name, "partitions", _, key] if key.starts_with("mirror-") => {
            format!("{key} {verb} for topic {name}")
        }
        ["topics", _, "partitions", _, "balancer"] if change.after.is_some() => {
            "move of the balancer".to_owned()
        }
        ["losses", name] if change.after.is_some() => format!("loss recorded for {name}"),
        ["losses", name] => format!("loss cleared for {name}"),
        ["topics", _, "partitions", ..] => return None,
        ["brokers", "default", "config", key] => format!("{key} {verb} for all brokers"),
        [kind, name, "config", key] => format!("{key} {verb} for {} {name}", kind.trim_end_matches('s')),
        ["brokers", id, "state"] => format!(
            "broker {id} {}",
            change.after.as_deref().unwrap_or("unregistered")
        ),
        ["brokers", id, "epoch"] if change.after.is_some() => format!("broker {id} registered"),
        ["brokers", id, "directories" | "cordoned"] if change.before.is_some() => {
            format!("log directories of broker {id} changed")
        }
        ["brokers", id, "cordoned"] => format!("broker {id} cordoned"),
        ["features", name] => format!("{name} {verb}"),
        ["restarts", node, what] => format!("{what} of {node} {verb}"),
        ["mirrors", name, "state"] => {
            format!("mirror {name} {}", change.after.as_deref().unwrap_or("deleted"))
        }
        ["mirrors", name, ..] => {
            format!("mirror {name} updated")
        }

        ["users", name, _] => format!("password of {name} {verb}"),
        ["acls", ..] if change.after.is_some() => "ACL added".to_owned(),
        ["acls", ..] => "ACL removed".to_owned(),
        ["policies", name, ..] => format!("policy {name} changed"),
        ["delegation-tokens", ..] => format!("delegation token {verb}"),
        ["quotas", ..] => format!("quota {verb}"),
        _ => return None,
    })
}
