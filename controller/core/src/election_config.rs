//! The topic settings that affect elections. They resolve with the precedence of R4.20, using the deciding controller's
//! own ID and configuration file as the node (R4.21).

use std::collections::BTreeMap;

use config::{ConfigLayers, TopicSettings, topic_keys};
use ids::{BrokerId, TopicId};
use metadata::feature::{self, ELIGIBLE_LEADER_REPLICAS};
use metadata::image::{Image, Topic};
use metadata::record::ConfigResource;

use crate::settings::Settings;

/// The configuration key that allows unclean elections.
pub(crate) const UNCLEAN_LEADER_ELECTION_ENABLE: &str = topic_keys::UNCLEAN_LEADER_ELECTION_ENABLE.name;

/// The policy for electing a replica that may lack committed records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UncleanPolicy {
    /// The partition stays leaderless.
    Forbidden,
    /// Committed records may be lost (R3.40).
    Allowed,
}

/// The election settings of one topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ElectionConfig {
    /// The ISR size that a write needs, capped by the partition's replica count (R3.20).
    pub min_isr: usize,
    pub unclean: UncleanPolicy,
    pub is_diskless: bool,
}

/// Computes each topic's election settings once.
#[derive(Debug)]
pub struct ElectionConfigCache<'a> {
    image: &'a Image,
    settings: &'a Settings,
    defaults: TopicSettings,
    cache: BTreeMap<TopicId, ElectionConfig>,
}

impl<'a> ElectionConfigCache<'a> {
    /// Creates an empty cache for an image.
    #[must_use]
    pub fn new(image: &'a Image, settings: &'a Settings) -> Self {
        Self {
            image,
            settings,
            defaults: effective_settings(image, settings, &BTreeMap::new()),
            cache: BTreeMap::new(),
        }
    }

    /// Returns the election settings of a topic.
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
        let is_diskless = self.image.is_diskless(topic.id);
        let config = ElectionConfig {
            min_isr,
            is_diskless,
            unclean: if topic_settings.unclean_election && !is_diskless {
                UncleanPolicy::Allowed
            } else {
                UncleanPolicy::Forbidden
            },
        };
        self.cache.insert(topic.id, config);
        config
    }
}

/// Returns true if ELR is enabled: replicas that leave an ISR below its minimum size stay eligible to lead (R3.30).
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
