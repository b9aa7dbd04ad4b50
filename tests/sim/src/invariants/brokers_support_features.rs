//! Every registered broker supports every finalized feature level, and the metadata holds nothing unknown to its
//! release.

use metadata::feature::MILLRACE_VERSION;
use metadata::security::SecurityImage;

use super::Invariant;
use crate::observation::Observation;

/// Checks each committed image independently.
#[derive(Default)]
pub struct BrokersSupportFeatures;

impl Invariant for BrokersSupportFeatures {
    fn name(&self) -> &'static str {
        "every registered broker can read the metadata"
    }

    fn source(&self) -> &'static str {
        "R4.80, R4.89"
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        let Observation::Committed { image, .. } = observation else {
            return Ok(());
        };
        // A registration from before a rollback is void: that process can never be unfenced.
        let since = image.rollback.last.map(|last| last.offset).unwrap_or_default();
        for (id, broker) in image
            .brokers
            .iter()
            .filter(|(_, broker)| !broker.fenced || since <= broker.registered_at)
        {
            let runs = |name: &str, level| {
                broker
                    .features
                    .iter()
                    .any(|(feature, levels)| feature == name && levels.contains(level))
            };
            if let Some((name, level)) = image.features.iter().find(|(name, level)| !runs(name, **level)) {
                return Err(format!("broker {id} does not run {name} at {level}"));
            }
            if image.security != SecurityImage::default() && !runs(MILLRACE_VERSION, 1) {
                return Err(format!("broker {id} does not support quotas"));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use ids::{BrokerEpoch, BrokerId, ControllerId, IncarnationId, MetadataOffset};
    use metadata::feature::first_release_features;
    use metadata::image::{Broker, Image};

    use super::*;

    #[test]
    fn a_level_above_that_of_a_fenced_broker_is_rejected() {
        let broker = Broker {
            epoch: BrokerEpoch(1),
            registered_at: MetadataOffset(1),
            incarnation: IncarnationId::default(),
            endpoints: Vec::new(),
            features: first_release_features(),
            rack: None,
            directories: Vec::new(),
            cordoned: Vec::new(),
            fenced: true,
            in_controlled_shutdown: false,
            static_min_isr: None,
            has_object_store: false,
            is_ephemeral: false,
        };
        let mut image = Image::default();
        image.brokers.insert(BrokerId(1), broker.into());
        let holds = |image: &Image| {
            let controller = ControllerId(1);
            let image = image.clone().into();
            BrokersSupportFeatures
                .observe(&Observation::Committed { controller, image })
                .is_ok()
        };
        assert!(holds(&image));
        image.features.insert(MILLRACE_VERSION.to_owned(), 1);
        assert!(!holds(&image));
    }
}
