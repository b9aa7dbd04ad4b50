//! Reads the lineage that a broker reports, and keeps the list of brokers that are rejected because of it.
//!
//! This module must not compare lineages. [`controller_core::rollback::admission`] does.

use std::time::Duration;

use controller_core::refusal::Refusal;
use controller_core::rollback::admission;
use grpc::v1;
use ids::BrokerId;
use metadata::rollback::BrokerLineage;

use super::context::{Rejection, ServiceContext};

/// A rejected broker that is still running retries well within this time.
const REJECTION_EXPIRY: Duration = Duration::from_secs(30);

impl ServiceContext {
    /// Decodes a broker's lineage. `followed` is what a broker of an earlier release sends.
    pub(super) fn broker_lineage(
        &self,
        broker: i32,
        lineage: Option<&v1::Lineage>,
        followed: Option<&v1::Followed>,
    ) -> Option<BrokerLineage> {
        let founding_id = self.quorum.peers().founding_id().unwrap_or_default();
        if let Some(lineage) = lineage {
            return Some(lineage.decode_for(&founding_id));
        }
        let mut lineage = v1::Lineage::from(followed?.clone()).decode_for(&founding_id);
        // An offset and a term cannot tell two histories apart once this one has grown, so a rejection stays.
        lineage.is_from_other_quorum |=
            lineage.lineage.next_offset.0 > 0 && self.diverged_brokers.lock().contains_key(&broker);
        Some(lineage)
    }

    /// Lists a broker as rejected because of a rollback, and logs the reason once.
    pub(super) fn record_diverged(&self, broker: BrokerId, refusal: &Refusal) {
        let at = self.clock.now();
        let reason = refusal.to_string();
        let earlier = self
            .diverged_brokers
            .lock()
            .insert(broker.0, Rejection { at, reason });
        if earlier.is_none() {
            tracing::error!("{refusal}");
        }
    }

    /// Returns the brokers that were rejected recently.
    pub(super) fn rejected_brokers(&self) -> Vec<v1::RejectedBroker> {
        let now = self.clock.now();
        let diverged = self.diverged_brokers.lock();
        let recent = diverged
            .iter()
            .filter(|(_, rejection)| now.since(rejection.at) < REJECTION_EXPIRY);
        let rejected = recent.map(|(id, rejection)| v1::RejectedBroker {
            id: *id,
            reason: rejection.reason.clone(),
        });
        rejected.collect()
    }

    /// Checks that a broker may follow this controller's log. Waits until this controller can decide.
    ///
    /// # Errors
    /// The broker has followed another history.
    pub(super) async fn check_may_follow(
        &self,
        broker: BrokerId,
        request: &v1::FollowRequest,
    ) -> Result<(), Refusal> {
        self.quorum.peers().wait_for_founding_id().await;
        let Some(theirs) = self.broker_lineage(broker.0, request.lineage.as_ref(), request.followed.as_ref())
        else {
            self.diverged_brokers.lock().remove(&broker.0);
            return Ok(());
        };
        let mut updates = self.published.updates();
        let mut active = self.inbox.watch_active();
        // The active controller has every committed record, but another may be behind.
        while !theirs.is_from_other_quorum
            && *updates.borrow_and_update() < theirs.lineage.next_offset
            && active.borrow_and_update().is_none()
        {
            tokio::select! {
                // The senders live as long as the context.
                _ = updates.changed() => {}
                _ = active.changed() => {}
            }
        }
        let image = self.published.image();
        if !admission::has_diverged(&image, &theirs) {
            self.diverged_brokers.lock().remove(&broker.0);
            return Ok(());
        }
        admission::check_accepted(&image, broker, &theirs)
            .inspect_err(|refusal| self.record_diverged(broker, refusal))?;
        Err(Refusal::RejoinRequired(broker))
    }
}
