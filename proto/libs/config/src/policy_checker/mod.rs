//! Checks topics against a policy.

mod configs;
mod validate;

use std::cell::OnceCell;

use metadata::image::{Image, Topic};
use metadata::internal_topics::InternalTopic;
use metadata::principal::Principal;
use metadata::topic_policy::{Bounds, Policy};

pub use self::configs::EffectiveConfigs;
pub use self::validate::validate;
use crate::java_regex::FullMatch;
use crate::{NodeConfig, Value};

/// Applies one policy. Each check returns the broken rule with the allowed values.
#[derive(Debug)]
pub struct PolicyChecker<'a> {
    pub policy: &'a Policy,
    /// Compiled on first use, because most policies do not apply to a request.
    names: OnceCell<Option<FullMatch>>,
}

impl<'a> PolicyChecker<'a> {
    /// Creates a checker.
    pub fn new(policy: &'a Policy) -> Self {
        Self {
            policy,
            names: OnceCell::new(),
        }
    }

    /// Returns true if the policy applies to a change of this topic. Brokers create topics without a principal.
    pub fn applies(&self, topic: &str, principal: Option<&Principal>) -> bool {
        let Some(principal) = principal else {
            return self.covers(topic);
        };
        let principals = &self.policy.principals;
        // Another schema registry, or any client, can create that topic.
        matches!(InternalTopic::named(topic), None | Some(InternalTopic::Schemas))
            && self.has_prefix(topic)
            && (principals.is_empty() || principals.contains(principal))
    }

    /// Returns true if the topic belongs to the policy. Topics have no owner, so only its name can show that.
    pub fn covers(&self, topic: &str) -> bool {
        if InternalTopic::named(topic).is_some() {
            return false;
        }
        if self.policy.topic_prefixes.is_empty() && !self.policy.principals.is_empty() {
            return self.matches_names(topic);
        }
        self.has_prefix(topic)
    }

    fn has_prefix(&self, topic: &str) -> bool {
        let prefixes = &self.policy.topic_prefixes;
        prefixes.is_empty() || prefixes.iter().any(|prefix| topic.starts_with(prefix))
    }

    fn matches_names(&self, topic: &str) -> bool {
        let names = self
            .names
            .get_or_init(|| FullMatch::parse(self.policy.names.as_ref()?).ok());
        names.as_ref().is_some_and(|names| names.is_match(topic))
    }

    /// Checks the name of a topic.
    pub fn check_name(&self, topic: &str) -> Result<(), String> {
        match &self.policy.names {
            Some(pattern) if !self.matches_names(topic) => Err(format!("the name must match {pattern}")),
            _ => Ok(()),
        }
    }

    /// Checks the number of partitions of a topic.
    pub fn check_partitions(&self, count: usize) -> Result<(), String> {
        check_count("partitions", self.policy.partitions, count)
    }

    /// Checks the new number of partitions of an existing topic, which may stay below the minimum.
    pub fn check_growth(&self, count: usize) -> Result<(), String> {
        check_count(
            "partitions",
            Bounds {
                min: None,
                ..self.policy.partitions
            },
            count,
        )
    }

    /// Checks the number of replicas of a partition.
    pub fn check_replication_factor(&self, factor: usize) -> Result<(), String> {
        check_count("replication-factor", self.policy.replication_factor, factor)
    }

    /// Checks that the policy's topics, which have `used` partitions, have room for more.
    pub fn check_total(&self, used: usize, added: usize) -> Result<(), String> {
        match self
            .policy
            .total_partitions
            .and_then(|max| usize::try_from(max).ok())
        {
            Some(max) if used + added > max => Err(format!(
                "total-partitions is {max} and {used} are in use, so at most {} can be added, not {added}",
                max.saturating_sub(used)
            )),
            _ => Ok(()),
        }
    }

    /// Checks the value of one config.
    pub fn check_config(&self, key: &str, value: &Value) -> Result<(), String> {
        self.policy
            .configs
            .get(key)
            .map_or(Ok(()), |limit| configs::check(key, limit, value))
    }

    /// Checks the configs of a topic, except for the values that it already had.
    pub fn check_configs(
        &self,
        before: Option<&EffectiveConfigs<'_>>,
        after: &EffectiveConfigs<'_>,
    ) -> Result<(), String> {
        let mut broken = Vec::new();
        for key in self.policy.configs.keys() {
            let old = before.map(|before| before.values(key)).unwrap_or_default();
            let mut new = after.values(key).into_iter().filter(|value| !old.contains(value));
            if let Err(mut rule) = new.try_for_each(|value| self.check_config(key, &value)) {
                if !after.is_overridden(key) {
                    rule += " (the default)";
                }
                broken.push(rule);
            }
        }
        if broken.is_empty() {
            Ok(())
        } else {
            Err(broken.join("; "))
        }
    }

    /// Returns the number of partitions in the policy's topics.
    pub fn used_partitions(&self, image: &Image) -> usize {
        let covered = image.topics.values().filter(|topic| self.covers(&topic.name));
        covered.map(|topic| topic.partitions.len()).sum()
    }

    /// Returns the rules that an existing topic breaks.
    pub fn violations(&self, image: &Image, node: &NodeConfig, topic: &Topic) -> Vec<String> {
        let mut results = vec![
            self.check_name(&topic.name),
            self.check_partitions(topic.partitions.len()),
        ];
        if !image.is_diskless(topic.id) {
            results.push(
                topic
                    .partitions
                    .values()
                    .try_for_each(|partition| self.check_replication_factor(partition.replication_factor())),
            );
        }
        results.push(self.check_configs(None, &EffectiveConfigs::of_topic(image, node, &topic.name)));
        results.into_iter().filter_map(Result::err).collect()
    }
}

fn check_count(rule: &str, bounds: Bounds, count: usize) -> Result<(), String> {
    if bounds.contains(i64::try_from(count).unwrap_or(i64::MAX)) {
        return Ok(());
    }
    Err(format!("{rule} must be {}, not {count}", bounds.describe()))
}
