//! Compares the source's topics and ACLs with the image, and returns the commands that make them equal.

use std::collections::{BTreeMap, BTreeSet};

use ids::{BrokerId, TopicId};
use metadata::image::Image;
use metadata::mirror::{MirrorState, SourceChanges, SourceTopic};
use metadata::record::ConfigResource;
use metadata::security::{Acl, PatternType, ResourceType, WILDCARD};
use metadata::tiering::INTERNAL_TOPICS;

use crate::configs::{SourceConfig, config_changes};

/// The partitions, configs and ACLs in one command, so that its records fit into one metadata batch.
const ITEMS_MAX: usize = 2_000;

/// A topic at the source.
#[derive(Clone, Debug)]
pub struct DescribedTopic {
    pub name: String,
    pub id: Option<TopicId>,
    pub partitions: i32,
    pub replication_factor: i32,
    pub configs: Vec<SourceConfig>,
}

/// The work that makes a mirror follow its source.
#[derive(Debug, Default)]
pub struct Differences {
    /// They must be applied in order, so that no topic exists before the ACLs that deny access to it.
    pub commands: Vec<SourceChanges>,
    /// The selected topics whose names other topics of this cluster have.
    pub conflicts: Vec<String>,
    /// The ACLs of its kind that the source lacks, and that stay because an operator has created them. The source may have
    /// revoked them.
    pub local_acls: Vec<Acl>,
}

/// Returns the broker that compares a mirror's topics with the source. Two brokers that do so at once do no harm.
#[must_use]
pub fn responsible_broker(image: &Image, mirror: &str) -> Option<BrokerId> {
    let active: Vec<_> = image
        .brokers
        .iter()
        .filter(|(_, broker)| broker.is_active())
        .collect();
    let position = image.mirrors.by_name.keys().position(|name| name == mirror)?;
    Some(*active.get(position.checked_rem(active.len())?)?.0)
}

/// The ACLs of a source.
#[derive(Clone, Debug, Default)]
pub struct SourceAcls {
    pub acls: Vec<Acl>,
    /// The names of all its topics, selected or not.
    pub topics: BTreeSet<String>,
}

/// Compares the selected topics, and the source's ACLs if the mirror copies them.
#[must_use]
pub fn compare(
    image: &Image,
    mirror: &str,
    topics: &[DescribedTopic],
    acls: Option<&SourceAcls>,
) -> Differences {
    let mut differences = Differences::default();
    let Some(settings) = image.mirrors.by_name.get(mirror).map(|found| &found.settings) else {
        return differences;
    };
    let is_foreign = |name: &str| {
        let local = image.topic_by_name(name);
        local.is_some_and(|topic| {
            image
                .mirrors
                .owner_of(topic.id)
                .is_none_or(|(owner, _)| owner != mirror)
        })
    };
    let (conflicts, topics): (Vec<_>, Vec<_>) = topics.iter().partition(|topic| is_foreign(&topic.name));
    differences.conflicts = conflicts.into_iter().map(|topic| topic.name.clone()).collect();
    if let Some(acls) = acls {
        let owned = image
            .mirrors
            .topics_of(mirror)
            .map(|id| image.topics[&id].name.as_str());
        let names = topics
            .iter()
            .map(|topic| topic.name.as_str())
            .chain(owned)
            .collect();
        let local_topics = image
            .topic_names
            .keys()
            .filter(|name| !acls.topics.contains(*name));
        let wanted = copied_acls(&acls.acls, &names, &local_topics.map(String::as_str).collect());
        differences.commands = acl_changes(image, mirror, &wanted);
        let at_source: BTreeSet<&Acl> = acls.acls.iter().chain(&wanted).collect();
        let local = image.security.acls.iter().filter(|acl| {
            concerns_mirror(acl, &names) && !at_source.contains(acl) && !is_followed(image, acl)
        });
        differences.local_acls = local.cloned().collect();
    }
    let mut items = ITEMS_MAX;
    for topic in topics
        .into_iter()
        .filter_map(|topic| topic_change(image, topic, &settings.topic_configs))
    {
        let size = usize::try_from(topic.partitions).unwrap_or(0) + topic.configs.len();
        if items + size > ITEMS_MAX {
            differences.commands.push(SourceChanges::default());
            items = 0;
        }
        items += size;
        if let Some(command) = differences.commands.last_mut() {
            command.topics.push(topic);
        }
    }
    differences
}

fn topic_change(
    image: &Image,
    source: &DescribedTopic,
    fixed: &BTreeMap<String, String>,
) -> Option<SourceTopic> {
    let local = image.topic_by_name(&source.name);
    let none = BTreeMap::new();
    let origin = local.and_then(|topic| image.mirrors.topics.get(&topic.id)?.source_id);
    // The partitions of a topic that was created again stop, and its local records keep their retention.
    if origin.is_some_and(|id| Some(id) != source.id) {
        return None;
    }
    let overrides = image.configs.get(&ConfigResource::Topic(source.name.clone()));
    let configs = config_changes(
        &source.configs,
        fixed,
        overrides.map_or(&none, |overrides| overrides),
    );
    let lacks_partitions =
        local.map_or(0, |topic| topic.partitions.len()) < usize::try_from(source.partitions).unwrap_or(0);
    (lacks_partitions || !configs.is_empty()).then(|| SourceTopic {
        name: source.name.clone(),
        id: source.id,
        partitions: source.partitions,
        replication_factor: source.replication_factor,
        configs,
    })
}

/// Returns true if a mirror removes this ACL when its source does.
fn is_followed(image: &Image, acl: &Acl) -> bool {
    let owner = image.mirrors.acls.get(acl);
    let mirror = owner.and_then(|name| image.mirrors.by_name.get(name));
    mirror.is_some_and(|mirror| mirror.state != MirrorState::Promoted)
}

/// Returns true if a mirror of these topics would copy such an ACL, as it is or narrowed.
#[must_use]
pub fn concerns_mirror(acl: &Acl, topics: &BTreeSet<&str>) -> bool {
    [ResourceType::Group, ResourceType::TransactionalId].contains(&acl.resource_type)
        || covered_topics(acl, topics).next().is_some()
}

fn acl_changes(image: &Image, mirror: &str, wanted: &BTreeSet<Acl>) -> Vec<SourceChanges> {
    let mut added: Vec<Acl> = wanted
        .iter()
        .filter(|acl| !image.security.acls.contains(acl))
        .cloned()
        .collect();
    // No step may allow what the source denies.
    added.sort_by_key(|acl| acl.permission.number());
    let removed: Vec<Acl> = image
        .mirrors
        .acls_of(mirror)
        .filter(|acl| !wanted.contains(acl))
        .cloned()
        .collect();
    let additions = added.chunks(ITEMS_MAX).map(|acls| SourceChanges {
        added_acls: acls.to_vec(),
        ..SourceChanges::default()
    });
    let removals = removed.chunks(ITEMS_MAX).map(|acls| SourceChanges {
        removed_acls: acls.to_vec(),
        ..SourceChanges::default()
    });
    additions.chain(removals).collect()
}

/// Returns the ACLs that the applications of these topics may need. Permissions on the source cluster itself never follow.
/// A wildcard or a prefix that would also cover one of `local_topics`, which the source lacks, becomes one ACL for each topic.
#[must_use]
pub fn copied_acls(source: &[Acl], topics: &BTreeSet<&str>, local_topics: &BTreeSet<&str>) -> BTreeSet<Acl> {
    let mut copied = BTreeSet::new();
    for acl in source {
        if [ResourceType::Group, ResourceType::TransactionalId].contains(&acl.resource_type) {
            copied.insert(acl.clone());
        } else if covered_topics(acl, local_topics).any(|name| !INTERNAL_TOPICS.contains(&name)) {
            copied.extend(covered_topics(acl, topics).map(|name| Acl {
                pattern_type: PatternType::Literal,
                name: name.to_owned(),
                ..acl.clone()
            }));
        } else if covered_topics(acl, topics).next().is_some() {
            copied.insert(acl.clone());
        }
    }
    copied
}

/// Returns the topics that an ACL applies to.
pub fn covered_topics<'a>(acl: &'a Acl, topics: &'a BTreeSet<&str>) -> impl Iterator<Item = &'a str> {
    let is_wildcard = acl.pattern_type == PatternType::Literal && acl.name == WILDCARD;
    let prefix = if is_wildcard { "" } else { acl.name.as_str() };
    let is_covered = move |name: &&str| {
        let is_match = if is_wildcard || acl.pattern_type == PatternType::Prefixed {
            name.starts_with(prefix)
        } else {
            *name == prefix
        };
        acl.resource_type == ResourceType::Topic && is_match
    };
    topics.range(prefix..).copied().take_while(is_covered)
}
