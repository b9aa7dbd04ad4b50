//! Replay of broker registrations and their changes.

use std::sync::Arc;

use super::ReplayErrorKind;
use super::changed_keys::ChangedKeys;
use crate::image::{Broker, Image};
use crate::record::{BrokerRegistered, BrokerRegistrationChanged};
use ids::{BrokerEpoch, BrokerId, DirectoryId, IncarnationId};

impl Image {
    pub(super) fn registration_with_epoch(
        &self,
        broker: BrokerId,
        given: BrokerEpoch,
    ) -> Result<&Arc<Broker>, ReplayErrorKind> {
        let registration = self
            .brokers
            .get(&broker)
            .ok_or(ReplayErrorKind::UnknownBroker(broker))?;
        if registration.epoch != given {
            return Err(ReplayErrorKind::BrokerEpochMismatch {
                broker,
                current: registration.epoch,
                given,
            });
        }
        Ok(registration)
    }

    pub(super) fn replay_broker_registered(
        &mut self,
        it: &BrokerRegistered,
        touched: &mut ChangedKeys,
    ) -> Result<(), ReplayErrorKind> {
        let existing: Option<(BrokerEpoch, IncarnationId)> = self
            .brokers
            .get(&it.broker)
            .map(|broker| (broker.epoch, broker.incarnation));
        let in_order = match existing {
            // The same incarnation keeps its epoch (R1.5); a new one gets a higher epoch (R1.4).
            Some((epoch, incarnation)) if incarnation == it.incarnation => it.epoch == epoch,
            Some((epoch, _)) => it.epoch > epoch,
            None => true,
        };
        if !in_order || it.epoch.0 > self.next_offset.0 {
            return Err(ReplayErrorKind::BrokerEpochOutOfOrder {
                broker: it.broker,
                current: existing.map(|(epoch, _)| epoch),
                given: it.epoch,
            });
        }
        let broker = Broker {
            epoch: it.epoch,
            registered_at: it.registered_at.unwrap_or(self.next_offset),
            incarnation: it.incarnation,
            endpoints: it.endpoints.clone(),
            features: it.features.clone(),
            rack: it.rack.clone(),
            static_min_isr: it.static_min_isr,
            has_object_store: it.has_object_store,
            is_ephemeral: it.is_ephemeral,
            directories: it.directories.clone(),
            cordoned: (self.brokers.get(&it.broker))
                .map_or_else(Vec::new, |existing| existing.cordoned.clone()),
            fenced: it.fenced,
            in_controlled_shutdown: it.in_controlled_shutdown,
        };
        self.end_wal_session(it.broker);
        self.brokers.insert(it.broker, Arc::new(broker));
        touched.brokers.insert(it.broker);
        Ok(())
    }

    pub(super) fn replay_broker_unregistered(
        &mut self,
        broker: BrokerId,
        epoch: BrokerEpoch,
        touched: &mut ChangedKeys,
    ) -> Result<(), ReplayErrorKind> {
        self.registration_with_epoch(broker, epoch)?;
        self.brokers.remove(&broker);
        self.end_wal_session(broker);
        touched.brokers.insert(broker);
        Ok(())
    }

    pub(super) fn replay_directories_cordoned(
        &mut self,
        id: BrokerId,
        directories: &[DirectoryId],
        touched: &mut ChangedKeys,
    ) -> Result<(), ReplayErrorKind> {
        let broker = self
            .brokers
            .get_mut(&id)
            .ok_or(ReplayErrorKind::UnknownBroker(id))?;
        Arc::make_mut(broker).cordoned = directories.to_vec();
        touched.brokers.insert(id);
        Ok(())
    }

    pub(super) fn replay_registration_changed(
        &mut self,
        it: &BrokerRegistrationChanged,
        touched: &mut ChangedKeys,
    ) -> Result<(), ReplayErrorKind> {
        let mut broker = Broker::clone(self.registration_with_epoch(it.broker, it.epoch)?);
        broker.fenced = it.fenced.unwrap_or(broker.fenced);
        broker.in_controlled_shutdown = it.in_controlled_shutdown.unwrap_or(broker.in_controlled_shutdown);
        if broker.fenced {
            self.end_wal_session(it.broker);
        }
        if let Some(directories) = &it.directories {
            broker.directories.clone_from(directories);
        }
        self.brokers.insert(it.broker, Arc::new(broker));
        touched.brokers.insert(it.broker);
        Ok(())
    }
}
