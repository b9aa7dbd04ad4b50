//! Computes the changes that make a cluster match a file.

use std::collections::{BTreeMap, BTreeSet};

use cli_client::quotas::{Limits, entity_text};
use cli_client::users::Credentials;
use cli_io::terminal::table::pluralize;
use config::{Scope, catalogue};
use metadata::diskless::DISKLESS_ENABLE;
use metadata::security::{Acl, ITERATIONS_MIN, QuotaEntity, QuotaKey, Rate, ScramMechanism};
use metadata::tiering::is_enabled;
use metadata::topic_policy::Policy;

use super::model::{ClusterSpec, PasswordSource, TopicSpec, UserSpec};
use crate::acl::format::summaries;
use crate::user::mechanism_names;

/// One change. A value of `None` deletes a policy, a config or a quota.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Change {
    AlterPolicy {
        name: String,
        from: Option<Box<Policy>>,
        to: Option<Box<Policy>>,
    },
    CreateTopic(String, TopicSpec),
    AddPartitions {
        topic: String,
        from: i32,
        to: i32,
    },
    /// The old and the new value of each config. They change together, because some depend on each other.
    AlterConfigs(String, BTreeMap<String, (Option<String>, Option<String>)>),
    DeleteTopic(String),
    /// Without a password, the user gets a random one.
    SetUser(String, Credentials, Option<PasswordSource>),
    DeleteCredentials(String, Vec<ScramMechanism>),
    AlterQuota {
        entity: QuotaEntity,
        key: QuotaKey,
        from: Option<Rate>,
        to: Option<Rate>,
    },
    AddAcls(Vec<Acl>),
    DeleteAcls(Vec<Acl>),
}

/// The difference between a cluster and a file.
#[derive(Debug, Default)]
pub struct Plan {
    pub changes: Vec<Change>,
    /// The changes that only `--prune` makes.
    pub deletions: Vec<Change>,
    /// The differences that no change can remove.
    pub conflicts: Vec<String>,
}

impl Plan {
    /// Compares the sections that the file has. Policies come first, so that they apply to the file's topics. ACLs come
    /// last, because they may restrict the operator.
    pub fn new(current: &ClusterSpec, wanted: &ClusterSpec, reset_passwords: bool) -> Self {
        let mut plan = Self::default();
        for (name, current, wanted) in
            pairs(&current.policies, &wanted.policies).filter(|(_, current, wanted)| current != wanted)
        {
            let [from, to] = [current, wanted].map(|policy| policy.cloned().map(Box::new));
            let list = if to.is_some() {
                &mut plan.changes
            } else {
                &mut plan.deletions
            };
            list.push(Change::AlterPolicy {
                name: name.clone(),
                from,
                to,
            });
        }
        for (name, current, wanted) in pairs(&current.topics, &wanted.topics) {
            match (current, wanted) {
                (Some(current), Some(wanted)) => plan.compare_topic(name, current, wanted),
                (None, Some(wanted)) => plan
                    .changes
                    .push(Change::CreateTopic(name.clone(), wanted.clone())),
                (_, None) => plan.deletions.push(Change::DeleteTopic(name.clone())),
            }
        }
        plan.find_colliding_topics();
        for (entity, current, wanted) in pairs(&current.quotas, &wanted.quotas) {
            plan.compare_quotas(entity, current, wanted);
        }
        for (name, current, wanted) in pairs(&current.users, &wanted.users) {
            let current = current.map(|user| user.credentials.clone()).unwrap_or_default();
            match wanted {
                Some(wanted) => plan.compare_user(name, &current, wanted, reset_passwords),
                None => plan.deletions.push(Change::DeleteCredentials(
                    name.clone(),
                    current.into_keys().collect(),
                )),
            }
        }
        if let (Some(current), Some(wanted)) = (&current.acls, &wanted.acls) {
            let only_in = |one: &BTreeSet<Acl>, other| {
                Some(one.difference(other).cloned().collect::<Vec<_>>()).filter(|missing| !missing.is_empty())
            };
            plan.changes.extend(only_in(wanted, current).map(Change::AddAcls));
            plan.deletions
                .extend(only_in(current, wanted).map(Change::DeleteAcls));
        }
        plan
    }

    /// Adds the deletions to the changes. A topic's configs are set and deleted together, because some depend on each other.
    pub fn prune(&mut self) {
        let mut altered = BTreeMap::new();
        for (index, change) in self.changes.iter().enumerate() {
            if let Change::AlterConfigs(topic, _) = change {
                altered.insert(topic.clone(), index);
            }
        }
        for deletion in std::mem::take(&mut self.deletions) {
            if let Change::AlterConfigs(topic, deleted) = &deletion
                && let Some(&index) = altered.get(topic)
                && let Change::AlterConfigs(_, configs) = &mut self.changes[index]
            {
                configs.extend(deleted.clone());
            } else {
                self.changes.push(deletion);
            }
        }
        self.changes
            .sort_by_key(|change| !matches!(change, Change::AlterPolicy { .. }));
    }

    /// The cluster validates each new topic on its own, so it does not see these collisions before one is created.
    fn find_colliding_topics(&mut self) {
        let mut seen = BTreeMap::new();
        for change in &self.changes {
            if let Change::CreateTopic(name, _) = change
                && let Some(other) = seen.insert(name.replace('.', "_"), name)
            {
                self.conflicts.push(format!(
                    "topics {other} and {name} differ only in '.' and '_', which Kafka does not allow; rename one"
                ));
            }
        }
    }

    fn compare_topic(&mut self, name: &str, current: &TopicSpec, wanted: &TopicSpec) {
        match current.partitions.zip(wanted.partitions) {
            Some((from, to)) if from < to => self.changes.push(Change::AddPartitions {
                topic: name.to_owned(),
                from,
                to,
            }),
            Some((from, to)) if to < from => self.conflicts.push(format!(
                "topic {name} has {from} partitions, and cannot shrink to {to}"
            )),
            _ => {}
        }
        let is_diskless = is_enabled(&current.configs, DISKLESS_ENABLE);
        if wanted.configs.contains_key(DISKLESS_ENABLE)
            && is_enabled(&wanted.configs, DISKLESS_ENABLE) != is_diskless
        {
            self.conflicts.push(format!(
                "topic {name} has {DISKLESS_ENABLE}={is_diskless}, which cannot change; correct the file, or use a new topic"
            ));
        }
        if let Some((from, to)) = current
            .replication_factor
            .zip(wanted.replication_factor)
            .filter(|(from, to)| from != to && !is_diskless)
        {
            self.conflicts.push(format!(
                "topic {name} has replication factor {from}, not {to}; correct the file, or run `millrace topic alter {name} --replication-factor {to}`"
            ));
        }
        let parse = |key: &str, text: &str| catalogue().find(Scope::Topic, key)?.parse(text).ok();
        let mut set = BTreeMap::new();
        let mut deleted = BTreeMap::new();
        for (key, to) in wanted.configs.iter().filter(|(key, _)| *key != DISKLESS_ENABLE) {
            let from = current.configs.get(key);
            if from.is_none_or(|from| parse(key, from) != parse(key, to)) {
                set.insert(key.clone(), (from.cloned(), Some(to.clone())));
            }
        }
        for (key, from) in current
            .configs
            .iter()
            .filter(|(key, _)| *key != DISKLESS_ENABLE && !wanted.configs.contains_key(*key))
        {
            deleted.insert(key.clone(), (Some(from.clone()), None));
        }
        self.changes
            .extend((!set.is_empty()).then(|| Change::AlterConfigs(name.to_owned(), set)));
        self.deletions
            .extend((!deleted.is_empty()).then(|| Change::AlterConfigs(name.to_owned(), deleted)));
    }

    fn compare_quotas(&mut self, entity: &QuotaEntity, current: Option<&Limits>, wanted: Option<&Limits>) {
        for key in QuotaKey::ALL {
            let [from, to] = [current, wanted].map(|limits| limits?.get(&key).copied());
            let list = if to.is_some() {
                &mut self.changes
            } else {
                &mut self.deletions
            };
            list.extend((from != to).then(|| Change::AlterQuota {
                entity: entity.clone(),
                key,
                from,
                to,
            }));
        }
    }

    /// A cluster does not reveal its password hashes, so an existing credential counts as up to date.
    fn compare_user(&mut self, name: &str, current: &Credentials, wanted: &UserSpec, reset_passwords: bool) {
        let both = ScramMechanism::ALL
            .into_iter()
            .map(|mechanism| (mechanism, ITERATIONS_MIN))
            .collect();
        let credentials = [&wanted.credentials, current]
            .into_iter()
            .find(|credentials| !credentials.is_empty())
            .unwrap_or(&both);
        let is_reset = reset_passwords && wanted.password.is_some();
        let mut set = credentials.clone();
        set.retain(|mechanism, iterations| is_reset || current.get(mechanism) != Some(iterations));
        if !set.is_empty() && !current.is_empty() && wanted.password.is_none() {
            self.conflicts.push(format!(
                "user {name} needs password-file or password-env to change its mechanisms"
            ));
        } else if !set.is_empty() {
            self.changes
                .push(Change::SetUser(name.to_owned(), set, wanted.password.clone()));
        }
        let extra: Vec<_> = current
            .keys()
            .copied()
            .filter(|mechanism| !credentials.contains_key(mechanism))
            .collect();
        self.deletions
            .extend((!extra.is_empty()).then(|| Change::DeleteCredentials(name.to_owned(), extra)));
    }
}

/// Returns each key of either section with its two values, or nothing if one section is absent.
fn pairs<'a, K: Ord, V>(
    current: &'a Option<BTreeMap<K, V>>,
    wanted: &'a Option<BTreeMap<K, V>>,
) -> impl Iterator<Item = (&'a K, Option<&'a V>, Option<&'a V>)> {
    current.iter().zip(wanted).flat_map(|(current, wanted)| {
        let keys: BTreeSet<&K> = current.keys().chain(wanted.keys()).collect();
        keys.into_iter()
            .map(|key| (key, current.get(key), wanted.get(key)))
    })
}

impl Change {
    /// Describes the change in lines that start with `+`, `~` or `-`.
    pub fn lines(&self) -> Vec<String> {
        let of_acls = |sign: char, acls: &[Acl]| {
            summaries(acls)
                .iter()
                .map(|summary| format!("{sign} ACL {summary}"))
                .collect()
        };
        let line = match self {
            Self::AlterPolicy { name, from, to } => policy_line(name, from.as_deref(), to.as_deref()),
            Self::CreateTopic(name, topic) => {
                let partitions = topic.partitions.map(|count| pluralize(count, "partition"));
                let factor = topic
                    .replication_factor
                    .map(|count| format!("replication factor {count}"));
                let configs = topic.configs.iter().map(|(key, value)| format!("{key}={value}"));
                partitions
                    .into_iter()
                    .chain(factor)
                    .chain(configs)
                    .fold(format!("+ topic {name}"), |line, part| line + ", " + &part)
            }
            Self::AddPartitions { topic, from, to } => {
                format!("~ topic {topic}: partitions {from} -> {to}; keys may map to other partitions")
            }
            Self::AlterConfigs(name, configs) => {
                let each = configs.iter();
                return each
                    .map(|(key, (from, to))| {
                        value_line(&format!("topic {name}: {key}"), from.as_ref(), to.as_ref())
                    })
                    .collect();
            }
            Self::DeleteTopic(name) => format!("- topic {name}, with all its records"),
            Self::SetUser(name, credentials, password) => {
                let note = if password.is_some() {
                    ""
                } else {
                    "; it cannot authenticate until `millrace user set` gives it a password"
                };
                format!("+ user {name}: {}{note}", mechanism_names(credentials).join(", "))
            }
            Self::DeleteCredentials(name, mechanisms) => {
                let names: Vec<_> = mechanisms.iter().map(|mechanism| mechanism.name()).collect();
                format!("- user {name}: {}", names.join(", "))
            }
            Self::AlterQuota {
                entity,
                key,
                from,
                to,
            } => value_line(
                &format!("quota of {}: {}", entity_text(entity), key.name()),
                from.map(Rate::get),
                to.map(Rate::get),
            ),
            Self::AddAcls(acls) => return of_acls('+', acls),
            Self::DeleteAcls(acls) => return of_acls('-', acls),
        };
        vec![line]
    }
}

fn policy_line(name: &str, from: Option<&Policy>, to: Option<&Policy>) -> String {
    match (from, to) {
        (Some(from), Some(to)) => format!("~ policy {name}: {from} -> {to}"),
        (None, Some(to)) => format!("+ policy {name}: {to}"),
        (_, None) => format!("- policy {name}"),
    }
}

fn value_line<T: std::fmt::Display>(what: &str, from: Option<T>, to: Option<T>) -> String {
    match (from, to) {
        (Some(from), Some(to)) => format!("~ {what} {from} -> {to}"),
        (None, Some(to)) => format!("+ {what}={to}"),
        (_, None) => format!("- {what}"),
    }
}
