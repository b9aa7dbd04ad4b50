//! Applies records to the image. Every node replays the same records with the same result.
//!
//! A record that contradicts the image is an error and leaves the image unchanged. Replay never skips a record and
//! never guesses (R0.9).
//!
//! This module must not make decisions.

mod brokers;
mod changed_keys;
mod error;
mod mirror;
mod rollback;
mod security;
mod topics;
mod wal;

use std::sync::Arc;

use ids::{MetadataOffset, Term};

use crate::batch::MetadataBatch;
use crate::feature;
use crate::image::Image;
use crate::loss::{Loss, LossScope};
use crate::record::{ConfigResource, Record};
use crate::rollback::TermStart;
pub use changed_keys::ChangedKeys;
pub use error::{ReplayError, ReplayErrorKind};

/// The outcome of applying a batch. It is the same on every node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReplayOutcome {
    Applied,
    /// The batch was decided on a different state. It consumes no offsets.
    Skipped(SkipReason),
}

/// The reason why a batch is skipped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SkipReason {
    /// The batch's leader was deposed before the batch was appended.
    OtherTerm {
        /// The term of the Raft entry.
        entry: Term,
        /// The term in which the batch was decided.
        decided: Term,
    },
    /// An earlier batch was never appended, or was appended twice.
    OtherOffset {
        /// The image's next offset.
        held: MetadataOffset,
        /// The batch's base offset.
        given: MetadataOffset,
    },
}

impl Image {
    /// Applies a committed batch from a Raft entry of `entry_term`: all of its records, or none if its term or offset
    /// does not match. Every node must skip the same batches, so the outcome depends only on the image and the
    /// arguments.
    ///
    /// # Errors
    /// A record contradicts the image. The image is then unchanged.
    pub fn apply(&mut self, batch: &MetadataBatch, entry_term: Term) -> Result<ReplayOutcome, ReplayError> {
        self.apply_tracked(batch, entry_term, &mut ChangedKeys::default())
    }

    /// Like [`Image::apply`], but records the changed keys in `touched`.
    ///
    /// # Errors
    /// As [`Image::apply`].
    pub fn apply_tracked(
        &mut self,
        batch: &MetadataBatch,
        entry_term: Term,
        touched: &mut ChangedKeys,
    ) -> Result<ReplayOutcome, ReplayError> {
        if let Some(skip) = self.skip_reason(batch, entry_term) {
            return Ok(ReplayOutcome::Skipped(skip));
        }
        let mut next = self.clone();
        for record in &batch.records {
            next.replay_tracked(record, touched)?;
        }
        if next.last_term != batch.decided_in_term {
            next.last_term = batch.decided_in_term;
            next.terms.begin_term(TermStart {
                term: batch.decided_in_term,
                offset: batch.base_offset,
                id: batch.provenance.wall_time_ms,
            });
        }
        *self = next;
        Ok(ReplayOutcome::Applied)
    }

    fn skip_reason(&self, batch: &MetadataBatch, entry_term: Term) -> Option<SkipReason> {
        #[cfg(feature = "mutants")]
        if crate::mutants::skipped_chain_check() {
            return None;
        }
        if batch.decided_in_term != entry_term {
            return Some(SkipReason::OtherTerm {
                entry: entry_term,
                decided: batch.decided_in_term,
            });
        }
        if batch.base_offset != self.next_offset {
            return Some(SkipReason::OtherOffset {
                held: self.next_offset,
                given: batch.base_offset,
            });
        }
        None
    }

    /// Replays one record at the image's next offset.
    ///
    /// # Errors
    /// The record contradicts the image. The image is then unchanged.
    pub fn replay(&mut self, record: &Record) -> Result<(), ReplayError> {
        self.replay_tracked(record, &mut ChangedKeys::default())
    }

    /// Replays records in order.
    ///
    /// # Errors
    /// A record contradicts the image. The records before it stay applied.
    pub fn replay_all<'a>(
        &mut self,
        records: impl IntoIterator<Item = &'a Record>,
    ) -> Result<(), ReplayError> {
        records.into_iter().try_for_each(|record| self.replay(record))
    }

    fn replay_tracked(&mut self, record: &Record, touched: &mut ChangedKeys) -> Result<(), ReplayError> {
        self.apply_record(record, touched)?;
        self.next_offset = self.next_offset.next();
        Ok(())
    }

    /// Applies a record without advancing the offset, as when a snapshot is loaded.
    pub(crate) fn apply_record(
        &mut self,
        record: &Record,
        touched: &mut ChangedKeys,
    ) -> Result<(), ReplayError> {
        let offset = self.next_offset;
        self.dispatch_record(record, touched)
            .map_err(|contradiction| ReplayError {
                offset,
                record: Box::new(record.clone()),
                kind: contradiction,
            })
    }

    fn dispatch_record(&mut self, record: &Record, touched: &mut ChangedKeys) -> Result<(), ReplayErrorKind> {
        match record {
            Record::NoOp => Ok(()),
            Record::BrokerRegistered(it) => self.replay_broker_registered(it, touched),
            Record::BrokerRegistrationChanged(it) => self.replay_registration_changed(it, touched),
            Record::BrokerUnregistered { broker, epoch } => {
                self.replay_broker_unregistered(*broker, *epoch, touched)
            }
            Record::DirectoriesCordoned { broker, directories } => {
                self.replay_directories_cordoned(*broker, directories, touched)
            }
            Record::TopicCreated { topic, name } => self.replay_topic_created(*topic, name, touched),
            Record::TopicDeleted { topic } => self.replay_topic_deleted(*topic, touched),
            Record::PartitionCreated(it) => self.replay_partition_created(it, touched),
            Record::PartitionChanged(it) => self.replay_partition_changed(it, touched),
            Record::ConfigChanged { resource, key, value } => {
                self.replay_config_changed(resource, key, value.as_ref(), touched)
            }
            Record::FeatureLevelSet { name, level } => self.replay_feature_level(name, *level, touched),
            Record::ProducerIdsAllocated { next, .. } => self.replay_producer_ids(*next, touched),
            Record::EligibleReplicasCleared { topic } => self.replay_elr_cleared(*topic, touched),
            Record::MinIsrRetained { topic, lowered_to } => {
                self.replay_min_isr_retained(*topic, *lowered_to, touched)
            }
            Record::TermsListed(terms) => {
                self.terms = terms.clone();
                Ok(())
            }
            Record::EpochsRaised { to, distrusted } => {
                self.replay_epochs_raised(to, distrusted, touched);
                Ok(())
            }
            Record::DeletedTopicsListed(topics) => {
                self.rollback.deleted_topics.extend(topics.iter().copied());
                Ok(())
            }
            Record::RollbackSet(rollback) => {
                self.rollback.last = *rollback;
                Ok(())
            }
            Record::RestartLeaseSet { node, lease } => {
                self.restarts.set_lease(*node, lease.clone());
                Ok(())
            }
            Record::MaintenanceSet { broker, is_on } => {
                self.restarts.set_maintenance(*broker, *is_on);
                Ok(())
            }
            Record::LossesChanged(changes) => {
                self.replay_losses(changes);
                Ok(())
            }
            Record::BalancerMoveSet(partition, running) => self.replay_balancer_move(*partition, *running),
            Record::RemoteLogsChanged(logs) => self.replay_remote_logs(logs),
            Record::WalChanged(change) => self.replay_wal_changed(change),
            Record::MirrorChanged(name, change) => self.replay_mirror_changed(name, change),
            Record::ObjectStoreSet(store) => {
                self.remote.store = *store;
                Ok(())
            }
            Record::ElectionDeferred { partition, logs } => self.replay_election_deferred(*partition, logs),
            Record::AclAdded(_)
            | Record::AclRemoved(_)
            | Record::QuotaSet { .. }
            | Record::ScramCredentialSet { .. }
            | Record::DelegationTokenSet(..)
            | Record::PolicySet(..)
            | Record::AccessBegun => self.replay_security(record, touched),
        }
    }

    fn replay_losses(&mut self, changes: &[(LossScope, Option<Loss>)]) {
        for (scope, loss) in changes {
            match loss {
                Some(loss) => self.losses.insert(*scope, loss.clone()),
                None => self.losses.remove(scope),
            };
        }
    }

    fn replay_producer_ids(
        &mut self,
        next: ids::ProducerId,
        touched: &mut ChangedKeys,
    ) -> Result<(), ReplayErrorKind> {
        if next <= self.next_producer_id {
            return Err(ReplayErrorKind::ProducerIdsOutOfOrder {
                current: self.next_producer_id,
                given: next,
            });
        }
        self.next_producer_id = next;
        touched.producer_ids = true;
        Ok(())
    }

    fn replay_config_changed(
        &mut self,
        resource: &ConfigResource,
        key: &str,
        value: Option<&String>,
        touched: &mut ChangedKeys,
    ) -> Result<(), ReplayErrorKind> {
        if let ConfigResource::Topic(name) = resource
            && !self.topic_names.contains_key(name)
        {
            return Err(ReplayErrorKind::UnknownTopicName(name.clone()));
        }
        let mut values = self
            .configs
            .get(resource)
            .map(|values| values.as_ref().clone())
            .unwrap_or_default();
        if key == feature::MIN_ISR_CONFIG && values.get(key) != value {
            self.note_min_isr_change(resource);
        }
        match value {
            Some(value) => values.insert(key.to_owned(), value.clone()),
            None => values.remove(key),
        };
        if values.is_empty() {
            self.configs.remove(resource);
        } else {
            self.configs.insert(resource.clone(), Arc::new(values));
        }
        touched.configs.insert(resource.clone());
        Ok(())
    }

    fn replay_feature_level(
        &mut self,
        name: &str,
        level: i16,
        touched: &mut ChangedKeys,
    ) -> Result<(), ReplayErrorKind> {
        if !feature::is_supported(name, level) {
            return Err(ReplayErrorKind::UnsupportedFeature {
                name: name.to_owned(),
                level,
            });
        }
        if level == 0 {
            self.features.remove(name);
        } else {
            self.features.insert(name.to_owned(), level);
        }
        touched.features.insert(name.to_owned());
        Ok(())
    }
}
