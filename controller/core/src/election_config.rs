//! What of a topic's configuration decides elections, by the precedence of R4.20 with the deciding controller's own
//! id and file in the place of the node (R4.21).

use std::collections::BTreeMap;

use ids::{BrokerId, TopicId};
use metadata::config::{ConfigLayers, TopicSettings};
use metadata::feature::{self, ELIGIBLE_LEADER_REPLICAS};
use metadata::image::{Image, Topic};
use metadata::record::ConfigResource;

use crate::settings::Settings;

/// The configuration key that decides whether an election may be unclean.
pub(crate) const UNCLEAN_LEADER_ELECTION_ENABLE: &str = "unclean.leader.election.enable";

/// Whether a replica that may lack committed records can be elected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UncleanPolicy {
    /// No: the partition waits.
    Forbidden,
    /// Yes: records may be lost (R3.40).
    Allowed,
}

/// What holds for the elections of one topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ElectionConfig {
    /// How many in-sync replicas a write needs, where its partition has as many (R3.20).
    pub min_isr: usize,
    /// Whether an election may be unclean.
    pub unclean: UncleanPolicy,
}

/// Answers per topic, computed once each.
#[derive(Debug)]
pub struct ElectionConfigCache<'a> {
    image: &'a Image,
    settings: &'a Settings,
    defaults: TopicSettings,
    cache: BTreeMap<TopicId, ElectionConfig>,
}

impl<'a> ElectionConfigCache<'a> {
    /// Answers from this image.
    #[must_use]
    pub fn new(image: &'a Image, settings: &'a Settings) -> Self {
        Self {
            image,
            settings,
            defaults: effective_settings(image, settings, &BTreeMap::new()),
            cache: BTreeMap::new(),
        }
    }

    /// The rules of a topic.
    pub fn for_topic(&mut self, topic: &Topic) -> ElectionConfig {
        if let Some(config) = self.cache.get(&topic.id) {
            return *config;
        }
        let overrides = self.image.configs.get(&ConfigResource::Topic(topic.name.clone()));
        let affects_election =
            |key: &str| key == feature::MIN_ISR_CONFIG || key == UNCLEAN_LEADER_ELECTION_ENABLE;
        let topic_settings = match overrides {
            Some(overrides) if overrides.keys().any(|key| affects_election(key)) => {
                effective_settings(self.image, self.settings, overrides)
            }
            _ => self.defaults.clone(),
        };
        let min_isr = usize::try_from(topic_settings.min_isr).unwrap_or(usize::MAX);
        let config = ElectionConfig {
            min_isr,
            unclean: match topic_settings.unclean_election {
                true => UncleanPolicy::Allowed,
                false => UncleanPolicy::Forbidden,
            },
        };
        self.cache.insert(topic.id, config);
        config
    }
}

/// Whether replicas that left the in-sync set below the minimum stay eligible (R3.30).
#[must_use]
pub fn is_elr_enabled(image: &Image) -> bool {
    image.feature_level(ELIGIBLE_LEADER_REPLICAS) >= 1
}

fn effective_settings(
    image: &Image,
    settings: &Settings,
    overrides: &BTreeMap<String, String>,
) -> TopicSettings {
    let this_node = ConfigResource::Broker(BrokerId(settings.node.node_id().0));
    TopicSettings::effective(&ConfigLayers {
        topic: overrides,
        node_dynamic: &image.configs.get(&this_node),
        cluster: &image.configs.get(&ConfigResource::ClusterDefault),
        node: &settings.node,
    })
}
